//! Digests of replicated states, which show whether members with equal logs agree.

use rustc_hash::FxHasher;
use server::auth::{AuthStore, User};
use server::cluster::Member;
use server::proto::etcdserverpb::AlarmType;
use server::state_machine::StateMachine;
use std::hash::{Hash, Hasher as _};

/// Digests of the parts of a replicated state, which members with equal logs share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct StateDigest([u64; 6]);

/// Computes the digests of one state while entries are applied to it.
#[derive(Default)]
pub(super) struct Digester {
    /// The revision and the digests of users and roles. They are large and rarely change.
    auth: Option<(u64, [u64; 2])>,
}

impl Digester {
    pub(super) fn digest(&mut self, state: &StateMachine) -> StateDigest {
        let kv = state.kv();
        let keys = kv.hash_kv(0).map(|hash| hash.hash).unwrap_or_default();
        let leases = state.leases().iter().map(|(id, lease)| (id, lease.ttl_s, &lease.keys));
        let members =
            state.roster().members.iter().map(|(id, Member { name, peer_urls, client_urls, is_learner })| {
                (id, name, peer_urls, client_urls, is_learner)
            });
        // Enabling authentication does not raise the revision.
        let revision = 2 * state.auth().revision + u64::from(state.auth().enabled);
        let known = self.auth.filter(|(known, _)| *known == revision);
        let (_, [auth, ages]) =
            *self.auth.insert(known.unwrap_or_else(|| (revision, digest_auth(state.auth()))));
        StateDigest([
            digest([(keys, kv.revision(), kv.compact_revision())]),
            digest(leases),
            digest([revision, auth]),
            ages,
            digest([(digest(members), &state.roster().removed, state.downgrade())]),
            digest(state.alarms().list(AlarmType::None)),
        ])
    }
}

impl StateDigest {
    const PARTS: [&str; 6] = ["keys", "leases", "users and roles", "ages of passwords", "members", "alarms"];
    /// The parts that a restored backup has.
    pub(crate) const RESTORED: &[&str] = StateDigest::PARTS.split_at(3).0;

    /// Returns a digest of the whole state.
    pub(crate) fn sum(&self) -> u64 {
        digest(self.0)
    }

    pub(crate) fn difference(&self, other: &StateDigest) -> Option<&'static str> {
        let parts = StateDigest::PARTS.into_iter().zip(self.0.iter().zip(other.0));
        parts.filter(|(_, (one, other))| *one != other).map(|(name, _)| name).next()
    }
}

fn digest_auth(auth: &AuthStore) -> [u64; 2] {
    let users = || auth.users().filter_map(|name| Some((name, auth.user(name)?)));
    let lasting =
        users().map(|(name, User { hash, no_password, roles, since: _ })| (name, hash, no_password, roles));
    let roles = auth.roles().map(|role| (role, auth.permissions(role)));
    [digest([digest(lasting), digest(roles)]), digest(users().map(|(_, user)| user.since))]
}

fn digest(parts: impl IntoIterator<Item: Hash>) -> u64 {
    let mut hasher = FxHasher::default();
    parts.into_iter().for_each(|part| part.hash(&mut hasher));
    hasher.finish()
}
