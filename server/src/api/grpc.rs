//! The gRPC side of the port: finds the service, counts the call, and formats errors like etcd.

use super::{
    Api,
    bytes_codec::BytesCodec,
    election, health,
    lease::keep_alives,
    messages::MessageCounter,
    methods::{self, Call, METHODS, MethodCounters, UNARY},
    operations::{self, Format},
    status,
    streams::End,
    watch::{Outgoing, WatchService},
};
use crate::{
    backend::Backend,
    proto::{
        etcdserverpb::{
            LeaseKeepAliveRequest, LeaseKeepAliveResponse, SnapshotRequest, SnapshotResponse, WatchRequest,
        },
        health::{HealthCheckRequest, HealthCheckResponse},
        v3electionpb::{LeaderRequest, LeaderResponse},
    },
};
use bytes::Bytes;
use http::{HeaderMap, Request, Response, header::CONTENT_TYPE};
use http_body_util::BodyExt as _;
use std::{error::Error, sync::Arc};
use tonic::{Code, Status, Streaming, body::Body};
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
        if let Err(error) = self.check_served(at, wants_leader(request.headers())) {
            call.code = crate::error::code(error);
            return Status::from(error).into_http();
        }
        let streams = METHODS[at].kind != UNARY;
        if !streams {
            self.counters.add_received(at, 1);
        }
        let (counters, mut messages) = (Arc::clone(&self.counters), MessageCounter::default());
        // A single body type; otherwise every method would be compiled for each type.
        let request = request.map(|body| {
            Body::new(body.map_frame(move |frame| {
                if let Some(bytes) = frame.data_ref().filter(|_| streams) {
                    counters.add_received(at, messages.count(bytes));
                }
                frame
            }))
        });
        let response = if streams {
            self.stream(METHODS[at].path, request).await
        } else {
            let api = &self.api;
            let operation = service_fn(move |request: tonic::Request<Bytes>| async move {
                operations::unary(api, METHODS[at].path, Format::Protobuf, request.get_ref())
                    .await
                    .map(tonic::Response::new)
            });
            self.framing(BytesCodec).unary(operation, request).await
        };
        // Only errors carry their status in the headers.
        let Some(refusal) = Status::from_header_map(response.headers()) else {
            if streams {
                return response.map(|body| count_response(call, body));
            }
            call.code = Code::Ok;
            call.add_sent(1);
            return response;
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
}

/// A streaming response body that counts its messages and its end for the call's metrics.
fn count_response(mut call: Call, body: Body) -> Body {
    let mut messages = MessageCounter::default();
    Body::new(body.map_frame(move |frame| {
        if let Some(bytes) = frame.data_ref() {
            call.add_sent(messages.count(bytes));
        }
        if let Some(status) = frame.trailers_ref().and_then(Status::from_header_map) {
            call.code = status.code();
        }
        frame
    }))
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
