//! Exports the visible history in the order of its writes, piece by piece while the store changes.
//!
//! Writes since the compaction are in the log in that order. Older writes that the compaction kept are found by
//! searching all keys, and sorted. If there are many, that takes several rounds, so that memory use stays bounded.

use super::{Key, Revision, Store, image::Pinned, store::FIRST_REVISION, version::Version};
use crate::proto::mvccpb::KeyValue;
use bytes::Bytes;
use prost::{Message as _, length_delimiter_len};
use std::{ops::Bound, vec};

/// Number of keys or writes that one call checks without returning them, which takes some hundred microseconds. Small in tests, like
/// `SORTED_WRITES_MAX`.
const SEARCHED_KEYS_MAX: usize = if cfg!(test) { 3 } else { 4096 };
/// Maximum number of writes sorted in one round, at most about 50 MB. Small in tests, so that small stores need several
/// rounds.
const SORTED_WRITES_MAX: usize = if cfg!(test) { 4 } else { 1 << 19 };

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

/// The progress of an export. While it exists, the data that it contains is not freed.
#[derive(Debug)]
pub(crate) struct Export {
    pinned: Pinned,
    stage: Stage,
    size: HistorySize,
}

/// The size of all records of an export.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct HistorySize {
    pub(crate) records: u64,
    /// Size in bytes of their encoded pairs.
    pub(crate) bytes: u64,
}

#[derive(Debug)]
enum Stage {
    /// Adds up the size, in key order, which needs no search for a key. Holds the last write that was counted.
    Measure(Option<(Key, Revision)>),
    Search(Search),
    /// The writes found by a search, and the position after which to search again if there are more.
    Found(vec::IntoIter<(Revision, Key)>, Option<Revision>),
    /// The next write of the log: a revision and a position within it.
    Log(i64, usize),
}

/// Searches for the oldest writes after `after` that the compaction kept.
#[derive(Debug)]
struct Search {
    after: Revision,
    /// The last key that was checked.
    passed: Option<Key>,
    found: Vec<(Revision, Key)>,
    is_cut: bool,
}

impl Search {
    fn behind(after: Revision) -> Stage {
        Stage::Search(Search { after, passed: None, found: Vec::new(), is_cut: false })
    }

    /// Keeps only the oldest writes.
    fn cut(&mut self) {
        if self.found.len() > SORTED_WRITES_MAX {
            self.found.select_nth_unstable(SORTED_WRITES_MAX);
            self.found.truncate(SORTED_WRITES_MAX);
            self.is_cut = true;
        }
    }
}

impl Export {
    pub(crate) fn revision(&self) -> i64 {
        self.pinned.revision()
    }

    pub(crate) fn compact_revision(&self) -> i64 {
        self.pinned.compact_revision()
    }

    /// Makes the export return no records, but determine their [`size`](Self::size).
    pub(crate) fn begin_measuring(&mut self) {
        (self.stage, self.size) = (Stage::Measure(None), HistorySize::default());
    }

    pub(crate) fn size(&self) -> HistorySize {
        self.size
    }

    /// Restarts the export from the first write.
    pub(crate) fn rewind(&mut self) {
        self.stage = Search::behind(Revision::default());
    }
}

impl Store {
    /// Begins to export the current history.
    pub(crate) fn begin_export(&self) -> Export {
        Export {
            pinned: self.pin(),
            stage: Search::behind(Revision::default()),
            size: HistorySize::default(),
        }
    }

    /// Whether the export was begun on this store.
    pub(crate) fn exports(&self, export: &Export) -> bool {
        self.owns(&export.pinned)
    }

