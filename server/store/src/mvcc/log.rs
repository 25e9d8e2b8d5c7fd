//! The revisions since the last compaction: the keys that each of them wrote, and cumulative sums.

use super::Key;
use raft::rare;
use std::collections::VecDeque;
use std::ops;

/// Number of revisions in a segment. Because of the segments, a long log is never moved or freed as a whole. A
/// simulated run fills several; in debug tests, the smallest stores do.
const SEGMENT: usize = if cfg!(all(test, debug_assertions)) { 4 } else { 64 };

/// A sum over versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Sum {
    /// Sum of the digests, modulo 2^64.
    pub(super) digest: u64,
    /// Sum of the sizes in bytes.
    pub(super) bytes: u64,
}

impl ops::AddAssign for Sum {
    fn add_assign(&mut self, other: Sum) {
        self.digest = self.digest.wrapping_add(other.digest);
        self.bytes += other.bytes;
    }
}

impl ops::SubAssign for Sum {
    fn sub_assign(&mut self, other: Sum) {
        self.digest = self.digest.wrapping_sub(other.digest);
        self.bytes -= other.bytes;
    }
}

/// The keys that a revision wrote, in the order of its writes.
#[derive(Debug)]
pub(super) enum Keys {
    /// A single key, which is the usual case.
    One(Key),
    /// Several keys, or none for the revision of an empty store.
    #[expect(clippy::box_collection, reason = "this variant must not be larger than the other one")]
    Many(Box<Vec<Key>>),
}

const _: () = assert!(size_of::<Entry>() == 24);

impl Keys {
    pub(super) fn as_slice(&self) -> &[Key] {
        match self {
            Keys::One(key) => std::slice::from_ref(key),
            Keys::Many(keys) => keys,
        }
    }
}

impl From<Vec<Key>> for Keys {
    fn from(mut keys: Vec<Key>) -> Keys {
        match keys.pop() {
            Some(key) if keys.is_empty() => Keys::One(key),
            last => {
                keys.extend(last);
                keys.shrink_to_fit();
                Keys::Many(Box::new(keys))
            }
        }
    }
}

/// The changes of the sums by one revision.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Delta {
    /// The versions that the revision writes.
    pub(super) added: Sum,
    /// The versions that the revision supersedes: a compaction at this revision drops them, an earlier one does not.
    pub(super) dropped: Sum,
    /// The tombstones that the revision writes: a compaction at the next revision drops them.
    pub(super) tombstones: Sum,
}

#[derive(Debug)]
struct Entry {
    keys: Keys,
    /// Sum of the digests of all versions written up to this revision.
    added: u64,
}

/// Consecutive revisions.
#[derive(Debug)]
struct Segment {
    entries: Vec<Entry>,
    /// For the first revision, and for each one at which it changes: the sum of all versions that a compaction at this
    /// revision drops. Most revisions of a large store create a key, which changes nothing.
    dropped: Vec<(usize, Sum)>,
}

impl Segment {
    fn new(first: Entry, dropped: Sum, capacity: usize) -> Segment {
        let mut entries = Vec::with_capacity(capacity);
        entries.push(first);
        Segment { entries, dropped: vec![(0, dropped)] }
    }

    fn push(&mut self, entry: Entry, dropped: Sum) {
        if self.dropped.last().is_none_or(|(_, last)| *last != dropped) {
            self.dropped.push((self.entries.len(), dropped));
        }
        self.entries.push(entry);
    }

    fn dropped_at(&self, place: usize) -> Sum {
        let behind = self.dropped.partition_point(|(changed, _)| *changed <= place);
        self.dropped[behind - 1].1
    }
}

/// The log, with one entry per revision and without gaps.
#[derive(Debug)]
pub(super) struct RevisionLog {
    /// All segments but the last are full.
    segments: VecDeque<Segment>,
    first: i64,
    /// Revision of the last entry.
    newest: i64,
    added: Sum,
    dropped: Sum,
    tombstones: Sum,
}

