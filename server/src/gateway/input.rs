//! The requests of a call: the body of an HTTP request, or the messages of a WebSocket.

use crate::api::account::Account;
use crate::api::memory::Upload;
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use http_body_util::BodyExt as _;
use hyper::body::Body;
use prost::{Message, Name};
use proto::json;
use std::error::Error;
use std::pin::{Pin, pin};
use tonic::Status;

/// Pieces of JSON text that hold whole documents.
pub(super) type Pieces = Pin<Box<dyn Stream<Item = Result<Bytes, Status>> + Send>>;

/// The requests of a call. Each piece holds its claim on the pool.
pub(super) struct Input {
    pub(super) first: Bytes,
    /// The further messages of a WebSocket.
    pub(super) more: Pieces,
}

impl Input {
    /// Reads a body of at most `limit` bytes.
    pub(super) async fn of_body<R>(body: R, limit: usize, account: Account) -> Result<Input, Status>
    where
        R: Body<Data = Bytes>,
        R::Error: Into<Box<dyn Error + Send + Sync>>,
    {
        let mut body = pin!(body);
        let mut text = Upload::new(&account, limit);
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| Status::invalid_argument(error.into().to_string()))?;
            let Some(part) = frame.data_ref() else { continue };
            text.push(part)?;
        }
        Ok(Input { first: text.finish()?, more: Box::pin(stream::empty()) })
    }

    /// The requests of a streaming call. Each is decoded when it is due, because decoded requests may be forty times as
    /// large as their text.
    ///
    /// # Errors
    /// A mistake in the first piece, so that an HTTP request gets it as its status.
    pub(super) fn requests<T: Message + Name + Default>(
        self,
    ) -> Result<impl Stream<Item = Result<T, Status>> + Send + Unpin + use<T>, Status> {
        let count = documents::<T>(Ok(self.first.clone()))
            .try_fold(0, |count, request| request.map(|_| count + 1))?;
        // As in grpc-gateway, an empty body is one empty request.
        let first = if count == 0 { Bytes::from_static(b"{}") } else { self.first };
        Ok(stream::iter([Ok(first)]).chain(self.more).flat_map(|piece| stream::iter(documents(piece))))
    }
}

/// The messages in a piece, up to the first error.
fn documents<T: Message + Name + Default>(
    piece: Result<Bytes, Status>,
) -> impl Iterator<Item = Result<T, Status>> {
    let mut rest = Some(piece);
    std::iter::from_fn(move || {
        let next = rest.take()?.and_then(|text| {
            let Some((message, after)) = json::next(&text)? else { return Ok(None) };
            rest = Some(Ok(text.slice_ref(after)));
            Ok(Some(message))
        });
        next.transpose()
    })
}
