//! Reads a range in chunks, while the store changes between them.

use super::Store;
use super::answer::{Answer, pairs_bytes};
use super::key_range::KeyRange;
use super::range::{Direction, Order, check_range, has_filters};
use super::write::header;
use crate::error::ApiError;
use crate::pool::Progress;
use crate::proto::etcdserverpb::{RangeRequest, RangeResponse};
use bytes::Bytes;

/// Number of pairs in the first chunk. Few, so that the client can begin early.
const FIRST_CHUNK_PAIRS: usize = 2;
/// Factor by which the number of pairs grows with each chunk.
const CHUNK_GROWTH: usize = 8;

/// The position of a range that is read in chunks. All chunks show the revision of the first one.
#[derive(Debug)]
pub struct RangeCursor {
    /// The rest of the range: `key` advances, and `revision` is fixed by the first chunk.
    request: RangeRequest,
    /// The store's revision at the first chunk.
    current: Option<i64>,
    returned: usize,
    chunk_pairs: usize,
}

impl RangeCursor {
    /// Begins before the first key.
    ///
    /// # Errors
    /// Why the request is invalid; [`ApiError::Unimplemented`] with etcd's texts for sorting and filters.
    pub fn new(request: RangeRequest) -> Result<RangeCursor, ApiError> {
        if check_range(&request)? != Order::Key(Direction::Ascend) {
            return Err(ApiError::Unimplemented("RangeStream does not support custom sort orders"));
        }
        if has_filters(&request) {
            return Err(ApiError::Unimplemented("RangeStream does not support revision filters"));
        }
        Ok(RangeCursor { request, current: None, returned: 0, chunk_pairs: FIRST_CHUNK_PAIRS })
    }

    /// Reads the next chunk, which ends with the pair that reaches `bytes_max`. Only the last chunk has a header,
    /// `more` and `count`.
    ///
    /// # Errors
    /// As [`Store::range`]. A compaction between two chunks can cause [`ApiError::Compacted`].
    pub fn next_chunk(&mut self, store: &Store, bytes_max: usize) -> Result<RangeResponse, ApiError> {
        let request = &self.request;
        let at = store.readable_revision(request)?;

        let limit = match usize::try_from(request.limit) {
            _ if request.count_only => 0,
            Ok(limit @ 1..) => limit,
            Ok(0) | Err(_) => usize::MAX,
        };
        let mut rest = store.visible(KeyRange::new(&request.key, &request.range_end), at);
        let (mut pairs, mut bytes) = (Vec::new(), 0);
        for pair in rest.by_ref().take(self.chunk_pairs.min(limit - self.returned)) {
            pairs.push(pair);
            bytes += pairs_bytes(&[pair], request.keys_only);
            if bytes >= bytes_max {
                break;
            }
        }
        let mut answer = Answer::new(Progress::Refusable);
        let kvs = answer.kvs(store, &pairs, request.keys_only);
        answer.check()?;
        let current = *self.current.get_or_insert(store.revision());
        self.returned += kvs.len();
        let left = match rest.next() {
            Some((next, _)) if self.returned < limit => {
                drop(rest);
                (self.request.key, self.request.revision) = (Bytes::copy_from_slice(next), at);
                self.chunk_pairs = self.chunk_pairs.saturating_mul(CHUNK_GROWTH);
                return Ok(RangeResponse { kvs, ..RangeResponse::default() });
            }
            Some(_) => 1 + rest.count(),
            None => 0,
        };
        let count = i64::try_from(self.returned + left).expect("fewer than 2^63 keys");
        Ok(RangeResponse { header: header(current), kvs, more: left > 0 && !request.count_only, count })
    }
}
