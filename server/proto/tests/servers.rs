//! Calls a generated server with tonic's clients, without a network between them.

use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::kv_server::{Kv, KvServer};
use proto::etcdserverpb::watch_client::WatchClient;
use proto::etcdserverpb::watch_request::RequestUnion;
use proto::etcdserverpb::watch_server::{Watch, WatchServer};
use proto::etcdserverpb::{RangeRequest, WatchRequest, WatchResponse};
use tokio_stream::StreamExt as _;
use tonic::codegen::BoxStream;
use tonic::{Code, Request, Response, Result, Streaming};

/// Answers each request of a watch stream with `created`.
struct Store;

impl Kv for Store {}

#[tonic::async_trait]
impl Watch for Store {
    type WatchStream = BoxStream<WatchResponse>;

    async fn watch(&self, requests: Request<Streaming<WatchRequest>>) -> Result<Response<Self::WatchStream>> {
        let created = |_| WatchResponse { created: true, ..Default::default() };
        Ok(Response::new(Box::pin(requests.into_inner().map(move |request| request.map(created)))))
    }
}

async fn create_two_watches(server: WatchServer<Store>) -> Result<Vec<bool>> {
    let request = WatchRequest { request_union: Some(RequestUnion::CreateRequest(Default::default())) };
    let responses = WatchClient::new(server).watch(tokio_stream::iter(vec![request; 2])).await?;
    responses.into_inner().map(|response| Ok(response?.created)).collect().await
}

#[tokio::test]
async fn streams_pass_within_the_size_limits() {
    let server = WatchServer::new(Store);
    assert_eq!(create_two_watches(server.clone()).await.expect("no limit"), [true, true]);
    for (limited, text) in [
        (server.clone().max_decoding_message_size(1), "decoded message length too large"),
        (server.max_encoding_message_size(1), "encoded message length too large"),
    ] {
        let status = create_two_watches(limited).await.expect_err("each message has 2 bytes");
        assert!(status.message().contains(text), "{status}");
    }
}

#[tokio::test]
async fn unknown_paths_and_default_methods_are_unimplemented() {
    let unknown = KvClient::new(WatchServer::new(Store)).range(RangeRequest::default()).await.unwrap_err();
    assert_eq!((unknown.code(), unknown.message()), (Code::Unimplemented, ""));
    let default =
        KvClient::new(KvServer::new(Store)).range_stream(RangeRequest::default()).await.unwrap_err();
    assert_eq!((default.code(), default.message()), (Code::Unimplemented, "Not yet implemented"));
}
