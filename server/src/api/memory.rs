//! The claims of calls on the member's [pool](store::pool).

use crate::proto::etcdserverpb::{TxnRequest, request_op::Request};
use http::HeaderMap;
use tonic::Status;

/// Memory of a call without its messages, in bytes.
pub(crate) const CALL_BYTES: usize = 4 << 10;
/// A request is in memory as received, decoded, and encoded as a command.
pub(crate) const REQUEST_COPIES: usize = 3;
/// Memory of a decoded operation and its response in bytes, without keys and values. Its encoding may have only 7.
pub(super) const OPERATION_BYTES: usize = 512;
/// Memory of a watch without its keys, in bytes.
pub(super) const WATCH_BYTES: usize = 256;

/// Memory of a call with these headers, in bytes.
pub(crate) fn call_bytes(headers: &HeaderMap) -> usize {
    CALL_BYTES + headers.iter().map(|(name, value)| name.as_str().len() + value.len()).sum::<usize>()
}

/// Number of the comparisons and operations of a transaction, and of those nested in it.
pub(super) fn operations(txn: &TxnRequest) -> usize {
    let operations = txn.success.iter().chain(&txn.failure).map(|op| match &op.request {
        Some(Request::RequestTxn(nested)) => 1 + operations(nested),
        _ => 1,
    });
    txn.compare.len() + operations.sum::<usize>()
}

/// Ends a stream whose next response does not fit into the pool. With this code, etcd's clients resume their watches.
pub(crate) fn stream_overloaded() -> Status {
    Status::unavailable(
        "the member has no memory for the next response of this stream: open the stream again",
    )
}
