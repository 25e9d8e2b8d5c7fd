//! The Election service: one leader at a time, for clients without a client library.
//!
//! As with locks, a leader whose lease has expired may not know it yet. `LeaderKey.rev` serves as fencing token: it
//! grows from leader to leader, and a transaction that compares `create_revision(key) = rev` succeeds only while the
//! leadership lasts. `Proclaim` and `Resign` make this comparison themselves.

use super::key_queue::{self, QueueGuard, created_at, op};
use super::streams::End;
use super::{Api, Caller, unknown};
use crate::backend::Backend;
use crate::error::ApiError;
use crate::proto::etcdserverpb::{
    DeleteRangeRequest, PutRequest, ResponseHeader, TxnRequest, TxnResponse, WatchResponse, request_op,
};
use crate::proto::mvccpb::KeyValue;
use crate::proto::v3electionpb::{
    CampaignRequest, CampaignResponse, LeaderKey, LeaderRequest, LeaderResponse, ProclaimRequest,
    ProclaimResponse, ResignRequest, ResignResponse,
};
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use tonic::Status;

/// Error texts of etcd.
const NO_LEADER: &str = "election: no leader";
const NOT_LEADER: &str = "election: not leader";
const NO_LEADER_KEY: &str = r#""leader" field must be provided"#;

/// Waits until the caller is the elected leader, and publishes its value.
///
/// # Errors
/// As in etcd, always with the code `Unknown`: the lease does not exist, or the cluster has no leader.
pub(crate) async fn campaign<B: Backend>(
    api: &Arc<Api<B>>,
    request: CampaignRequest,
) -> Result<CampaignResponse, Status> {
    let CampaignRequest { name, lease, value } = request;
    let entry = api.enqueue(&name, lease, value.clone()).await.map_err(unknown)?;
    let guard = QueueGuard::new(api, &entry);
    let leader = LeaderKey { name, key: entry.key.clone(), rev: entry.created, lease: entry.lease };
    if entry.found.as_ref().is_some_and(|kv| kv.value != value) {
        proclaim(api, ProclaimRequest { leader: Some(leader.clone()), value }).await?;
    }
    api.wait_for_turn(&entry).await.map_err(unknown)?;
    guard.keep();
    Ok(CampaignResponse { header: entry.header, leader: Some(leader) })
}

/// Changes the elected leader's value.
///
/// # Errors
/// The caller is no longer the elected leader, or the cluster has no leader.
pub(crate) async fn proclaim<B: Backend>(
    api: &Arc<Api<B>>,
    request: ProclaimRequest,
) -> Result<ProclaimResponse, Status> {
    let leader = request.leader.ok_or_else(|| Status::unknown(NO_LEADER_KEY))?;
    let put = PutRequest {
        key: leader.key.clone(),
        value: request.value,
        lease: leader.lease,
        ..PutRequest::default()
    };
    let response = txn_if_leader(api, &leader, request_op::Request::RequestPut(put)).await?;
    if response.succeeded {
        Ok(ProclaimResponse { header: response.header })
    } else {
        Err(Status::unknown(NOT_LEADER))
    }
}

/// Ends the leadership, so that the next candidate becomes leader. Not an error if it has already ended.
///
/// # Errors
/// The cluster has no leader.
pub(crate) async fn resign<B: Backend>(
    api: &Arc<Api<B>>,
    request: ResignRequest,
) -> Result<ResignResponse, Status> {
    let leader = request.leader.ok_or_else(|| Status::unknown(NO_LEADER_KEY))?;
    let delete = DeleteRangeRequest { key: leader.key.clone(), ..DeleteRangeRequest::default() };
    let response = txn_if_leader(api, &leader, request_op::Request::RequestDeleteRange(delete)).await?;
    Ok(ResignResponse { header: response.header })
}

async fn txn_if_leader<B: Backend>(
    api: &Arc<Api<B>>,
    leader: &LeaderKey,
    request: request_op::Request,
) -> Result<TxnResponse, Status> {
    let txn = TxnRequest {
        compare: vec![created_at(&leader.key, leader.rev)],
        success: vec![op(request)],
        failure: Vec::new(),
    };
    api.txn(txn).await.map_err(unknown)
}

