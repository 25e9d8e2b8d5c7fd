//! The store and its statistics.

use super::Key;
use super::history::KeyHistory;
use super::key_map::KeyMap;
use super::key_range::KeyRange;
use super::log::{Keys, RevisionLog, Sum};
use super::version::Version;
use crate::pool::Pool;
use std::mem;
use std::sync::Arc;

/// The revision of an empty store; the first write creates the next one.
pub(super) const FIRST_REVISION: i64 = 1;

/// The compaction revision before the first compaction, as reported by `HashKV`.
pub(super) const NOT_COMPACTED: i64 = -1;

/// A key whose lease has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moved {
    pub key: Key,
    /// The previous lease, 0 for none.
    pub from: i64,
    /// The new lease, 0 for none.
    pub to: i64,
}

/// A multi-version key-value store in memory.
#[derive(Debug)]
pub struct Store {
    /// Every key with at least one version, including deleted keys.
    pub(super) keys: KeyMap<KeyHistory>,
    pub(super) log: RevisionLog,
    pub(super) compacted: i64,
    /// The last compaction whose superseded versions are completely freed.
    pub(super) scrubbed: i64,
    /// Number of existing keys.
    pub(super) live: usize,
    /// Position of the scrub: a revision, and the index of a key among its writes.
    pub(super) scrub_next: (i64, usize),
    /// Size in bytes of the versions in memory.
    pub(super) held_bytes: u64,
    /// Write statistics of this process; not part of the replicated state.
    pub(super) written: Written,
    /// Keys whose lease has changed since the last call of [`Store::take_moved`].
    pub(super) moved: Vec<Moved>,
    /// Shared with every image that is being written; while there is one, nothing is scrubbed.
    pub(super) pin: Arc<()>,
    /// Not part of the replicated state; see `StateMachine::copy_medium_values`.
    pub(crate) copies_medium_values: bool,
    /// Not part of the replicated state.
    pub(crate) pool: Pool,
    #[cfg(feature = "plant")]
    pub(super) plant: Option<crate::plant::Plant>,
}

/// Write statistics since this value was created.
#[derive(Clone, Copy, Debug, Default)]
pub struct Written {
    /// Number of puts.
    pub puts: u64,
    /// Number of delete requests, including those within transactions.
    pub deletes: u64,
    /// Number of versions that compactions have freed.
    pub freed: u64,
}

impl Default for Store {
    fn default() -> Store {
        Store::new()
    }
}

impl Store {
    /// Creates an empty store at revision 1.
    pub fn new() -> Store {
        let log = RevisionLog::new(FIRST_REVISION, Keys::from(Vec::new()), Sum::default(), Sum::default());
        Store::from_parts(KeyMap::default(), log, NOT_COMPACTED)
    }

    /// Creates a store with exactly the versions that a compaction at `compacted` keeps.
    pub(super) fn from_parts(keys: KeyMap<KeyHistory>, log: RevisionLog, compacted: i64) -> Store {
        let live = keys.iter().filter(|(_, history)| !history.newest.is_tombstone()).count();
        Store {
            keys,
            live,
            compacted,
            scrubbed: compacted,
            scrub_next: (log.first(), 0),
            held_bytes: log.bytes_added(),
            log,
            written: Written::default(),
            moved: Vec::new(),
            pin: Arc::new(()),
            copies_medium_values: false,
            pool: Pool::default(),
            #[cfg(feature = "plant")]
            plant: None,
        }
    }

    /// The newest revision: 1 in an empty store.
    pub fn revision(&self) -> i64 {
        self.log.newest()
    }

    /// The oldest readable revision; -1 before the first compaction.
    pub fn compact_revision(&self) -> i64 {
        self.compacted
    }

    /// Write statistics of this process.
    pub fn written(&self) -> Written {
        self.written
    }

    /// The memory from which the pairs of responses are claimed.
    pub fn pool(&self) -> &Pool {
        &self.pool
    }

    /// Number of existing keys.
    pub fn key_count(&self) -> usize {
        self.live
    }

    /// Size in bytes reported for an empty store: as in etcd, the size is never 0.
    pub const EMPTY_BYTES: u64 = size_of::<Store>() as u64;

    /// Estimated memory use in bytes of keys, values and their index, including superseded versions that are not
    /// scrubbed yet. The index is counted with a fixed amount per version.
    pub fn size_bytes(&self) -> u64 {
        self.held_bytes
    }

    /// Like `size_bytes`, but without superseded versions.
    pub fn size_in_use_bytes(&self) -> u64 {
        self.log.bytes_added() - self.log.dropped_at(self.oldest()).bytes
    }

    /// The keys whose lease was changed by writes since the last call, in order.
    pub(crate) fn take_moved(&mut self) -> Vec<Moved> {
        mem::take(&mut self.moved)
    }

    /// All keys attached to a lease, with the lease, in key order.
    pub(crate) fn leased(&self) -> impl Iterator<Item = (&Key, i64)> {
        let all = self.visible(KeyRange::From(b""), i64::MAX);
        all.map(|(key, version)| (key, version.lease())).filter(|(_, lease)| *lease != 0)
    }

    /// The first revision whose writes are guaranteed to be in the log.
    pub(super) fn oldest(&self) -> i64 {
        self.compacted.max(FIRST_REVISION)
    }

    /// The keys of the range that exist at revision `at`, in key order.
    pub(super) fn visible(&self, range: KeyRange<'_>, at: i64) -> impl Iterator<Item = (&Key, &Version)> {
        self.histories(range).filter_map(move |(key, history)| Some((key, history.at(at)?)))
    }

    /// The keys of the range with at least one version, in key order.
    pub(super) fn histories(&self, range: KeyRange<'_>) -> impl Iterator<Item = (&Key, &KeyHistory)> {
        let one = range.one().and_then(|key| self.keys.get(key));
        let many = range.bounds().map(|bounds| self.keys.range(bounds));
        one.into_iter().chain(many.into_iter().flatten())
    }
}
