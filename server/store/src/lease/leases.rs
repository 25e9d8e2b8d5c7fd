//! The replicated leases.

use super::TTL_S_MAX;
use crate::error::ApiError;
use crate::mvcc::{Key, Moved};
use std::collections::{BTreeMap, BTreeSet};

/// A lease as known to all members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lease {
    /// Time in seconds without a renewal after which the lease expires.
    pub ttl_s: i64,
    /// The keys attached to the lease.
    pub keys: BTreeSet<Key>,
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
    /// invalid.
    pub fn from_pairs(pairs: Vec<(i64, i64)>) -> Option<Leases> {
        let is_ordered = pairs.windows(2).all(|pair| pair[0].0 < pair[1].0);
        let mut leases = Leases::default();
        for (id, ttl_s) in pairs {
            planted!(ImageForgetsTtl => let ttl_s = 1);
            leases.grant(id, ttl_s).ok().filter(|()| is_ordered && ttl_s >= 1)?;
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
    pub fn grant(&mut self, id: i64, ttl_s: i64) -> Result<(), ApiError> {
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
        self.leases.insert(id, Lease { ttl_s: ttl_s.max(1), keys: BTreeSet::new() });
        Ok(())
    }

    /// Removes a lease. Returns the keys that were attached to it.
    ///
    /// # Errors
    /// [`ApiError::LeaseNotFound`].
    pub fn revoke(&mut self, id: i64) -> Result<BTreeSet<Key>, ApiError> {
        self.leases.remove(&id).map(|lease| lease.keys).ok_or(ApiError::LeaseNotFound)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_move_between_leases() {
        let mut leases = Leases::default();
        leases.grant(1, 5).expect("new");
        leases.grant(-2, 0).expect("negative ids are ids");
        assert_eq!(leases.grant(1, 9), Err(ApiError::LeaseExists));
        assert_eq!(leases.grant(0, 9), Err(ApiError::LeaseNotFound));
        assert_eq!(leases.grant(3, TTL_S_MAX + 1), Err(ApiError::LeaseTtlTooLarge));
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
