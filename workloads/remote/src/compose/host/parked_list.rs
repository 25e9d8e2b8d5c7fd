//! The list of [parked](super::parking) projects in the folder of their parent. Each has a file with its name, which holds its key.
//!
//! Processes lock the folder while they change the list.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// The folder with the files of the parked projects, and its name once the parent has begun to remove them.
const OPEN: &str = "parked";
const CLOSED: &str = "abandoned";

pub(super) fn open(folder: &Path) -> io::Result<()> {
    fs::create_dir(folder.join(OPEN))
}

/// Returns the names of the parked projects. From now on, no run can park or take one.
pub(super) fn close(folder: &Path) -> Vec<String> {
    // An error means that the project is no parent, or that this is a second attempt.
    let _ = lock(folder).and_then(|_lock| fs::rename(folder.join(OPEN), folder.join(CLOSED)));
    entries(&folder.join(CLOSED)).iter().filter_map(|entry| name_of(entry)).collect()
}

fn lock(folder: &Path) -> io::Result<File> {
    let file = File::open(folder)?;
    file.lock().map(|()| file)
}

pub(super) fn add(folder: &Path, name: &str, key: u64) -> io::Result<()> {
    let _lock = lock(folder)?;
    fs::write(folder.join(OPEN).join(name), key.to_string())
}

/// Takes an entry with this key, or the oldest one if there are `limit` others. Returns its name, and whether it has the key.
pub(super) fn take(folder: &Path, key: u64, limit: usize) -> Option<(String, bool)> {
    let _lock = lock(folder).ok()?;
    let all = entries(&folder.join(OPEN));
    let matching =
        all.iter().find(|entry| fs::read_to_string(entry).is_ok_and(|text| text == key.to_string()));
    let oldest = || all.iter().min_by_key(|entry| entry.metadata().and_then(|found| found.modified()).ok());
    let entry = matching.or_else(|| oldest().filter(|_| all.len() >= limit))?;
    fs::remove_file(entry).ok()?;
    Some((name_of(entry)?, matching.is_some()))
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

fn name_of(entry: &Path) -> Option<String> {
    Some(entry.file_name()?.to_str()?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::UNIX_EPOCH;

    fn parked(names: &[&str]) -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        open(folder.path()).unwrap();
        for (key, name) in (1..).zip(names) {
            add(folder.path(), name, key).unwrap();
        }
        folder
    }

    #[test]
    fn project_goes_to_one_run_with_its_key() {
        let folder = parked(&["a", "b"]);
        assert_eq!(take(folder.path(), 2, 2), Some(("b".to_owned(), true)));
        assert_eq!(take(folder.path(), 2, 2), None);
    }

    #[test]
    fn oldest_project_is_evicted_at_the_limit() {
        let folder = parked(&["a", "old", "c"]);
        File::open(folder.path().join(OPEN).join("old")).unwrap().set_modified(UNIX_EPOCH).unwrap();
        assert_eq!(take(folder.path(), 9, 4), None);
        assert_eq!(take(folder.path(), 9, 3), Some(("old".to_owned(), false)));
    }

    #[test]
    fn nothing_is_parked_or_taken_after_the_close() {
        let folder = parked(&["a"]);
        assert_eq!(close(folder.path()), ["a"]);
        assert!(add(folder.path(), "b", 2).is_err());
        assert_eq!(take(folder.path(), 1, 1), None);
        assert_eq!(close(folder.path()), ["a"]);
    }
}
