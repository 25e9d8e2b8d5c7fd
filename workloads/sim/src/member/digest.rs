//! Digests of replicated states, which show whether members with equal logs agree.

use rustc_hash::FxHasher;
use server::{
    auth::{AuthStore, User},
    cluster::Member,
    proto::etcdserverpb::AlarmType,
    state_machine::StateMachine,
};
use std::hash::{Hash, Hasher as _};

/// Digests of the parts of a replicated state, which members with equal logs share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct StateDigest([u64; 5]);

/// Computes the digests of one state while entries are applied to it.
#[derive(Default)]
pub(super) struct Digester {
    /// The revision and the digest of users and roles. They are large and rarely change.
    auth: Option<(u64, u64)>,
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
        self.auth = known.or_else(|| Some((revision, digest_auth(state.auth()))));
        StateDigest([
            digest([(keys, kv.revision(), kv.compact_revision())]),
            digest(leases),
            digest([(digest(members), &state.roster().removed, state.downgrade())]),
            digest(self.auth),
            digest(state.alarms().list(AlarmType::None)),
        ])
    }
}

impl StateDigest {
    const PARTS: [&str; 5] = ["keys", "leases", "members", "users and roles", "alarms"];

    /// Returns a digest of the whole state.
    pub(crate) fn sum(&self) -> u64 {
        digest(self.0)
    }

    /// Returns the first part that differs.
    pub(crate) fn difference(&self, other: &StateDigest) -> Option<&'static str> {
        let parts = StateDigest::PARTS.into_iter().zip(self.0.iter().zip(other.0));
        parts.filter(|(_, (one, other))| *one != other).map(|(name, _)| name).next()
    }
}

/// # Panics
/// If a user has a role that does not exist.
fn digest_auth(auth: &AuthStore) -> u64 {
    let users = auth.users().filter_map(|name| {
        let User { hash, no_password, roles, since } = auth.user(name)?;
        // The role `root` can be granted without being added.
        for role in roles.iter().filter(|role| *role != server::auth::ROOT) {
            assert!(auth.roles().any(|known| known == role), "{name} has {role}, which does not exist");
        }
        Some((name, hash, no_password, roles, since))
    });
    digest([digest(users), digest(auth.roles().map(|role| (role, auth.permissions(role))))])
}

fn digest(parts: impl IntoIterator<Item: Hash>) -> u64 {
    let mut hasher = FxHasher::default();
    parts.into_iter().for_each(|part| part.hash(&mut hasher));
    hasher.finish()
}
