//! Applies the log's entries one by one, in order.

use crate::alarm::Alarms;
use crate::auth::{self, AuthStore, Principal};
use crate::cluster::Roster;
use crate::error::ApiError;
use crate::lease::{Change, Leases};
use crate::mvcc::{Scrub, Store};
use crate::proto::etcdserverpb::downgrade_request::DowngradeAction;
use crate::proto::etcdserverpb::{
    AlarmResponse, CompactionResponse, DeleteRangeResponse, DowngradeRequest, LeaseGrantResponse,
    LeaseRevokeResponse, PutResponse, ResponseHeader, TxnResponse,
};
use crate::proto::internal::Command;
use crate::proto::internal::command::Request;
use crate::proto::mvccpb::Event;
use raft::rare;
use raft::types::{LogIndex, NodeId, Term};

/// The outcome of a command. An error guarantees that nothing was written, except for
/// [`ApiError::RESPONSE_DROPPED`].
pub type Outcome = Result<Response, ApiError>;

/// The response to a command. Only the `revision` of its headers is set, because the other fields are not part of the
/// replicated state.
#[derive(Clone, Debug, PartialEq)]
pub enum Response {
    Put(PutResponse),
    /// Response to a deletion.
    DeleteRange(DeleteRangeResponse),
    /// Response to a transaction.
    Txn(TxnResponse),
    /// Response to a compaction. It is in effect, but superseded versions may still occupy memory
    /// ([`StateMachine::scrub`]).
    Compaction(CompactionResponse),
    LeaseGrant(LeaseGrantResponse),
    /// Response to the revocation of a lease.
    LeaseRevoke(LeaseRevokeResponse),
    /// Response to the expiry of leases: those that still existed were revoked.
    LeaseExpire,
    LeaseCheckpoints,
    /// Response to a change of the roster.
    Members,
    /// Response to raising, disarming or listing alarms.
    Alarm(AlarmResponse),
    /// Response to enabling or cancelling a downgrade.
    Downgrade,
    /// Response to a change of users or roles.
    Auth {
        /// The store's newest revision.
        revision: i64,
    },
}

/// The changes of one revision.
#[derive(Clone, Debug, PartialEq)]
pub struct RevisionEvents {
    pub revision: i64,
    /// The changes, in the order of the writes.
    pub events: Vec<Event>,
}

/// The effects of applied commands, for watchers and the lessor. Not part of the state.
#[derive(Debug, Default)]
pub struct AppliedEffects {
    /// The changes of each revision, if recording is on.
    pub events: Vec<RevisionEvents>,
    /// Granted and ended leases.
    pub leases: Vec<Change>,
}

/// The replicated state of one member.
#[derive(Debug, Default)]
pub struct StateMachine {
    pub(super) applied: LogIndex,
    pub(super) kv: Store,
    pub(super) leases: Leases,
    pub(super) effects: AppliedEffects,
    pub(super) record_events: bool,
    pub(super) roster: Roster,
    pub(super) alarms: Alarms,
    pub(super) auth: AuthStore,
    /// The target release of a downgrade; empty if there is none.
    pub(super) downgrade: String,
    /// Number of changes of the roster in this process.
    pub(super) roster_version: u64,
    /// The last term that began in this process.
    pub(super) begun_term: Option<Term>,
}

impl StateMachine {
    /// Creates the state before the first entry.
    pub fn new() -> StateMachine {
        StateMachine::default()
    }

    /// Creates the state before the first entry, in a cluster that begins with these members.
    pub fn of_new_cluster(roster: Roster) -> StateMachine {
        StateMachine { roster, ..StateMachine::default() }
    }

    /// Applies the command of the entry at `index`, which must be the next one. Every command has an outcome: a
    /// response, or an error without effect.
    pub fn apply(&mut self, index: LogIndex, command: &Command) -> Outcome {
        self.note_applied(index);
        let before = self.kv.revision();
        let outcome = self.carry_out(command);
        assert_revisions_fit(index, command, self.kv.revision() - before);
        if self.record_events {
            // Must be read now, because the next command may compact them.
            for revision in before + 1..=self.kv.revision() {
                let events = self.kv.events(revision).expect("a revision of now is readable");
                assert!(!events.is_empty(), "revision {revision} has no event");
                self.effects.events.push(RevisionEvents { revision, events });
            }
        }
        outcome
    }

    /// Sets whether [`take_effects`](Self::take_effects) returns the changes of future revisions.
    pub fn record_events(&mut self, record: bool) {
        self.record_events = record;
    }

    /// Sets whether future puts copy values below 4 KiB instead of sharing the memory of their command. A copy is about
    /// 150 bytes smaller once the command is dropped.
    pub fn copy_medium_values(&mut self, copy: bool) {
        self.kv.copies_medium_values = copy;
    }

    /// Takes over the [pool](Store::pool) of the state that this one replaces.
    pub fn inherit_pool(&mut self, replaced: &StateMachine) {
        self.kv.pool = replaced.kv.pool.clone();
    }

    /// Returns the effects of all commands applied since the last call.
    pub fn take_effects(&mut self) -> AppliedEffects {
        std::mem::take(&mut self.effects)
    }

