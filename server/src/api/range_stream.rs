//! `RangeStream` of etcd 3.7: a range whose response comes in chunks, so that neither side holds all of it.

use super::Api;
use crate::backend::Backend;
use crate::error::ApiError;
use crate::mvcc::RangeCursor;
use crate::proto::etcdserverpb::{RangeRequest, RangeStreamResponse};
use crate::runtime;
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
    Ok(stream::try_unfold(Some((api, cursor)), |state| async move {
        let Some((api, mut cursor)) = state else { return Ok(None) };
        let read = || cursor.next_chunk(api.backend.state().kv(), runtime::batch_size(CHUNK_BYTES));
        let mut chunk = api.read_with_room(read).await?;
        if chunk.header.is_some() {
            api.complete(&mut chunk.header);
        }
        let rest = chunk.header.is_none().then_some((api, cursor));
        Ok(Some((RangeStreamResponse { range_response: Some(chunk) }, rest)))
    }))
}
