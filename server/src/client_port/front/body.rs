//! Requests that have a task of their own, and the messages from that task to the connection.

use crate::api::{CommonName, deadline};
use crate::backend::Backend;
use crate::client_port::App;
use crate::http2::code;
use crate::runtime;
use bytes::Bytes;
use http::{HeaderMap, Request};
use hyper::body::{Body, Frame};
use std::convert::Infallible;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::sync::Semaphore;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tonic::Status;

/// Number of response parts per stream that may wait for window space; further ones wait in the task that produces
/// them.
pub(super) const PARTS_MAX: usize = 2;

/// A message from a request's task to its connection.
#[derive(Debug)]
pub(super) enum StreamMessage {
    /// The headers of the response; with `end` it has no body.
    Head { status: u16, headers: HeaderMap, end: bool },
    /// A part of the response body.
    Data(Bytes),
    /// The end of the response.
    End(Option<HeaderMap>),
    /// The response cannot be completed; the stream is reset with this code.
    Failed(u32),
    /// Number of bytes of the request body that were consumed.
    Consumed(usize),
    /// The result of a call of the KV service.
    CallResult(Result<Bytes, Status>),
}

/// Sends the messages of one stream.
#[derive(Clone, Debug)]
pub(super) struct ResponseSender {
    pub(super) stream: u32,
    pub(super) sender: UnboundedSender<(u32, StreamMessage)>,
}

impl ResponseSender {
    pub(super) fn send(&self, message: StreamMessage) {
        // If the connection is gone, the message is dropped.
        let _ = self.sender.send((self.stream, message));
    }
}

/// The body of a request; its parts arrive through a channel.
#[derive(Debug)]
pub(super) struct Incoming {
    pub(super) parts: UnboundedReceiver<Bytes>,
    pub(super) sender: ResponseSender,
}

impl Body for Incoming {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let part = ready!(self.parts.poll_recv(cx));
        Poll::Ready(part.map(|part| {
            self.sender.send(StreamMessage::Consumed(part.len()));
            Ok(Frame::data(part))
        }))
    }
}

/// Handles a request and sends the response part by part.
pub(super) async fn serve_request<B: Backend>(
    app: Arc<App<B>>,
    mut request: Request<Incoming>,
    common_name: Option<CommonName>,
    sender: ResponseSender,
    part_permits: Arc<Semaphore>,
) {
    if let Some(common_name) = common_name {
        request.extensions_mut().insert(common_name);
    }
    let without_body = request.method() == http::Method::HEAD;
    let limit = deadline::from_headers(request.headers());
    let until = limit.map(|limit| runtime::now() + limit);
    // Boxed, so that a stream does not keep the memory of this future.
    let handling = Box::pin(app.handle(request));
    let (mut head, body) = match deadline::run_within(limit, handling).await {
        Ok(response) => response.into_parts(),
        Err(timeout) => {
            let headers = timeout.into_http::<()>().into_parts().0.headers;
            return sender.send(StreamMessage::Head { status: 200, headers, end: true });
        }
    };
    if let Some(length) = body.size_hint().exact().filter(|_| !head.headers.contains_key("grpc-status")) {
        head.headers.insert(http::header::CONTENT_LENGTH, length.into());
    }
    let end = body.is_end_stream() || without_body;
    sender.send(StreamMessage::Head { status: head.status.as_u16(), headers: head.headers, end });
    if end {
        return;
    }
    let mut body = pin!(body);
    loop {
        let frame = std::future::poll_fn(|cx| body.as_mut().poll_frame(cx));
        let limit = until.map(|until| until.saturating_duration_since(runtime::now()));
        let frame = match deadline::run_within(limit, frame).await {
            Ok(frame) => frame,
            Err(timeout) => {
                let mut trailers = HeaderMap::new();
                // This status has no details that could make the header too long.
                let _ = timeout.add_header(&mut trailers);
                return sender.send(StreamMessage::End(Some(trailers)));
            }
        };
        let frame = match frame {
            Some(Ok(frame)) => frame,
            Some(Err(error)) => {
                tracing::debug!(%error, "an answer has no rest");
                return sender.send(StreamMessage::Failed(code::INTERNAL_ERROR));
            }
            None => return sender.send(StreamMessage::End(None)),
        };
        match frame.into_data() {
            Ok(data) => {
                let Ok(permit) = part_permits.acquire().await else { return };
                // The connection returns the permit when the part is sent.
                permit.forget();
                sender.send(StreamMessage::Data(data));
            }
            Err(frame) => {
                if let Ok(trailers) = frame.into_trailers() {
                    return sender.send(StreamMessage::End(Some(trailers)));
                }
            }
        }
    }
}