impl RevisionLog {
    /// Creates a log that begins with `first`, the revision of an empty store or of a compaction, which wrote `keys`.
    /// `kept` is the sum of all versions up to it, `tombstones` the sum of the tombstones among them.
    pub(super) fn new(first: i64, keys: Keys, kept: Sum, tombstones: Sum) -> RevisionLog {
        let entry = Entry { keys, added: kept.digest };
        RevisionLog {
            segments: VecDeque::from([Segment::new(entry, Sum::default(), 1)]),
            first,
            newest: first,
            added: kept,
            dropped: Sum::default(),
            tombstones,
        }
    }

    pub(super) fn newest(&self) -> i64 {
        self.newest
    }

    /// The oldest revision in the log.
    pub(super) fn first(&self) -> i64 {
        self.first
    }

    pub(super) fn push(&mut self, keys: Keys, delta: Delta) {
        assert!(!keys.as_slice().is_empty(), "the revision after {} writes no key", self.newest);
        self.added += delta.added;
        self.dropped += self.tombstones;
        self.dropped += delta.dropped;
        self.tombstones = delta.tombstones;
        assert!(
            self.dropped.bytes <= self.added.bytes,
            "compactions would drop more bytes than were written"
        );
        let entry = Entry { keys, added: self.added.digest };
        match self.segments.back_mut() {
            Some(segment) if segment.entries.len() < SEGMENT => segment.push(entry, self.dropped),
            _ => self.segments.push_back(Segment::new(entry, self.dropped, SEGMENT)),
        }
        self.newest = self.newest.checked_add(1).expect("fewer than 2^63 revisions");
    }

    pub(super) fn keys_at(&self, revision: i64) -> &[Key] {
        self.entry(revision).keys.as_slice()
    }

    /// Sum of the digests of all versions written up to `revision`.
    pub(super) fn added_at(&self, revision: i64) -> u64 {
        self.entry(revision).added
    }

    /// Sum of all versions that a compaction at `revision` drops.
    pub(super) fn dropped_at(&self, revision: i64) -> Sum {
        let (segment, place) = self.find(revision);
        segment.dropped_at(place)
    }

    /// The part of [`dropped_at`](Self::dropped_at) of the next revision that does not depend on its writes.
    pub(super) fn dropped_next(&self) -> Sum {
        let mut sum = self.dropped;
        sum += self.tombstones;
        sum
    }

    /// Total size in bytes of all versions ever written.
    pub(super) fn bytes_added(&self) -> u64 {
        self.added.bytes
    }

    /// Frees the entries of revisions below `revision`, but only whole segments.
    pub(super) fn forget_below(&mut self, revision: i64) {
        while let Some(segment) = self.segments.front()
            && self.segments.len() > 1
            && let end = self.first + i64::try_from(segment.entries.len()).expect("a segment is small")
            && end <= revision
        {
            rare!(RevisionsFreed);
            self.first = end;
            self.segments.pop_front();
        }
    }

    fn entry(&self, revision: i64) -> &Entry {
        let (segment, place) = self.find(revision);
        &segment.entries[place]
    }

    /// The segment of a revision, and the revision's place in it.
    fn find(&self, revision: i64) -> (&Segment, usize) {
        let place = revision.checked_sub(self.first).and_then(|place| usize::try_from(place).ok());
        let first_len = self.segments.front().map_or(0, |segment| segment.entries.len());
        let found = place.and_then(|place| match place.checked_sub(first_len) {
            None => Some((self.segments.front()?, place)),
            Some(rest) => Some((self.segments.get(1 + rest / SEGMENT)?, rest % SEGMENT)),
        });
        match found.filter(|(segment, place)| *place < segment.entries.len()) {
            Some(found) => found,
            None => panic!("revision {revision} is outside of the log, {} to {}", self.first, self.newest),
        }
    }
}
