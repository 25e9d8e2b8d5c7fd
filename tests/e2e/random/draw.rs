//! Generates random valid and invalid requests, with few keys, leases, users and members.

use super::call::Call;
use bytes::Bytes;
use rand::seq::IndexedRandom as _;
use rand::{Rng, RngExt as _};
use server::proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use server::proto::etcdserverpb::request_op::Request;
use server::proto::etcdserverpb::*;
use server::proto::v3electionpb::{
    CampaignRequest, LeaderKey, LeaderRequest, ProclaimRequest, ResignRequest,
};
use server::proto::v3lockpb::{LockRequest, UnlockRequest};
use std::collections::BTreeSet;

/// Placeholder for the id of the last added member, which differs between the stores.
pub(crate) const ADDED: u64 = 0xadded;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Who {
    Nobody,
    Root,
    U,
    /// Another ordinary user.
    V,
    /// A client with an invalid token.
    Liar,
}

impl Who {
    /// The user's name; empty if there is none.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Who::Root => "root",
            Who::U => "u",
            Who::V => "v",
            Who::Nobody | Who::Liar => "",
        }
    }
}

/// A request that is sent to both stores.
#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// A unary call over gRPC.
    Call(Call),
    Gateway(Call),
    KeepAlive(i64),
    /// A watch that receives all events up to now, and two more.
    Watch(WatchCreateRequest),
    /// A lease with an id chosen by the store, and this TTL in seconds. It is revoked at once.
    AnyLease(i64),
}

/// Known state of the stores, used to generate meaningful requests.
#[derive(Clone, Debug, Default)]
pub(crate) struct Known {
    pub revision: i64,
    /// The last compacted revision.
    pub compacted: i64,
    /// Later revisions at which a single transaction may have deleted and put the same key. etcd from 3.5.16 on
    /// (including 3.5.30) loses such a pair if it compacts at exactly that revision, and crashes ("range failed to find
    /// revision pair") at the next read of the key: put a; transaction [delete [a, \0), put a]; compact at that
    /// revision; range a. It keeps the delete, because a delete at the compacted revision must be kept, but loses the
    /// put that followed it.
    pub torn: BTreeSet<i64>,
    pub auth: bool,
    /// The active alarm, if any: its member and its type.
    pub alarm: Option<(u64, i32)>,
    /// Whether the other store is etcd 3.4. That release accepts permissions with an invalid range, so none are
    /// generated. It also does not authenticate requests for leases, alarms and compactions, so root sends them.
    pub is_3_4: bool,
}

pub(crate) struct Draw<R> {
    rng: R,
    known: Known,
    names: u64,
}

const KEYS: &[&[u8]] = &[b"a", b"ab", b"b", b"b\0", b"c", b"d", b"\xff", b"z/1"];
const ENDS: &[&[u8]] = &[b"b", b"c", b"d", b"e", b"a", b"\0", b"\xff\xff", b"z0"];
const VALUES: &[&[u8]] = &[b"", b"1", b"2", b"10", b"\x00\xff"];
const LEASES: &[i64] = &[1, 2, 3, -7];
const USERS: &[&str] = &["u", "v", "w"];
const ROLES: &[&str] = &["r", "s", "root"];

impl<R: Rng> Draw<R> {
    pub(crate) fn new(rng: R) -> Draw<R> {
        Draw { rng, known: Known::default(), names: 0 }
    }

    pub(crate) fn note(&mut self, known: Known) {
        self.known = known;
    }

    fn one_in(&mut self, n: u32) -> bool {
        self.rng.random_ratio(1, n)
    }

    fn pick<T: Copy>(&mut self, among: &[T]) -> T {
        *among.choose(&mut self.rng).expect("there are some")
    }

    fn key(&mut self) -> Bytes {
        if self.one_in(60) { Bytes::new() } else { Bytes::from_static(self.pick(KEYS)) }
    }