    /// Records the entry at `index`, the next one, as applied. It has no command.
    pub fn note_applied(&mut self, index: LogIndex) {
        assert!(index == self.applied.next(), "entry {index} follows {} in the state", self.applied);
        self.applied = index;
    }

    /// Must be called before the first entry of each term is applied.
    pub fn begin_term(&mut self, term: Term) {
        self.leases.begin_term();
        self.begun_term = Some(term);
    }

    /// The last term that [began](Self::begin_term) since this state was loaded.
    pub fn begun_term(&self) -> Option<Term> {
        self.begun_term
    }

    /// Index of the last applied entry.
    pub fn applied(&self) -> LogIndex {
        self.applied
    }

    /// The keys and values.
    pub fn kv(&self) -> &Store {
        &self.kv
    }

    pub fn leases(&self) -> &Leases {
        &self.leases
    }

    /// The members that the cluster should have.
    pub fn roster(&self) -> &Roster {
        &self.roster
    }

    /// The active alarms.
    pub fn alarms(&self) -> &Alarms {
        &self.alarms
    }

    /// Users and roles.
    pub fn auth(&self) -> &AuthStore {
        &self.auth
    }

    /// The target release of a downgrade, if there is one.
    pub fn downgrade(&self) -> Option<&str> {
        Some(&self.downgrade[..]).filter(|target| !target.is_empty())
    }

    /// The keys that are attached to a lease.
    pub fn lease_keys(&self, lease: i64) -> Vec<Vec<u8>> {
        self.leases
            .get(lease)
            .map_or_else(Vec::new, |lease| lease.keys.iter().map(|key| key.to_vec()).collect())
    }

    /// Moves the state to another cluster, as if the log up to `index` had created all of it. Keys, leases and users
    /// are kept; members and alarms are replaced.
    pub fn move_to_cluster(&mut self, roster: Roster, index: LogIndex) {
        self.applied = index;
        self.roster = roster;
        self.alarms = Alarms::default();
        self.downgrade.clear();
    }

    /// Changes whenever the roster changes; only comparable for the same value of this type.
    pub fn roster_version(&self) -> u64 {
        self.roster_version
    }

    /// Frees up to `budget` versions that a compaction superseded; see [`Store::scrub`]. Responses, hashes and images
    /// do not depend on the progress.
    pub fn scrub(&mut self, budget: usize) -> Scrub {
        self.kv.scrub(budget)
    }

    fn carry_out(&mut self, command: &Command) -> Outcome {
        if let Some(request) = &command.request {
            if self.auth.enabled {
                let keys_of = |lease| self.lease_keys(lease);
                self.auth
                    .check(&principal(command), auth::needs_of(request), keys_of)
                    .inspect_err(|_| rare!(RefusedByPermissions))?;
            }
            self.alarms.check(request).inspect_err(|_| rare!(RefusedByAlarm))?;
        }
        let leases = &self.leases;
        let lease_exists = |id| leases.contains(id);
        let outcome = match &command.request {
            Some(Request::Put(request)) => self.kv.put(request, &lease_exists).map(Response::Put),
            Some(Request::DeleteRange(request)) => self.kv.delete_range(request).map(Response::DeleteRange),
            Some(Request::Txn(request)) => self.kv.txn(request, &lease_exists).map(Response::Txn),
            Some(Request::Compaction(request)) => self.kv.compact(request.revision).map(Response::Compaction),
            Some(Request::MemberAttributes(attributes)) => self.change_roster(|roster| {
                roster.publish(NodeId(attributes.member_id), &attributes.name, &attributes.client_urls);
                Ok(())
            }),
            Some(Request::MemberAdd(add)) => {
                self.change_roster(|roster| roster.add(NodeId(add.member_id), &add.peer_urls, add.is_learner))
            }
            Some(Request::MemberRemove(remove)) => {
                self.change_roster(|roster| roster.remove(NodeId(remove.member_id)))
            }
            Some(Request::MemberUpdate(update)) => {
                self.change_roster(|roster| roster.update(NodeId(update.member_id), &update.peer_urls))
            }
            Some(Request::MemberPromote(promote)) => {
                self.change_roster(|roster| roster.promote(NodeId(promote.member_id)))
            }
            Some(Request::Alarm(request)) => {
                let alarms = self.alarms.apply(request);
                Ok(Response::Alarm(AlarmResponse { header: self.header(), alarms }))
            }
            Some(Request::Downgrade(request)) => self.change_downgrade(request),
            Some(Request::Auth(change)) => {
                self.auth.apply(change).map(|()| Response::Auth { revision: self.kv.revision() })
            }
            Some(Request::LeaseGrant(request)) => self.grant(request.id, request.ttl),
            Some(Request::LeaseRevoke(request)) => {
                planted!(RevokeIgnored if self.leases.contains(request.id) => return Ok(self.revoke_response()));
                self.revoke(request.id).map(|()| self.revoke_response())
            }
            Some(Request::LeaseExpire(request)) => {
                for id in &request.ids {
                    if self.revoke(*id).is_err() {
                        rare!(ExpiryAfterRevocation);
                    }
                    planted!(OneLeaseEnds => break);
                }
                Ok(Response::LeaseExpire)
            }
            Some(Request::LeaseCheckpoints(request)) => {
                self.leases.checkpoint(request);
                Ok(Response::LeaseCheckpoints)
            }
            // As in etcd, the error for an empty operation.
            None => Err(ApiError::KeyNotFound),
        };
        for moved in self.kv.take_moved() {
            rare!(KeyChangesLease if moved.from != 0 && moved.to != 0);
            let lease = moved.to;
            let is_attached = self.leases.note(moved);
            assert!(is_attached, "a key was attached to lease {lease}, which is missing or has it already");
        }
        planted!(WriteRenewsLease => self.renew_lease_of_put(command));
        outcome
    }

