//! The keys, leases, users and roles of an episode.

use crate::Space;
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

pub(in crate::api::calls) const KEYS: usize = 4;
pub(in crate::api::calls) const USERS: usize = 2;
pub(in crate::api::calls) const ROLES: usize = 2;

pub(in crate::api::calls) struct Names {
    pub space: Space,
    pub leases: [i64; 2],
    /// For each key, a number that selects the end of the permissions that begin with it.
    pub ends: [usize; KEYS],
}

impl Names {
    pub(in crate::api::calls) fn new(space: Space, rng: &mut ChaCha8Rng) -> Names {
        // The prefix is unique, also among the runs against a store, whose leases may still exist.
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(space.prefix());
        let leases = [1, 2].map(|last| (hash >> 3 << 2 | last).cast_signed());
        Names { space, leases, ends: [(); KEYS].map(|()| rng.random::<u16>().into()) }
    }

    pub(super) fn key(&self, at: usize) -> String {
        self.space.key(&format!("k{at}"))
    }

    /// The keys from `first` to `end`, which is excluded.
    pub(in crate::api::calls) fn span(&self, first: usize, end: usize) -> Value {
        json!({ "key": self.key(first), "range_end": self.key(end) })
    }

    /// All keys, including those of locks and elections.
    pub(in crate::api::calls) fn all(&self) -> Value {
        json!({ "key": self.space.prefix(), "range_end": self.space.end() })
    }

    pub(in crate::api::calls) fn user(&self, at: usize) -> String {
        self.space.key(&format!("user{at}"))
    }

    pub(in crate::api::calls) fn role(&self, at: usize) -> String {
        self.space.key(&format!("role{at}"))
    }
}