    fn end(&mut self) -> Bytes {
        if self.rng.random_bool(0.5) { Bytes::new() } else { Bytes::from_static(self.pick(ENDS)) }
    }

    fn value(&mut self) -> Bytes {
        match self.rng.random_range(0..2000) {
            0 => vec![b'x'; 1 << 20].into(),
            1..=50 => vec![b'y'; 3000].into(),
            _ => Bytes::from_static(self.pick(VALUES)),
        }
    }

    fn lease(&mut self) -> i64 {
        if self.one_in(20) { 1234 } else { self.pick(LEASES) }
    }

    fn revision(&mut self) -> i64 {
        let Known { revision, compacted, .. } = self.known;
        let edges = [0, 0, 0, 0, -1, compacted, compacted - 1, compacted + 1, revision, revision + 1];
        if self.rng.random_bool(0.2) {
            self.rng.random_range(compacted..=revision.max(compacted))
        } else {
            self.pick(&edges)
        }
    }

    /// A limit for revisions; usually none.
    fn bound(&mut self) -> i64 {
        if self.one_in(8) { self.revision() } else { 0 }
    }

    pub(crate) fn next(&mut self) -> (Who, Step) {
        let alarm = self.known.alarm;
        match alarm {
            // A store with an active alarm rejects most requests, so alarms are soon disarmed.
            Some((member_id, alarm)) if self.one_in(12) => {
                (Who::Root, Step::Call(Call::Alarm(AlarmRequest { action: 2, member_id, alarm })))
            }
            _ => {
                let (who, step) = (self.who(), self.step());
                let who = match who {
                    _ if self.known.is_3_4 && is_open_in_3_4(&step) => Who::Root,
                    Who::U | Who::V if ends_before_it_begins(&step) || watches_on(&step) => Who::Root,
                    Who::U | Who::V if self.known.is_3_4 && is_nested(&step) => Who::Root,
                    who => who,
                };
                (who, step)
            }
        }
    }

    fn who(&mut self) -> Who {
        let often = if self.known.auth { 12 } else { 2 };
        match self.rng.random_range(0..14) {
            n if n >= often => Who::Nobody,
            0..=3 => Who::Root,
            4..=7 => Who::U,
            8..=10 => Who::V,
            _ => Who::Liar,
        }
    }

    fn step(&mut self) -> Step {
        match self.rng.random_range(0..1000) {
            0..=14 => Step::KeepAlive(self.lease()),
            15..=34 => Step::Watch(self.watch()),
            35..=39 => Step::AnyLease(self.pick(&[3000, 7_000_000])),
            40..=139 => match self.call() {
                // The gateway of etcd 3.4 has no paths for these calls.
                call @ (Call::HashKv(_) | Call::Downgrade(_) | Call::AuthStatus(_)) if self.known.is_3_4 => {
                    Step::Call(call)
                }
                call => Step::Gateway(call),
            },
            _ => Step::Call(self.call()),
        }
    }

    fn call(&mut self) -> Call {
        match self.rng.random_range(0..1000) {
            0..=249 => Call::Put(self.put()),
            250..=429 => Call::Range(self.range()),
            430..=549 => Call::Delete(self.delete()),
            550..=749 => Call::Txn(self.txn(0)),
            750..=764 => {
                let revision = self.revision();
                // Replaced by a request that is rejected, because etcd would crash.
                let revision = if self.known.torn.contains(&revision) { 0 } else { revision };
                Call::Compact(CompactionRequest { revision, physical: self.one_in(2) })
            }
            765..=834 => self.lease_call(),
            835..=859 => self.cluster(),
            860..=889 => self.maintenance(),
            890..=969 => self.auth(),
            _ => self.recipe(),
        }
    }

