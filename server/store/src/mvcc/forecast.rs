//! Estimates the response to a write before the write is proposed, while a refusal still has no effect.

use super::Store;
use super::answer::{pair_bytes, pairs_bytes};
use super::key_range::KeyRange;
use super::range::check_range;
use crate::error::ApiError;
use crate::pool::Claim;
use crate::proto::etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest, TxnRequest, request_op};
use crate::proto::internal::command::Request;
use bytes::Bytes;
use std::borrow::Cow;

/// Number of reads of single keys that need no forecast: their size is bounded by that of as many requests.
const SINGLE_READS_MAX: usize = 4;

/// The operations of a write that decide the size of its response. They include both branches of transactions, because
/// the comparisons are evaluated later.
#[derive(Debug, Default)]
pub struct Forecast<'a> {
    reads: Vec<Cow<'a, RangeRequest>>,
    /// Later ranges of the transaction may return these.
    puts: Vec<&'a PutRequest>,
}

impl<'a> Forecast<'a> {
    /// `None` if the response to the request is small, whatever the store holds.
    pub fn of(request: &'a Request) -> Option<Forecast<'a>> {
        let mut forecast = Forecast::default();
        match request {
            Request::DeleteRange(delete) => forecast.add_delete(delete),
            Request::Txn(txn) => forecast.add_txn(txn),
            _ => {}
        }
        let is_wide = forecast.reads.iter().any(|range| !range.range_end.is_empty());
        (is_wide || forecast.reads.len() > SINGLE_READS_MAX).then_some(forecast)
    }

    /// Claims the memory that the response would take with the current content of the store.
    ///
    /// # Errors
    /// [`ApiError::RESPONSE_TOO_LARGE`]; [`ApiError::TooManyRequests`] if the pool is full.
    pub fn claim(mut self, store: &Store) -> Result<Claim, ApiError> {
        self.puts.sort_unstable_by_key(|put| &put.key);
        // Cumulative sizes, so that the time does not grow with the product of puts and ranges.
        let mut sums = vec![0];
        for put in &self.puts {
            sums.push(sums[sums.len() - 1] + pair_bytes(put.key.len() + put.value.len()));
        }
        let mut bytes = 0;
        for read in &self.reads {
            let at = if read.revision > 0 { read.revision } else { store.revision() };
            bytes += pairs_bytes(&store.select(read, check_range(read)?, at).0, read.keys_only);
            let range = KeyRange::new(&read.key, &read.range_end);
            let first = self.puts.partition_point(|put| put.key < read.key);
            let count = self.puts[first..].partition_point(|put| range.contains(&put.key));
            bytes += sums[first + count] - sums[first];
            store.check_response_bytes(bytes)?;
        }
        store.pool.claim(bytes)
    }

    fn add_txn(&mut self, txn: &'a TxnRequest) {
        for op in txn.success.iter().chain(&txn.failure) {
            match &op.request {
                Some(request_op::Request::RequestRange(range)) if range.count_only => {}
                Some(request_op::Request::RequestRange(range)) => self.reads.push(Cow::Borrowed(range)),
                Some(request_op::Request::RequestPut(put)) => {
                    // With `ignore_value`, the store copies the previous value.
                    if put.prev_kv || put.ignore_value {
                        self.add_read(&put.key, &Bytes::new());
                    }
                    self.puts.push(put);
                }
                Some(request_op::Request::RequestDeleteRange(delete)) => self.add_delete(delete),
                Some(request_op::Request::RequestTxn(nested)) => self.add_txn(nested),
                None => {}
            }
        }
    }

    fn add_delete(&mut self, delete: &DeleteRangeRequest) {
        if delete.prev_kv {
            self.add_read(&delete.key, &delete.range_end);
        }
    }

    fn add_read(&mut self, key: &Bytes, range_end: &Bytes) {
        let range =
            RangeRequest { key: key.clone(), range_end: range_end.clone(), ..RangeRequest::default() };
        self.reads.push(Cow::Owned(range));
    }
}
