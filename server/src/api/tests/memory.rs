//! Tests the bounds on the memory of requests and responses.

use super::Server;
use crate::backend::Backend;
use crate::error::ApiError;
use crate::proto::etcdserverpb::kv_client::KvClient;
use crate::proto::etcdserverpb::watch_client::WatchClient;
use crate::proto::etcdserverpb::watch_request::RequestUnion;
use crate::proto::etcdserverpb::{
    DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest, WatchCreateRequest, WatchRequest,
};
use crate::proto::internal::command::Request;
use std::time::Duration;
use store::pool::{Claim, Pool};
use tokio::io::AsyncWriteExt as _;
use tonic::{Code, Status};

const MIB: usize = 1 << 20;
/// More than an idle connection holds.
const IDLE_BYTES: usize = 64 << 10;

fn put(key: &'static str, value_bytes: usize) -> PutRequest {
    PutRequest { key: key.into(), value: vec![7; value_bytes].into(), ..PutRequest::default() }
}

fn get(key: &'static str) -> RangeRequest {
    RangeRequest { key: key.into(), ..RangeRequest::default() }
}

/// A transaction that reads the key `a` 3,600 times, between other operations.
fn many_reads(before: Option<PutRequest>, after: Option<PutRequest>) -> TxnRequest {
    let txn = |success| TxnRequest { success, ..TxnRequest::default() };
    let reads = vec![RequestOp::from(txn(vec![get("a").into(); 60])); 60];
    txn(before.map(Into::into).into_iter().chain(reads).chain(after.map(Into::into)).collect())
}

fn pool_of(server: &Server) -> Pool {
    server.fake.state().kv().pool().clone()
}

fn revision(server: &Server) -> i64 {
    server.fake.state().kv().revision()
}

/// Claims the pool until it refuses large requests.
fn fill(pool: &Pool) -> Vec<Claim> {
    std::iter::from_fn(|| pool.claim(100_000).ok()).collect()
}

async fn wait_until(condition: impl Fn() -> bool) {
    let waited = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), waited).await.expect("the condition holds");
}

fn assert_refused<T>(result: Result<T, Status>, want: ApiError) {
    let status = result.map(drop).expect_err("a refusal");
    assert_eq!((status.code(), status.message()), (Code::ResourceExhausted, crate::error::text(want)));
}

#[tokio::test]
async fn transaction_with_a_huge_response_is_refused_without_effect() {
    let server = Server::start().await;
    let mut kv = KvClient::new(server.channel().await);
    assert_refused(kv.txn(many_reads(Some(put("a", MIB)), None)).await, ApiError::RESPONSE_TOO_LARGE);
    kv.put(put("a", MIB)).await.expect("a put");
    for write in [None, Some(put("b", 1))] {
        assert_refused(kv.txn(many_reads(None, write)).await, ApiError::RESPONSE_TOO_LARGE);
    }
    assert_eq!(revision(&server), 2);
    wait_until(|| pool_of(&server).claimed_bytes() < IDLE_BYTES).await;
}

/// As when a member of an older release has proposed the command, or the value has grown since the forecast.
#[tokio::test]
async fn committed_write_is_applied_whole_without_its_response() {
    let (bounded, plain) = (Server::start().await, Server::start().await);
    let txn = many_reads(Some(put("a", MIB)), Some(put("b", 1)));
    let outcome = bounded.fake.propose(Request::Txn(txn)).await;
    assert_eq!(outcome.map(drop), Err(ApiError::RESPONSE_DROPPED));
    let writes =
        TxnRequest { success: vec![put("a", MIB).into(), put("b", 1).into()], ..TxnRequest::default() };
    plain.fake.propose(Request::Txn(writes)).await.expect("a transaction");
    assert_eq!(bounded.fake.state().kv().hash(), plain.fake.state().kv().hash());
    assert_eq!((revision(&bounded), pool_of(&bounded).claimed_bytes()), (2, 0));
}

#[tokio::test]
async fn full_pool_refuses_large_requests_and_serves_small_ones() {
    let server = Server::start().await;
    let mut kv = KvClient::new(server.channel().await);
    kv.put(put("a", MIB)).await.expect("a put");
    // The first large response adds the size of the store to the pool.
    kv.range(get("a")).await.expect("a range");
    wait_until(|| pool_of(&server).claimed_bytes() < IDLE_BYTES).await;
    let claims = fill(&pool_of(&server));
    let delete = DeleteRangeRequest { key: "a".into(), range_end: "b".into(), prev_kv: true };
    assert_refused(kv.put(put("b", MIB)).await, ApiError::TooManyRequests);
    assert_refused(kv.range(get("a")).await, ApiError::TooManyRequests);
    assert_refused(kv.delete_range(delete.clone()).await, ApiError::TooManyRequests);
    let operations = TxnRequest { failure: many_reads(None, None).success, ..TxnRequest::default() };
    assert_refused(kv.txn(operations).await, ApiError::TooManyRequests);
    assert_eq!(revision(&server), 2);
    kv.put(put("b", 1000)).await.expect("a small put");
    kv.range(get("b")).await.expect("a small range");
    drop(claims);
    assert_eq!(kv.delete_range(delete).await.expect("a deletion").into_inner().prev_kvs.len(), 1);
}

