//! Bounds the time that a transaction may take. Nesting lets one request hold 100,000 ranges of the whole store, and a
//! member applies nothing else until they are done.

use super::Store;
use super::key_range::KeyRange;
use crate::error::ApiError;
use crate::proto::etcdserverpb::TxnRequest;
use crate::proto::etcdserverpb::request_op::Request;
use bytes::Bytes;

/// Maximum number of keys that the operations of a transaction visit together. That takes about a second.
const VISITS_MAX: usize = 1 << 25;

/// The operations of all branches, as far as their time depends on more than their size.
#[derive(Default)]
struct Effort<'a> {
    /// Key and range end of each comparison, range and deletion.
    spans: Vec<(&'a Bytes, &'a Bytes)>,
    put_keys: Vec<&'a Bytes>,
    /// Number of puts that keep a value or a lease. Each looks for its key in the operations before it.
    keeping_puts: usize,
}

impl<'a> Effort<'a> {
    fn add(&mut self, txn: &'a TxnRequest) {
        self.spans.extend(txn.compare.iter().map(|compare| (&compare.key, &compare.range_end)));
        for request in txn.success.iter().chain(&txn.failure).filter_map(|op| op.request.as_ref()) {
            match request {
                Request::RequestRange(range) => self.spans.push((&range.key, &range.range_end)),
                Request::RequestDeleteRange(delete) => self.spans.push((&delete.key, &delete.range_end)),
                Request::RequestPut(put) => {
                    self.put_keys.push(&put.key);
                    self.keeping_puts += usize::from(put.ignore_value || put.ignore_lease);
                }
                Request::RequestTxn(nested) => self.add(nested),
            }
        }
    }
}

impl Store {
    /// Refuses a transaction that would visit too many keys, with [`ApiError::TXN_TOO_COSTLY`].
    pub fn check_effort(&self, txn: &TxnRequest) -> Result<(), ApiError> {
        let mut effort = Effort::default();
        effort.add(txn);
        let Effort { spans, mut put_keys, keeping_puts } = effort;
        put_keys.sort_unstable();
        let searched = keeping_puts * (spans.len() + put_keys.len());
        let left = VISITS_MAX.checked_sub(searched).ok_or(ApiError::TXN_TOO_COSTLY)?;
        let left = spans.iter().try_fold(left, |left, (key, end)| {
            let range = KeyRange::new(key, end);
            let from_key = &put_keys[put_keys.partition_point(|put| put < key)..];
            let written = from_key.partition_point(|put| range.contains(put));
            left.checked_sub(written + self.histories(range).take(left + 1).count())
        });
        left.map(drop).ok_or(ApiError::TXN_TOO_COSTLY)
    }
}