    fn put(&mut self) -> PutRequest {
        PutRequest {
            key: self.key(),
            value: if self.one_in(12) { Bytes::new() } else { self.value() },
            lease: if self.one_in(4) { self.lease() } else { 0 },
            prev_kv: self.one_in(4),
            ignore_value: self.one_in(12),
            ignore_lease: self.one_in(12),
        }
    }

    fn range(&mut self) -> RangeRequest {
        RangeRequest {
            key: self.key(),
            range_end: self.end(),
            limit: self.pick(&[0, 0, 0, 1, 2, -1]),
            revision: self.revision(),
            sort_order: self.pick(&[0, 0, 1, 2]),
            sort_target: self.pick(&[0, 0, 1, 2, 3, 4]),
            serializable: self.one_in(3),
            keys_only: self.one_in(8),
            count_only: self.one_in(8),
            min_mod_revision: self.bound(),
            max_mod_revision: self.bound(),
            min_create_revision: self.bound(),
            max_create_revision: self.bound(),
        }
    }

    fn delete(&mut self) -> DeleteRangeRequest {
        DeleteRangeRequest { key: self.key(), range_end: self.end(), prev_kv: self.one_in(3) }
    }

    fn compare(&mut self) -> Compare {
        let number = self.pick(&[0, 0, 1, 2, self.known.revision]);
        let lease = self.lease();
        let (target, union) = match self.rng.random_range(0..5) {
            0 => (CompareTarget::Version, TargetUnion::Version(number)),
            1 => (CompareTarget::Create, TargetUnion::CreateRevision(number)),
            2 => (CompareTarget::Mod, TargetUnion::ModRevision(number)),
            3 => (CompareTarget::Value, TargetUnion::Value(self.value())),
            _ => (CompareTarget::Lease, TargetUnion::Lease(lease)),
        };
        let results =
            [CompareResult::Equal, CompareResult::Greater, CompareResult::Less, CompareResult::NotEqual];
        Compare {
            result: self.pick(&results).into(),
            target: target.into(),
            key: self.key(),
            range_end: if self.one_in(4) { self.end() } else { Bytes::new() },
            target_union: (!self.one_in(15)).then_some(union),
        }
    }

    fn op(&mut self, depth: u32) -> RequestOp {
        let request = match self.rng.random_range(0..20) {
            0..=7 => Some(Request::RequestPut(self.put())),
            8..=12 => Some(Request::RequestRange(self.range())),
            13..=16 => Some(Request::RequestDeleteRange(self.delete())),
            // With an active space alarm, etcd still accepts puts in nested transactions, but our server does not.
            17..=18 if depth < 3 && self.known.alarm.is_none() => {
                Some(Request::RequestTxn(self.txn(depth + 1)))
            }
            19 if self.one_in(3) => None,
            _ => Some(Request::RequestPut(self.put())),
        };
        RequestOp { request }
    }

    fn txn(&mut self, depth: u32) -> TxnRequest {
        let most = if self.one_in(50) { 130 } else { 4 };
        let mut ops = |most: usize| -> Vec<RequestOp> {
            let count = self.rng.random_range(0..=most);
            (0..count).map(|_| self.op(depth)).collect()
        };
        // With many writes, conflicts are nearly certain, so only one branch is that large.
        let (success, failure) = (ops(most), ops(3));
        let compare = (0..self.rng.random_range(0..3)).map(|_| self.compare()).collect();
        let mut txn = TxnRequest { compare, success, failure };
        if depth == 0 && deletes_unseen(&txn) {
            ignore_nothing(&mut txn);
        }
        txn
    }

    fn lease_call(&mut self) -> Call {
        let id = self.lease();
        match self.rng.random_range(0..10) {
            0..=3 => {
                let ttl = self.pick(&[5000, 100_000, 9_000_000_000, 9_000_000_001]);
                Call::Grant(LeaseGrantRequest { ttl, id: if id == 1234 { 1 } else { id } })
            }
            4..=6 => Call::Revoke(LeaseRevokeRequest { id }),
            7..=8 => Call::TimeToLive(LeaseTimeToLiveRequest { id, keys: self.one_in(2) }),
            _ => Call::Leases(LeaseLeasesRequest {}),
        }
    }