#[tokio::test]
async fn stalled_clients_are_evicted_when_memory_is_short() {
    let server = Server::start().await;
    let pool = pool_of(&server);
    let mut kv = KvClient::new(server.channel().await);
    kv.put(put("a", MIB)).await.expect("a put");
    let mut writer = server.connect().await;
    let head = format!("POST /v3/kv/put HTTP/1.1\r\nhost: localhost\r\ncontent-length: {}\r\n\r\n", 2 * MIB);
    writer.write_all(&[head.as_bytes(), &vec![b' '; MIB]].concat()).await.expect("the server reads");
    wait_until(|| pool.backlog_bytes() >= MIB).await;
    let create = WatchCreateRequest { key: "a".into(), start_revision: 1, ..WatchCreateRequest::default() };
    let requests = vec![WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) }; 9];
    let mut watch = WatchClient::new(server.channel().await);
    let _unread = watch.watch(tokio_stream::iter(requests)).await.expect("a stream");
    wait_until(|| pool.backlog_bytes() >= 4 * MIB).await;

    let others = pool.claim_backlog(560 * MIB).expect("room for responses");
    kv.put(put("b", MIB)).await.expect("backlogs refuse no write");
    kv.range(get("a")).await.expect("nor the read of a key");
    // Each further request finds the memory short.
    wait_until(|| pool.claim(1).is_ok() && pool.claimed_bytes() < others.bytes() + IDLE_BYTES).await;
}

#[tokio::test]
async fn watches_and_their_unread_events_hold_claims() {
    let server = Server::start().await;
    let pool = pool_of(&server);
    let create = WatchCreateRequest {
        key: "a".into(),
        range_end: vec![b'b'; MIB].into(),
        ..WatchCreateRequest::default()
    };
    let requests = vec![WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) }; 5];
    let mut watch = WatchClient::new(server.channel().await);
    let mut responses = watch.watch(tokio_stream::iter(requests)).await.expect("a stream").into_inner();
    for _ in 0..5 {
        assert!(responses.message().await.expect("a response").is_some_and(|response| !response.canceled));
    }
    let watches = pool.claimed_bytes();
    assert!(watches > 5 * MIB, "{watches}");
    // Five events exceed the client's window.
    server.fake.propose(Request::Put(put("a", MIB))).await.expect("a put");
    wait_until(|| pool.claimed_bytes() > watches + MIB).await;
    for _ in 0..5 {
        responses.message().await.expect("an event");
    }
    wait_until(|| pool.claimed_bytes() < 5 * MIB + IDLE_BYTES).await;
    drop((responses, watch));
    wait_until(|| pool.claimed_bytes() == 0).await;
}

#[tokio::test]
async fn stream_ends_if_its_response_does_not_fit() {
    let server = Server::start().await;
    let pool = pool_of(&server);
    let create = WatchCreateRequest { key: "a".into(), ..WatchCreateRequest::default() };
    let requests = [WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) }];
    let mut watch = WatchClient::new(server.channel().await);
    let mut responses = watch.watch(tokio_stream::iter(requests)).await.expect("a stream").into_inner();
    responses.message().await.expect("the watch is created");
    let unsent = bytes::Bytes::from(vec![0; MIB]);
    let _held: Vec<_> = std::iter::from_fn(|| pool.hold(unsent.clone()).ok()).collect();
    server.fake.propose(Request::Put(put("a", MIB))).await.expect("a put");
    let status = responses.message().await.map(drop).expect_err("no memory");
    assert!(status.code() == Code::Unavailable && status.message().contains("no memory"), "{status}");
}

#[tokio::test]
async fn transaction_that_would_visit_too_many_keys_is_refused() {
    let server = Server::start().await;
    let mut kv = KvClient::new(server.channel().await);
    let txn = |success| TxnRequest { success, ..TxnRequest::default() };
    let nested = |op: &dyn Fn(usize) -> RequestOp, count: usize| {
        let inner = |outer: usize| txn((0..40).map(|at| op(40 * outer + at)).collect()).into();
        RequestOp::from(txn((0..count / 40).map(inner).collect()))
    };
    let count_all = |_| RangeRequest { range_end: "\0".into(), count_only: true, ..get("\0") }.into();
    let writes = (0..4).map(|part| {
        nested(&|at| PutRequest { key: format!("{part}/{at}").into(), ..PutRequest::default() }.into(), 1_600)
    });
    let writes = Vec::from_iter(writes);
    let reads = vec![nested(&count_all, 1_600); 4];

    // 6,400 ranges of 6,400 keys, which the transaction writes itself or finds in the store.
    assert_refused(kv.txn(txn([writes.clone(), reads.clone()].concat())).await, ApiError::TXN_TOO_COSTLY);
    assert_eq!(revision(&server), 1);
    kv.txn(txn(reads.clone())).await.expect("the store is empty");
    kv.txn(txn(writes)).await.expect("puts visit nothing");
    assert_refused(kv.txn(txn(reads)).await, ApiError::TXN_TOO_COSTLY);
}
