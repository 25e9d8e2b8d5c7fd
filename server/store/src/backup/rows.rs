//! The rows that represent a state in etcd 3.5, in the order of buckets and keys.

use super::Origin;
use super::writer::Writer;
use crate::mvcc::{Record, Revision};
use crate::proto::etcdserverpb::UserAddOptions;
use crate::proto::internal::{AuthState, MemberRecord, StoredLease, StoredRole, StoredUser};
use crate::state_machine::Export;
use prost::Message as _;
use serde::{Deserialize, Serialize};
use std::io::{self, Write};

/// The bucket of the key history.
pub(super) const KEY: &str = "key";
pub(super) const LEASE: &str = "lease";
pub(super) const META: &str = "meta";
pub(super) const AUTH: &str = "auth";
pub(super) const AUTH_USERS: &str = "authUsers";
pub(super) const AUTH_ROLES: &str = "authRoles";

pub(super) const MEMBERS: &str = "members";
pub(super) const MEMBERS_REMOVED: &str = "members_removed";

/// In the bucket `meta`: index of the last Raft entry that the rows contain.
pub(super) const APPLIED: &str = "consistent_index";
/// In the bucket `meta`: the finished and the scheduled compaction.
pub(super) const COMPACTIONS: [&str; 2] = ["finishedCompactRev", "scheduledCompactRev"];
/// In the bucket `auth`.
pub(super) const AUTH_ENABLED: &str = "authEnabled";
pub(super) const AUTH_REVISION: &str = "authRevision";

/// Maximum size in bytes of a key in the bucket of the history: two numbers, a separator and a tombstone's mark.
pub(super) const REVISION_BYTES_MAX: usize = 18;

type Row = (Vec<u8>, Vec<u8>);

/// A member in etcd's format.
#[derive(Deserialize, Serialize)]
pub(super) struct Member {
    pub(super) id: u64,
    #[serde(rename = "peerURLs")]
    pub(super) peer_urls: Vec<String>,
    #[serde(rename = "isLearner", default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_learner: bool,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) name: String,
    #[serde(rename = "clientURLs", default, skip_serializing_if = "Vec::is_empty")]
    pub(super) client_urls: Vec<String>,
}

impl Member {
    pub(super) fn into_record(self) -> MemberRecord {
        let Member { id, peer_urls, is_learner, name, client_urls } = self;
        MemberRecord { member_id: id, name, peer_urls, client_urls, is_learner }
    }
}

/// Raft's membership in etcd's format.
#[derive(Serialize)]
struct ConfState {
    voters: Vec<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    learners: Vec<u64>,
    auto_leave: bool,
}

/// Writes all rows. `history` returns the next writes, or `None` after the last one.
pub(super) fn write<W: Write>(
    out: &mut Writer<W>,
    origin: Origin,
    export: &mut Export,
    mut history: impl FnMut(&mut Export) -> io::Result<Option<Vec<Record>>>,
) -> io::Result<()> {
    let alarms = export.cluster.alarms.iter().map(|alarm| (alarm.encode_to_vec(), Vec::new()));
    bucket(out, "alarm", alarms.collect())?;
    let auth = export.cluster.auth.clone().unwrap_or_default();
    let switches = vec![
        (AUTH_ENABLED.into(), vec![auth.enabled.into()]),
        (AUTH_REVISION.into(), auth.revision.to_be_bytes().into()),
    ];
    bucket(out, AUTH, switches)?;
    let (users, roles) = users_and_roles(auth);
    bucket(out, AUTH_ROLES, roles)?;
    bucket(out, AUTH_USERS, users)?;
    bucket(out, "cluster", vec![("clusterVersion".into(), origin.cluster_version.into())])?;
    out.bucket(KEY)?;
    let (mut key, mut value) = (Vec::new(), Vec::new());
    while let Some(records) = history(export)? {
        for Record { at, is_tombstone, kv } in records {
            value.clear();
            kv.encode(&mut value).map_err(io::Error::other)?;
            encode_revision(at, is_tombstone, &mut key);
            out.row(&key, &value)?;
        }
    }
    out.bucket(LEASE)?;
    // Ordered by the bytes of their keys.
    export.leases.sort_unstable_by_key(|(id, _)| id.cast_unsigned());
    for (id, ttl_s) in &export.leases {
        let lease = StoredLease { id: *id, ttl_s: *ttl_s };
        out.row(&id.to_be_bytes(), &lease.encode_to_vec())?;
    }
    let members = &export.cluster.members;
    bucket(out, MEMBERS, members.iter().map(member).collect::<Result<_, _>>()?)?;
    let removed = export.cluster.removed.iter().map(|id| (member_key(*id), b"removed".into()));
    bucket(out, MEMBERS_REMOVED, removed.collect())?;
    bucket(out, META, meta(origin, export)?)
}

fn bucket<W: Write>(out: &mut Writer<W>, name: &str, mut rows: Vec<Row>) -> io::Result<()> {
    rows.sort_unstable();
    out.bucket(name)?;
    rows.iter().try_for_each(|(key, value)| out.row(key, value))
}

/// Replaces `key` by the key of a write's revision.
fn encode_revision(at: Revision, is_tombstone: bool, key: &mut Vec<u8>) {
    key.clear();
    key.extend(at.main.to_be_bytes());
    key.push(b'_');
    key.extend(u64::from(at.sub).to_be_bytes());
    key.extend(is_tombstone.then_some(b't'));
}

fn users_and_roles(auth: AuthState) -> (Vec<Row>, Vec<Row>) {
    let users = auth.users.into_iter().map(|user| {
        let options = UserAddOptions { no_password: user.hash.is_empty() && !user.emptied };
        let name = user.name.clone().into_bytes();
        let user = StoredUser { name: user.name, hash: user.hash, roles: user.roles, options: Some(options) };
        (name, user.encode_to_vec())
    });
    let roles = auth.roles.into_iter().map(|role| {
        let name = role.name.clone().into_bytes();
        (name, StoredRole { name: role.name, permissions: role.permissions }.encode_to_vec())
    });
    (users.collect(), roles.collect())
}

fn member_key(id: u64) -> Vec<u8> {
    format!("{id:x}").into()
}

fn member(record: &MemberRecord) -> io::Result<Row> {
    let MemberRecord { member_id: id, name, peer_urls, client_urls, is_learner } = record.clone();
    let member = Member { id, peer_urls, is_learner, name, client_urls };
    Ok((member_key(id), serde_json::to_vec(&member)?))
}

fn meta(origin: Origin, export: &Export) -> io::Result<Vec<Row>> {
    let ids = |learners| {
        let members = export.cluster.members.iter().filter(move |member| member.is_learner == learners);
        members.map(|member| member.member_id).collect()
    };
    let membership = ConfState { voters: ids(false), learners: ids(true), auto_leave: false };
    let mut rows = vec![
        ("confState".into(), serde_json::to_vec(&membership)?),
        (APPLIED.into(), export.applied.0.to_be_bytes().into()),
        ("term".into(), origin.term.0.to_be_bytes().into()),
    ];
    let compacted = export.compact_revision();
    if compacted > 0 {
        let mut place = Vec::new();
        encode_revision(Revision { main: compacted, sub: 0 }, false, &mut place);
        rows.extend(COMPACTIONS.map(|name| (name.into(), place.clone())));
    }
    Ok(rows)
}
