//! Serves calls of the KV service as functions on bytes, for a connection that needs no task or stream for each of
//! them. Unusual calls (malformed, compressed or split) are left to `grpc`, so that error texts are produced
//! in one place.

use super::framing::{PREFIX_BYTES, encode};
use super::grpc::{Grpc, compression, is_grpc, wants_leader};
use super::memory::CALL_BYTES;
use super::methods::{self, SERVED};
use super::{Caller, CommonName, deadline};
use crate::backend::Backend;
use crate::mvcc::is_read_only;
use crate::proto::etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest, TxnRequest};
use bytes::Bytes;
use http::{Method, Request};
use prost::Message;
use std::time::Duration;
use store::pool::UNCOUNTED_BYTES_MAX;
use tonic::{Code, Status};

/// The decoded headers of a call, shared by all calls with the same headers.
#[derive(Clone, Debug)]
pub(crate) struct CallHeaders {
    /// Index of the method in [`SERVED`].
    at: usize,
    caller: Caller,
    wants_leader: bool,
    time_limit: Option<Duration>,
}

impl CallHeaders {
    /// Decodes a request's headers; `None` for calls that are not served here.
    pub(crate) fn of(request: &Request<()>, name: Option<&CommonName>) -> Option<CallHeaders> {
        let headers = request.headers();
        let at = methods::find(request.uri().path())?;
        let is_served = matches!(SERVED[at].name(), "Range" | "Put" | "DeleteRange" | "Txn");
        let is_plain = request.method() == Method::POST && is_grpc(headers) && compression(headers).is_none();
        (is_served && is_plain).then(|| CallHeaders {
            at,
            caller: Caller::client(headers, name),
            wants_leader: wants_leader(headers),
            time_limit: deadline::from_headers(headers),
        })
    }
}

/// The message of a call.
#[derive(Debug)]
pub(crate) enum Unary {
    Range(RangeRequest),
    Put(PutRequest),
    DeleteRange(DeleteRangeRequest),
    Txn(TxnRequest),
}

/// Whether these bytes are one complete uncompressed message with its prefix, of at most `limit` bytes.
pub(crate) fn is_one_message(bytes: &[u8], limit: usize) -> bool {
    let Some((&[0, l0, l1, l2, l3], message)) = bytes.split_first_chunk::<PREFIX_BYTES>() else {
        return false;
    };
    message.len() == u32::from_be_bytes([l0, l1, l2, l3]) as usize && message.len() <= limit
}

impl Unary {
    /// Decodes bytes that passed [`is_one_message`]; `None` if they are malformed.
    pub(crate) fn decode(call: &CallHeaders, bytes: &Bytes) -> Option<Unary> {
        let message = bytes.slice(PREFIX_BYTES..);
        match SERVED[call.at].name() {
            "Range" => Some(Unary::Range(RangeRequest::decode(message).ok()?)),
            "Put" => Some(Unary::Put(PutRequest::decode(message).ok()?)),
            "DeleteRange" => Some(Unary::DeleteRange(DeleteRangeRequest::decode(message).ok()?)),
            "Txn" => Some(Unary::Txn(TxnRequest::decode(message).ok()?)),
            _ => None,
        }
    }

    fn encoded_len(&self) -> usize {
        match self {
            Unary::Range(request) => request.encoded_len(),
            Unary::Put(request) => request.encoded_len(),
            Unary::DeleteRange(request) => request.encoded_len(),
            Unary::Txn(request) => request.encoded_len(),
        }
    }

    /// Whether the call takes so little time here that it does not delay other calls of the connection.
    pub(crate) fn is_quick(&self) -> bool {
        match self {
            Unary::Range(range) => range.range_end.is_empty(),
            Unary::Txn(txn) => !is_read_only(txn),
            // The work is done where the command is applied.
            Unary::Put(_) | Unary::DeleteRange(_) => true,
        }
    }
}

impl<B: Backend> Grpc<B> {
    /// Serves a call. Returns the response message with its prefix, or the error.
    pub(crate) async fn unary(&self, call: &CallHeaders, unary: Unary) -> Result<Bytes, Status> {
        let mut call_counter = self.counters.start(call.at);
        self.counters.add_received(call.at, 1);
        let answer = || call.caller.clone().calls(self.answer(call, unary));
        let outcome = match call.time_limit {
            None => answer().await,
            // Boxed, since the future of every call would otherwise have room for two copies of the answer's.
            limit => deadline::run_within(limit, Box::pin(answer())).await.unwrap_or_else(Err),
        };
        call_counter.code = match &outcome {
            Ok(_) => {
                call_counter.add_sent(1);
                Code::Ok
            }
            Err(refusal) => refusal.code(),
        };
        outcome
    }

    async fn answer(&self, call: &CallHeaders, unary: Unary) -> Result<Bytes, Status> {
        self.api.admit(&SERVED[call.at], call.wants_leader)?;
        let _claim = self.api.pool.claim(CALL_BYTES + unary.encoded_len())?;
        let response = match unary {
            Unary::Range(request) => encode(&self.api.range(request).await?),
            Unary::Put(request) => encode(&self.api.put(request).await?),
            Unary::DeleteRange(request) => encode(&self.api.delete_range(request).await?),
            Unary::Txn(request) => encode(&self.api.txn(request).await?),
        };
        Ok(if response.len() > UNCOUNTED_BYTES_MAX {
            self.api.account().hold(response)?
        } else {
            response.into()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_whole_plain_message_is_served_here() {
        for (bytes, want) in [
            (&b"\0\0\0\0\x02ab"[..], true),
            (b"\0\0\0\0\0", true),
            (b"\0\0\0\0", false),
            (b"\x01\0\0\0\x02ab", false),
            (b"\0\0\0\0\x02a", false),
            (b"\0\0\0\0\x01ab", false),
            (b"\0\0\0\0\x04abcd", false),
        ] {
            assert_eq!(is_one_message(bytes, 3), want, "{bytes:?}");
        }
    }

    #[test]
    fn unusual_calls_are_not_served_here() {
        let call = |method: &str, path: &str, headers: &[(&'static str, &str)]| {
            let mut request = Request::builder().method(method).uri(path);
            for (name, value) in headers {
                request = request.header(*name, *value);
            }
            CallHeaders::of(&request.body(()).unwrap(), None).map(|call| SERVED[call.at].name())
        };
        let grpc = ("content-type", "application/grpc");
        assert_eq!(call("POST", "/etcdserverpb.KV/Put", &[grpc]), Some("Put"));
        assert_eq!(call("POST", "/etcdserverpb.KV/Put", &[grpc, ("grpc-encoding", "identity")]), Some("Put"));
        assert_eq!(call("POST", "/etcdserverpb.KV/Put", &[grpc, ("grpc-encoding", "gzip")]), None);
        assert_eq!(call("POST", "/etcdserverpb.KV/Put", &[]), None);
        assert_eq!(call("GET", "/etcdserverpb.KV/Put", &[grpc]), None);
        assert_eq!(call("POST", "/etcdserverpb.KV/Compact", &[grpc]), None);
        assert_eq!(call("POST", "/v3/kv/put", &[grpc]), None);
    }
}
