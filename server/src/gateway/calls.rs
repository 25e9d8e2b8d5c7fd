//! Runs one call of the JSON API: admission, metadata, metrics, and its claim on the pool.

use super::input::Input;
use super::routes::{self, JsonResponse};
use super::streams::{self, Lines};
use crate::api::streams::End;
use crate::api::{Api, CountedCall, MethodCounters, SERVED, deadline, memory};
use crate::backend::Backend;
use crate::runtime;
use futures_util::{StreamExt as _, stream};
use http::HeaderMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Instant;
use store::pool::Claim;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::{Code, Status};

/// JSON is longer than the binary encoding: a body may exceed the message limit by this factor.
const JSON_FACTOR: usize = 4;

/// The header with which a client requires a leader. As in grpc-gateway, the prefix marks a call's metadata.
const HAS_LEADER: &str = "grpc-metadata-hasleader";

/// The calls of one gateway. A clone shares their limit.
#[derive(Clone, Debug)]
pub(super) struct Calls<B> {
    pub(super) api: Arc<Api<B>>,
    /// One permit for each call that may run. As in etcd, all callers of the gateway together count as one client of
    /// `--max-concurrent-streams`; further calls wait.
    permits: Arc<Semaphore>,
}

/// The resources of a call with a streamed response.
struct Streaming {
    lines: Lines,
    call: CountedCall,
    _permit: OwnedSemaphorePermit,
    _claim: Claim,
}

impl<B: Backend> Calls<B> {
    pub(super) fn new(api: Arc<Api<B>>) -> Calls<B> {
        let permits = Arc::new(Semaphore::new(api.limits().connections.streams_max as usize));
        Calls { api, permits }
    }

    /// Maximum size in bytes of a request's body or of a WebSocket's message.
    pub(super) fn text_bytes_max(&self) -> usize {
        self.api.limits().max_message_bytes().saturating_mul(JSON_FACTOR)
    }

    /// Calls the method `at`. Reads `input` only if the call is admitted.
    pub(super) async fn run(
        &self,
        counters: &Arc<MethodCounters>,
        at: usize,
        headers: &HeaderMap,
        input: impl Future<Output = Result<Input, Status>>,
    ) -> Result<JsonResponse, Status> {
        let limit = deadline::from_headers(headers);
        if let (None, Some(text)) = (limit, headers.get(deadline::HEADER)) {
            let text = String::from_utf8_lossy(text.as_bytes());
            return Err(Status::invalid_argument(format!("invalid grpc-timeout: {text}")));
        }
        let until = limit.map(|limit| runtime::now() + limit);
        let claim = self.api.pool.claim(memory::call_bytes(headers))?;
        let permit = Arc::clone(&self.permits).acquire_owned().await.expect("it is never closed");
        let mut call = counters.start(at);
        counters.add_received(at, 1);
        let wants_leader = headers.get(HAS_LEADER).is_some_and(|value| value == "true");
        let response = within(until, async {
            self.api.admit(&SERVED[at], wants_leader)?;
            let end = || End::new(&self.api, wants_leader);
            routes::call(&self.api, SERVED[at].path, input.await?, end).await
        });
        let response = response.await.and_then(|response| response);
        call.code = response.as_ref().map_or_else(Status::code, |_| Code::Ok);
        Ok(match response? {
            whole @ JsonResponse::Whole(_) => {
                call.add_sent(1);
                whole
            }
            JsonResponse::Lines(lines) => JsonResponse::Lines(
                self.counted(Streaming { lines, call, _permit: permit, _claim: claim }, until),
            ),
        })
    }

    /// Counts the lines for the metrics and in the pool. An error ends them at the deadline or when the pool is full.
    fn counted(&self, streaming: Streaming, until: Option<Instant>) -> Lines {
        Box::pin(stream::unfold(Some((streaming, self.api.account())), move |state| async move {
            let (mut streaming, account) = state?;
            let line = within(until, streaming.lines.next()).await.transpose()?;
            match line.and_then(|line| account.hold(line.into()).map_err(|_| memory::stream_overloaded())) {
                Ok(line) => {
                    streaming.call.add_sent(1);
                    Some((line, Some((streaming, account))))
                }
                Err(status) => {
                    streaming.call.code = status.code();
                    Some((streams::error_line(&status), None))
                }
            }
        }))
    }
}

async fn within<T>(until: Option<Instant>, work: impl Future<Output = T>) -> Result<T, Status> {
    deadline::run_within(until.map(|until| until.saturating_duration_since(runtime::now())), work).await
}
