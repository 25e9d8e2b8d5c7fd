//! Detects a data directory that etcd has used.

use crate::disk::{IDENTITY, OpenError};
use std::path::{self, Path, PathBuf};
use std::{env, io};

/// Refuses an etcd data directory whose data was not converted, and names the command for that. Starting with an empty
/// store instead would look like a loss of all data.
///
/// # Errors
/// [`OpenError::Io`] with the command.
pub(super) fn check_converted(dir: &Path) -> Result<(), OpenError> {
    let is_moved = dir.join(IDENTITY).exists() && !dir.join("restoring").exists();
    if !dir.join("member").is_dir() || is_moved {
        return Ok(());
    }
    let shown = path::absolute(dir).unwrap_or_else(|_| dir.into());
    let command = format!("{} snapshot restore {}", program(), quote(&shown.display().to_string()));
    let source = io::Error::other(format!(
        "it has the data of etcd, which keeps it in another format. Stop etcd on all members, run this command on each, \
         and start again with the same flags:\n\n    {command}\n\nIt writes beside etcd's files and leaves them unchanged."
    ));
    Err(OpenError::Io { doing: "start from", file: dir.into(), source })
}

/// The path of this program as it was started, because `assay-server` may only be installed under the name `etcd`.
fn program() -> String {
    let started = env::args_os().next().map(PathBuf::from);
    let is_server = |path: &PathBuf| path.ends_with("assay-server") || path.ends_with("etcd");
    started.filter(is_server).map_or_else(
        || "assay-server".into(),
        |path| {
            // A name without a directory is found through PATH.
            let has_dir = path.components().count() > 1;
            let path = if has_dir { path::absolute(&path).unwrap_or(path) } else { path };
            quote(&path.display().to_string())
        },
    )
}

fn quote(path: &str) -> String {
    shlex::try_quote(path).expect("a path has no NUL").into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn etcd_data_is_refused_until_it_was_moved() {
        let dir = tempfile::tempdir().expect("a directory");
        let data = dir.path().join("etcd's data");
        check_converted(&data).expect("no directory yet");
        std::fs::create_dir_all(data.join("member")).expect("a directory");
        let message = check_converted(&data).expect_err("etcd's data").to_string();
        assert!(
            message.contains(&format!("assay-server snapshot restore \"{}\"", data.display())),
            "{message}"
        );
        std::fs::write(data.join(IDENTITY), "").expect("a file");
        check_converted(&data).expect("moved data");
        std::fs::write(data.join("restoring"), "").expect("a file");
        check_converted(&data).expect_err("half of the data was moved");
    }
}