/// Returns the elected leader and its value.
///
/// # Errors
/// If there is no elected leader.
pub(crate) async fn leader<B: Backend>(
    api: &Arc<Api<B>>,
    request: LeaderRequest,
) -> Result<LeaderResponse, Status> {
    let (header, kv) = api.find_holder(&key_queue::prefix(&request.name)).await.map_err(unknown)?;
    let kv = kv.ok_or_else(|| Status::unknown(NO_LEADER))?;
    Ok(LeaderResponse { header, kv: Some(kv) })
}

/// A stream of leaders and their values, beginning with the current one.
pub(crate) type Leaders = Pin<Box<dyn Stream<Item = Result<LeaderResponse, Status>> + Send>>;

/// Follows the elected leader and its values. A slow observer may miss values, but never the newest one.
pub(crate) fn observe<B: Backend>(api: &Arc<Api<B>>, request: &LeaderRequest, end: End) -> Leaders {
    let observer = LeaderObserver {
        api: Arc::clone(api),
        prefix: key_queue::prefix(&request.name),
        leader_events: None,
        ready: VecDeque::new(),
        caller: Caller::current(),
    };
    Box::pin(stream::unfold(Some((observer, end)), |state| async move {
        let (mut observer, mut end) = state?;
        let seen = tokio::select! {
            biased;
            error = end.wait() => Err(error),
            seen = observer.caller.clone().calls(observer.next()) => seen,
        };
        match seen {
            Ok(seen) => Some((Ok(seen), Some((observer, end)))),
            Err(error) => Some((Err(unknown(error)), None)),
        }
    }))
}

type Events = Pin<Box<dyn Stream<Item = Result<WatchResponse, ApiError>> + Send>>;

struct LeaderObserver<B: Backend> {
    api: Arc<Api<B>>,
    prefix: Bytes,
    leader_events: Option<Events>,
    ready: VecDeque<LeaderResponse>,
    /// The stream outlives the task that knows its caller.
    caller: Caller,
}

impl<B: Backend> LeaderObserver<B> {
    async fn next(&mut self) -> Result<LeaderResponse, ApiError> {
        loop {
            if let Some(ready) = self.ready.pop_front() {
                return Ok(ready);
            }
            match &mut self.leader_events {
                None => self.find().await?,
                Some(events) => match events.next().await {
                    Some(answer) => {
                        let answer = answer?;
                        for event in answer.events {
                            if event.r#type != 0 {
                                self.leader_events = None;
                                break;
                            }
                            self.ready.push_back(LeaderResponse { header: answer.header, kv: event.kv });
                        }
                    }
                    // The revision was compacted: start again from the current leader.
                    None => self.leader_events = None,
                },
            }
        }
    }

    async fn find(&mut self) -> Result<(), ApiError> {
        let (header, found) = self.api.find_holder(&self.prefix).await?;
        let revision = header.as_ref().map_or(0, |header| header.revision);
        let (header, kv) = match found {
            Some(kv) => (header, kv),
            None => {
                let mut events = self.api.watch_prefix(&self.prefix, revision + 1);
                let Some((header, kv)) = first_put(&mut events).await? else { return Ok(()) };
                (header, kv)
            }
        };
        let from = header.as_ref().map_or(0, |header| header.revision).max(kv.mod_revision) + 1;
        self.leader_events = Some(Box::pin(self.api.watch_keys(kv.key.clone(), Bytes::new(), from)));
        self.ready.push_back(LeaderResponse { header, kv: Some(kv) });
        Ok(())
    }
}

/// The first pair that is put; `None` if the history was compacted first.
async fn first_put(
    events: &mut (impl Stream<Item = Result<WatchResponse, ApiError>> + Unpin),
) -> Result<Option<(Option<ResponseHeader>, KeyValue)>, ApiError> {
    while let Some(answer) = events.next().await {
        let answer = answer?;
        let put = answer.events.into_iter().find(|event| event.r#type == 0).and_then(|event| event.kv);
        if let Some(kv) = put {
            return Ok(Some((answer.header, kv)));
        }
    }
    Ok(None)
}
