//! Masks the secrets in the files of a run.

use crate::json;
use crate::known::{KNOWN, Known};
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

const JSON: [&str; 2] = ["json", "jsonl"];
const TEXT: [&str; 8] = ["html", "log", "md", "svg", "toml", "txt", "xml", "yml"];
/// The folders within this one hold the data of the store, which must stay as it is.
const NODES: &str = "nodes";

static PENDING: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

fn has_ending(path: &Path, endings: &[&str]) -> bool {
    path.extension().is_some_and(|ending| endings.iter().any(|known| ending == *known))
}

fn mask(known: &Known, path: &Path, text: &mut [u8]) {
    if has_ending(path, &JSON) { json::mask(known, text) } else { known.mask(text) }
}

/// Writes a file for readers.
///
/// # Errors
/// Those of [`fs::write`].
pub fn write(path: impl AsRef<Path>, text: impl AsRef<[u8]>) -> io::Result<()> {
    let mut text = text.as_ref().to_vec();
    mask(&KNOWN.read(), path.as_ref(), &mut text);
    fs::write(path, text)
}

/// Masks the logs, histories and other texts below a folder.
///
/// This waits for the end of a run, since the run judges what the store really wrote, and a server may log a password before
/// a script exports it. Files change in place: offsets into them stay valid, a server may go on appending, and no space is needed.
pub fn seal(folder: &Path) {
    // A thread that waits to add a secret would block the warnings, which need the lock too.
    let mut failures = Vec::new();
    seal_folder(&KNOWN.read(), folder, &mut failures);
    for (file, error) in failures {
        tracing::warn!(file = %file.display(), %error, "a file may still hold secrets; read it before you pass it on");
    }
}

/// Has [`seal_pending`] seal a folder, however its command ends.
pub fn seal_at_exit(folder: &Path) {
    PENDING.lock().push(folder.to_owned());
}

pub fn seal_pending() {
    std::mem::take(&mut *PENDING.lock()).iter().for_each(|folder| seal(folder));
}

fn seal_folder(known: &Known, folder: &Path, failures: &mut Vec<(PathBuf, io::Error)>) {
    if known.is_empty() {
        return;
    }
    for entry in folder.read_dir().into_iter().flatten().flatten() {
        let Ok(kind) = entry.file_type() else { continue };
        let path = entry.path();
        if kind.is_dir() && !folder.ends_with(NODES) {
            seal_folder(known, &path, failures);
        } else if kind.is_file() && (has_ending(&path, &JSON) || has_ending(&path, &TEXT)) {
            failures.extend(seal_file(known, &path).err().map(|error| (path, error)));
        }
    }
}

fn seal_file(known: &Known, path: &Path) -> io::Result<()> {
    let mut input = BufReader::new(File::open(path)?);
    let mut output = None;
    let mut line = Vec::new();
    let mut masked = Vec::new();
    let mut offset = 0;
    while input.read_until(b'\n', &mut line)? > 0 {
        masked.clone_from(&line);
        mask(known, path, &mut masked);
        if masked != line {
            let file = output.take().map_or_else(|| File::options().write(true).open(path), Ok)?;
            output.insert(file).write_all_at(&masked, offset)?;
        }
        offset += line.len() as u64;
        line.clear();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_are_masked_in_place_and_data_stays() {
        let folder = tempfile::tempdir().unwrap();
        let [log, data] = ["nodes/n1.log", "nodes/n1.data/1.log"].map(|name| folder.path().join(name));
        fs::create_dir_all(data.parent().unwrap()).unwrap();
        let text = b"one\n\xff Zq81xLm4\nZq81xLm4";
        [&log, &data].into_iter().for_each(|file| fs::write(file, text).unwrap());
        std::os::unix::fs::symlink(&data, folder.path().join("link.log")).unwrap();
        let mut known = Known::default();
        known.add("Zq81xLm4");
        seal_folder(&known, folder.path(), &mut Vec::new());
        assert_eq!(fs::read(log).unwrap(), b"one\n\xff ********\n********");
        assert_eq!(fs::read(data).unwrap(), text);
    }
}