    fn cluster(&mut self) -> Call {
        let urls = ["http://127.0.0.1:9", "http://127.0.0.1:19", "nonsense", "http://127.0.0.1:9/path", ""];
        let url = self.pick(&urls).to_string();
        let peer_ur_ls = if self.one_in(10) { vec![] } else { vec![url] };
        let id = self.pick(&[ADDED, ADDED, 77]);
        match self.rng.random_range(0..6) {
            0 => Call::MemberAdd(MemberAddRequest { peer_ur_ls, is_learner: true }),
            1 => Call::MemberRemove(MemberRemoveRequest { id }),
            // For an unknown member, because etcd turns a learner whose URLs are changed into a voter.
            2 => Call::MemberUpdate(MemberUpdateRequest { id: 77, peer_ur_ls }),
            3 => Call::MemberPromote(MemberPromoteRequest { id }),
            _ => Call::MemberList(MemberListRequest { linearizable: self.one_in(2) }),
        }
    }

    fn maintenance(&mut self) -> Call {
        match self.rng.random_range(0..20) {
            0..=2 => Call::Status(StatusRequest {}),
            3 => Call::Defragment(DefragmentRequest {}),
            4..=6 => Call::HashKv(HashKvRequest { revision: self.revision() }),
            7 => Call::MoveLeader(MoveLeaderRequest { target_id: self.pick(&[0, 5]) }),
            8..=9 => Call::Downgrade(DowngradeRequest {
                action: self.pick(&[0, 2]),
                version: self.pick(&["3.4.0", "3.5.0", "3.3.0", "", "x", "3.4"]).to_string(),
            }),
            _ => {
                // While an alarm is active, etcd does not authenticate users, so no alarm is raised while
                // authentication is enabled. When etcd disarms an alarm, it also loses alarms of other types, so there
                // is only one at a time.
                let action =
                    if self.known.auth { self.pick(&[0, 2]) } else { self.pick(&[0, 1, 2, 2, 2, 2]) };
                let alarm = match self.known.alarm {
                    Some((_, alarm)) if action == 1 => alarm,
                    // An alarm without a type crashes etcd 3.4.
                    None if self.known.is_3_4 => self.pick(&[1, 1, 2]),
                    _ => self.pick(&[0, 1, 1, 2]),
                };
                Call::Alarm(AlarmRequest { action, member_id: self.pick(&[0, 0, 0, 5]), alarm })
            }
        }
    }

