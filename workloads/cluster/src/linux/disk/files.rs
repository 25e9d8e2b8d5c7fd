//! Lists and reads the files of a data folder.

use std::cmp::Reverse;
use std::fmt;
use std::fs::{self, File, Metadata};
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

/// The unit that a disk writes atomically, in bytes.
pub(super) const SECTOR: usize = 512;

/// The regular files below a folder, with relative paths, the most recently changed one first. Links are not followed, and
/// files that disappear meanwhile are left out.
pub(crate) fn list(folder: &Path) -> Vec<(PathBuf, Metadata)> {
    let (mut files, mut folders) = (Vec::new(), vec![PathBuf::new()]);
    while let Some(inner) = folders.pop() {
        for entry in fs::read_dir(folder.join(&inner)).into_iter().flatten().flatten() {
            match entry.metadata() {
                Ok(metadata) if metadata.is_dir() => folders.push(inner.join(entry.file_name())),
                Ok(metadata) if metadata.is_file() => files.push((inner.join(entry.file_name()), metadata)),
                Ok(_) | Err(_) => {}
            }
        }
    }
    files.sort_by_cached_key(|(path, metadata)| (Reverse(metadata.modified().ok()), path.clone()));
    files
}

/// Calls `visit` with the offset and content of each sector that holds more than zeros. Stores reserve space with zeros.
pub(super) fn scan(path: &Path, mut visit: impl FnMut(u64, &[u8])) -> io::Result<Fingerprint> {
    const CHUNK: u64 = 1 << 16;
    let (mut file, mut chunk) = (BufReader::new(File::open(path)?), Vec::new());
    let mut found = Fingerprint::default();
    while file.by_ref().take(CHUNK).read_to_end(&mut chunk)? > 0 {
        found.crc = crc32c::crc32c_append(found.crc, &chunk);
        for sector in chunk.chunks(SECTOR) {
            if sector != &[0; SECTOR][..sector.len()] {
                visit(found.bytes, sector);
            }
            found.bytes += sector.len() as u64;
        }
        chunk.clear();
    }
    Ok(found)
}

/// The length and the checksum of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Fingerprint {
    bytes: u64,
    crc: u32,
}

impl Fingerprint {
    /// `None` if the file does not exist.
    pub(super) fn of(path: &Path) -> io::Result<Option<Fingerprint>> {
        match scan(path, |_, _| {}) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            found => found.map(Some),
        }
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes with CRC {:08x}", self.bytes, self.crc)
    }
}
