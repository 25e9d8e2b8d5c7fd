//! All stored versions of one key.

use super::Revision;
use super::version::Version;
use std::collections::VecDeque;
use std::mem;

/// Stands for the older versions of a key that has none.
static NO_VERSIONS: VecDeque<Version> = VecDeque::new();

/// The versions of one key in the order of their revisions; never empty.
#[derive(Debug)]
pub(super) struct KeyHistory {
    /// Stored separately: most reads need only this version, and most keys have no other.
    pub(super) newest: Version,
    /// The older versions, oldest first.
    #[expect(
        clippy::box_collection,
        reason = "most keys have none, and a list takes four times the space of a box"
    )]
    older: Option<Box<VecDeque<Version>>>,
}

const _: () = assert!(size_of::<KeyHistory>() == 40);

impl KeyHistory {
    pub(super) fn new(first: Version) -> KeyHistory {
        KeyHistory { newest: first, older: None }
    }

    pub(super) fn push(&mut self, version: Version) {
        let newest = self.newest.modified();
        assert!(version.modified() > newest, "{version:?} follows {newest:?}");
        let replaced = mem::replace(&mut self.newest, version);
        self.older.get_or_insert_with(|| Box::new(VecDeque::with_capacity(1))).push_back(replaced);
    }

    fn older(&self) -> &VecDeque<Version> {
        self.older.as_deref().unwrap_or(&NO_VERSIONS)
    }

    /// The newest version, unless it is a tombstone.
    pub(super) fn live(&self) -> Option<&Version> {
        (!self.newest.is_tombstone()).then_some(&self.newest)
    }

    /// The version visible at revision `main`, if the key exists there.
    pub(super) fn at(&self, main: i64) -> Option<&Version> {
        self.written_at(main).filter(|version| !version.is_tombstone())
    }

    /// The newest write up to revision `main`, which may be a tombstone.
    pub(super) fn written_at(&self, main: i64) -> Option<&Version> {
        if self.newest.main <= main {
            return Some(&self.newest);
        }
        let behind = self.older().partition_point(|version| version.main <= main);
        self.older().get(behind.checked_sub(1)?)
    }

    /// The versions up to revision `until` that a compaction at `compacted` keeps, oldest first. With `after`, only
    /// those written after it.
    pub(super) fn visible(
        &self,
        compacted: i64,
        until: i64,
        after: Option<Revision>,
    ) -> impl Iterator<Item = &Version> {
        let passed = after.map_or(0, |after| self.count_while(|version| version.modified() <= after));
        self.versions_from(passed.max(self.count_dropped(compacted)))
            .take_while(move |version| version.main <= until)
    }

    /// The versions written at revision `main` that a compaction at `compacted` keeps.
    pub(super) fn versions_at(&self, main: i64, compacted: i64) -> impl Iterator<Item = &Version> {
        let before = self.count_while(|version| version.main < main);
        self.versions_from(before.max(self.count_dropped(compacted)))
            .take_while(move |version| version.main == main)
    }

    /// The versions in memory, without the `place` oldest ones.
    pub(super) fn versions_from(&self, place: usize) -> impl Iterator<Item = &Version> {
        let newest = (place <= self.older().len()).then_some(&self.newest);
        self.older().range(place.min(self.older().len())..).chain(newest)
    }

    /// The number of the oldest versions that satisfy a condition, which must be false for all later ones.
    fn count_while(&self, condition: impl Fn(&Version) -> bool) -> usize {
        if condition(&self.newest) { self.older().len() + 1 } else { self.older().partition_point(condition) }
    }

    /// The number of versions that a compaction drops: all but the last one up to its revision, and that one too if it
    /// is a tombstone of an earlier revision.
    fn count_dropped(&self, compacted: i64) -> usize {
        let reached = self.count_while(|version| version.main <= compacted);
        let Some(last) = reached.checked_sub(1) else { return 0 };
        let version = self.older().get(last).unwrap_or(&self.newest);
        if is_dropped(version, None, compacted) { reached } else { last }
    }

    /// Removes the oldest version if a compaction at `compacted` drops it. Returns `Last` instead if no version would
    /// be left.
    pub(super) fn drop_oldest(&mut self, compacted: i64) -> Dropped {
        let Some(older) = &mut self.older else {
            return if is_dropped(&self.newest, None, compacted) { Dropped::Last } else { Dropped::Nothing };
        };
        let oldest = older.front().expect("an empty list is removed");
        let successor = older.get(1).unwrap_or(&self.newest);
        if !is_dropped(oldest, Some(successor), compacted) {
            // Shrinks to half at most, so that each version is moved only a constant number of times.
            if older.len() < older.capacity() / 4 {
                older.shrink_to(older.len() * 2);
            }
            return Dropped::Nothing;
        }
        let dropped = older.pop_front().expect("there is an oldest version");
        if older.is_empty() {
            self.older = None;
        }
        Dropped::Version(dropped)
    }
}

/// The result of [`KeyHistory::drop_oldest`].
#[derive(Debug)]
pub(super) enum Dropped {
    /// The oldest version is still needed.
    Nothing,
    /// The oldest version was removed.
    Version(Version),
    /// Only an invisible tombstone is left: the caller must remove the key.
    Last,
}

/// Whether a compaction drops a version, because no reader can see it at or above the compaction revision.
///
/// A tombstone at the compaction revision itself is kept, so that watches from that revision on receive the deletion.
fn is_dropped(version: &Version, successor: Option<&Version>, compacted: i64) -> bool {
    successor.is_some_and(|successor| successor.main <= compacted)
        || (version.is_tombstone() && version.main < compacted)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mvcc::Revision;

    #[test]
    fn compaction_frees_the_room_of_dropped_versions() {
        let version = |main| Version::tombstone(b"k", Revision { main, sub: 0 });
        let mut history = KeyHistory::new(version(1));
        (2..=1000).for_each(|main| history.push(version(main)));
        while let Dropped::Version(_) = history.drop_oldest(990) {}
        assert_eq!(history.older().len(), 10);
        assert!(history.older().capacity() < 100);
    }
}
