//! The gRPC side of the port: finds the service, counts the call, and formats errors like etcd.

use super::account::Account;
use super::framing::{self, Requests, decode};
use super::lease::keep_alives;
use super::methods::{self, Call, MethodCounters, SERVED, UNARY};
use super::operations::{self, Format};
use super::range_stream::range_stream;
use super::streams::End;
use super::watch::Session;
use super::{Api, election, health, memory, status};
use crate::backend::Backend;
use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt as _, TryStreamExt as _};
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Request, Response};
use hyper::body::Frame;
use prost::{Message, Name};
use std::error::Error;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use store::pool::Claim;
use tonic::Status;
use tonic::body::Body;

/// Size in bytes up to which the ready messages of a stream are passed to the connection together.
const BATCH_BYTES: usize = 32 << 10;

/// Encoded messages, each with its prefix.
type Messages = BoxStream<'static, Result<Vec<u8>, Status>>;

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

    pub(crate) async fn call<R>(&self, request: Request<R>) -> Response<Body>
    where
        R: hyper::body::Body<Data = Bytes> + Send + 'static,
        R::Error: Into<Box<dyn Error + Send + Sync>> + Send,
    {
        let Some(at) = methods::find(request.uri().path()) else {
            return status::unknown(request.uri().path()).into_http();
        };
        let mut call = self.counters.start(at);
        // A single body type; otherwise every method would be compiled for each type.
        match self.start(at, request.map(Body::new)).await {
            Ok((messages, _claim)) => {
                let account = self.api.account();
                let body = Responses { at, messages: Some(messages), status: None, call, account, _claim };
                let mut response = Response::new(Body::new(body));
                response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
                response
            }
            Err(refusal) => {
                call.code = refusal.code();
                refusal.into_http()
            }
        }
    }

    async fn start(&self, at: usize, request: Request<Body>) -> Result<(Messages, Claim), Status> {
        let api = &self.api;
        let wants_leader = wants_leader(request.headers());
        api.admit(&SERVED[at], wants_leader)?;
        if let Some(encoding) = compression(request.headers()) {
            return Err(status::compressed(encoding));
        }
        let claim = api.pool.claim(memory::call_bytes(request.headers()))?;
        let requests = Requests::new(request.into_body(), api.limits().max_message_bytes(), api.account());
        let end = || End::new(api, wants_leader);
        let messages = match SERVED[at].path {
            "/etcdserverpb.Watch/Watch" => {
                encoded(Session::new(Arc::clone(api), self.counted(at, requests), end()).into_stream())
            }
            "/etcdserverpb.Lease/LeaseKeepAlive" => {
                encoded(keep_alives(Arc::clone(api), self.counted(at, requests), end()))
            }
            path => {
                self.counters.add_received(at, 1);
                self.respond(path, requests.single().await?, end).await?
            }
        };
        Ok((messages, claim))
    }

    /// Serves a method that takes a single request.
    async fn respond(
        &self,
        path: &str,
        request: Bytes,
        end: impl FnOnce() -> End,
    ) -> Result<Messages, Status> {
        let api = &self.api;
        Ok(match path {
            "/etcdserverpb.KV/RangeStream" => encoded(range_stream(Arc::clone(api), decode(request)?).await?),
            "/v3electionpb.Election/Observe" => encoded(election::observe(api, &decode(request)?, end())),
            "/etcdserverpb.Maintenance/Snapshot" => encoded(api.snapshot_stream().await?),
            "/grpc.health.v1.Health/Watch" => encoded(health::watch(api, &decode(request)?)),
            _ => stream::iter([Ok(operations::unary(api, path, Format::Protobuf, &request).await?)]).boxed(),
        })
    }

    fn counted<T: Message + Name + Default>(
        &self,
        at: usize,
        requests: Requests,
    ) -> impl Stream<Item = Result<T, Status>> + Send + Unpin + use<B, T> {
        let counters = Arc::clone(&self.counters);
        requests.into_stream().inspect_ok(move |_| counters.add_received(at, 1))
    }
}

fn encoded<T: Message>(responses: impl Stream<Item = Result<T, Status>> + Send + 'static) -> Messages {
    responses.map(|response| Ok(framing::encode(&response?))).boxed()
}

/// The body of a response. Its parts count as the connection's backlog; a part that does not fit ends the call.
struct Responses {
    /// Index of the method in [`SERVED`].
    at: usize,
    /// `None` after the last one.
    messages: Option<Messages>,
    /// The outcome, from the last message until the trailers are sent.
    status: Option<Status>,
    call: Call,
    account: Account,
    _claim: Claim,
}

impl Responses {
    fn end(&mut self, status: Status) {
        self.messages = None;
        self.call.code = status.code();
        self.status = Some(status);
    }

    fn take_ready(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        let mut batch = Vec::new();
        while batch.len() < BATCH_BYTES
            && let Some(messages) = &mut self.messages
            && let Poll::Ready(next) = messages.poll_next_unpin(cx)
        {
            match next.unwrap_or_else(|| Err(Status::ok(""))).inspect(|_| self.call.add_sent(1)) {
                Ok(message) if batch.is_empty() => batch = message,
                Ok(message) => batch.extend(message),
                Err(status) => self.end(status),
            }
        }
        batch
    }
}

impl hyper::body::Body for Responses {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let batch = self.take_ready(cx);
        if !batch.is_empty() {
            match self.account.hold(batch) {
                Ok(batch) => return Poll::Ready(Some(Ok(Frame::data(batch)))),
                Err(error) if SERVED[self.at].kind == UNARY => self.end(error.into()),
                Err(_) => self.end(memory::stream_overloaded()),
            }
        }
        if self.messages.is_some() {
            return Poll::Pending;
        }
        let mut trailers = HeaderMap::new();
        let status = self.status.take();
        Poll::Ready(status.map(|status| status.add_header(&mut trailers).map(|()| Frame::trailers(trailers))))
    }
}

/// Whether a request is a gRPC request.
pub(crate) fn is_grpc(headers: &HeaderMap) -> bool {
    let rest = headers.get(CONTENT_TYPE).and_then(|value| value.as_bytes().strip_prefix(b"application/grpc"));
    matches!(rest, Some([] | [b'+' | b';', ..]))
}

/// The algorithm with which the client compresses its messages.
pub(super) fn compression(headers: &HeaderMap) -> Option<&HeaderValue> {
    headers.get("grpc-encoding").filter(|encoding| *encoding != "identity")
}

/// Whether the client wants an error if there is no leader.
pub(crate) fn wants_leader(headers: &HeaderMap) -> bool {
    headers.get("hasleader").is_some_and(|value| value == "true")
}
