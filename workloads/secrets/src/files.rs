//! Masks the secrets in the files of a run.

use crate::json;
use crate::known::{KNOWN, Known, MASK};
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::{Path, PathBuf};

const JSON: [&str; 2] = ["json", "jsonl"];
const TEXT: [&str; 8] = ["html", "log", "md", "svg", "toml", "txt", "xml", "yml"];
/// The folders within this one hold the data of the store, which must stay as it is while a server may use it.
const NODES: &str = "nodes";
/// The endings of a node's data folder, its disk on virtual time, and its older copy. The folders of a crash image have none, since a replay
/// needs them unchanged.
const DATA: [&str; 3] = ["data", "disk", "older"];
/// Data files have no lines. They are read in pieces that overlap, so that one has all of a secret.
const PIECE_BYTES: usize = 1 << 18;
const OVERLAP_BYTES: usize = 1 << 12;

static PENDING: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

fn has_ending(path: &Path, endings: &[&str]) -> bool {
    path.extension().is_some_and(|ending| endings.iter().any(|known| ending == *known))
}

fn mask(known: &Known, path: &Path, text: &mut [u8]) {
    if has_ending(path, &JSON) { json::mask(known, text) } else { known.mask(text) }
}

/// The text keeps its length.
pub fn mask_text(text: &mut [u8]) {
    KNOWN.read().mask(text);
}

/// The same for whole lines of JSON, whose structure stays.
pub fn mask_json(lines: &mut [u8]) {
    json::mask(&KNOWN.read(), lines);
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

/// Masks a file, or the logs, histories and other texts below a folder.
///
/// Other programs write some of them, and a server may log a password before a script exports it. Files change in place: offsets
/// into them stay valid, a server may go on appending, and no space is needed.
pub fn seal(path: &Path) {
    seal_with(path, Data::Stays);
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Data {
    Stays,
    /// No server runs any more.
    IsSealed,
}

fn seal_with(path: &Path, data: Data) {
    // A thread that waits to add a secret would block the warnings, which need the lock too.
    let mut failures = Vec::new();
    seal_path(&KNOWN.read(), path, data, &mut failures);
    for (file, error) in failures {
        tracing::warn!(file = %file.display(), %error, "a file may still hold secrets; read it before you pass it on");
    }
}

/// Has [`seal_pending`] seal a folder with the data of its nodes, however its command ends.
pub fn seal_at_exit(folder: &Path) {
    PENDING.lock().push(folder.to_owned());
}

/// For a folder that is about to be removed.
pub fn skip_at_exit(folder: &Path) {
    PENDING.lock().retain(|pending| pending != folder);
}

pub fn seal_pending() {
    std::mem::take(&mut *PENDING.lock()).iter().for_each(|folder| seal_with(folder, Data::IsSealed));
}

/// Links are not followed.
fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> {
    let all = folder.read_dir().into_iter().flatten().flatten();
    all.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir() || kind.is_file()))
        .map(|entry| entry.path())
}

fn seal_path(known: &Known, path: &Path, data: Data, failures: &mut Vec<(PathBuf, io::Error)>) {
    if !path.is_dir() {
        if !known.is_empty() && (has_ending(path, &JSON) || has_ending(path, &TEXT)) {
            failures.extend(seal_file(known, path).err().map(|error| (path.to_owned(), error)));
        }
        return;
    }
    if known.is_empty() && data == Data::Stays {
        return;
    }
    for inner in entries(path) {
        if !path.ends_with(NODES) || !inner.is_dir() {
            seal_path(known, &inner, data, failures);
        } else if data == Data::IsSealed && has_ending(&inner, &DATA) {
            // The server may have opened it. If it belongs to another user, only root could change that.
            let _ = fs::set_permissions(&inner, fs::Permissions::from_mode(0o700));
            seal_data(known, &inner, failures);
        }
    }
}

fn seal_data(known: &Known, folder: &Path, failures: &mut Vec<(PathBuf, io::Error)>) {
    if known.is_empty() {
        return;
    }
    for path in entries(folder) {
        if path.is_dir() {
            seal_data(known, &path, failures);
        } else {
            failures.extend(seal_data_file(known, &path).err().map(|error| (path, error)));
        }
    }
}

fn seal_data_file(known: &Known, path: &Path) -> io::Result<()> {
    let input = File::open(path)?;
    let length = input.metadata()?.len();
    let zeros = vec![0; PIECE_BYTES + OVERLAP_BYTES];
    let mut changes = Vec::new();
    for offset in (0..length).step_by(PIECE_BYTES) {
        let mut piece = vec![0; zeros.len().min(usize::try_from(length - offset).unwrap_or(usize::MAX))];
        input.read_exact_at(&mut piece, offset)?;
        // Stores reserve much space.
        if piece != zeros {
            changes
                .extend(known.find(&piece).into_iter().map(|part| (offset + part.start as u64, part.len())));
        }
    }
    if changes.is_empty() {
        return Ok(());
    }
    // Keys are often read-only.
    let mode = input.metadata()?.permissions();
    input.set_permissions(fs::Permissions::from_mode(mode.mode() | 0o200))?;
    let output = File::options().write(true).open(path)?;
    changes.into_iter().try_for_each(|(offset, bytes)| output.write_all_at(&vec![MASK; bytes], offset))?;
    input.set_permissions(mode)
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
    fn logs_are_masked_in_place_and_data_only_at_the_end() {
        let folder = tempfile::tempdir().unwrap();
        let [log, data] = ["nodes/n1.log", "nodes/n1.data/1.log"].map(|name| folder.path().join(name));
        fs::create_dir_all(data.parent().unwrap()).unwrap();
        let text = b"one\n\xff Zq81xLm4\nZq81xLm4";
        [&log, &data].into_iter().for_each(|file| fs::write(file, text).unwrap());
        std::os::unix::fs::symlink(&data, folder.path().join("link.log")).unwrap();
        let mut known = Known::default();
        known.add("Zq81xLm4");
        seal_path(&known, folder.path(), Data::Stays, &mut Vec::new());
        assert_eq!(fs::read(log).unwrap(), b"one\n\xff ********\n********");
        assert_eq!(fs::read(&data).unwrap(), text);

        let zeros = vec![0; PIECE_BYTES - 3];
        fs::write(&data, [&zeros[..], b"Zq81xLm4"].concat()).unwrap();
        seal_path(&known, folder.path(), Data::IsSealed, &mut Vec::new());
        assert!(fs::read(&data).unwrap() == [&zeros[..], b"********"].concat());
        assert_eq!(data.parent().unwrap().metadata().unwrap().permissions().mode() & 0o777, 0o700);
    }
}