    fn auth(&mut self) -> Call {
        let user = if self.one_in(15) { String::new() } else { self.pick(USERS).to_string() };
        let role = if self.one_in(15) { String::new() } else { self.pick(ROLES).to_string() };
        let password = self.pick(&["one", "two", ""]).to_string();
        match self.rng.random_range(0..26) {
            0..=2 => {
                let options = self.one_in(3).then(|| UserAddOptions { no_password: self.one_in(2) });
                Call::UserAdd(AuthUserAddRequest { name: user, password, options })
            }
            3 => Call::UserGet(AuthUserGetRequest { name: user }),
            4 => Call::UserList(AuthUserListRequest {}),
            5 => Call::UserDelete(AuthUserDeleteRequest { name: user }),
            6 => {
                // After a change to an empty password, a user can log in without a password in etcd 3.4, and not at all
                // in later releases.
                let password = if self.known.is_3_4 { "two".into() } else { password };
                Call::UserPassword(AuthUserChangePasswordRequest { name: user, password })
            }
            7..=8 => Call::UserGrant(AuthUserGrantRoleRequest { user, role }),
            9 => Call::UserRevoke(AuthUserRevokeRoleRequest { name: user, role }),
            10..=11 => Call::RoleAdd(AuthRoleAddRequest { name: role }),
            12 => Call::RoleGet(AuthRoleGetRequest { role }),
            13 => Call::RoleList(AuthRoleListRequest {}),
            14 => Call::RoleDelete(AuthRoleDeleteRequest { role }),
            15..=17 => {
                let mut perm =
                    Permission { perm_type: self.pick(&[0, 1, 2]), key: self.key(), range_end: self.end() };
                let Permission { key, range_end, .. } = &perm;
                let is_range =
                    !key.is_empty() && (range_end.is_empty() || range_end[..] == [0] || key < range_end);
                if is_range {
                    // The end of the range depends only on the key. If a role already has a permission for the same key
                    // with another end, etcd up to 3.6 adds a permission instead of replacing it.
                    let is_odd = perm.key[0] % 2 == 1;
                    perm.range_end = if is_odd { Bytes::new() } else { Bytes::from_static(b"\0") };
                }
                if self.known.is_3_4 && !is_range {
                    (perm.key, perm.range_end) = (Bytes::from_static(b"a"), Bytes::new());
                }
                // A missing permission crashes etcd 3.4.
                let perm = (!self.one_in(20) || self.known.is_3_4).then_some(perm);
                Call::RoleGrant(AuthRoleGrantPermissionRequest { name: role, perm })
            }
            18 => {
                let (key, range_end) = (self.key(), self.end());
                Call::RoleRevoke(AuthRoleRevokePermissionRequest { role, key, range_end })
            }
            19..=21 => Call::Authenticate(AuthenticateRequest { name: user, password }),
            22 => Call::AuthStatus(AuthStatusRequest {}),
            // Root must stay logged in, because it sends the requests that etcd 3.4 does not authenticate.
            23..=25 if self.known.is_3_4 => Call::AuthStatus(AuthStatusRequest {}),
            23 => Call::AuthDisable(AuthDisableRequest {}),
            // For a while after this, no user has any permission.
            _ if self.known.auth || self.one_in(40) => Call::AuthEnable(AuthEnableRequest {}),
            _ => Call::AuthStatus(AuthStatusRequest {}),
        }
    }

    /// Locks and elections with unique names, so that no request must wait.
    fn recipe(&mut self) -> Call {
        self.names += 1;
        let name = Bytes::from(format!("z/{}", self.names));
        let lease = self.lease();
        let leader = LeaderKey { name: name.clone(), key: self.key(), rev: self.revision(), lease };
        let leader = (!self.one_in(4)).then_some(leader);
        match self.rng.random_range(0..8) {
            0..=1 => Call::Lock(LockRequest { name, lease }),
            2 => Call::Unlock(UnlockRequest { key: self.key() }),
            3..=4 => Call::Campaign(CampaignRequest { name, lease, value: self.value() }),
            5 => Call::Proclaim(ProclaimRequest { leader, value: self.value() }),
            6 => Call::Leader(LeaderRequest { name: self.key() }),
            _ => Call::Resign(ResignRequest { leader }),
        }
    }

    fn watch(&mut self) -> WatchCreateRequest {
        let Known { revision, compacted, .. } = self.known;
        let past = self.rng.random_range(compacted..=revision.max(compacted));
        WatchCreateRequest {
            key: self.key(),
            range_end: self.end(),
            start_revision: self.pick(&[0, past, past, past, compacted - 1, revision + 1, 1]).max(0),
            progress_notify: self.one_in(5),
            filters: match self.rng.random_range(0..6) {
                0 => vec![0],
                1 => vec![1],
                2 => vec![0, 1],
                _ => vec![],
            },
            prev_kv: self.one_in(3),
            watch_id: self.pick(&[0, 0, 0, 7, 9]),
            fragment: self.one_in(4),
        }
    }
}

