//! Compares the store's index, counts and sums with its versions.

use super::checksum::checksum;
use super::log::Sum;
use super::restore::is_possible;
use super::version::Version;
use super::{Key, Store};

/// A version that the last compaction keeps.
struct Kept<'a> {
    key: &'a Key,
    version: &'a Version,
    /// The first revision whose compaction drops it.
    dropped_at: i64,
}

impl Store {
    /// # Panics
    /// If derived state differs from the versions.
    pub(crate) fn audit(&self) {
        let scrubbed = self.scrubbed;
        let compacted = self.compacted;
        let newest = self.revision();
        assert!(
            scrubbed <= compacted && compacted <= newest,
            "the store is scrubbed to {scrubbed} and compacted at {compacted}, but its revision is {newest}"
        );
        let first = self.log.first();
        let next = self.scrub_next.0;
        let oldest = self.oldest();
        assert!(
            first <= next && next <= oldest,
            "the scrub continues at revision {next}, outside of the compacted log, {first} to {oldest}"
        );
        self.keys.audit();
        self.audit_counts();
        let mut kept = self.audit_histories();
        self.audit_writes(&mut kept);
        self.audit_dropped(&mut kept);
    }

    fn audit_counts(&self) {
        let (mut live, mut bytes) = (0, 0);
        for (key, history) in self.keys.iter() {
            live += usize::from(history.live().is_some());
            bytes += history.versions_from(0).map(|version| version.bytes(key)).sum::<u64>();
        }
        assert!(self.live == live, "the store counts {} keys, but has {live}", self.live);
        assert!(self.held_bytes == bytes, "the store counts {} bytes, but holds {bytes}", self.held_bytes);
    }

    /// Checks that each version is intact and can follow the one before it.
    fn audit_histories(&self) -> Vec<Kept<'_>> {
        let mut kept: Vec<Kept<'_>> = Vec::new();
        for (key, history) in self.keys.iter() {
            let mut before = None;
            for version in history.visible(self.compacted, i64::MAX, None) {
                let (name, main) = (key.escape_ascii(), version.main);
                let crc = checksum(key, main, version.sub, &version.numbers(), version.value());
                assert!(version.crc == crc, "key `{name}` has a wrong checksum at revision {main}");
                assert!(
                    is_possible(self.revision(), self.compacted, before, version),
                    "key `{name}` cannot have {version:?} after {before:?}"
                );
                if let Some(superseded) = kept.last_mut().filter(|_| before.is_some()) {
                    superseded.dropped_at = superseded.dropped_at.min(main);
                }
                let dropped_at = if version.is_tombstone() { main + 1 } else { i64::MAX };
                kept.push(Kept { key, version, dropped_at });
                before = Some(version);
            }
        }
        kept
    }

    /// Checks the keys and the hash of each readable revision.
    fn audit_writes(&self, kept: &mut [Kept<'_>]) {
        kept.sort_unstable_by_key(|kept| kept.version.modified());
        let (mut rest, mut sum) = (&*kept, Sum::default());
        let gone = self.log.dropped_at(self.oldest());
        for revision in self.oldest()..=self.revision() {
            let (writes, later) = rest.split_at(rest.partition_point(|kept| kept.version.main <= revision));
            let logged = self.log.keys_at(revision);
            let is_logged = if revision == self.oldest() {
                // The compaction may have dropped some writes of its own revision.
                writes.iter().all(|kept| kept.version.main < revision || logged.contains(kept.key))
            } else {
                writes.iter().map(|kept| (kept.version.sub, kept.key)).eq((0..).zip(logged))
            };
            assert!(is_logged, "the log has other keys for revision {revision} than were written at it");
            writes.iter().for_each(|kept| sum += kept.sum());
            let digest = self.log.added_at(revision).wrapping_sub(gone.digest);
            assert!(digest == sum.digest, "the hash of revision {revision} is not that of its versions");
            rest = later;
        }
        let in_use = self.size_in_use_bytes();
        assert!(in_use == sum.bytes, "the store counts {in_use} bytes in use, but {} are", sum.bytes);
    }

    /// Checks the sums that later compactions will subtract.
    fn audit_dropped(&self, kept: &mut [Kept<'_>]) {
        kept.sort_unstable_by_key(|kept| kept.dropped_at);
        let mut rest = kept.iter().peekable();
        let mut sum = self.log.dropped_at(self.oldest());
        for revision in self.oldest() + 1..=self.revision() + 1 {
            while let Some(dropped) = rest.next_if(|kept| kept.dropped_at <= revision) {
                sum += dropped.sum();
            }
            let is_next = revision > self.revision();
            let logged = if is_next { self.log.dropped_next() } else { self.log.dropped_at(revision) };
            assert!(
                logged == sum,
                "a compaction at revision {revision} would subtract {logged:?}, not {sum:?}"
            );
        }
    }
}

impl Kept<'_> {
    fn sum(&self) -> Sum {
        Sum { digest: self.version.digest(), bytes: self.version.bytes(self.key) }
    }
}

#[cfg(test)]
mod tests {
    use super::super::log::{Delta, Keys};
    use super::super::tests::requests::{delete, put};
    use super::*;
    use std::panic::{AssertUnwindSafe, catch_unwind};

    #[test]
    fn wrong_derived_state_is_named() {
        let with = |damage: fn(&mut Store)| {
            let mut store = Store::new();
            for key in ["a", "b", "a"] {
                store.put(&put(key, "1"), &|_| false).unwrap();
            }
            store.delete_range(&delete("b")).unwrap();
            store.compact(3).unwrap();
            store.audit();
            damage(&mut store);
            *catch_unwind(AssertUnwindSafe(|| store.audit())).unwrap_err().downcast::<String>().unwrap()
        };
        let unwritten = |store: &mut Store| store.log.push(Keys::One(Key::from(*b"a")), Delta::default());
        for (text, want) in [
            (with(|store| store.live += 1), "counts 2 keys, but has 1"),
            (with(|store| store.held_bytes -= 1), "bytes, but holds"),
            (with(|store| store.keys.get_mut(b"a").unwrap().1.newest.crc ^= 1), "`a` has a wrong checksum"),
            (with(unwritten), "other keys for revision 6"),
        ] {
            assert!(text.contains(want), "{text}");
        }
    }
}
