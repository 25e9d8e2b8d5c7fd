//! Exports the visible history in the order of its writes, piece by piece while the store changes.
//!
//! The store is sorted by key, and looking each write up would cost several cache misses. So a first pass over all keys
//! divides the history into parts of about equal size. Each further pass copies the writes of the next parts, and each
//! part is sorted when it is due.

use super::image::Pinned;
use super::version::Version;
use super::{Key, Revision, Store};
use crate::proto::mvccpb::KeyValue;
use bytes::{Bytes, BytesMut};
use prost::{Message as _, length_delimiter_len};
use std::collections::VecDeque;
use std::ops::Bound;

/// Keys and versions that one call looks at; a copy counts once more for each 256 B. Small in tests, as are the next two.
const STEPS_MAX: usize = if cfg!(test) { 3 } else { 4096 };
/// Memory of a part in bytes, unless the store would have more than [`PARTS_MAX`] parts.
const PART_BYTES: usize = if cfg!(test) { 200 } else { 256 << 10 };
/// Number of parts that one pass copies: 32 MiB, or 3 % of a large store.
const PASS_PARTS: usize = if cfg!(test) { 2 } else { 128 };
const PARTS_MAX: u64 = 4096;
/// Size in bytes of a buffer that copies share.
const BUFFER_BYTES: usize = 64 << 10;

/// One write of one key.
#[derive(Clone, Debug, PartialEq)]
pub struct Record {
    /// The write's position among all writes.
    pub at: Revision,
    /// Whether the write deleted the key; `kv` then contains only the key.
    pub is_tombstone: bool,
    /// The pair after the write.
    pub kv: KeyValue,
}

/// An export in progress. While it exists, superseded versions are not freed.
#[derive(Debug)]
pub(crate) struct Export {
    pinned: Pinned,
    stage: Pass,
    /// The key at which the pass goes on, and the last of its writes that is done.
    place: Option<(Key, Option<Revision>)>,
    size: HistorySize,
    /// The last write of each part; sorted after the first pass.
    ends: Vec<Revision>,
    /// Number of parts that earlier passes have copied.
    copied: usize,
    /// The parts of the latest pass that are not exported yet.
    parts: VecDeque<Vec<Record>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct HistorySize {
    pub(crate) records: u64,
    /// Size in bytes of their encoded pairs.
    pub(crate) bytes: u64,
}

#[derive(Debug)]
enum Pass {
    /// The first pass. It has seen `unassigned` bytes since it chose the last end; with `is_last`, the export ends with it.
    Measure {
        unassigned: usize,
        is_last: bool,
    },
    Copy(BytesMut),
    /// The rest of the current part, sorted.
    Send(std::vec::IntoIter<Record>),
}

impl Export {
    pub(crate) fn revision(&self) -> i64 {
        self.pinned.revision()
    }

    /// The oldest readable revision; -1 before the first compaction.
    pub(crate) fn compact_revision(&self) -> i64 {
        self.pinned.compact_revision()
    }

    /// Until the next [`rewind`](Self::rewind), the export returns no records and only adds up their [`size`](Self::size).
    pub(crate) fn begin_measuring(&mut self) {
        self.stage = Pass::Measure { unassigned: 0, is_last: true };
        (self.place, self.size, self.ends) = (None, HistorySize::default(), Vec::new());
    }

    pub(crate) fn size(&self) -> HistorySize {
        self.size
    }

    /// Restarts from the first write.
    pub(crate) fn rewind(&mut self) {
        if let Pass::Measure { is_last, .. } = &mut self.stage {
            *is_last = false;
        } else {
            (self.stage, self.place) = (Pass::Send(Vec::new().into_iter()), None);
        }
        (self.copied, self.parts) = (0, VecDeque::new());
    }

    /// The place after all writes.
    fn end(&self) -> Revision {
        Revision { main: self.revision(), sub: u32::MAX }
    }
}

impl Store {
    /// Pins the current state.
    pub(crate) fn begin_export(&self) -> Export {
        Export {
            pinned: self.pin(),
            stage: Pass::Measure { unassigned: 0, is_last: false },
            place: None,
            size: HistorySize::default(),
            ends: Vec::new(),
            copied: 0,
            parts: VecDeque::new(),
        }
    }

    /// Whether the export was begun on this store.
    pub(crate) fn exports(&self, export: &Export) -> bool {
        self.owns(&export.pinned)
    }

