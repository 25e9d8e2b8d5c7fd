//! Reads ranges with `RangeStream` of etcd 3.7, and joins the chunks, so that the checks of ranges judge it.

use super::{Client, DriverError};
use http::uri::PathAndQuery;
use prost::Message as _;
use proto::bytes_codec::BytesCodec;
use proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use proto::etcdserverpb::{RangeRequest, RangeResponse, RangeStreamResponse};
use tonic::{Code, Status};

/// How a client sent its last range that `RangeStream` could serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Streaming {
    Used,
    Skipped,
    /// The member does not have the method.
    Unsupported,
}

impl Client {
    /// Like [`Client::range`], but sends every second range without sorting and filters as `RangeStream`, if the member
    /// has that method.
    pub async fn range_or_stream(&mut self, request: RangeRequest) -> Result<RangeResponse, DriverError> {
        match self.streaming {
            Streaming::Skipped if can_stream(&request) => {
                self.streaming = Streaming::Used;
                match self.range_stream(request.clone()).await {
                    Err(DriverError::Rejected { code: Code::Unimplemented, .. }) => {
                        self.streaming = Streaming::Unsupported;
                    }
                    result => return result,
                }
            }
            Streaming::Used if can_stream(&request) => self.streaming = Streaming::Skipped,
            Streaming::Used | Streaming::Skipped | Streaming::Unsupported => {}
        }
        self.range(request).await
    }

    async fn range_stream(&mut self, request: RangeRequest) -> Result<RangeResponse, DriverError> {
        let reads_newest = request.revision <= 0;
        let (chunks, end) = match self.port().map(|port| port.range_stream(request.clone())) {
            Some(answer) => answer.await?,
            None => self.read_chunks(request).await,
        };
        match end {
            Ok(()) => join(chunks).map(|joined| self.padding.strip(joined)),
            // A compaction has overtaken the revision of the first chunk. For a plain range, this error would be an anomaly.
            Err(DriverError::Revision { text }) if reads_newest && !chunks.is_empty() => {
                Err(DriverError::Unavailable { text })
            }
            Err(error) => Err(error),
        }
    }

    async fn read_chunks(&mut self, request: RangeRequest) -> (Vec<RangeResponse>, Result<(), DriverError>) {
        let mut chunks = Vec::new();
        let received = &mut chunks;
        let read = self.call(self.request(request.encode_to_vec().into()), |mut grpc, request| async move {
            let method = PathAndQuery::from_static("/etcdserverpb.KV/RangeStream");
            let mut stream =
                grpc.server_streaming(request, method, BytesCodec::default()).await?.into_inner();
            while let Some(chunk) = stream.message().await? {
                let chunk = RangeStreamResponse::decode(chunk)
                    .map_err(|error| Status::internal(error.to_string()))?;
                received.push(chunk.range_response.unwrap_or_default());
            }
            Ok(())
        });
        let end = read.await;
        (chunks, end)
    }
}

fn can_stream(range: &RangeRequest) -> bool {
    let filters = [
        range.min_mod_revision,
        range.max_mod_revision,
        range.min_create_revision,
        range.max_create_revision,
    ];
    filters == [0; 4]
        && range.sort_target == i32::from(SortTarget::Key)
        && [SortOrder::None, SortOrder::Ascend].map(i32::from).contains(&range.sort_order)
}

/// Joins the pairs. The contract gives all other fields only to the last chunk.
fn join(mut chunks: Vec<RangeResponse>) -> Result<RangeResponse, DriverError> {
    let malformed = |text: &str| Err(DriverError::Malformed { text: text.into() });
    let Some(last) = chunks.pop() else { return malformed("RangeStream ended without a chunk") };
    if chunks.iter().any(|chunk| chunk.header.is_some() || chunk.more || chunk.count != 0) {
        return malformed("a chunk of RangeStream before the last one has a header, `more` or `count`");
    }
    let kvs = chunks.into_iter().flat_map(|chunk| chunk.kvs).chain(last.kvs).collect();
    Ok(RangeResponse { kvs, ..last })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::mvccpb::KeyValue;

    #[test]
    fn only_the_last_chunk_may_have_a_count() {
        let chunk = |keys: &[&'static str], count| {
            let kvs = keys.iter().map(|key| KeyValue { key: (*key).into(), ..KeyValue::default() }).collect();
            RangeResponse { kvs, count, ..RangeResponse::default() }
        };
        assert_eq!(join(vec![chunk(&["a", "b"], 0), chunk(&["c"], 7)]), Ok(chunk(&["a", "b", "c"], 7)));
        for chunks in [vec![], vec![chunk(&["a"], 2), chunk(&["b"], 2)]] {
            assert!(matches!(join(chunks), Err(DriverError::Malformed { .. })));
        }
    }
}
