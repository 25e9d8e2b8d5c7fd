//! Creates a store from its writes in order, as stored by another program. The input is not trusted. Versions that a
//! compaction had not removed yet are dropped.

use super::export::Record;
use super::history::KeyHistory;
use super::restore::Builder;
use super::store::NOT_COMPACTED;
use super::version::Version;
use super::{Damage, Key, Store};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(crate) struct Import {
    keys: BTreeMap<Key, KeyHistory>,
}

impl Import {
    /// Adds the next write.
    ///
    /// # Errors
    /// If the write does not follow the previous one of its key, or if its version numbers are invalid.
    pub(crate) fn push(&mut self, record: Record) -> Result<(), Damage> {
        let Record { at, is_tombstone, kv } = record;
        let numbers = if is_tombstone { [0; 3] } else { [kv.create_revision, kv.version, kv.lease] };
        let history = self.keys.get_mut(&kv.key[..]);
        let follows = history.as_ref().is_none_or(|history| history.newest.modified() < at);
        if !follows || (!is_tombstone && (kv.version <= 0 || kv.mod_revision != at.main)) {
            return Err(Damage::Version { key: kv.key, modified: at });
        }
        let version = Version::restored(&kv.key, at, numbers, &kv.value);
        match history {
            Some(history) => history.push(version),
            None => drop(self.keys.insert(Key::from(&kv.key[..]), KeyHistory::new(version))),
        }
        Ok(())
    }

    /// Completes the store at `revision`, with the versions that a compaction at `compacted` keeps (0 or less: no
    /// compaction). Keys attached to a missing lease are detached from it.
    ///
    /// # Errors
    /// If the history is invalid.
    pub(crate) fn finish(
        self,
        revision: i64,
        compacted: i64,
        lease_exists: impl Fn(i64) -> bool,
    ) -> Result<Store, Damage> {
        let compacted = if compacted > 0 { compacted } else { NOT_COMPACTED };
        let mut builder = Builder::new(revision, compacted)?;
        for (key, mut history) in self.keys {
            let newest = &mut history.newest;
            let [created, number, lease] = newest.numbers();
            if lease != 0 && !lease_exists(lease) {
                *newest = Version::restored(&key, newest.modified(), [created, number, 0], newest.value());
            }
            for version in history.visible(compacted, i64::MAX, None) {
                builder.add(Some(&key), version.modified(), version.numbers(), version.value())?;
            }
        }
        let totals = builder.totals();
        builder.finish(totals)
    }
}
