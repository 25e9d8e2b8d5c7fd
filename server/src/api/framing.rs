//! The messages in the body of a gRPC call. Each has a prefix: a flag for compression, and its length. Source: gRPC over
//! HTTP/2.
//!
//! tonic's codec is not used, because it allocates the announced length at once and keeps its largest buffers until the
//! call ends.

use super::account::Account;
use super::memory::{CALL_BYTES, Upload};
use super::status;
use bytes::Bytes;
use futures_util::{Stream, stream};
use http_body_util::BodyExt as _;
use prost::{Message, Name};
use tonic::Status;
use tonic::body::Body;

pub(super) const PREFIX_BYTES: usize = 5;

/// Encodes a message with its prefix.
pub(super) fn encode(message: &impl Message) -> Vec<u8> {
    let length = message.encoded_len();
    let mut bytes = Vec::with_capacity(PREFIX_BYTES + length);
    bytes.push(0);
    bytes.extend_from_slice(&u32::try_from(length).unwrap_or(u32::MAX).to_be_bytes());
    message.encode_raw(&mut bytes);
    bytes
}

/// Decodes a request without its prefix.
pub(super) fn decode<T: Message + Name + Default>(message: Bytes) -> Result<T, Status> {
    proto::items::check::<T>(&message)?;
    T::decode(message).map_err(|error| status::undecodable(&error))
}

/// Reads the requests of a call.
pub(super) struct Requests {
    body: Body,
    /// The rest of the body's last part.
    unread: Bytes,
    /// Maximum size of a message in bytes.
    limit: usize,
    account: Account,
}

impl Requests {
    pub(super) fn new(body: Body, limit: usize, account: Account) -> Requests {
        Requests { body, unread: Bytes::new(), limit, account }
    }

    /// The request of a method that takes only one, once the body has ended.
    pub(super) async fn single(mut self) -> Result<Bytes, Status> {
        let _waiting = self.account.backlog(CALL_BYTES);
        let message =
            self.next().await?.ok_or_else(|| Status::internal("the call has no request message"))?;
        while self.next().await?.is_some() {}
        Ok(message.finish()?)
    }

    /// All requests, up to the first error.
    pub(super) fn into_stream<T: Message + Name + Default>(
        self,
    ) -> impl Stream<Item = Result<T, Status>> + Send + Unpin {
        Box::pin(stream::try_unfold(self, |mut requests| async move {
            let Some(message) = requests.next().await? else { return Ok(None) };
            Ok(Some((decode(message.finish()?)?, requests)))
        }))
    }

    async fn next(&mut self) -> Result<Option<Upload>, Status> {
        let cut_off = || Status::internal("unexpected EOF");
        let mut prefix = [0; PREFIX_BYTES];
        let mut filled = 0;
        while filled < PREFIX_BYTES {
            let Some(part) = self.take(PREFIX_BYTES - filled).await? else {
                return if filled == 0 { Ok(None) } else { Err(cut_off()) };
            };
            prefix[filled..][..part.len()].copy_from_slice(&part);
            filled += part.len();
        }
        let [0, length @ ..] = prefix else {
            return Err(Status::internal(
                "a message is marked as compressed, but the call has no grpc-encoding",
            ));
        };
        let length = u32::from_be_bytes(length) as usize;
        if length > self.limit {
            return Err(status::message_too_large(length, self.limit));
        }
        let mut message = Upload::new(&self.account, length);
        while message.room() > 0 {
            message.push(&self.take(message.room()).await?.ok_or_else(cut_off)?)?;
        }
        Ok(Some(message))
    }

    /// The next bytes, at most `count`; `None` at the end of the body.
    async fn take(&mut self, count: usize) -> Result<Option<Bytes>, Status> {
        while self.unread.is_empty() {
            let Some(frame) = self.body.frame().await else { return Ok(None) };
            self.unread = frame?.into_data().unwrap_or_default();
        }
        Ok(Some(self.unread.split_to(count.min(self.unread.len()))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::StreamBody;
    use hyper::body::Frame;
    use store::pool::Pool;

    #[tokio::test]
    async fn messages_are_read_however_they_are_cut() {
        for size in [1, 2, 3, 5, 8, 100] {
            let parts = b"\0\0\0\0\x03abc\0\0\0\0\0\0\0\0\0\x02a".chunks(size);
            let frames = stream::iter(parts.map(|part| Ok::<_, Status>(Frame::data(Bytes::from(part)))));
            let mut requests =
                Requests::new(Body::new(StreamBody::new(frames)), 3, Account::new(&Pool::default()));
            for want in ["abc", ""] {
                assert_eq!(
                    requests.next().await.unwrap().unwrap().finish().unwrap(),
                    want,
                    "parts of {size}"
                );
            }
            assert!(requests.next().await.is_err(), "the last message lacks a byte");
        }
    }
}
