//! Limits the bytes that a load may write to a store that others use.
//!
//! A reading of the store's size comes too late to stop a burst of large values. So each write is charged before it is sent.

use super::http2::Method;
use prost::Message;
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::{RequestOp, TxnRequest};
use std::sync::OnceLock;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// etcd's estimates in bytes for the metadata of a key and for a lease: `kvOverhead` and `leaseOverhead` in its `quota.go`.
const KEY_BYTES: u64 = 256;
const LEASE_BYTES: u64 = 64;
/// The pages of etcd's file may be half empty.
const PAGE_WASTE: u64 = 2;
/// Estimate in bytes for the metadata of a value in a store behind an adapter.
const ENTRY_BYTES: u64 = 32;

/// The default admits no write.
#[derive(Debug, Default)]
pub struct WriteBudget {
    charged: AtomicU64,
    ceiling: AtomicU64,
    /// The message for the user if a write exceeds the current ceiling.
    reason: parking_lot::Mutex<String>,
    refusal: OnceLock<String>,
}

impl WriteBudget {
    /// The estimated bytes of all admitted writes.
    pub fn charged(&self) -> u64 {
        self.charged.load(Relaxed)
    }

    /// Admits writes until [`WriteBudget::charged`] reaches `ceiling`, and refuses further ones with `reason`.
    pub fn limit(&self, ceiling: u64, reason: String) {
        *self.reason.lock() = reason;
        self.ceiling.store(ceiling, Relaxed);
    }

    /// Charges an encoded request to the gRPC method `path`. Requests that cannot enlarge the store always pass.
    ///
    /// # Errors
    /// The reason, if the request must not be sent. The first refusal is final, since a load with gaps would measure nothing.
    pub fn admit(&self, path: &str, message: &[u8]) -> Result<(), &str> {
        self.charge(PAGE_WASTE * cost_bytes(path, message))
    }

    /// The same for a write through an adapter, whose request has this size.
    ///
    /// # Errors
    /// See [`WriteBudget::admit`].
    pub fn admit_write(&self, request_bytes: usize) -> Result<(), &str> {
        self.charge(ENTRY_BYTES + request_bytes as u64)
    }

    fn charge(&self, cost: u64) -> Result<(), &str> {
        let add = |charged: u64| Some(charged + cost).filter(|sum| *sum <= self.ceiling.load(Relaxed));
        if cost == 0 || self.refusal().is_none() && self.charged.try_update(Relaxed, Relaxed, add).is_ok() {
            return Ok(());
        }
        Err(self.refusal.get_or_init(|| self.reason.lock().clone()))
    }

    /// Why a write has been refused, if one has.
    pub fn refusal(&self) -> Option<&str> {
        self.refusal.get().map(String::as_str)
    }
}

fn cost_bytes(path: &str, message: &[u8]) -> u64 {
    match Method::ALL.into_iter().find(|method| method.path() == path) {
        Some(Method::Put) => KEY_BYTES + message.len() as u64,
        Some(Method::Txn) => TxnRequest::decode(message).map_or(0, |txn| txn_bytes(&txn)),
        Some(Method::LeaseGrant) => LEASE_BYTES,
        Some(Method::Range | Method::DeleteRange) | None => 0,
    }
}

fn txn_bytes(txn: &TxnRequest) -> u64 {
    let bytes = |op: &RequestOp| match &op.request {
        Some(Request::RequestPut(put)) => KEY_BYTES + put.encoded_len() as u64,
        Some(Request::RequestTxn(nested)) => txn_bytes(nested),
        Some(Request::RequestRange(_) | Request::RequestDeleteRange(_)) | None => 0,
    };
    u64::max(txn.success.iter().map(bytes).sum(), txn.failure.iter().map(bytes).sum())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::etcdserverpb::{PutRequest, RangeRequest};

    fn txn(request: Request) -> Vec<u8> {
        TxnRequest { failure: vec![RequestOp { request: Some(request) }], ..Default::default() }
            .encode_to_vec()
    }

    #[test]
    fn write_beyond_the_ceiling_ends_all_writes_but_no_reads() {
        let budget = WriteBudget::default();
        budget.limit(10_000, "full".to_owned());
        let put = |bytes| PutRequest { value: vec![0; bytes].into(), ..Default::default() };
        assert_eq!(budget.admit(Method::Put.path(), &put(3000).encode_to_vec()), Ok(()));
        assert_eq!(budget.admit(Method::Txn.path(), &txn(Request::RequestPut(put(3000)))), Err("full"));
        budget.limit(u64::MAX, "another reason".to_owned());
        assert_eq!(budget.admit(Method::LeaseGrant.path(), &[]), Err("full"));
        assert_eq!(
            budget.admit(Method::Txn.path(), &txn(Request::RequestRange(RangeRequest::default()))),
            Ok(())
        );
        assert_eq!(budget.admit(Method::DeleteRange.path(), &[]), Ok(()));
    }
}
