//! A queue of keys under a common prefix, the basis of locks and elections.
//!
//! Each candidate creates a key under the prefix, which is named after its lease and attached to it. The oldest key has
//! the turn. A candidate waits until all keys created before its own are gone. It watches only its predecessor, so the
//! end of a turn wakes one candidate.

use super::streams::End;
use super::watch::Session;
use super::{Api, Caller};
use crate::backend::Backend;
use crate::error::ApiError;
use crate::proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use crate::proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use crate::proto::etcdserverpb::request_op::Request;
use crate::proto::etcdserverpb::response_op::Response;
use crate::proto::etcdserverpb::watch_request::RequestUnion;
use crate::proto::etcdserverpb::{
    Compare, DeleteRangeRequest, LeaseGrantRequest, PutRequest, RangeRequest, RequestOp, ResponseHeader,
    TxnRequest, TxnResponse, WatchCreateRequest, WatchRequest, WatchResponse,
};
use crate::proto::mvccpb::KeyValue;
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use std::sync::Arc;
use tonic::Status;

/// TTL in seconds of the lease that is granted if the client provides none. As in etcd.
const DEFAULT_TTL_S: i64 = 60;

#[derive(Clone, Debug)]
pub(super) struct QueueEntry {
    pub(super) prefix: Bytes,
    pub(super) key: Bytes,
    pub(super) lease: i64,
    pub(super) created: i64,
    /// The key's previous pair, if the key already existed.
    pub(super) found: Option<KeyValue>,
    /// The header of the response that created or found the key.
    pub(super) header: Option<ResponseHeader>,
}

/// The key prefix for a lock's or an election's name.
pub(super) fn prefix(name: &[u8]) -> Bytes {
    [name, b"/"].concat().into()
}

/// End of the range with this prefix. The prefix must not be empty or end with the byte 0xff.
fn prefix_end(prefix: &[u8]) -> Bytes {
    let mut end = prefix.to_vec();
    if let Some(last) = end.last_mut() {
        *last += 1;
    }
    end.into()
}

/// A comparison that is true if the key was created at this revision, or, for 0, if it does not exist.
pub(super) fn created_at(key: &Bytes, revision: i64) -> Compare {
    Compare {
        result: CompareResult::Equal.into(),
        target: CompareTarget::Create.into(),
        key: key.clone(),
        target_union: Some(TargetUnion::CreateRevision(revision)),
        ..Compare::default()
    }
}

pub(super) fn op(request: Request) -> RequestOp {
    RequestOp { request: Some(request) }
}

/// A request for the key under the prefix that was created first or last.
fn first_or_last(prefix: &Bytes, order: SortOrder, max_create_revision: i64) -> RangeRequest {
    RangeRequest {
        key: prefix.clone(),
        range_end: prefix_end(prefix),
        limit: 1,
        sort_order: order.into(),
        sort_target: SortTarget::Create.into(),
        max_create_revision,
        ..RangeRequest::default()
    }
}

/// The first pair in the response of a transaction's range operation.
fn found(response: &TxnResponse, at: usize) -> Option<&KeyValue> {
    match response.responses.get(at)?.response.as_ref()? {
        Response::ResponseRange(range) => range.kvs.first(),
        Response::ResponsePut(_) | Response::ResponseDeleteRange(_) | Response::ResponseTxn(_) => None,
    }
}

/// A lease id in hexadecimal, formatted as in etcd's keys: negative ids have a sign.
fn format_lease_id(lease: i64) -> String {
    let sign = if lease < 0 { "-" } else { "" };
    format!("{sign}{:x}", lease.unsigned_abs())
}

impl<B: Backend> Api<B> {
    /// Creates the caller's key under the prefix, unless it already exists.
    ///
    /// # Errors
    /// Why the key was refused, for example because the lease does not exist, or why the outcome is unknown.
    pub(super) async fn enqueue(
        &self,
        name: &[u8],
        lease: i64,
        value: Bytes,
    ) -> Result<QueueEntry, ApiError> {
        let lease = match lease {
            0 => self.lease_grant(LeaseGrantRequest { ttl: DEFAULT_TTL_S, id: 0 }).await?.id,
            lease => lease,
        };
        let prefix = prefix(name);
        let key: Bytes = [&prefix[..], format_lease_id(lease).as_bytes()].concat().into();
        let put = PutRequest { key: key.clone(), value, lease, ..PutRequest::default() };
        let get = RangeRequest { key: key.clone(), ..RangeRequest::default() };
        let response = self
            .txn(TxnRequest {
                compare: vec![created_at(&key, 0)],
                success: vec![op(Request::RequestPut(put))],
                failure: vec![op(Request::RequestRange(get))],
            })
            .await?;
        let found = found(&response, 0).cloned();
        let revision = response.header.as_ref().map_or(0, |header| header.revision);
        let created = found.as_ref().map_or(revision, |kv| kv.create_revision);
        Ok(QueueEntry { prefix, key, lease, created, found, header: response.header })
    }