    /// Returns the next writes: at most `max`, and sometimes none; `None` after the last one.
    ///
    /// # Panics
    /// If the export was begun on another store.
    pub(crate) fn export(&self, export: &mut Export, max: usize) -> Option<Vec<Record>> {
        assert!(self.exports(export), "the export was begun on another store");
        let (compacted, end) = (export.compact_revision(), export.end());
        let Export { stage, place, size, ends, copied, parts, .. } = export;
        let sending = || Pass::Send(Vec::new().into_iter());
        match stage {
            Pass::Measure { unassigned, is_last } => {
                let part_bytes = PART_BYTES.max((self.held_bytes / PARTS_MAX) as usize);
                self.pass(place, compacted, (None, end), |key, version| {
                    size.records += 1;
                    size.bytes += encoded_bytes(key, version) as u64;
                    // Each byte of the copies has the same chance to end a part.
                    *unassigned += size_of::<Record>() + copied_bytes(key, version);
                    if *unassigned >= part_bytes {
                        *unassigned %= part_bytes;
                        ends.push(version.modified());
                    }
                    0
                });
                if place.is_none() {
                    ends.push(end);
                    ends.sort_unstable();
                    let goes_on = !*is_last;
                    *stage = sending();
                    return goes_on.then(Vec::new);
                }
            }
            Pass::Copy(buffer) => {
                let after = ends[..*copied].last().copied();
                let ends = &ends[*copied..][..parts.len()];
                self.pass(place, compacted, (after, ends[ends.len() - 1]), |key, version| {
                    parts[ends.partition_point(|end| *end < version.modified())]
                        .push(record(key, version, buffer));
                    copied_bytes(key, version)
                });
                if place.is_none() {
                    (*stage, *copied) = (sending(), *copied + parts.len());
                }
            }
            Pass::Send(rest) if rest.len() > 0 => return Some(rest.take(max).collect()),
            Pass::Send(rest) => match parts.pop_front() {
                Some(mut part) => {
                    part.sort_unstable_by_key(|record| record.at);
                    *rest = part.into_iter();
                }
                None if *copied == ends.len() => return None,
                None => {
                    parts.resize_with(PASS_PARTS.min(ends.len() - *copied), Vec::new);
                    *stage = Pass::Copy(BytesMut::new());
                }
            },
        }
        Some(Vec::new())
    }

    /// Continues a pass at `place`, which is `None` before and after it. It visits the writes after the first revision, up to
    /// the second one. `visit` returns the bytes that it has copied.
    fn pass(
        &self,
        place: &mut Option<(Key, Option<Revision>)>,
        compacted: i64,
        (after, until): (Option<Revision>, Revision),
        mut visit: impl FnMut(&Key, &Version) -> usize,
    ) {
        let (first, mut resumed) = place.take().unzip();
        let mut steps = 0;
        // The export pins the store, so the first key is still there.
        for (key, history) in
            self.keys.range((first.as_deref().map_or(Bound::Unbounded, Bound::Included), Bound::Unbounded))
        {
            let mut done = resumed.take().unwrap_or(after);
            let mut versions = history.visible(compacted, until.main, done);
            loop {
                if steps >= STEPS_MAX {
                    *place = Some((key.clone(), done));
                    return;
                }
                steps += 1;
                let Some(version) = versions.next().filter(|version| version.modified() <= until) else {
                    break;
                };
                steps += visit(key, version) / 256;
                done = Some(version.modified());
            }
        }
    }
}

/// Size in bytes of what a record cannot share with the store.
fn copied_bytes(key: &[u8], version: &Version) -> usize {
    key.len() + if version.shared_value().is_some() { 0 } else { version.value().len() }
}

fn record(key: &[u8], version: &Version, buffer: &mut BytesMut) -> Record {
    if buffer.capacity() < copied_bytes(key, version) {
        *buffer = BytesMut::with_capacity(BUFFER_BYTES.max(copied_bytes(key, version)));
    }
    let mut copy = |bytes: &[u8]| {
        buffer.extend_from_slice(bytes);
        buffer.split().freeze()
    };
    let (key, is_tombstone) = (copy(key), version.is_tombstone());
    let kv = if is_tombstone {
        KeyValue { key, ..KeyValue::default() }
    } else {
        version.with_bytes(key, version.shared_value().cloned().unwrap_or_else(|| copy(version.value())))
    };
    Record { at: version.modified(), is_tombstone, kv }
}

/// Size in bytes of the encoded pair in the record of a write.
fn encoded_bytes(key: &[u8], version: &Version) -> usize {
    let field =
        |bytes: &[u8]| if bytes.is_empty() { 0 } else { 1 + length_delimiter_len(bytes.len()) + bytes.len() };
    if version.is_tombstone() {
        return field(key);
    }
    field(key) + field(version.value()) + version.with_bytes(Bytes::new(), Bytes::new()).encoded_len()
}
