//! The gRPC side of the port: finds the service, counts the call, and formats errors like etcd.

use super::{
    Api, election, health,
    lease::keep_alives,
    memory::{self, REQUEST_COPIES},
    messages::MessageCounter,
    methods::{self, Call, MethodCounters, SERVED, UNARY},
    operations::{self, Format},
    range_stream::range_stream,
    status,
    streams::End,
    watch::{Outgoing, WatchService},
};
use crate::{
    backend::Backend,
    proto::{
        bytes_codec::BytesCodec,
        etcdserverpb::{
            LeaseKeepAliveRequest, LeaseKeepAliveResponse, RangeRequest, RangeStreamResponse,
            SnapshotRequest, SnapshotResponse, WatchRequest,
        },
        health::{HealthCheckRequest, HealthCheckResponse},
        v3electionpb::{LeaderRequest, LeaderResponse},
    },
};
use bytes::Bytes;
use futures_util::StreamExt as _;
use http::{HeaderMap, Request, Response, header::CONTENT_TYPE};
use http_body_util::{BodyExt as _, BodyStream, StreamBody};
use hyper::body::Frame;
use parking_lot::Mutex;
use std::{error::Error, sync::Arc};
use store::pool::Claim;
use tonic::{Status, Streaming, body::Body};
use tonic_prost::ProstCodec;
use tower::service_fn;

/// All gRPC services.
#[derive(Debug)]
pub(crate) struct Grpc<B> {
    pub(crate) api: Arc<Api<B>>,
    pub(crate) counters: Arc<MethodCounters>,
}

impl<B: Backend> Grpc<B> {
    pub(crate) fn new(api: &Arc<Api<B>>) -> Grpc<B> {
        Grpc { api: Arc::clone(api), counters: Arc::new(MethodCounters::logging(api.limits().slow_after)) }
    }

    pub(crate) fn close(&self) {
        self.api.close();
    }

    pub(crate) async fn call<R>(&self, request: Request<R>) -> Response<Body>
    where
        R: hyper::body::Body<Data = Bytes> + Send + 'static,
        R::Error: Into<Box<dyn Error + Send + Sync>> + Send,
    {
        let Some(at) = methods::find(request.uri().path()) else {
            return status::unknown(request.uri().path()).into_http();
        };
        let mut call = self.counters.start(at);
        let admitted = self.api.admit(&SERVED[at], wants_leader(request.headers()));
        let call_bytes = memory::call_bytes(request.headers());
        let claim = match admitted.and_then(|()| self.api.pool.claim(call_bytes)) {
            Ok(claim) => Arc::new(Mutex::new(claim)),
            Err(error) => {
                call.code = crate::error::code(error);
                return Status::from(error).into_http();
            }
        };
        let streams = SERVED[at].kind != UNARY;
        if !streams {
            self.counters.add_received(at, 1);
        }
        let request = request.map(|body| self.count_request(at, call_bytes, Arc::clone(&claim), body));
        let response = if streams {
            self.stream(SERVED[at].path, request).await
        } else {
            let api = &self.api;
            let operation = service_fn(move |request: tonic::Request<Bytes>| async move {
                operations::unary(api, SERVED[at].path, Format::Protobuf, request.get_ref())
                    .await
                    .map(tonic::Response::new)
            });
            self.framing(BytesCodec::default()).unary(operation, request).await
        };
        // Only errors carry their status in the headers.
        let Some(refusal) = Status::from_header_map(response.headers()) else {
            return response.map(|body| self.count_response(call, streams, claim, body));
        };
        let refusal = status::reword(refusal, self.api.limits().max_message_bytes());
        call.code = refusal.code();
        refusal.into_http()
    }

