//! Digests of replicated states, which show whether members with equal logs agree.

use rustc_hash::FxHasher;
use server::{cluster::Member, state_machine::StateMachine};
use std::hash::{Hash, Hasher as _};

/// Digests of the parts of a replicated state, which members with equal logs share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct StateDigest([u64; 4]);

impl StateDigest {
    const PARTS: [&str; 4] = ["keys", "leases", "members", "users"];

    pub(crate) fn of(state: &StateMachine) -> StateDigest {
        let kv = state.kv();
        let keys = kv.hash_kv(0).map(|hash| hash.hash).unwrap_or_default();
        let leases: Vec<_> =
            state.leases().iter().map(|(id, lease)| (id, lease.ttl_s, &lease.keys)).collect();
        let members = state.roster().members.iter();
        let members: Vec<_> = members
            .map(|(id, Member { name, peer_urls, client_urls, is_learner })| {
                (id, name, peer_urls, client_urls, is_learner)
            })
            .collect();
        StateDigest([
            digest(&(keys, kv.revision(), kv.compact_revision())),
            digest(&leases),
            digest(&(members, &state.roster().removed)),
            digest(&state.auth().revision),
        ])
    }

    /// Returns a digest of the whole state.
    pub(crate) fn sum(&self) -> u64 {
        digest(self)
    }

    /// Returns the first part that differs.
    pub(crate) fn difference(&self, other: &StateDigest) -> Option<&'static str> {
        let parts = StateDigest::PARTS.into_iter().zip(self.0.iter().zip(other.0));
        parts.filter(|(_, (one, other))| *one != other).map(|(name, _)| name).next()
    }
}

fn digest(part: &impl Hash) -> u64 {
    let mut hasher = FxHasher::default();
    part.hash(&mut hasher);
    hasher.finish()
}
