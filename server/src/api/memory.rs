//! The claims of calls on the member's [pool](store::pool).

use super::Api;
use super::account::{Account, Held};
use crate::error::ApiError;
use crate::proto::etcdserverpb::TxnRequest;
use crate::proto::etcdserverpb::request_op::Request;
use crate::runtime;
use bytes::Bytes;
use http::HeaderMap;
use std::time::Duration;
use store::pool::Pool;
use tonic::Status;

/// Memory of a call without its messages, in bytes.
pub(crate) const CALL_BYTES: usize = 4 << 10;
/// A request is in memory as received, decoded, and encoded as a command.
const REQUEST_COPIES: usize = 3;
/// Memory of a decoded operation and its response in bytes, without keys and values. Its encoding may have only 7.
pub(super) const OPERATION_BYTES: usize = 512;
/// Memory of a watch without its keys, in bytes.
pub(super) const WATCH_BYTES: usize = 512;
/// Memory of a header without its name and value, in bytes.
const HEADER_BYTES: usize = 128;
/// Pauses between the attempts of a read for which backlogs leave no room. Stalled clients are evicted within them.
const READ_PAUSES_MS: [u64; 7] = [20, 300, 700, 1000, 1000, 1000, 1000];

/// Memory of a call with these headers, in bytes.
pub(crate) fn call_bytes(headers: &HeaderMap) -> usize {
    CALL_BYTES
        + headers.iter().map(|(name, value)| HEADER_BYTES + name.as_str().len() + value.len()).sum::<usize>()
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

impl<B> Api<B> {
    /// The account of the connection that this task serves.
    pub(crate) fn account(&self) -> Account {
        Account::current(&self.pool)
    }

    /// Runs a read once there is memory for its response, as far as that only depends on clients.
    pub(super) async fn read_with_room<T>(
        &self,
        mut read: impl FnMut() -> Result<T, ApiError>,
    ) -> Result<T, ApiError> {
        // The waits are boxed, so that they do not enlarge the future of every call.
        for pause_ms in &READ_PAUSES_MS {
            if self.pool.is_half_full() {
                Box::pin(self.account().wait_for_client()).await;
            }
            match read() {
                Err(ApiError::TooManyRequests) if self.pool.backlog_bytes() > 0 => {}
                outcome => return outcome,
            }
            Box::pin(runtime::sleep(Duration::from_millis(*pause_ms))).await;
        }
        read()
    }
}

/// A request that is being received. It takes memory for the bytes that have arrived, as its connection's backlog.
pub(crate) struct Upload {
    bytes: Vec<u8>,
    limit: usize,
    held: Held,
    pool: Pool,
}

impl Upload {
    /// `limit` is its maximum size in bytes.
    pub(crate) fn new(account: &Account, limit: usize) -> Upload {
        Upload { bytes: Vec::new(), limit, held: account.backlog(0), pool: account.pool().clone() }
    }

    /// Bytes up to the limit.
    pub(crate) fn room(&self) -> usize {
        self.limit - self.bytes.len()
    }

    pub(crate) fn push(&mut self, part: &[u8]) -> Result<(), Status> {
        if part.len() > self.room() {
            return Err(Status::resource_exhausted(format!("the body is larger than {} bytes", self.limit)));
        }
        let needed = self.bytes.len() + part.len();
        if needed > self.bytes.capacity() {
            let capacity = (2 * self.bytes.capacity()).clamp(needed, self.limit);
            self.held.grow_to(capacity)?;
            self.bytes.reserve_exact(capacity - self.bytes.len());
        }
        self.bytes.extend_from_slice(part);
        Ok(())
    }

    /// The whole request, with the claim for carrying it out.
    pub(crate) fn finish(mut self) -> Result<Bytes, ApiError> {
        self.bytes.shrink_to_fit();
        Ok(self.pool.claim(REQUEST_COPIES * self.bytes.len())?.attach(self.bytes))
    }
}