    /// Serves a method that streams requests or responses.
    async fn stream(&self, path: &str, request: Request<Body>) -> Response<Body> {
        let api = &self.api;
        match path {
            "/etcdserverpb.Watch/Watch" => {
                // The responses are assembled from parts that are already encoded.
                let codec = ProstCodec::<Outgoing, WatchRequest>::default();
                self.framing(codec).streaming(WatchService(Arc::clone(api)), request).await
            }
            "/etcdserverpb.Lease/LeaseKeepAlive" => {
                let codec = ProstCodec::<LeaseKeepAliveResponse, _>::default();
                let renew =
                    service_fn(move |request: tonic::Request<Streaming<LeaseKeepAliveRequest>>| async move {
                        let end = End::of(api, request.metadata());
                        Ok(tonic::Response::new(keep_alives(Arc::clone(api), request.into_inner(), end)))
                    });
                self.framing(codec).streaming(renew, request).await
            }
            "/etcdserverpb.KV/RangeStream" => {
                let codec = ProstCodec::<RangeStreamResponse, _>::default();
                let read = service_fn(move |request: tonic::Request<RangeRequest>| async move {
                    Ok(tonic::Response::new(range_stream(Arc::clone(api), request.into_inner()).await?))
                });
                self.framing(codec).server_streaming(read, request).await
            }
            "/v3electionpb.Election/Observe" => {
                let codec = ProstCodec::<LeaderResponse, _>::default();
                let observe = service_fn(move |request: tonic::Request<LeaderRequest>| async move {
                    let end = End::of(api, request.metadata());
                    Ok(tonic::Response::new(election::observe(api, request.get_ref(), end)))
                });
                self.framing(codec).server_streaming(observe, request).await
            }
            "/etcdserverpb.Maintenance/Snapshot" => {
                let codec = ProstCodec::<SnapshotResponse, _>::default();
                let snapshot = service_fn(move |_: tonic::Request<SnapshotRequest>| async move {
                    Ok(tonic::Response::new(api.snapshot_stream().await?))
                });
                self.framing(codec).server_streaming(snapshot, request).await
            }
            "/grpc.health.v1.Health/Watch" => {
                let codec = ProstCodec::<HealthCheckResponse, _>::default();
                let watch = service_fn(move |request: tonic::Request<HealthCheckRequest>| async move {
                    Ok(tonic::Response::new(health::watch(api, request.get_ref())))
                });
                self.framing(codec).server_streaming(watch, request).await
            }
            _ => status::unknown(path).into_http(),
        }
    }

    fn framing<C: tonic::codec::Codec>(&self, codec: C) -> tonic::server::Grpc<C> {
        tonic::server::Grpc::new(codec).max_decoding_message_size(self.api.limits().max_message_bytes())
    }

    /// Counts the messages of a request, and raises the call's claim to the largest one. The gRPC library allocates the
    /// length in a prefix at once, and keeps that buffer.
    fn count_request<R>(&self, at: usize, call_bytes: usize, claim: Arc<Mutex<Claim>>, body: R) -> Body
    where
        R: hyper::body::Body<Data = Bytes> + Send + 'static,
        R::Error: Into<Box<dyn Error + Send + Sync>> + Send,
    {
        let (counters, mut messages) = (Arc::clone(&self.counters), MessageCounter::default());
        let limit = self.api.limits().max_message_bytes();
        // A single body type; otherwise every method would be compiled for each type.
        Body::new(StreamBody::new(BodyStream::new(body).map(move |frame| {
            let frame = frame.map_err(|error| Status::from_error(error.into()))?;
            if let Some(bytes) = frame.data_ref() {
                let ended = messages.count(bytes);
                if SERVED[at].kind != UNARY {
                    counters.add_received(at, ended);
                }
                claim.lock().grow_to(call_bytes + REQUEST_COPIES * messages.largest.min(limit))?;
            }
            Ok::<_, Status>(frame)
        })))
    }

    /// Counts the messages and the end of a response for the call's metrics, and its parts in the pool until they are
    /// sent. A part that does not fit ends the call.
    fn count_response(&self, mut call: Call, streams: bool, claim: Arc<Mutex<Claim>>, body: Body) -> Body {
        let (pool, mut messages) = (self.api.pool.clone(), MessageCounter::default());
        Body::new(body.map_frame(move |frame| {
            let _until_the_end = &claim;
            let frame = match frame.into_data().map(|bytes| pool.hold(bytes)) {
                Ok(Ok(bytes)) => {
                    call.add_sent(messages.count(&bytes));
                    Frame::data(bytes)
                }
                Ok(Err(error)) => {
                    let status = if streams { memory::stream_overloaded() } else { error.into() };
                    Frame::trailers(status.into_http::<()>().into_parts().0.headers)
                }
                Err(trailers) => trailers,
            };
            if let Some(status) = frame.trailers_ref().and_then(Status::from_header_map) {
                call.code = status.code();
            }
            frame
        }))
    }
}

/// Whether a request is a gRPC request.
pub(crate) fn is_grpc(headers: &HeaderMap) -> bool {
    let rest = headers.get(CONTENT_TYPE).and_then(|value| value.as_bytes().strip_prefix(b"application/grpc"));
    matches!(rest, Some([] | [b'+' | b';', ..]))
}

/// Whether the client wants an error if there is no leader.
pub(crate) fn wants_leader(headers: &HeaderMap) -> bool {
    headers.get("hasleader").is_some_and(|value| value == "true")
}
