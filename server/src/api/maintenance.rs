//! The Maintenance service: this member's status, alarms, hashes, leadership transfer, downgrades and snapshots.

use super::account::Account;
use super::{Api, CLUSTER_VERSION, ETCD_VERSION};
use crate::auth::Needs;
use crate::backend::Backend;
use crate::backup::{Backup, Origin};
use crate::error::ApiError;
use crate::mvcc::{Record, Store};
use crate::proto::etcdserverpb::alarm_request::AlarmAction;
use crate::proto::etcdserverpb::downgrade_request::DowngradeAction;
use crate::proto::etcdserverpb::{
    AlarmMember, AlarmRequest, AlarmResponse, AlarmType, DefragmentRequest, DefragmentResponse,
    DowngradeInfo, DowngradeRequest, DowngradeResponse, HashKvRequest, HashKvResponse, HashRequest,
    HashResponse, MoveLeaderRequest, MoveLeaderResponse, SnapshotResponse, StatusRequest, StatusResponse,
};
use crate::proto::internal::command::Request;
use crate::runtime;
use crate::state_machine::{Export, Response};
use raft::types::{NodeId, Role};
use std::io;
use std::sync::Arc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

/// Number of records that a snapshot reads under one lock. This blocks writers for about 0.1 ms.
const SNAPSHOT_RECORDS: usize = 64;
/// Number of blobs of a snapshot that wait for the client, and their memory.
const SNAPSHOT_BLOBS_AHEAD: usize = 4;
const SNAPSHOT_BYTES_AHEAD: usize = SNAPSHOT_BLOBS_AHEAD * (256 << 10);

type Snapshot = ReceiverStream<Result<SnapshotResponse, Status>>;

impl<B: Backend> Api<B> {
    /// Returns this member's own status; never waits for another member.
    ///
    /// # Errors
    /// Why the caller is not permitted.
    pub(crate) async fn status(&self, _request: StatusRequest) -> Result<StatusResponse, ApiError> {
        self.authorize(Needs::User)?;
        let node = self.backend.status();
        let (revision, size, in_use, alarms, downgrade) = {
            let state = self.backend.state();
            let kv = state.kv();
            let alarms = state.alarms().list(AlarmType::None);
            let target = state.downgrade().unwrap_or_default().to_string();
            let downgrade = DowngradeInfo { enabled: !target.is_empty(), target_version: target };
            (kv.revision(), kv.size_bytes(), kv.size_in_use_bytes(), alarms, downgrade)
        };
        let no_leader = node.leader.is_none().then(|| crate::error::text(ApiError::NoLeader).to_string());
        let errors = no_leader.into_iter().chain(alarms.iter().map(alarm_text)).collect();
        Ok(StatusResponse {
            header: self.header(revision),
            version: ETCD_VERSION.into(),
            db_size: (Store::EMPTY_BYTES + size).cast_signed(),
            leader: node.leader.map_or(0, |leader| leader.0),
            raft_index: node.committed.0,
            raft_term: node.term.0,
            raft_applied_index: node.applied.0,
            errors,
            db_size_in_use: (Store::EMPTY_BYTES + in_use).cast_signed(),
            is_learner: node.is_learner,
            storage_version: CLUSTER_VERSION.into(),
            db_size_quota: self.limits.quota_bytes.map_or(-1, u64::cast_signed),
            downgrade_info: Some(downgrade),
        })
    }

    /// Lists, raises or disarms alarms.
    ///
    /// # Errors
    /// Why the caller is not permitted, or why the outcome is unknown.
    pub(crate) async fn alarm(&self, request: AlarmRequest) -> Result<AlarmResponse, ApiError> {
        if request.action == i32::from(AlarmAction::Get) {
            self.backend.read_index().await?;
            self.authorize(Needs::User)?;
            let kind = AlarmType::try_from(request.alarm).unwrap_or(AlarmType::None);
            let alarms = self.backend.state().alarms().list(kind);
            return Ok(AlarmResponse { header: self.current_header(), alarms });
        }
        match self.propose(Request::Alarm(request)).await? {
            Response::Alarm(mut response) => {
                self.complete(&mut response.header);
                Ok(response)
            }
            other => panic!("an alarm was answered with {other:?}"),
        }
    }

