//! Operations with streamed responses: one JSON document per line, as in grpc-gateway.
//!
//! The requests are consecutive JSON documents. Those of an HTTP body are carried out once the body has ended; the
//! client continues to receive responses.

use super::input::Input;
use super::json;
use crate::api::streams::End;
use crate::api::watch::{Outgoing, Session};
use crate::api::{Api, election, lease, status};
use crate::backend::Backend;
use crate::proto::etcdserverpb::{LeaseKeepAliveRequest, WatchRequest};
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _};
use http_body_util::StreamBody;
use hyper::body::Frame;
use prost::{Message, Name};
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use tonic::Status;

pub(super) type Lines = Pin<Box<dyn Stream<Item = Bytes> + Send>>;

pub(super) fn body(lines: Lines) -> tonic::body::Body {
    let frames = lines.map(|line| Ok::<_, Infallible>(Frame::data(line)));
    tonic::body::Body::new(StreamBody::new(frames))
}

/// Runs watches until the client closes the connection.
pub(super) fn watch<B: Backend>(api: &Arc<Api<B>>, input: Input, end: End) -> Result<Lines, Status> {
    let session = Session::new(Arc::clone(api), input.requests::<WatchRequest>()?, end);
    Ok(lines(
        session.into_stream().map(|answer| answer.as_ref().map(Outgoing::to_message).map_err(Clone::clone)),
    ))
}

/// Renews leases; ends after the last request.
pub(super) fn keep_alive<B: Backend>(api: &Arc<Api<B>>, input: Input, end: End) -> Result<Lines, Status> {
    let requests = input.requests::<LeaseKeepAliveRequest>()?;
    Ok(lines(lease::keep_alives(Arc::clone(api), requests, end)))
}

/// Observes an election until the client closes the connection.
pub(super) fn observe<B: Backend>(api: &Arc<Api<B>>, body: &[u8], end: End) -> Result<Lines, Status> {
    let request = proto::json::decode(body)?;
    Ok(lines(election::observe(api, &request, end)))
}

pub(super) async fn snapshot<B: Backend>(api: &Api<B>) -> Result<Lines, Status> {
    Ok(lines(api.snapshot_stream().await?))
}

fn lines<T: Message + Name + 'static>(
    answers: impl Stream<Item = Result<T, Status>> + Send + 'static,
) -> Lines {
    Box::pin(answers.map(|answer| match answer {
        Ok(answer) => line(json::encode_result(&answer)),
        Err(status) => error_line(&status),
    }))
}

/// The last line of a stream that fails.
pub(super) fn error_line(status: &Status) -> Bytes {
    line(json::stream_error(status.code(), status::http_status(status.code()), status.message()))
}

fn line(mut document: Vec<u8>) -> Bytes {
    // A push would double the buffer.
    document.reserve_exact(1);
    document.push(b'\n');
    document.into()
}