    /// Waits until all keys under the prefix that were created before this entry's key are gone.
    ///
    /// # Errors
    /// Why the keys could not be read.
    pub(super) async fn wait_for_turn(self: &Arc<Self>, entry: &QueueEntry) -> Result<(), ApiError> {
        loop {
            let before = first_or_last(&entry.prefix, SortOrder::Descend, entry.created - 1);
            let response = self.range(before).await?;
            let Some(predecessor) = response.kvs.into_iter().next() else { return Ok(()) };
            let from = response.header.map_or(0, |header| header.revision) + 1;
            let mut events = self.watch_keys(predecessor.key, Bytes::new(), from);
            // If the watch ends without the deletion, the history was compacted: read the keys again.
            while let Some(answer) = events.next().await {
                if answer?.events.iter().any(|event| event.r#type != 0) {
                    break;
                }
            }
        }
    }

    /// The pair that has the turn under a prefix, and the header of the response.
    ///
    /// # Errors
    /// Why the keys could not be read.
    pub(super) async fn find_holder(
        &self,
        prefix: &Bytes,
    ) -> Result<(Option<ResponseHeader>, Option<KeyValue>), ApiError> {
        let response = self.range(first_or_last(prefix, SortOrder::Ascend, 0)).await?;
        Ok((response.header, response.kvs.into_iter().next()))
    }

    /// Streams the events of keys from a revision on; ends if that revision was compacted.
    pub(super) fn watch_keys(
        self: &Arc<Self>,
        key: Bytes,
        range_end: Bytes,
        from: i64,
    ) -> impl Stream<Item = Result<WatchResponse, ApiError>> + Send + Unpin + use<B> {
        let create =
            WatchCreateRequest { key, range_end, start_revision: from, ..WatchCreateRequest::default() };
        let request = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
        let requests = stream::iter([Ok::<_, Status>(request)]);
        let session = Session::new(Arc::clone(self), requests, End::new(self, false));
        let answers = session.into_stream().map(|answer| match answer {
            Ok(answer) => Ok(answer.to_message()),
            // This stream carries no client errors, so an error means that the server stops.
            Err(_) => Err(ApiError::Stopped),
        });
        let ends = |answer: &Result<WatchResponse, ApiError>| {
            std::future::ready(!matches!(answer, Ok(answer) if answer.canceled))
        };
        Box::pin(answers.take_while(ends))
    }

    pub(super) fn watch_prefix(
        self: &Arc<Self>,
        prefix: &Bytes,
        from: i64,
    ) -> impl Stream<Item = Result<WatchResponse, ApiError>> + Send + Unpin + use<B> {
        self.watch_keys(prefix.clone(), prefix_end(prefix), from)
    }
}

/// Deletes the entry's key if the candidate stops waiting, because of an error or because its client has gone.
pub(super) struct QueueGuard<B: Backend> {
    api: Arc<Api<B>>,
    entry: Option<QueueEntry>,
    /// The deletion runs in a task of its own, and needs the candidate's permissions.
    caller: Caller,
}

impl<B: Backend> QueueGuard<B> {
    pub(super) fn new(api: &Arc<Api<B>>, entry: &QueueEntry) -> QueueGuard<B> {
        QueueGuard { api: Arc::clone(api), entry: Some(entry.clone()), caller: Caller::current() }
    }

    /// Keeps the entry's key: the candidate got its turn.
    pub(super) fn keep(mut self) {
        self.entry = None;
    }
}

impl<B: Backend> Drop for QueueGuard<B> {
    fn drop(&mut self) {
        let Some(entry) = self.entry.take() else { return };
        let (api, caller) = (Arc::clone(&self.api), self.caller.clone());
        let delete = DeleteRangeRequest { key: entry.key.clone(), ..DeleteRangeRequest::default() };
        let delete_if_unchanged = TxnRequest {
            compare: vec![created_at(&entry.key, entry.created)],
            success: vec![op(Request::RequestDeleteRange(delete))],
            failure: Vec::new(),
        };
        crate::runtime::spawn(async move {
            if let Err(error) = caller.calls(api.txn(delete_if_unchanged)).await {
                tracing::debug!(?error, "a place in a queue is left to its lease");
            }
        });
    }
}
