//! Streams a backup while the state changes.
//!
//! A database begins with its root and its length. So a quick pass over the history adds up its size first, which
//! avoids a temporary file.

use super::rows;
use super::writer::{Layout, Writer};
use crate::mvcc::Record;
use crate::state_machine::Export;
use bytes::Bytes;
use raft::types::Term;
use ring::digest::{Context, Digest, SHA256};
use std::io::{self, Write};
use std::mem;
use std::sync::mpsc::{self, SyncSender};
use std::thread::{self, JoinHandle};

/// Size in bytes of the hash at the end.
pub(super) const HASH_BYTES: u64 = 32;
/// Size in bytes of a streamed message. With etcd's 32 KiB, threads wake each other eight times as often.
const BLOB_BYTES: usize = 256 << 10;
/// Number of blobs that may wait for the hash.
const UNHASHED_BLOBS_MAX: usize = 8;

/// Additional cluster information in a backup.
#[derive(Clone, Copy, Debug)]
pub struct Origin {
    /// The term in which the backup was taken.
    pub term: Term,
    /// The etcd release whose format and API are used.
    pub cluster_version: &'static str,
}

/// A backup of known length. While it exists, the data that it contains is not freed.
#[derive(Debug)]
pub struct Backup {
    origin: Origin,
    export: Export,
    layout: Layout,
}

impl Backup {
    /// Determines the length of a backup. `history` returns the next writes of the export, and `None` after the last
    /// one. Between the calls, the state must not stay locked.
    ///
    /// # Errors
    /// The errors of `history`.
    pub fn measure(
        origin: Origin,
        mut export: Export,
        history: impl FnMut(&mut Export) -> io::Result<Option<Vec<Record>>>,
    ) -> io::Result<Backup> {
        let mut writer = Writer::new(io::sink(), Layout::default())?;
        export.history.begin_measuring();
        rows::write(&mut writer, origin, &mut export, history)?;
        let size = export.history.size();
        let layout = writer.finish()?.1.with_rows(size.records, rows::REVISION_BYTES_MAX as u64, size.bytes);
        Ok(Backup { origin, export, layout })
    }

    /// Sends the backup in blobs, each with the number of bytes that follow it. The last blob is the hash of the
    /// others.
    ///
    /// # Errors
    /// The errors of `blobs`, and of `history`, which is as for [`Backup::measure`].
    pub fn send(
        mut self,
        history: impl FnMut(&mut Export) -> io::Result<Option<Vec<Record>>>,
        blobs: impl FnMut(u64, Bytes) -> io::Result<()>,
    ) -> io::Result<()> {
        self.export.rewind();
        let remaining = self.layout.bytes() + HASH_BYTES;
        let blobs = Blobs { send: blobs, next: Vec::new(), hasher: Hasher::start()?, remaining };
        let mut writer = Writer::new(blobs, self.layout)?;
        rows::write(&mut writer, self.origin, &mut self.export, history)?;
        let (blobs, layout) = writer.finish()?;
        if layout != self.layout {
            return Err(io::Error::other("the history changed while it was sent"));
        }
        blobs.finish()
    }
}

/// Hashes blobs in a thread of its own. Without SHA instructions, that takes longer than all other work of a backup.
struct Hasher {
    blobs: SyncSender<Bytes>,
    thread: JoinHandle<Digest>,
}

impl Hasher {
    fn start() -> io::Result<Hasher> {
        let (blobs, received) = mpsc::sync_channel::<Bytes>(UNHASHED_BLOBS_MAX);
        let thread = thread::Builder::new().name("backup-hash".into()).spawn(move || {
            let mut hash = Context::new(&SHA256);
            received.iter().for_each(|blob| hash.update(&blob));
            hash.finish()
        })?;
        Ok(Hasher { blobs, thread })
    }

    fn finish(self) -> io::Result<Digest> {
        drop(self.blobs);
        self.thread.join().map_err(|_| io::Error::other("the thread of the hash has panicked"))
    }
}

/// Splits the written data into blobs.
struct Blobs<F> {
    send: F,
    next: Vec<u8>,
    hasher: Hasher,
    remaining: u64,
}

impl<F: FnMut(u64, Bytes) -> io::Result<()>> Blobs<F> {
    fn send_next(&mut self) -> io::Result<()> {
        let blob = Bytes::from(mem::replace(&mut self.next, Vec::with_capacity(BLOB_BYTES)));
        self.hasher.blobs.send(blob.clone()).map_err(io::Error::other)?;
        self.remaining = self.remaining.saturating_sub(blob.len() as u64);
        (self.send)(self.remaining, blob)
    }

    /// The hash is sent as a separate blob. As in etcd.
    fn finish(mut self) -> io::Result<()> {
        if !self.next.is_empty() {
            self.send_next()?;
        }
        let hash = self.hasher.finish()?;
        (self.send)(0, Bytes::copy_from_slice(hash.as_ref()))
    }
}

impl<F: FnMut(u64, Bytes) -> io::Result<()>> Write for Blobs<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let taken = bytes.len().min(BLOB_BYTES - self.next.len());
        self.next.extend_from_slice(&bytes[..taken]);
        if self.next.len() == BLOB_BYTES {
            self.send_next()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
