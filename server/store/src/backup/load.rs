//! Creates a state from the rows of a backup, and summarises a backup's content.

use super::BackupError;
use super::reader::{Reader, Rows};
use super::rows::{
    APPLIED, AUTH, AUTH_ENABLED, AUTH_REVISION, AUTH_ROLES, AUTH_USERS, COMPACTIONS, KEY, LEASE, MEMBERS,
    MEMBERS_REMOVED, META, Member,
};
use super::send::HASH_BYTES;
use crate::mvcc::{Record, Revision};
use crate::proto::internal::{MemberRecord, RoleRecord, StoredLease, StoredRole, StoredUser, UserRecord};
use crate::proto::mvccpb::KeyValue;
use crate::state_machine::{Parts, StateMachine};
use prost::Message;
use ring::digest::{Context, SHA256};
use std::fs::File;
use std::io::{BufRead, BufReader, Cursor, Read, Seek, SeekFrom};
use std::path::Path;

/// Databases consist of blocks of this many bytes, so a file of another length ends with a hash. As in etcd.
const BLOCK_BYTES: u64 = 512;

/// How to treat the hash at the end of a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HashCheck {
    /// A valid hash is required.
    Needed,
    /// The hash may be missing, but must not be wrong.
    IfThere,
    /// The hash is ignored.
    Skipped,
}

/// How to change the revisions when a state is restored from a backup.
#[derive(Clone, Copy, Debug, Default)]
pub struct Revisions {
    /// The number added to the newest revision, so that clients never see a revision twice.
    pub bump: u64,
    /// Whether to compact all revisions but the newest.
    pub compact: bool,
}

/// A summary of a backup, as shown by `etcdutl snapshot status`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// CRC32C over the names of all buckets and all rows.
    pub hash: u32,
    /// The newest revision whose write is still present.
    pub revision: i64,
    /// Number of rows in all buckets.
    pub rows: u64,
    /// Size of the database in bytes, without the hash at the end.
    pub bytes: u64,
}

/// Reads the state in a backup.
///
/// # Errors
/// See [`BackupError`].
pub fn read(path: &Path, check: HashCheck, revisions: Revisions) -> Result<StateMachine, BackupError> {
    let (file, len) = open(File::open(path)?, check)?;
    read_from(file, len, revisions)
}

/// Reads the summary of a backup.
///
/// # Errors
/// See [`BackupError`].
pub fn status(path: &Path, check: HashCheck) -> Result<Status, BackupError> {
    let (file, len) = open(File::open(path)?, check)?;
    let mut reader = Reader::open(file, len)?;
    let mut counted = StatusReader::default();
    reader.rows(&mut counted)?;
    Ok(Status { bytes: reader.len(), ..counted.status })
}

/// Reads a backup in memory, for the simulator. Also returns the last entry that the state contains.
pub fn read_bytes(backup: &[u8]) -> Result<(StateMachine, u64), BackupError> {
    let (file, len) = open(Cursor::new(backup), HashCheck::Needed)?;
    read_all(file, len, Revisions::default()).map(|(state, cluster)| (state, cluster.applied))
}

/// Checks the hash of a file. Also returns the length of the database.
fn open<F: Read + Seek>(mut file: F, check: HashCheck) -> Result<(F, u64), BackupError> {
    let len = file.seek(SeekFrom::End(0))?;
    let has_hash = len % BLOCK_BYTES == HASH_BYTES;
    if !has_hash {
        return if check == HashCheck::Needed { Err(BackupError::NoHash) } else { Ok((file, len)) };
    }
    let len = len - HASH_BYTES;
    if check != HashCheck::Skipped {
        file.rewind()?;
        let mut content = BufReader::with_capacity(1 << 18, &mut file).take(len);
        let mut hash = Context::new(&SHA256);
        while let read @ [_, ..] = content.fill_buf()? {
            hash.update(read);
            let len = read.len();
            content.consume(len);
        }
        let mut found = [0; HASH_BYTES as usize];
        content.into_inner().read_exact(&mut found)?;
        if found != hash.finish().as_ref() {
            return Err(BackupError::Hash);
        }
    }
    Ok((file, len))
}

/// Reads the state in a database of `len` bytes.
pub(super) fn read_from(
    from: impl Read + Seek,
    len: u64,
    revisions: Revisions,
) -> Result<StateMachine, BackupError> {
    Ok(read_all(from, len, revisions)?.0)
}

/// A member's state, and the cluster information in its database.
pub(super) struct LoadedMember {
    pub(super) state: StateMachine,
    /// Ordered by id.
    pub(super) members: Vec<MemberRecord>,
    /// In ascending order.
    pub(super) removed: Vec<u64>,
    /// Index of the last Raft entry that the state contains.
    pub(super) applied: u64,
}

/// Reads the database of a stopped member, which has no hash at its end.
pub(super) fn read_member(path: &Path, revisions: Revisions) -> Result<LoadedMember, BackupError> {
    let (file, len) = open(File::open(path)?, HashCheck::Skipped)?;
    let (state, Cluster { members, removed, applied }) = read_all(file, len, revisions)?;
    let member = |(key, value): (Vec<u8>, Vec<u8>)| {
        let member = serde_json::from_slice(&value).map_err(|_| fault(MEMBERS, &key, "cannot be read"));
        member.map(Member::into_record)
    };
    let mut members = members.into_iter().map(member).collect::<Result<Vec<_>, _>>()?;
    members.sort_unstable_by_key(|member| member.member_id);
    let id = |key: Vec<u8>| {
        let id = str::from_utf8(&key).ok().and_then(|id| u64::from_str_radix(id, 16).ok());
        id.ok_or_else(|| fault(MEMBERS_REMOVED, &key, "is no member"))
    };
    let mut removed = removed.into_iter().map(id).collect::<Result<Vec<_>, _>>()?;
    removed.sort_unstable();
    Ok(LoadedMember { state, members, removed, applied })
}

