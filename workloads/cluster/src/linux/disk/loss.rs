//! Finds the files from which a power loss has taken data, for the explanation of an anomaly.

use super::files::Fingerprint;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::{Path, PathBuf};

/// Bounds the time that the comparison adds to a fault. Of further files, only the length is compared.
const READ_BYTES_MAX: u64 = 16 << 20;
const READ_FILES_MAX: usize = 32;

/// The files of a data folder, as their server has left them.
#[derive(Debug, Default)]
pub(crate) struct Contents(Vec<Content>);

#[derive(Debug)]
struct Content {
    path: PathBuf,
    bytes: u64,
    fingerprint: Option<Fingerprint>,
}

/// A file that differs from what its server had written.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Loss {
    /// Relative to the data folder.
    pub(crate) path: PathBuf,
    written_bytes: u64,
    /// `None` if the file is gone.
    left_bytes: Option<u64>,
}

impl Contents {
    /// `files` are below `folder`, each with its length, the latest one first.
    pub(crate) fn read(folder: &Path, files: impl Iterator<Item = (PathBuf, u64)>) -> Contents {
        let mut room = READ_BYTES_MAX;
        let content = |(at, (path, bytes)): (usize, (PathBuf, u64))| {
            let mut fingerprint = None;
            if at < READ_FILES_MAX && bytes <= room {
                room -= bytes;
                fingerprint = Fingerprint::of(&folder.join(&path)).ok().flatten();
            }
            Content { path, bytes, fingerprint }
        };
        Contents(files.enumerate().map(content).collect())
    }

    /// Compares them with what the folder has now.
    pub(crate) fn losses(self, folder: &Path) -> Vec<Loss> {
        let loss = |Content { path, bytes, fingerprint }| {
            let file = folder.join(&path);
            let left_bytes = file.metadata().ok().map(|found| found.len());
            let is_whole = left_bytes == Some(bytes)
                && fingerprint.is_none_or(|before| Fingerprint::of(&file).ok().flatten() == Some(before));
            (!is_whole).then_some(Loss { path, written_bytes: bytes, left_bytes })
        };
        self.0.into_iter().filter_map(loss).collect()
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ", self.path.display())?;
        match self.left_bytes {
            None => f.write_str("(the whole file)"),
            Some(left) if left < self.written_bytes => {
                write!(f, "({left} of {} bytes are left)", self.written_bytes)
            }
            Some(_) => f.write_str("(its latest changes)"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn only_files_that_differ_are_named() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
        let names = ["synced", "log", "table", "new"];
        names.iter().for_each(|name| write(name, "onetwo"));
        let contents = Contents::read(folder.path(), names.iter().map(|name| (name.into(), 6)));
        write("log", "one");
        write("table", "one\0\0\0");
        fs::remove_file(folder.path().join("new")).unwrap();

        let losses: Vec<String> = contents.losses(folder.path()).iter().map(Loss::to_string).collect();
        assert_eq!(
            losses,
            ["log (3 of 6 bytes are left)", "table (its latest changes)", "new (the whole file)"]
        );
    }
}
