//! The file operations that durability depends on, behind a trait: real files here, faulty ones in the simulator and in
//! tests.

use super::{private, reclaim};
use crate::metrics::Metrics;
use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};
use std::fmt::Debug;
use std::io::Read;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;
use std::{fs, io};

/// Flushed data leaves the page cache in steps of this size: that of the largest pages, which leave it only as a whole.
const EVICTED_BYTES: u64 = 2 << 20;

/// The part of a file system that the log and the images need.
pub trait Files: Clone + Debug + Send + Sync + 'static {
    /// A file that is only appended to.
    type File: AppendFile;
    /// A file that is read from its start.
    type Reader: Read + Send;

    /// Creates an empty file, replacing an existing one of this name.
    fn create(&self, path: &Path) -> io::Result<Self::File>;
    /// Opens a file to append to its end.
    fn open_append(&self, path: &Path) -> io::Result<Self::File>;
    /// Opens a file to read it from its start.
    fn open_read(&self, path: &Path) -> io::Result<Self::Reader>;
    /// The names in a directory, sorted.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;
    /// Creates a directory and its parents, if they do not exist yet.
    fn create_dir(&self, dir: &Path) -> io::Result<()>;
    /// Renames a file within its directory, replacing an existing file.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file. An open reader must still be able to read it to its end.
    fn remove(&self, path: &Path) -> io::Result<()>;
    /// Makes creations, renames and removals in a directory durable.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// Advises that the first `bytes` of a file will not be read again.
    fn evict(&self, _path: &Path, _bytes: u64) {}

    /// Reads a whole file.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.open_read(path)?.read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

/// A file that is only appended to.
pub trait AppendFile: Debug + Send + 'static {
    /// Writes all of `bytes` at the end.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Makes all written data durable. After an error, the state of everything written since the last success is
    /// unknown, and a successful retry proves nothing.
    fn sync(&mut self) -> io::Result<()>;
    /// Cuts the file to `len` bytes.
    fn truncate(&mut self, len: u64) -> io::Result<()>;
    /// Writes `bytes` zeros after the end, without moving the end. Appends that replace them are flushed faster, because
    /// neither the file's length nor its blocks change. A file that can do without may ignore this.
    fn reserve(&mut self, _bytes: u64) -> io::Result<()> {
        Ok(())
    }
}

/// The operating system's files.
#[derive(Clone, Debug)]
pub(crate) struct RealFiles {
    /// Whether to flush at all; `false` trades durability for speed (`--unsafe-no-fsync`).
    pub fsync: bool,
    /// Counts flushes and written bytes.
    pub metrics: Arc<Metrics>,
}

/// A file of the operating system.
#[derive(Debug)]
pub(crate) struct RealFile {
    file: fs::File,
    /// Position of the next append; reserved bytes follow.
    end: u64,
    /// End of the part that has left the page cache.
    evicted: u64,
    /// Whether the file is part of the log, which has its own metrics.
    is_log: bool,
    files: RealFiles,
}

impl Files for RealFiles {
    type File = RealFile;
    type Reader = io::BufReader<fs::File>;

    fn create(&self, path: &Path) -> io::Result<RealFile> {
        let file = private::options().write(true).create(true).truncate(true).open(path)?;
        Ok(RealFile { file, end: 0, evicted: 0, is_log: is_log(path), files: self.clone() })
    }

    fn open_append(&self, path: &Path) -> io::Result<RealFile> {
        let file = fs::OpenOptions::new().write(true).open(path)?;
        let end = file.metadata()?.len();
        Ok(RealFile { file, end, evicted: 0, is_log: is_log(path), files: self.clone() })
    }

    fn open_read(&self, path: &Path) -> io::Result<Self::Reader> {
        Ok(io::BufReader::with_capacity(128 << 10, fs::File::open(path)?))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(dir)? {
            if let Ok(name) = entry?.file_name().into_string() {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        private::create_dir(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let is_large = fs::symlink_metadata(path)?.len() > reclaim::STEP_BYTES;
        let file = (self.fsync && is_large).then(|| fs::OpenOptions::new().write(true).open(path));
        fs::remove_file(path)?;
        if let (Some(Ok(file)), Some(dir)) = (file, path.parent()) {
            self.sync_dir(dir)?;
            reclaim::in_background(file);
        }
        Ok(())
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        if self.fsync { fs::File::open(dir)?.sync_all() } else { Ok(()) }
    }

    fn evict(&self, path: &Path, bytes: u64) {
        if let Ok(file) = fs::File::open(path) {
            evict(&file, 0..bytes);
        }
    }
}

fn is_log(path: &Path) -> bool {
    path.parent().is_some_and(|dir| dir.ends_with("log"))
}

/// Drops flushed data from the page cache. It would take twice the memory of the state, and a virtual machine that
/// returns free memory to its host stalls for 100 ms and more after a cached image is removed.
fn evict(file: &fs::File, Range { start, end }: Range<u64>) {
    if end > start {
        // It is only advice.
        let _ = posix_fadvise(file, start as _, (end - start) as _, PosixFadviseAdvice::POSIX_FADV_DONTNEED);
    }
}

impl AppendFile for RealFile {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.is_log {
            self.files.metrics.wal_write_bytes.add(bytes.len() as u64);
        }
        self.file.write_all_at(bytes, self.end)?;
        self.end += bytes.len() as u64;
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        if !self.files.fsync {
            return Ok(());
        }
        let begun = Instant::now();
        let result = self.file.sync_data();
        let metrics = &self.files.metrics;
        let flushes = if self.is_log { &metrics.wal_fsync } else { &metrics.image_fsync };
        flushes.observe(begun.elapsed());
        result?;
        let end = self.end - self.end % EVICTED_BYTES;
        evict(&self.file, self.evicted..end);
        self.evicted = end;
        Ok(())
    }

    fn truncate(&mut self, len: u64) -> io::Result<()> {
        self.file.set_len(len)?;
        self.end = self.end.min(len);
        Ok(())
    }

    fn reserve(&mut self, bytes: u64) -> io::Result<()> {
        const ZEROS: [u8; 16 << 10] = [0; 16 << 10];
        let (mut at, end) = (self.end, self.end + bytes);
        while at < end {
            let part = &ZEROS[..ZEROS.len().min((end - at) as usize)];
            self.file.write_all_at(part, at)?;
            at += part.len() as u64;
        }
        Ok(())
    }
}