/// The cluster information of a database, not decoded yet, because a backup is restored without it.
#[derive(Default)]
struct Cluster {
    members: Vec<(Vec<u8>, Vec<u8>)>,
    removed: Vec<Vec<u8>>,
    applied: u64,
}

fn read_all(
    from: impl Read + Seek,
    len: u64,
    revisions: Revisions,
) -> Result<(StateMachine, Cluster), BackupError> {
    let mut loaded = StateLoader::default();
    Reader::open(from, len)?.rows(&mut loaded)?;
    let StateLoader { mut parts, revision, compacted, cluster, .. } = loaded;
    // If the newest writes were all deletions, a compaction may have removed them.
    let revision = revision.max(compacted).max(1).saturating_add_unsigned(revisions.bump);
    let compacted = if revisions.compact { revision } else { compacted };
    parts.leases.sort_unstable();
    Ok((parts.finish(revision, compacted)?, cluster))
}

#[derive(Default)]
struct StatusReader {
    status: Status,
    is_history: bool,
}

impl StatusReader {
    fn hash(&mut self, bytes: &[u8]) {
        self.status.hash = crc32c::crc32c_append(self.status.hash, bytes);
    }
}

impl Rows for StatusReader {
    fn bucket(&mut self, name: &[u8]) {
        self.hash(name);
        self.is_history = name == KEY.as_bytes();
    }

    fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), BackupError> {
        self.hash(key);
        self.hash(value);
        self.status.rows += 1;
        if self.is_history {
            let (at, _) = revision(key).map_err(|why| fault(KEY, key, why))?;
            self.status.revision = at.main;
        }
        Ok(())
    }
}

#[derive(Default)]
struct StateLoader {
    bucket: String,
    parts: Parts,
    revision: i64,
    compacted: i64,
    cluster: Cluster,
}

impl Rows for StateLoader {
    fn bucket(&mut self, name: &[u8]) {
        self.bucket = String::from_utf8_lossy(name).into_owned();
    }

    fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), BackupError> {
        if self.bucket == KEY {
            let (at, is_tombstone) = revision(key).map_err(|why| fault(KEY, key, why))?;
            let kv: KeyValue = decode(value).map_err(|why| fault(KEY, key, why))?;
            self.revision = at.main;
            // etcd's tool for raising a backup's revision leaves a row without a key.
            return if kv.key.is_empty() {
                Ok(())
            } else {
                Ok(self.parts.push(Record { at, is_tombstone, kv })?)
            };
        }
        self.small_row(key, value).map_err(|why| fault(&self.bucket, key, why))
    }
}

impl StateLoader {
    /// Handles a row of any bucket except the history.
    fn small_row(&mut self, key: &[u8], value: &[u8]) -> Result<(), &'static str> {
        let auth = &mut self.parts.auth;
        let is = |name: &str| key == name.as_bytes();
        match &self.bucket[..] {
            LEASE => {
                let StoredLease { id, ttl_s } = decode(value)?;
                self.parts.leases.push((id, ttl_s));
            }
            META if COMPACTIONS.into_iter().any(is) => {
                self.compacted = self.compacted.max(revision(value)?.0.main);
            }
            META if is(APPLIED) => self.cluster.applied = number(value)?,
            MEMBERS => self.cluster.members.push((key.into(), value.into())),
            MEMBERS_REMOVED => self.cluster.removed.push(key.into()),
            AUTH if is(AUTH_ENABLED) => auth.enabled = value == [1],
            AUTH if is(AUTH_REVISION) => {
                auth.revision = number(value)?;
            }
            AUTH_USERS => {
                let StoredUser { name, hash, roles, options } = decode(value)?;
                let emptied = hash.is_empty() && !options.unwrap_or_default().no_password;
                auth.users.push(UserRecord { name, hash, roles, since: 0, emptied });
            }
            AUTH_ROLES => {
                let StoredRole { name, permissions } = decode(value)?;
                auth.roles.push(RoleRecord { name, permissions });
            }
            _ => {}
        }
        Ok(())
    }
}

fn decode<M: Message + Default>(value: &[u8]) -> Result<M, &'static str> {
    M::decode(value).map_err(|_| "cannot be read")
}

fn number(value: &[u8]) -> Result<u64, &'static str> {
    value.try_into().map(u64::from_be_bytes).map_err(|_| "is no number")
}

/// Decodes a write's revision from its key, and whether it is a tombstone.
fn revision(key: &[u8]) -> Result<(Revision, bool), &'static str> {
    let number = |bytes: &[u8]| bytes.try_into().map(i64::from_be_bytes).ok();
    let (place, end) = key.split_at_checked(17).ok_or("is no revision")?;
    let (main, sub) = (number(&place[..8]), number(&place[9..]));
    let sub = sub.and_then(|sub| u32::try_from(sub).ok());
    match (main, place[8], sub, end) {
        (Some(main @ 1..), b'_', Some(sub), b"" | b"t") => Ok((Revision { main, sub }, !end.is_empty())),
        _ => Err("is no revision"),
    }
}

fn fault(bucket: &str, key: &[u8], why: &'static str) -> BackupError {
    BackupError::Row { bucket: bucket.into(), key: key.into(), why }
}
