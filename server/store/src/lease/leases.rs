//! The replicated leases.

use super::TTL_S_MAX;
use crate::error::ApiError;
use crate::mvcc::{Key, Moved};
use crate::proto::internal::{LeaseCheckpoints, LeaseRecord};
use raft::types::LogIndex;
use std::collections::{BTreeMap, BTreeSet};

/// A lease as known to all members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lease {
    /// Time in seconds without a renewal after which the lease expires.
    pub ttl_s: i64,
    /// The keys attached to the lease.
    pub keys: BTreeSet<Key>,
    /// The entry that granted the lease, or a later one if an image did not record it.
    granted: LogIndex,
    /// The checkpoint of the current term, in seconds.
    checkpoint_s: Option<i64>,
    /// The checkpoint of the term before, in seconds.
    pub(super) inherited_s: Option<i64>,
}

/// A change of a lease, for the clock in [`Lessor`](super::Lessor).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// The lease was granted.
    Granted {
        /// The lease's id.
        id: i64,
        /// The lease's TTL in seconds.
        ttl_s: i64,
    },
    /// The lease was revoked or has expired.
    Ended {
        /// The lease's id.
        id: i64,
    },
}

/// The existing leases, by id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leases {
    leases: BTreeMap<i64, Lease>,
}

impl Leases {
    /// Creates leases from ids in ascending order with their TTLs in seconds. Returns `None` if the order or a TTL is
    /// invalid. The leases were granted by the entry `applied` at the latest.
    pub(crate) fn from_pairs(pairs: Vec<(i64, i64)>, applied: LogIndex) -> Option<Leases> {
        let is_ordered = pairs.windows(2).all(|pair| pair[0].0 < pair[1].0);
        let mut leases = Leases::default();
        for (id, ttl_s) in pairs {
            planted!(ImageForgetsTtl => let ttl_s = 1);
            leases.grant(id, ttl_s, applied).ok().filter(|()| is_ordered && ttl_s >= 1)?;
        }
        Some(leases)
    }

    /// Whether the lease exists.
    pub fn contains(&self, id: i64) -> bool {
        self.leases.contains_key(&id)
    }

    pub fn get(&self, id: i64) -> Option<&Lease> {
        self.leases.get(&id)
    }

    /// The number of leases.
    pub fn len(&self) -> usize {
        self.leases.len()
    }

    /// Whether there are no leases.
    pub fn is_empty(&self) -> bool {
        self.leases.is_empty()
    }

    /// All leases in ascending order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = (i64, &Lease)> {
        self.leases.iter().map(|(id, lease)| (*id, lease))
    }

    /// Adds a lease. Its id was chosen, and its TTL raised to the minimum, before the command was proposed.
    ///
    /// # Errors
    /// [`ApiError::LeaseNotFound`] for id 0, [`ApiError::LeaseTtlTooLarge`], [`ApiError::LeaseExists`].
    pub fn grant(&mut self, id: i64, ttl_s: i64, granted: LogIndex) -> Result<(), ApiError> {
        if id == 0 {
            return Err(ApiError::LeaseNotFound);
        }
        if ttl_s > TTL_S_MAX {
            return Err(ApiError::LeaseTtlTooLarge);
        }
        planted!(GrantReplacesLease => self.leases.remove(&id));
        if self.contains(id) {
            return Err(ApiError::LeaseExists);
        }
        // An applied command is carried out even if its TTL is invalid: a TTL below one second becomes one second.
        self.leases.insert(id, Lease { ttl_s: ttl_s.max(1), granted, ..Lease::default() });
        Ok(())
    }

    /// Removes a lease. Returns the keys that were attached to it.
    ///
    /// # Errors
    /// [`ApiError::LeaseNotFound`].
    pub fn revoke(&mut self, id: i64) -> Result<BTreeSet<Key>, ApiError> {
        self.leases.remove(&id).map(|lease| lease.keys).ok_or(ApiError::LeaseNotFound)
    }

    /// Records and withdraws checkpoints.
    pub(crate) fn checkpoint(&mut self, command: &LeaseCheckpoints) {
        for checkpoint in &command.checkpoints {
            if let Some(lease) = self.leases.get_mut(&checkpoint.id)
                && lease.granted.0 <= command.applied
            {
                lease.checkpoint_s = seconds(checkpoint.remaining_s);
            }
        }
        for id in &command.withdrawn {
            if let Some(lease) = self.leases.get_mut(id) {
                lease.checkpoint_s = None;
            }
        }
    }

    /// Hands the checkpoints of the last term to a new leader, and drops older ones.
    pub(crate) fn begin_term(&mut self) {
        for lease in self.leases.values_mut() {
            lease.inherited_s = lease.checkpoint_s.take();
        }
    }

    pub(crate) fn records(&self) -> Vec<LeaseRecord> {
        let record = |(id, lease): (i64, &Lease)| LeaseRecord {
            id,
            granted: lease.granted.0,
            checkpoint_s: lease.checkpoint_s.unwrap_or(0),
            inherited_s: lease.inherited_s.unwrap_or(0),
        };
        self.iter().map(record).collect()
    }

    /// Adds the [records](Self::records) of an image. Returns `None` if one of them names no lease.
    pub(crate) fn with_records(mut self, records: Vec<LeaseRecord>) -> Option<Leases> {
        for LeaseRecord { id, granted, checkpoint_s, inherited_s } in records {
            let lease = self.leases.get_mut(&id)?;
            lease.granted = LogIndex(granted);
            (lease.checkpoint_s, lease.inherited_s) = (seconds(checkpoint_s), seconds(inherited_s));
        }
        Some(self)
    }

    /// Records that a key was attached to another lease. Returns false if the new lease does not exist.
    pub fn note(&mut self, moved: Moved) -> bool {
        planted!(DetachedKeyEnds if moved.to == 0 => return true);
        planted!(DeletedKeyEndsLease if moved.to == 0 => self.leases.remove(&moved.from));
        let previous = self.leases.get_mut(&moved.from);
        planted!(MovedKeyInTwoLeases if moved.to != 0 => let previous = None);
        if let Some(lease) = previous {
            lease.keys.remove(&moved.key);
        }
        match self.leases.get_mut(&moved.to) {
            Some(lease) => lease.keys.insert(moved.key) || moved.from == moved.to,
            None => moved.to == 0,
        }
    }
}

