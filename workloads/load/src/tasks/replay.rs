//! Measures how long a new watch takes to receive all past events, like etcd's `benchmark watch-get`.

use super::clients::clients;
use super::pacer::{Call, Caller, LoadClock, Outcome};
use super::pool::Pool;
use super::unary::failure;
use crate::drive::Plan;
use crate::endpoint::Endpoint;
use crate::http2::{Answer, Failure, Method};
use crate::source::Token;
use bytes::Bytes;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::watch_client::WatchClient;
use proto::etcdserverpb::watch_request::RequestUnion;
use proto::etcdserverpb::{PutRequest, WatchCancelRequest, WatchCreateRequest, WatchRequest, WatchResponse};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Request, Status, Streaming};

/// Number of streams in an open loop, which limits the number of watches in progress.
const STREAMS: usize = 64;

struct Open {
    requests: mpsc::Sender<WatchRequest>,
    answers: Streaming<WatchResponse>,
}

struct Stream {
    endpoint: Endpoint,
    channel: Channel,
    open: Option<Open>,
}

pub(super) struct Replay {
    streams: Pool<Stream>,
    past: Past,
    deadline: Duration,
}

/// The past events that each watch must receive.
#[derive(Clone)]
struct Past {
    key: Bytes,
    from: i64,
    events: u64,
}

impl Replay {
    pub(super) async fn prepare(plan: &Plan, events: u64) -> Result<Replay, String> {
        let clients = clients(plan, STREAMS)?;
        let (endpoint, channel) = &clients[0];
        let mut key = Vec::new();
        plan.workload.write_key(0, &mut key);
        let key = Bytes::from(key);
        let value = Bytes::from(vec![b'x'; plan.workload.values.max()]);
        let mut kv = KvClient::new(channel.clone());
        let mut from = 0;
        for _ in 0..events {
            let put = PutRequest { key: key.clone(), value: value.clone(), ..PutRequest::default() };
            plan.admit(Method::Put, &put)?;
            let mut request = Request::new(put);
            endpoint.authorize(request.metadata_mut())?;
            let put = tokio::time::timeout(plan.deadline, kv.put(request)).await;
            let put = put.map_err(|_| format!("{}: no put within the deadline", endpoint.url))?;
            let put = put.map_err(|error| format!("{}: no put: {error}", endpoint.url))?.into_inner();
            let revision = put.header.map_or(0, |header| header.revision);
            from = if from == 0 { revision } else { from };
        }
        let stream = |(endpoint, channel)| Stream { endpoint, channel, open: None };
        let streams = Pool::new(clients.into_iter().map(stream).collect());
        Ok(Replay { streams, past: Past { key, from, events }, deadline: plan.deadline })
    }
}

impl Stream {
    /// Creates a watch, and waits until it has received all past events. The watch stays open.
    async fn replay(&mut self, past: &Past) -> Result<i64, Status> {
        let key = past.key.clone();
        let create = WatchCreateRequest { key, start_revision: past.from, ..WatchCreateRequest::default() };
        let create = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
        let mut open = match self.open.take() {
            Some(open) => {
                open.requests.send(create).await.map_err(|_| gone())?;
                open
            }
            None => self.open(create).await?,
        };
        let mut seen = 0;
        loop {
            let answer = open.answers.message().await?.ok_or_else(gone)?;
            if answer.canceled {
                return Err(Status::aborted(answer.cancel_reason));
            }
            seen += answer.events.len() as u64;
            if seen >= past.events {
                self.open = Some(open);
                return Ok(answer.watch_id);
            }
        }
    }

    /// Cancels the current watch, so that the stream can be reused.
    async fn cancel(&mut self, watch_id: i64) -> Result<(), Status> {
        let Some(mut open) = self.open.take() else { return Ok(()) };
        let cancel = RequestUnion::CancelRequest(WatchCancelRequest { watch_id });
        let request = WatchRequest { request_union: Some(cancel) };
        open.requests.send(request).await.map_err(|_| gone())?;
        loop {
            let answer = open.answers.message().await?.ok_or_else(gone)?;
            if answer.canceled && answer.watch_id == watch_id {
                self.open = Some(open);
                return Ok(());
            }
        }
    }

    async fn open(&self, create: WatchRequest) -> Result<Open, Status> {
        let (requests, queue) = mpsc::channel(1);
        // Sent before the stream is opened, because a server may respond on a stream only after its first request.
        requests.send(create).await.map_err(|_| gone())?;
        let mut request = Request::new(ReceiverStream::new(queue));
        self.endpoint.authorize(request.metadata_mut()).map_err(Status::internal)?;
        let mut client = WatchClient::new(self.channel.clone()).max_decoding_message_size(usize::MAX);
        let answers = client.watch(request).await?.into_inner();
        Ok(Open { requests, answers })
    }
}

fn gone() -> Status {
    Status::unavailable("the stream of watches ended")
}

impl Caller for Replay {
    fn begin(&mut self, due_ns: u64, clock: LoadClock) -> Call {
        let mut stream = self.streams.take();
        let past = self.past.clone();
        let deadline = self.deadline;
        Box::pin(async move {
            let sent_ns = clock.now_ns();
            let replayed = tokio::time::timeout(deadline, stream.get().replay(&past)).await;
            let at_ns = clock.now_ns();
            let (result, error) = match replayed {
                Err(_) => (Err(Failure::Deadline), None),
                Ok(Err(status)) => (Err(failure(&status)), Some(status.to_string())),
                Ok(Ok(watch_id)) => {
                    // If cancelling fails, the watch ends with its stream.
                    let cancelled = tokio::time::timeout(deadline, stream.get().cancel(watch_id)).await;
                    let error = cancelled.ok().and_then(Result::err).map(|status| status.to_string());
                    (Ok(Answer::default()), error)
                }
            };
            let token = Token::first(0, 0, due_ns, sent_ns);
            Outcome { token, at_ns, result, error }
        })
    }

    fn follow(&mut self, _: &Outcome, _: LoadClock) -> Option<Call> {
        None
    }

    fn room(&self) -> usize {
        self.streams.count()
    }
}