/// Whether etcd 3.4 allows this request for everyone, even with authentication enabled.
fn is_open_in_3_4(step: &Step) -> bool {
    match step {
        Step::KeepAlive(_) | Step::AnyLease(_) => true,
        Step::Watch(_) => false,
        Step::Call(call) | Step::Gateway(call) => matches!(
            call,
            Call::Grant(_)
                | Call::Revoke(_)
                | Call::TimeToLive(_)
                | Call::Leases(_)
                | Call::Alarm(_)
                | Call::Compact(_)
                | Call::Status(_)
                | Call::HashKv(_)
                | Call::MoveLeader(_)
                | Call::MemberList(_)
        ),
    }
}

/// Whether the request watches all keys from a start key on. In etcd up to 3.5.30, permission for the start key is
/// enough, so users can see keys without permission (GHSA-xg4h-6gfc-h4m8).
fn watches_on(step: &Step) -> bool {
    matches!(step, Step::Watch(watch) if watch.range_end[..] == [0])
}

/// Whether the request has a range that ends before it starts, and is therefore empty. etcd looks up permissions for
/// such a range in an interval tree that does not support it, so the result depends on the tree's shape.
fn ends_before_it_begins(step: &Step) -> bool {
    fn inverted(key: &[u8], end: &[u8]) -> bool {
        !end.is_empty() && end != [0] && end <= key
    }
    fn of_txn(txn: &TxnRequest) -> bool {
        let of_op = |op: &RequestOp| match &op.request {
            Some(Request::RequestRange(range)) => inverted(&range.key, &range.range_end),
            Some(Request::RequestDeleteRange(delete)) => inverted(&delete.key, &delete.range_end),
            Some(Request::RequestTxn(nested)) => of_txn(nested),
            Some(Request::RequestPut(_)) | None => false,
        };
        txn.compare.iter().any(|compare| inverted(&compare.key, &compare.range_end))
            || txn.success.iter().chain(&txn.failure).any(of_op)
    }
    match step {
        Step::Call(call) | Step::Gateway(call) => match call {
            Call::Range(range) => inverted(&range.key, &range.range_end),
            Call::Delete(delete) => inverted(&delete.key, &delete.range_end),
            Call::Txn(txn) => of_txn(txn),
            _ => false,
        },
        Step::Watch(watch) => inverted(&watch.key, &watch.range_end),
        Step::KeepAlive(_) | Step::AnyLease(_) => false,
    }
}

/// Whether the request is a transaction with a nested one. etcd 3.4 does not check the permissions for nested
/// transactions.
fn is_nested(step: &Step) -> bool {
    let (Step::Call(Call::Txn(txn)) | Step::Gateway(Call::Txn(txn))) = step else { return false };
    let nested = |op: &RequestOp| matches!(op.request, Some(Request::RequestTxn(_)));
    txn.success.iter().chain(&txn.failure).any(nested)
}

/// Whether a transaction may delete a key that it also puts. etcd does not detect this for deletes without an upper
/// end, and for deletes in nested transactions.
pub(crate) fn deletes_unseen(txn: &TxnRequest) -> bool {
    txn.success.iter().chain(&txn.failure).any(|op| match &op.request {
        Some(Request::RequestDeleteRange(delete)) => delete.range_end[..] == [0],
        Some(Request::RequestTxn(_)) => true,
        Some(Request::RequestRange(_) | Request::RequestPut(_)) | None => false,
    })
}

/// Clears the flags of puts that require an existing key. If the transaction itself has deleted the key before, etcd
/// panics ("unexpected error during txn").
fn ignore_nothing(txn: &mut TxnRequest) {
    for op in txn.success.iter_mut().chain(&mut txn.failure) {
        match &mut op.request {
            Some(Request::RequestPut(put)) => (put.ignore_value, put.ignore_lease) = (false, false),
            Some(Request::RequestTxn(nested)) => ignore_nothing(nested),
            Some(Request::RequestRange(_) | Request::RequestDeleteRange(_)) | None => {}
        }
    }
}
