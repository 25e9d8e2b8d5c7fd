//! Tests `RangeStream` against `Range`.

use super::Server;
use crate::api::range_stream::range_stream;
use crate::api::{Api, Limits};
use crate::fake::Fake;
use crate::proto::etcdserverpb::kv_client::KvClient;
use crate::proto::etcdserverpb::{CompactionRequest, PutRequest, RangeRequest, RangeResponse};
use futures_util::StreamExt as _;
use prost::Message as _;
use std::sync::Arc;
use tonic::Code;

fn put(key: u8, value_bytes: usize) -> PutRequest {
    PutRequest { key: vec![key].into(), value: vec![key; value_bytes].into(), ..PutRequest::default() }
}

fn all() -> RangeRequest {
    RangeRequest { key: vec![0].into(), range_end: vec![0].into(), ..RangeRequest::default() }
}

#[tokio::test]
async fn merged_chunks_equal_the_range() {
    let server = Server::start().await;
    let mut kv = KvClient::new(server.channel().await);
    for key in 0..25 {
        kv.put(put(key, if key < 20 { 10 } else { 300_000 })).await.expect("a put");
    }
    for (request, want) in [
        (all(), &[2, 16, 4, 2, 1][..]),
        (RangeRequest { keys_only: true, ..all() }, &[2, 16, 7]),
        (RangeRequest { limit: 2, ..all() }, &[2]),
        (RangeRequest { limit: 5, sort_order: 1, ..all() }, &[2, 3]),
        (RangeRequest { limit: -1, revision: 4, ..all() }, &[2, 1]),
        (RangeRequest { limit: 3, range_end: vec![3].into(), ..all() }, &[2, 1]),
        (RangeRequest { limit: 1, count_only: true, ..all() }, &[0]),
        (RangeRequest { key: vec![7].into(), ..RangeRequest::default() }, &[1]),
        (RangeRequest { key: vec![99].into(), ..all() }, &[0]),
    ] {
        let mut chunks = kv.range_stream(request.clone()).await.expect("a stream").into_inner();
        let (mut merged, mut sizes) = (RangeResponse::default(), Vec::new());
        while let Some(chunk) = chunks.message().await.expect("a chunk") {
            assert_eq!((merged.header, merged.more, merged.count), (None, false, 0), "before the last chunk");
            let chunk = chunk.range_response.expect("a response");
            sizes.push(chunk.kvs.len());
            merged.merge(&chunk.encode_to_vec()[..]).expect("a message");
        }
        assert_eq!(sizes, want, "{request:?}");
        assert!(merged == kv.range(request.clone()).await.expect("a range").into_inner(), "{request:?}");
    }
    for (request, code, text) in [
        (RangeRequest::default(), Code::InvalidArgument, "key is not provided"),
        (RangeRequest { sort_order: 2, ..all() }, Code::Unimplemented, "custom sort orders"),
        (RangeRequest { min_mod_revision: 1, ..all() }, Code::Unimplemented, "revision filters"),
        (RangeRequest { revision: 99, ..all() }, Code::OutOfRange, "future revision"),
    ] {
        let first = async { kv.range_stream(request).await?.into_inner().message().await };
        let status = first.await.expect_err(text);
        assert!(status.code() == code && status.message().contains(text), "{status}");
    }
}

#[tokio::test]
async fn stream_keeps_its_revision_until_a_compaction() {
    let api = Arc::new(Api::new(Fake::new(), Limits::default()));
    for key in 0..3 {
        api.put(put(key, 1)).await.expect("a put");
    }
    let before = api.range(all()).await.expect("a range");
    let mut streams = Vec::new();
    for _ in 0..2 {
        let mut stream = Box::pin(range_stream(Arc::clone(&api), all()).await.expect("a stream"));
        stream.next().await.expect("a chunk").expect("no error");
        streams.push(stream);
    }
    api.put(put(2, 9)).await.expect("a put");
    let last = streams[0].next().await.expect("a chunk").expect("no error").range_response;
    assert_eq!(last, Some(RangeResponse { kvs: before.kvs[2..].to_vec(), ..before }));
    api.compact(CompactionRequest { revision: 5, physical: false }).await.expect("a compaction");
    let status = streams[1].next().await.expect("an error").expect_err("it is compacted");
    assert!(status.message().ends_with("has been compacted"), "{status}");
    assert!(streams[1].next().await.is_none());
}
