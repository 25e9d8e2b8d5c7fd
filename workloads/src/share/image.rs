//! The crash image from which a failing run has begun. The store's files are packed unchanged or not at all, since a hidden word would damage them.

use super::redaction::Secrets;
use run::runner::{IMAGE, SCENARIO};
use std::fs;
use std::path::{Path, PathBuf};

/// The parts of an image: the data of the nodes, and the files that Assay has written.
pub(super) const DATA: &str = "nodes";
pub(super) const RECORDS: [&str; 2] = ["image.json", "history.jsonl"];

/// `None` if the run has none.
pub(super) fn of(run: &Path) -> Option<PathBuf> {
    Some(run.join(IMAGE)).filter(|image| image.is_dir())
}

/// The flags with which a replay finds the image in any working folder. It lies beside the scenario.
pub(crate) fn flags(run: &Path) -> Vec<String> {
    let flags = |_| ["--scenario".to_owned(), run.join(SCENARIO).display().to_string()];
    of(run).into_iter().flat_map(flags).collect()
}

/// Links are not followed. A file that cannot be read may hold anything.
pub(super) fn may_hold_secrets(path: &Path, secrets: &Secrets) -> bool {
    let Ok(kind) = fs::symlink_metadata(path).map(|file| file.file_type()) else { return true };
    if kind.is_dir() {
        let Ok(entries) = fs::read_dir(path) else { return true };
        return entries.flatten().any(|entry| may_hold_secrets(&entry.path(), secrets));
    }
    if !kind.is_file() {
        return false;
    }
    let Ok(bytes) = fs::read(path) else { return true };
    let text = String::from_utf8_lossy(&bytes);
    // Random bytes have the shapes of secrets too often.
    let is_binary = text.contains(['\0', char::REPLACEMENT_CHARACTER]);
    if is_binary { secrets.are_repeated_in(&text.replace('\0', "")) } else { secrets.are_in(path, &text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_among_the_data_keep_an_image_out() {
        let image = tempfile::tempdir().unwrap();
        let data = image.path().join("n1");
        fs::create_dir(&data).unwrap();
        fs::write(data.join("log"), "\0\0token=a8Xk2qPz7\0").unwrap();
        assert!(!may_hold_secrets(image.path(), &Secrets::default()));
        fs::write(data.join("db.conf"), "requirepass birch").unwrap();
        assert!(may_hold_secrets(image.path(), &Secrets::default()));
    }
}
