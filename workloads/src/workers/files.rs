//! Copies files between a worker and the coordinator.

use super::protocol::Report;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use run::failure::Failure;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Component, Path, PathBuf};

const PIECE_BYTES: u64 = 64 << 10;

/// Sends the regular files at and below `paths`, which are relative to `folder`. Links are not followed.
pub(super) fn send(folder: &Path, paths: &[PathBuf]) -> Result<Report, Failure> {
    let mut pending = paths.to_vec();
    while let Some(path) = pending.pop() {
        let below = send_one(folder, &path)
            .map_err(|error| Failure::Unknown(format!("{}: {error}", path.display())))?;
        pending.extend(below);
    }
    Ok(Report::Done)
}

/// Sends a file, or returns the entries of a folder.
fn send_one(folder: &Path, path: &Path) -> io::Result<Vec<PathBuf>> {
    let whole = folder.join(path);
    match fs::symlink_metadata(&whole) {
        Ok(found) if found.is_dir() => {
            return fs::read_dir(whole)?.map(|entry| Ok(path.join(entry?.file_name()))).collect();
        }
        // The disk of a node is a sparse file of gigabytes.
        Ok(found) if found.is_file() && !path.to_string_lossy().ends_with(".disk.img") => {}
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(_) | Err(_) => return Ok(Vec::new()),
    }
    let mut file = File::open(whole)?;
    loop {
        let mut piece = Vec::new();
        let length = (&mut file).take(PIECE_BYTES).read_to_end(&mut piece)?;
        Report::Piece { path: path.to_owned(), data: STANDARD.encode(piece) }.send();
        if (length as u64) < PIECE_BYTES {
            return Ok(Vec::new());
        }
    }
}

pub(super) fn pieces(bytes: &[u8]) -> Vec<String> {
    bytes.chunks(PIECE_BYTES as usize).map(|piece| STANDARD.encode(piece)).collect()
}

/// Whether a path from a worker stays below the folder to which it is joined.
pub(super) fn is_below(path: &Path) -> bool {
    path.components().next().is_some() && path.components().all(|part| matches!(part, Component::Normal(_)))
}

/// Appends a piece to its file below `folder`. Only files and folders are created, so no path can lead through a link.
pub(super) fn receive(folder: &Path, path: &Path, data: &str) -> io::Result<()> {
    if !is_below(path) {
        return Err(io::Error::other("the path leaves the output folder"));
    }
    let whole = folder.join(path);
    let bytes = STANDARD.decode(data).map_err(io::Error::other)?;
    fs::create_dir_all(whole.parent().unwrap_or(folder))?;
    File::options().create(true).append(true).open(whole)?.write_all(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_are_joined_and_stay_in_their_folder() {
        let top = tempfile::tempdir().unwrap();
        let folder = top.path().join("out");
        let outside = top.path().join("absolute");
        for path in [Path::new("../up"), Path::new("a/../../up"), Path::new(""), Path::new("."), &outside] {
            assert!(receive(&folder, path, "eA==").is_err(), "{}", path.display());
        }
        assert_eq!(fs::read_dir(top.path()).unwrap().count(), 0);
        for piece in ["eA==", "eQ=="] {
            receive(&folder, Path::new("run/file"), piece).unwrap();
        }
        assert_eq!(fs::read_to_string(folder.join("run/file")).unwrap(), "xy");
    }
}