fn seconds(checkpoint_s: i64) -> Option<i64> {
    (checkpoint_s > 0).then_some(checkpoint_s)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::internal::LeaseCheckpoint;

    /// Leases 1 and 2, of the entries 1 and 2. Each has a checkpoint of 7 s from a leader that had applied so many entries.
    fn with_checkpoints(applied: u64) -> Leases {
        let mut leases = Leases::default();
        leases.grant(1, 60, LogIndex(1)).expect("new");
        leases.grant(2, 60, LogIndex(2)).expect("new");
        let checkpoints = [1, 2, 3].map(|id| LeaseCheckpoint { id, remaining_s: 7 }).into();
        leases.checkpoint(&LeaseCheckpoints { applied, checkpoints, ..LeaseCheckpoints::default() });
        leases
    }

    fn inherit(leases: &mut Leases) -> Vec<Option<i64>> {
        leases.begin_term();
        leases.iter().map(|(_, lease)| lease.inherited_s).collect()
    }

    #[test]
    fn checkpoint_holds_for_one_term_unless_it_is_withdrawn() {
        let mut leases = with_checkpoints(2);
        leases.checkpoint(&LeaseCheckpoints { withdrawn: vec![2, 3], ..LeaseCheckpoints::default() });
        assert_eq!(inherit(&mut leases), [Some(7), None]);
        assert_eq!(inherit(&mut leases), [None, None]);
    }

    #[test]
    fn checkpoint_spares_a_later_lease_with_the_same_id() {
        assert_eq!(inherit(&mut with_checkpoints(1)), [Some(7), None]);
    }

    #[test]
    fn records_restore_checkpoints() {
        let mut leases = with_checkpoints(2);
        let bare = Leases::from_pairs(vec![(1, 60), (2, 60)], LogIndex(9)).expect("valid");
        for _ in 0..2 {
            assert_eq!(bare.clone().with_records(leases.records()).as_ref(), Some(&leases));
            leases.begin_term();
        }
        assert_eq!(Leases::default().with_records(leases.records()), None);
    }

    #[test]
    fn keys_move_between_leases() {
        let mut leases = Leases::default();
        leases.grant(1, 5, LogIndex::ZERO).expect("new");
        leases.grant(-2, 0, LogIndex::ZERO).expect("negative ids are ids");
        assert_eq!(leases.grant(1, 9, LogIndex::ZERO), Err(ApiError::LeaseExists));
        assert_eq!(leases.grant(0, 9, LogIndex::ZERO), Err(ApiError::LeaseNotFound));
        assert_eq!(leases.grant(3, TTL_S_MAX + 1, LogIndex::ZERO), Err(ApiError::LeaseTtlTooLarge));
        let key = Key::from(&b"k"[..]);
        let moved = |from, to| Moved { key: key.clone(), from, to };
        assert!(leases.note(moved(0, 1)));
        assert!(leases.note(moved(1, -2)));
        assert!(!leases.note(moved(-2, 7)), "lease 7 does not exist");
        assert!(leases.note(moved(0, -2)));
        assert_eq!(leases.revoke(1), Ok(BTreeSet::new()));
        assert_eq!(leases.revoke(-2), Ok(BTreeSet::from([key])));
        assert_eq!(leases.revoke(-2), Err(ApiError::LeaseNotFound));
        assert!(leases.is_empty());
    }
}
