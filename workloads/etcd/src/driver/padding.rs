//! Makes values longer on their way to the store, and restores them on their way back. So the store handles values of
//! many sizes, while workloads and histories keep their short ones.

use hyper::body::Bytes;
use proto::etcdserverpb::compare::TargetUnion;
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::response_op::Response;
use proto::etcdserverpb::{
    DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse, RangeRequest, RangeResponse,
    TxnRequest, TxnResponse, WatchResponse,
};
use proto::mvccpb::KeyValue;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

/// Begins the padding. It sorts before every byte of a text, so padded texts keep their order.
const SEPARATOR: u8 = 0;
/// Replaces wrong padding. No workload writes such a value, so the checks report it.
const DAMAGED: &[u8] = b"<damaged padding>";

/// The padding follows from the value, so equal values stay equal. Empty values stay empty, because they stand for
/// "no value" in the API.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Padding {
    /// Maximum of the random number of bytes that are added to a value.
    pub added_max: usize,
    /// Minimum length of a padded value, in bytes.
    pub len_min: usize,
}

impl Padding {
    pub(super) fn add<M: Values>(self, message: M) -> M {
        self.change(message, |value| self.padded(value))
    }

    pub(super) fn strip<M: Values>(self, message: M) -> M {
        self.change(message, |stored| {
            let value = &stored[..stored.iter().rposition(|byte| *byte == SEPARATOR).unwrap_or(stored.len())];
            if self.padded(value) == stored { value.to_vec() } else { [value, DAMAGED].concat() }
        })
    }

    fn change<M: Values>(self, mut message: M, change: impl Fn(&[u8]) -> Vec<u8>) -> M {
        if self.added_max > 0 || self.len_min > 0 {
            message.visit(&mut |value| {
                if !value.is_empty() {
                    *value = change(value).into();
                }
            });
        }
        message
    }

    fn padded(self, value: &[u8]) -> Vec<u8> {
        let mut hasher = DefaultHasher::new();
        value.hash(&mut hasher);
        let mut rng = ChaCha8Rng::seed_from_u64(hasher.finish());
        // Most values are short, which keeps the store's history small: the mean is a quarter of the maximum.
        let len = rng.random_range(0..self.added_max.max(1)) >> rng.random_range(0..4);
        let len = self.len_min.saturating_sub(value.len() + 1).max(len);
        // The period is a prime, so that a piece at a wrong offset shows.
        let filler = (1..=251).cycle().skip(rng.random_range(0..251)).take(len);
        value.iter().copied().chain([SEPARATOR]).chain(filler).collect()
    }
}

/// A message that may contain values of keys. Every value that a client reads must pass [`Padding::strip`].
pub(super) trait Values {
    fn visit(&mut self, _: &mut dyn FnMut(&mut Bytes)) {}
}

impl Values for RangeRequest {}
impl Values for DeleteRangeRequest {}

fn visit_pairs<'a>(pairs: impl IntoIterator<Item = &'a mut KeyValue>, visit: &mut dyn FnMut(&mut Bytes)) {
    pairs.into_iter().for_each(|pair| visit(&mut pair.value));
}

impl Values for PutRequest {
    fn visit(&mut self, visit: &mut dyn FnMut(&mut Bytes)) {
        visit(&mut self.value);
    }
}

impl Values for TxnRequest {
    fn visit(&mut self, visit: &mut dyn FnMut(&mut Bytes)) {
        for compare in &mut self.compare {
            if let Some(TargetUnion::Value(value)) = &mut compare.target_union {
                visit(value);
            }
        }
        for op in self.success.iter_mut().chain(&mut self.failure) {
            match &mut op.request {
                Some(Request::RequestPut(put)) => put.visit(visit),
                Some(Request::RequestTxn(txn)) => txn.visit(visit),
                Some(Request::RequestRange(_) | Request::RequestDeleteRange(_)) | None => {}
            }
        }
    }
}

impl Values for RangeResponse {
    fn visit(&mut self, visit: &mut dyn FnMut(&mut Bytes)) {
        visit_pairs(&mut self.kvs, visit);
    }
}

impl Values for PutResponse {
    fn visit(&mut self, visit: &mut dyn FnMut(&mut Bytes)) {
        visit_pairs(&mut self.prev_kv, visit);
    }
}

impl Values for DeleteRangeResponse {
    fn visit(&mut self, visit: &mut dyn FnMut(&mut Bytes)) {
        visit_pairs(&mut self.prev_kvs, visit);
    }
}

impl Values for TxnResponse {
    fn visit(&mut self, visit: &mut dyn FnMut(&mut Bytes)) {
        for response in self.responses.iter_mut().filter_map(|op| op.response.as_mut()) {
            match response {
                Response::ResponseRange(range) => range.visit(visit),
                Response::ResponsePut(put) => put.visit(visit),
                Response::ResponseDeleteRange(delete) => delete.visit(visit),
                Response::ResponseTxn(txn) => txn.visit(visit),
            }
        }
    }
}

impl Values for WatchResponse {
    fn visit(&mut self, visit: &mut dyn FnMut(&mut Bytes)) {
        for event in &mut self.events {
            visit_pairs(event.kv.iter_mut().chain(&mut event.prev_kv), visit);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PADDING: Padding = Padding { added_max: 1000, len_min: 0 };

    fn stored(value: &str) -> Bytes {
        PADDING.add(PutRequest { value: value.to_owned().into(), ..PutRequest::default() }).value
    }

    fn read(value: Bytes) -> Bytes {
        let kvs = vec![KeyValue { value, ..KeyValue::default() }];
        PADDING.strip(RangeResponse { kvs, ..RangeResponse::default() }).kvs.remove(0).value
    }

    #[test]
    fn padded_values_keep_their_order_and_come_back() {
        let mut values: Vec<String> =
            (0..200).map(|number| number.to_string()).chain([String::new()]).collect();
        values.sort();
        let padded: Vec<Bytes> = values.iter().map(|value| stored(value)).collect();
        assert!(padded.is_sorted() && padded[0].is_empty());
        let longest = padded.iter().map(Bytes::len).max().unwrap();
        assert!((500..=1003).contains(&longest), "{longest}");
        assert_eq!(padded.into_iter().map(read).collect::<Vec<_>>(), values);
    }

    #[test]
    fn damaged_padding_changes_the_value() {
        let right = stored("17");
        let mut flipped = right.to_vec();
        flipped[3] ^= 0x80;
        for wrong in [flipped.into(), right.slice(..right.len() - 1), right.slice(..2)] {
            assert_eq!(read(wrong), "17<damaged padding>");
        }
    }
}
