//! The events of a store, reconstructed from the responses to writers and watchers.

use rustc_hash::{FxHashMap, FxHashSet};

use super::observed::{Change, Event, EventKind, Watch};
use crate::history::OpId;

/// A recorded write operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Write {
    /// Its operation.
    pub id: OpId,
    /// Its changes, all at one revision.
    pub acts: Vec<Change>,
    /// If it was acknowledged: its revision, and for each change whether it changed anything.
    pub done: Option<(i64, Vec<bool>)>,
    /// Whether it certainly failed.
    pub failed: bool,
}

/// An event that certainly happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry<'a> {
    /// Its revision.
    pub rev: i64,
    /// The key.
    pub key: &'a str,
    /// The kind of change.
    pub kind: EventKind,
    /// The value that was put.
    pub value: Option<i64>,
    /// The operation that proves it: the write if it was acknowledged, otherwise the first watch that received it.
    pub told_by: OpId,
    /// The key's version, if a watch received the event; otherwise 0.
    pub version: i64,
}

/// All events that certainly happened, by revision and key.
#[derive(Clone, Debug, Default)]
pub struct Log<'a> {
    entries: Vec<Entry<'a>>,
    /// For each event, the index of the previous event of the same key.
    before: Vec<Option<u32>>,
    /// The writer of each value, and whether it certainly failed.
    writers: FxHashMap<(&'a str, i64), (OpId, bool)>,
    /// Keys that a write with unknown outcome deletes.
    perhaps_deleted: FxHashSet<&'a str>,
    /// Revisions of acknowledged writes, without duplicates.
    acknowledged: Vec<i64>,
    /// Requested compaction revisions.
    compactions: Vec<i64>,
    /// The acknowledged writes of several keys, by revision.
    keys_written_twice: FxHashMap<i64, (OpId, &'a [Change])>,
}

impl<'a> Log<'a> {
    /// Builds the log. If sources contradict each other, the writer's response has priority, then the first watch in
    /// the list.
    pub fn new(writes: &'a [Write], watches: &[Watch<'a>], compactions: Vec<i64>) -> Log<'a> {
        let mut log = Log { compactions, ..Log::default() };
        // Rank of the source: writers first.
        let mut rows: Vec<(u32, Entry<'a>)> = Vec::new();
        for write in writes {
            if let Some((rev, _)) = &write.done
                && write.acts.len() > 1
            {
                log.keys_written_twice.insert(*rev, (write.id, &write.acts));
            }
            for (at, act) in write.acts.iter().enumerate() {
                match act {
                    Change::Put { key, value } => {
                        log.writers.insert((key, *value), (write.id, write.failed));
                    }
                    Change::Delete { key } if write.done.is_none() && !write.failed => {
                        log.perhaps_deleted.insert(key);
                    }
                    Change::Delete { .. } => {}
                }
                let Some((rev, changed)) = &write.done else { continue };
                let last = write.acts[at + 1..].iter().all(|later| later.key() != act.key());
                if changed.get(at).copied().unwrap_or(true) && last {
                    let (kind, value) = match act {
                        Change::Put { value, .. } => (EventKind::Put, Some(*value)),
                        Change::Delete { .. } => (EventKind::Delete, None),
                    };
                    let rev = *rev;
                    let key = act.key();
                    let told_by = write.id;
                    rows.push((0, Entry { rev, key, kind, value, told_by, version: 0 }));
                }
            }
        }
        log.acknowledged = rows.iter().map(|(_, entry)| entry.rev).collect();
        log.acknowledged.sort();
        log.acknowledged.dedup();
        for (at, watch) in watches.iter().enumerate() {
            let rank = 1 + u32::try_from(at).unwrap_or(u32::MAX);
            rows.extend(watch.events().map(|event| {
                let &Event { kind, ref key, value, mod_revision: rev, version, .. } = event;
                (rank, Entry { rev, key, kind, value, told_by: watch.id, version })
            }));
        }
        rows.sort_by(|(rank, one), (other_rank, other)| {
            (one.rev, one.key, rank).cmp(&(other.rev, other.key, other_rank))
        });
        for (_, entry) in rows {
            match log.entries.last_mut() {
                Some(last) if (last.rev, last.key) == (entry.rev, entry.key) => {
                    if last.version == 0 {
                        last.version = entry.version;
                    }
                }
                Some(_) | None => log.entries.push(entry),
            }
        }
        log.link();
        log
    }

    fn link(&mut self) {
        let mut newest: FxHashMap<&str, u32> = FxHashMap::default();
        for (at, entry) in (0..).zip(&self.entries) {
            self.before.push(newest.insert(entry.key, at));
        }
    }

    /// Returns all events, by revision and key.
    pub fn entries(&self) -> &[Entry<'a>] {
        &self.entries
    }

    /// Returns the events from revision `from` to revision `to`, both inclusive.
    pub fn between(&self, from: i64, to: i64) -> &[Entry<'a>] {
        let first = self.entries.partition_point(|entry| entry.rev < from);
        let last = self.entries.partition_point(|entry| entry.rev <= to);
        self.entries.get(first..last).unwrap_or_default()
    }

    /// Returns the index of the event of a key at a revision.
    pub fn find(&self, rev: i64, key: &str) -> Option<usize> {
        self.entries.binary_search_by(|entry| (entry.rev, entry.key).cmp(&(rev, key))).ok()
    }

    /// Returns the previous known event of the same key.
    pub fn before(&self, at: usize) -> Option<&Entry<'a>> {
        self.before[at].map(|before| &self.entries[before as usize])
    }

    /// Returns whether a key may have been deleted between two revisions, both exclusive, without a recorded event: by
    /// a write with unknown outcome, at a revision that no acknowledged write has.
    pub(crate) fn may_be_deleted_between(&self, key: &str, after: i64, before: i64) -> bool {
        let below = |rev: i64| self.acknowledged.partition_point(|known| *known < rev);
        let taken = below(before).saturating_sub(below(after + 1));
        self.perhaps_deleted.contains(key) && (taken as i64) < before - after - 1
    }

    /// Returns the acknowledged write of several keys that created a revision.
    pub(crate) fn several_at(&self, rev: i64) -> Option<(OpId, &'a [Change])> {
        self.keys_written_twice.get(&rev).copied()
    }

    /// Returns the writer of a value, and whether it certainly failed.
    pub fn writer(&self, key: &str, value: i64) -> Option<(OpId, bool)> {
        self.writers.get(&(key, value)).copied()
    }

    /// Returns whether a compaction at this revision or a later one was requested.
    pub(crate) fn may_be_compacted(&self, rev: i64) -> bool {
        self.compactions.iter().any(|compaction| *compaction >= rev)
    }
}
