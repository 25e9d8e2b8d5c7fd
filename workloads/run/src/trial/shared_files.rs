//! Notices that the nodes of different runs write to the same file, such as one with a fixed name in the project's folder. Side by side,
//! one cluster would then see the data of another.

use cluster::linux::proc;
use cluster::linux::process::written_files;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// Both hold for all pools of this process, which run the same store.
static WRITERS: Mutex<Writers> = Mutex::new(Writers(BTreeMap::new()));
static SHARED: OnceLock<PathBuf> = OnceLock::new();

/// The first file that two runs have written to.
pub fn shared_file() -> Option<&'static Path> {
    SHARED.get().map(PathBuf::as_path)
}

/// Looks at the run with this process and folder.
pub(super) fn observe(pid: u32, out: &Path) {
    if let Some(file) = WRITERS.lock().add(&proc::family(pid, |_| {}), out) {
        record(file);
    }
}

pub(super) fn record(file: PathBuf) {
    SHARED.get_or_init(|| file);
}

/// The files outside their own folders that runs have had open for writing, each with the first such run.
struct Writers(BTreeMap<PathBuf, PathBuf>);

impl Writers {
    /// Returns a file that another run has written to as well.
    fn add(&mut self, pids: &[u32], out: &Path) -> Option<PathBuf> {
        let own = out.canonicalize().ok()?;
        let inherited: Vec<PathBuf> =
            written_files(&[std::process::id()]).into_iter().map(|(path, _)| path).collect();
        let mut shared = None;
        for (path, file) in written_files(pids) {
            // In a private folder of the run, the same path names another file.
            let is_visible =
                path.metadata().is_ok_and(|here| (here.dev(), here.ino()) == (file.dev(), file.ino()));
            if is_visible
                && !path.starts_with(&own)
                && !inherited.contains(&path)
                && *self.0.entry(path.clone()).or_insert_with(|| own.clone()) != own
            {
                shared = Some(path);
            }
        }
        shared
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;
    use std::process::{Command, Stdio};

    #[test]
    fn file_is_shared_once_a_second_run_writes_to_it() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path().canonicalize().unwrap();
        let mut writers = Writers(BTreeMap::new());
        let mut observe = |run: &str, file: &str| {
            std::fs::create_dir_all(folder.join(run)).unwrap();
            let mut node = Command::new("sh");
            node.args(["-c", r#"exec 3>>"$0"; echo >&3; echo; read line"#, file]).current_dir(&folder);
            let mut node = node.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            node.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
            let shared = writers.add(&[node.id()], &folder.join(run));
            node.wait().unwrap();
            shared
        };
        assert_eq!([observe("a", "data"), observe("a", "data"), observe("b", "b/data")], [None, None, None]);
        assert_eq!(observe("b", "data"), Some(folder.join("data")));
    }
}