    /// Returns the next writes, at most `max`, and none while it searches; `None` after the last one. The store must be
    /// the one on which the export was begun.
    pub(crate) fn export(&self, export: &mut Export, max: usize) -> Option<Vec<Record>> {
        assert!(self.exports(export), "the export was begun on another store");
        let (compacted, newest) = (export.compact_revision(), export.revision());
        let first_in_log = Stage::Log(compacted.max(FIRST_REVISION) + 1, 0);
        let mut records = Vec::new();
        match &mut export.stage {
            Stage::Measure(passed) => {
                *passed = Some(self.measure(passed.as_ref(), compacted, newest, &mut export.size)?);
            }
            Stage::Search(_) if compacted < FIRST_REVISION => export.stage = first_in_log,
            Stage::Search(search) => {
                if !self.search(search, compacted) {
                    search.cut();
                    search.found.sort_unstable_by_key(|(at, _)| *at);
                    let found = std::mem::take(&mut search.found);
                    let more = found.last().map(|(at, _)| *at).filter(|_| search.is_cut);
                    export.stage = Stage::Found(found.into_iter(), more);
                }
            }
            Stage::Found(found, more) => {
                for (at, key) in found.by_ref().take(max) {
                    records.push(self.record(&key, at, compacted));
                }
                if found.len() == 0 {
                    export.stage = more.map_or(first_in_log, Search::behind);
                }
            }
            Stage::Log(main, _) if *main > newest => return None,
            Stage::Log(main, place) => {
                while *main <= newest && records.len() < max {
                    let keys = self.log.keys_at(*main);
                    let until = keys.len().min(*place + max - records.len());
                    for (sub, key) in keys[*place..until].iter().enumerate() {
                        let sub = u32::try_from(*place + sub).expect("a revision has fewer than 2^32 writes");
                        records.push(self.record(key, Revision { main: *main, sub }, compacted));
                    }
                    (*main, *place) = if until == keys.len() { (*main + 1, 0) } else { (*main, until) };
                }
            }
        }
        Some(records)
    }

    /// Adds the next writes after `passed` to `size`. Returns the new position, or `None` after the last write.
    fn measure(
        &self,
        passed: Option<&(Key, Revision)>,
        compacted: i64,
        newest: i64,
        size: &mut HistorySize,
    ) -> Option<(Key, Revision)> {
        let from = passed.map_or(Bound::Unbounded, |(key, _)| Bound::Included(&key[..]));
        let mut after = passed.map(|(_, at)| *at);
        let mut checked = 0;
        // The export pins the store, so the first key is the one of `passed`.
        for (key, history) in self.keys.range((from, Bound::Unbounded)) {
            for version in history.visible(compacted, newest, after.take()) {
                size.records += 1;
                size.bytes += encoded_bytes(key, version) as u64;
                checked += 1;
                if checked >= SEARCHED_KEYS_MAX {
                    return Some((key.clone(), version.modified()));
                }
            }
        }
        None
    }

    /// Checks the next keys. Returns false once there are none left.
    fn search(&self, search: &mut Search, compacted: i64) -> bool {
        let passed = search.passed.take();
        let from = passed.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let mut keys = self.keys.range((from, Bound::Unbounded));
        let mut last = None;
        for (key, history) in keys.by_ref().take(SEARCHED_KEYS_MAX) {
            // A compaction keeps at most one older version of a key.
            let left = history.visible(compacted, compacted, None).next().map(Version::modified);
            if let Some(at) = left.filter(|at| *at > search.after) {
                search.found.push((at, key.clone()));
            }
            last = Some(key);
        }
        search.passed = last.cloned();
        if search.found.len() >= 2 * SORTED_WRITES_MAX {
            search.cut();
        }
        keys.next().is_some()
    }

    fn record(&self, key: &Key, at: Revision, compacted: i64) -> Record {
        let written = self.keys.get(key).and_then(|(_, history)| {
            history.versions_at(at.main, compacted).find(|version| version.sub == at.sub)
        });
        let Some(version) = written else { panic!("{key:?} was written at {at:?}, and is missing now") };
        let is_tombstone = version.is_tombstone();
        let kv = if is_tombstone {
            KeyValue { key: Bytes::copy_from_slice(key), ..KeyValue::default() }
        } else {
            version.to_kv(key)
        };
        Record { at, is_tombstone, kv }
    }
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
