//! `RangeStream` of etcd 3.7: a range whose response comes in chunks, so that neither side holds all of it.

use super::Api;
use crate::{
    backend::Backend,
    error::ApiError,
    mvcc::RangeCursor,
    proto::etcdserverpb::{RangeRequest, RangeStreamResponse},
    runtime,
};
use futures_util::{Stream, stream};
use std::sync::Arc;
use tonic::Status;

/// Size in bytes at which a chunk ends. Reading it blocks writers for less than a millisecond.
const CHUNK_BYTES: usize = 512 << 10;

/// Starts to read. A chunk is read only when the connection takes it.
///
/// # Errors
/// As [`Api::range`] and [`RangeCursor::new`]. Errors of the revision come within the stream.
pub(super) async fn range_stream<B: Backend>(
    api: Arc<Api<B>>,
    request: RangeRequest,
) -> Result<impl Stream<Item = Result<RangeStreamResponse, Status>>, ApiError> {
    let cursor = RangeCursor::new(request.clone())?;
    if !request.serializable {
        api.backend.read_index().await?;
    }
    api.permit_range(&api.backend.state(), &request)?;
    let mut cursor = Some(cursor);
    Ok(stream::iter(std::iter::from_fn(move || {
        let mut rest = cursor.take()?;
        let chunk = rest.next_chunk(api.backend.state().kv(), runtime::batch_size(CHUNK_BYTES));
        Some(chunk.map_err(Status::from).map(|mut chunk| {
            match chunk.header {
                Some(_) => api.complete(&mut chunk.header),
                None => cursor = Some(rest),
            }
            RangeStreamResponse { range_response: Some(chunk) }
        }))
    })))
}