    /// Does nothing: the store is in memory, and compaction frees its space. As in etcd, the response has no header.
    ///
    /// # Errors
    /// Why the caller is not permitted.
    pub(crate) async fn defragment(
        &self,
        _request: DefragmentRequest,
    ) -> Result<DefragmentResponse, ApiError> {
        self.authorize(Needs::Root)?;
        Ok(DefragmentResponse { header: None })
    }

    /// Hashes the whole store of this member. The time is proportional to its size.
    ///
    /// # Errors
    /// [`ApiError::Stopped`] if the server stops before the end.
    pub(crate) async fn hash(&self, _request: HashRequest) -> Result<HashResponse, ApiError> {
        self.authorize(Needs::Root)?;
        let backend = self.backend.clone();
        let hashed = runtime::blocking(move || {
            let state = backend.state();
            (state.kv().revision(), state.kv().hash())
        });
        let (revision, hash) = hashed.await.ok_or(ApiError::Stopped)?;
        Ok(HashResponse { header: self.header(revision), hash })
    }

    /// Hashes this member's key-value history up to a revision (0: the newest).
    ///
    /// # Errors
    /// [`ApiError::Compacted`], [`ApiError::FutureRevision`].
    pub(crate) async fn hash_kv(&self, request: HashKvRequest) -> Result<HashKvResponse, ApiError> {
        self.authorize(Needs::Root)?;
        let hashed = self.backend.state().kv().hash_kv(request.revision)?;
        Ok(HashKvResponse {
            header: self.header(hashed.revision),
            hash: hashed.hash,
            compact_revision: hashed.compact_revision,
            hash_revision: 0,
        })
    }

    /// Transfers leadership to another member. Only the leader accepts this call. As in etcd, the response has no
    /// header.
    ///
    /// # Errors
    /// [`ApiError::NotLeader`]; [`ApiError::BadLeaderTransferee`] for an unknown member or a learner; or why the
    /// transfer was not completed in time.
    pub(crate) async fn move_leader(
        &self,
        request: MoveLeaderRequest,
    ) -> Result<MoveLeaderResponse, ApiError> {
        self.authorize(Needs::Root)?;
        let node = self.backend.status();
        if node.role != Role::Leader {
            return Err(ApiError::NotLeader);
        }
        let to = NodeId(request.target_id);
        if !self.backend.roster().voters().any(|(id, _)| id == to) {
            return Err(ApiError::BadLeaderTransferee);
        }
        if to != node.id {
            self.backend.move_leader(to).await?;
        }
        Ok(MoveLeaderResponse { header: None })
    }

    /// Validates, enables or cancels a downgrade. Only the previous minor release is a valid target. Enabling it
    /// records the target version and changes nothing else.
    ///
    /// # Errors
    /// [`ApiError::DowngradeFormat`], [`ApiError::DowngradeTarget`], [`ApiError::DowngradeInProgress`],
    /// [`ApiError::NoDowngrade`]; why the caller is not permitted; or why the outcome is unknown.
    pub(crate) async fn downgrade(&self, request: DowngradeRequest) -> Result<DowngradeResponse, ApiError> {
        self.backend.read_index().await?;
        self.authorize(Needs::Root)?;
        let is_cancel = request.action == i32::from(DowngradeAction::Cancel);
        let version = if is_cancel { String::new() } else { downgrade_target(&request.version)? };
        if self.backend.state().downgrade().is_some() && !is_cancel {
            return Err(ApiError::DowngradeInProgress);
        }
        if request.action != i32::from(DowngradeAction::Validate) {
            self.propose(Request::Downgrade(DowngradeRequest { version, ..request })).await?;
        }
        Ok(DowngradeResponse { header: self.current_header(), version: CLUSTER_VERSION.into() })
    }