    fn grant(&mut self, id: i64, ttl_s: i64) -> Outcome {
        self.leases.grant(id, ttl_s, self.applied)?;
        let granted = Change::Granted { id, ttl_s };
        planted!(TtlTripled => let granted = Change::Granted { id, ttl_s: 3 * ttl_s });
        self.effects.leases.push(granted);
        Ok(Response::LeaseGrant(LeaseGrantResponse {
            header: self.header(),
            id,
            ttl: ttl_s,
            ..LeaseGrantResponse::default()
        }))
    }

    /// Ends a lease and deletes its keys at one revision.
    fn revoke(&mut self, id: i64) -> Result<(), ApiError> {
        let keys = self.leases.revoke(id)?;
        planted!(KeysEndApart => let keys = self.delete_apart(keys));
        self.kv.delete_keys(keys);
        planted!(RevokedLeaseRenewed => return Ok(()));
        self.effects.leases.push(Change::Ended { id });
        Ok(())
    }

    fn revoke_response(&self) -> Response {
        Response::LeaseRevoke(LeaseRevokeResponse { header: self.header() })
    }

    fn header(&self) -> Option<ResponseHeader> {
        Some(ResponseHeader { revision: self.kv.revision(), ..ResponseHeader::default() })
    }

    fn change_downgrade(&mut self, request: &DowngradeRequest) -> Outcome {
        match DowngradeAction::try_from(request.action) {
            Ok(DowngradeAction::Enable) if self.downgrade.is_empty() => {
                self.downgrade.clone_from(&request.version);
            }
            Ok(DowngradeAction::Enable) => return Err(ApiError::DowngradeInProgress),
            Ok(DowngradeAction::Cancel) if self.downgrade.is_empty() => return Err(ApiError::NoDowngrade),
            Ok(DowngradeAction::Cancel) => self.downgrade.clear(),
            Ok(DowngradeAction::Validate) | Err(_) => {}
        }
        Ok(Response::Downgrade)
    }

    fn change_roster(&mut self, change: impl FnOnce(&mut Roster) -> Result<(), ApiError>) -> Outcome {
        change(&mut self.roster)?;
        self.roster_version += 1;
        Ok(Response::Members)
    }
}

/// A write or a revocation creates at most one revision, and an expiry one for each lease.
fn assert_revisions_fit(index: LogIndex, command: &Command, created: i64) {
    let most = match &command.request {
        Some(Request::LeaseExpire(expire)) => expire.ids.len(),
        Some(Request::Put(_) | Request::DeleteRange(_) | Request::Txn(_) | Request::LeaseRevoke(_)) => 1,
        _ => 0,
    };
    let fits = usize::try_from(created).is_ok_and(|created| created <= most);
    assert!(fits, "entry {index} created {created} revisions, but may create {most}");
}

/// The principal on whose behalf a command was proposed.
fn principal(command: &Command) -> Principal {
    if command.by_server {
        Principal::Server
    } else if command.user.is_empty() {
        Principal::Nobody
    } else {
        Principal::User { name: command.user.clone(), revision: command.auth_revision }
    }
}

/// The longer parts of planted bugs.
#[cfg(feature = "plant")]
mod plant {
    use super::*;
    use crate::mvcc::Key;
    use crate::plant::Plant;
    use std::collections::BTreeSet;

    impl StateMachine {
        /// Plants a bug in this state machine. A restored one has none.
        pub fn set_plant(&mut self, plant: Option<Plant>) {
            self.kv.set_plant(plant);
        }

        /// Applies a command without advancing the applied index, for [`Plant::ApplyTwiceAfterRestart`].
        pub fn apply_again(&mut self, command: &Command) -> Outcome {
            self.carry_out(command)
        }

        pub(super) fn renew_lease_of_put(&mut self, command: &Command) {
            let Some(Request::Put(put)) = &command.request else { return };
            let of_key = self.leases.iter().filter(|(_, lease)| lease.keys.contains(&put.key[..]));
            self.effects.leases.extend(of_key.map(|(id, lease)| Change::Granted { id, ttl_s: lease.ttl_s }));
        }

        /// Deletes the keys at one revision each. Returns the keys that are left to delete: none.
        pub(super) fn delete_apart(&mut self, keys: BTreeSet<Key>) -> BTreeSet<Key> {
            keys.into_iter().for_each(|key| self.kv.delete_keys([key]));
            BTreeSet::new()
        }
    }
}
