//! A stream of watches.

use super::client::{Client, millis};
use super::error::DriverError;
use super::padding::Padding;
use proto::etcdserverpb::watch_client::WatchClient;
use proto::etcdserverpb::watch_request::RequestUnion;
use proto::etcdserverpb::{
    WatchCancelRequest, WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse,
};
use std::pin::Pin;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt as _};
use tonic::Streaming;

/// Maximum number of queued requests per stream.
const REQUESTS_MAX: usize = 16;

/// An open stream. Its watches end when it is dropped.
pub struct WatchStream {
    requests: mpsc::Sender<WatchRequest>,
    responses: Responses,
    padding: Padding,
}

/// The source of a stream's responses.
pub enum Responses {
    /// A connection.
    Remote(Box<Streaming<WatchResponse>>),
    /// A member within this process.
    Here(Pin<Box<dyn Stream<Item = Result<WatchResponse, DriverError>> + Send>>),
}

impl Client {
    /// Opens a stream, and creates one watch on it. This must complete before the operation's deadline, which does not
    /// apply to the stream itself.
    pub async fn watch(&mut self, create: WatchCreateRequest) -> Result<WatchStream, DriverError> {
        let (requests, queue) = mpsc::channel(REQUESTS_MAX);
        let create = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
        requests.try_send(create).map_err(|error| DriverError::NotSent { text: error.to_string() })?;
        if let Some(port) = self.port() {
            return Ok(WatchStream { requests, responses: port.watch(queue)?, padding: self.padding });
        }
        let start = Instant::now();
        let until = self.until();
        let connection = self.connected(until).await?;
        let mut watches =
            WatchClient::with_origin(connection, self.origin()).max_decoding_message_size(usize::MAX);
        let request = self.request(ReceiverStream::new(queue));
        let opened = tokio::time::timeout_at(until, watches.watch(request)).await;
        let result = match opened {
            Err(_) => Err(DriverError::Deadline { after_ms: millis(start.elapsed()) }),
            Ok(Err(status)) => Err(DriverError::from_status(&status)),
            Ok(Ok(answer)) => Ok(WatchStream {
                requests,
                responses: Responses::Remote(Box::new(answer.into_inner())),
                padding: self.padding,
            }),
        };
        result.inspect_err(|error| self.after(error))
    }
}

impl WatchStream {
    /// Returns the next response, or `None` if the server ended the stream. If this future is dropped early, no
    /// response is lost.
    pub async fn next(&mut self) -> Result<Option<WatchResponse>, DriverError> {
        match &mut self.responses {
            Responses::Remote(responses) => {
                let response =
                    responses.message().await.map_err(|status| DriverError::from_status(&status))?;
                Ok(response.map(|response| self.padding.strip(response)))
            }
            Responses::Here(responses) => responses.next().await.transpose(),
        }
    }

    /// Requests a progress notification, unless earlier requests are still queued.
    pub(crate) fn ask_progress(&self) {
        self.send(RequestUnion::ProgressRequest(WatchProgressRequest {}));
    }

    /// Requests another watch on this stream. It exists once a response confirms that.
    pub fn create(&self, create: WatchCreateRequest) {
        self.send(RequestUnion::CreateRequest(create));
    }

    /// Requests the end of a watch. It has ended once a response confirms that.
    pub fn cancel(&self, watch_id: i64) {
        self.send(RequestUnion::CancelRequest(WatchCancelRequest { watch_id }));
    }

    fn send(&self, request: RequestUnion) {
        // The queue is full only if the connection hangs. A closed one shows at the next response.
        let _ = self.requests.try_send(WatchRequest { request_union: Some(request) });
    }
}