    /// Streams a snapshot of the current state in etcd's format: see [`backup`](crate::backup).
    ///
    /// # Errors
    /// Why the caller is not permitted; [`ApiError::TooManyRequests`] while too many others are in progress;
    /// [`ApiError::SnapshotFailed`], also within the stream, if this member's state is replaced before the end.
    pub(crate) async fn snapshot_stream(&self) -> Result<Snapshot, ApiError> {
        self.authorize(Needs::Root)?;
        let slot = self.snapshots.acquire().await?;
        // The blobs of a stalled client outlast its slot.
        let memory = Arc::new(Account::current(&self.pool).keep(SNAPSHOT_BYTES_AHEAD)?);
        let backend = self.backend.clone();
        let measured = runtime::blocking(move || {
            let origin = Origin { term: backend.status().term, cluster_version: CLUSTER_VERSION };
            let export = backend.state().begin_export();
            let measured = Backup::measure(origin, export, |export| next_writes(&backend, export));
            // The slot is held until the measurement ends, even if the client has gone.
            measured.map(|snapshot| (snapshot, slot))
        });
        let (snapshot, slot) = match measured.await {
            Some(Ok(measured)) => measured,
            Some(Err(error)) => {
                tracing::error!(%error, "cannot begin a snapshot");
                return Err(ApiError::SnapshotFailed);
            }
            None => return Err(ApiError::Stopped),
        };
        let header = self.current_header();
        runtime::preempt().await;
        let backend = self.backend.clone();
        // Encoding a gigabyte would delay the other tasks of an async thread.
        let receiver = runtime::produce(SNAPSHOT_BLOBS_AHEAD + 1, move |sender| {
            // Without it, an incomplete snapshot would end like a complete one.
            let Ok(room_for_error) = sender.try_reserve() else { return };
            let send = |remaining_bytes, blob| {
                let version = ETCD_VERSION.into();
                let blob = store::pool::attach(Arc::clone(&memory), blob);
                slot.send(&sender, Ok(SnapshotResponse { header, remaining_bytes, blob, version }))
            };
            let sent = snapshot.send(|export| next_writes(&backend, export), send);
            if let Err(error) = sent
                && error.kind() != io::ErrorKind::BrokenPipe
            {
                tracing::error!(%error, "cannot send a snapshot to its end");
                room_for_error.send(Err(ApiError::SnapshotFailed.into()));
            }
        });
        Ok(ReceiverStream::new(receiver))
    }
}

/// Reads the next records of a snapshot under one short lock.
fn next_writes<B: Backend>(backend: &B, export: &mut Export) -> io::Result<Option<Vec<Record>>> {
    let state = backend.state();
    if !state.exports(export) {
        return Err(io::Error::other("another state has taken the place of this one"));
    }
    Ok(state.export(export, runtime::batch_size(SNAPSHOT_RECORDS)))
}

/// An alarm in the format of etcd's status response.
fn alarm_text(alarm: &AlarmMember) -> String {
    let of = if alarm.member_id == 0 { String::new() } else { format!("memberID:{} ", alarm.member_id) };
    format!("{of}alarm:{} ", alarm.alarm().as_str_name())
}

/// Parses the target version; it must be the previous minor release.
fn downgrade_target(text: &str) -> Result<String, ApiError> {
    let parts: Option<Vec<u64>> = text.split('.').map(|part| part.parse().ok()).collect();
    let Some([major, minor] | [major, minor, _]) = parts.as_deref() else {
        return Err(ApiError::DowngradeFormat);
    };
    let mut ours = CLUSTER_VERSION.split('.').filter_map(|part| part.parse::<u64>().ok());
    match (ours.next(), ours.next()) {
        (Some(our_major), Some(our_minor)) if *major == our_major && minor + 1 == our_minor => {
            Ok(format!("{major}.{minor}.0"))
        }
        _another => Err(ApiError::DowngradeTarget),
    }
}
