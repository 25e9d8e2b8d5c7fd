//! Unary calls through tonic's client. Requests and responses are encoded and parsed by the same code as for the raw
//! client, so that only the clients differ.

use super::pacer::{Call, Caller, LoadClock, Outcome};
use crate::budget::WriteBudget;
use crate::drive::Plan;
use crate::http2::{Answer, Failure, Method};
use crate::interval::Interval;
use crate::part::Part;
use crate::source::{Source, Token};
use proto::bytes_codec::BytesCodec;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use tonic::client::Grpc;
use tonic::metadata::MetadataMap;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

/// Bounds the memory of the tasks. One thread starts fewer calls than this within the default deadline.
const CALLS_MAX: usize = 250_000;

pub(super) fn failure(status: &Status) -> Failure {
    // tonic creates statuses of its own if the connection fails.
    let lost = status.code() == Code::Unknown || std::error::Error::source(status).is_some();
    if lost { Failure::Lost } else { Failure::Status(u32::try_from(i32::from(status.code())).unwrap_or(2)) }
}

pub(super) struct Unary {
    channels: Vec<(Channel, MetadataMap)>,
    turn: usize,
    source: Source,
    deadline: Duration,
    budget: Option<Arc<WriteBudget>>,
}

impl Unary {
    pub(super) fn new(plan: &Plan, due_events: &Arc<AtomicU64>) -> Result<Unary, String> {
        let space = plan.key_space(Part::WHOLE);
        let mut channels = Vec::new();
        for endpoint in plan.endpoints.iter().cycle().take(plan.connections.max(1)) {
            let mut metadata = MetadataMap::new();
            endpoint.authorize(&mut metadata)?;
            channels.push((endpoint.channel()?, metadata));
        }
        Ok(Unary {
            channels,
            turn: 0,
            source: Source::new(Arc::clone(&plan.workload), space, plan.seed, 0, 1)
                .with_due_events(due_events),
            deadline: plan.deadline,
            budget: plan.budget.clone(),
        })
    }

    /// Sends the request that the source holds.
    fn call(&mut self, token: Token, method: Method, clock: LoadClock) -> Call {
        let at = self.turn % self.channels.len();
        self.turn += 1;
        let ((channel, metadata), deadline) = (self.channels[at].clone(), self.deadline);
        self.source.stamp(clock.shared_ns(token.due_ns), clock.shared_ns(token.sent_ns), 0);
        let message = self.source.message.clone();
        if self.budget.as_ref().is_some_and(|budget| budget.admit(method.path(), &message).is_err()) {
            let result = Err(Failure::NotSent);
            return Box::pin(std::future::ready(Outcome {
                token,
                at_ns: clock.now_ns(),
                result,
                error: None,
            }));
        }
        Box::pin(async move {
            let path = http::uri::PathAndQuery::from_static(method.path());
            let call = async {
                let mut grpc = Grpc::new(channel).max_decoding_message_size(usize::MAX);
                grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
                let request = Request::from_parts(metadata, http::Extensions::new(), message);
                grpc.unary(request, path, BytesCodec::default()).await
            };
            let outcome = tokio::time::timeout(deadline, call).await;
            let (result, error) = match outcome {
                Err(_) => (Err(Failure::Deadline), None),
                Ok(Ok(answer)) => (Ok(Answer::read(answer.get_ref())), None),
                Ok(Err(status)) => (Err(failure(&status)), Some(status.to_string())),
            };
            Outcome { token, at_ns: clock.now_ns(), result, error }
        })
    }
}

impl Caller for Unary {
    fn begin(&mut self, due_ns: u64, clock: LoadClock) -> Call {
        let (op, key, method) = self.source.draw();
        let now = clock.now_ns();
        self.call(self.source.token(op, key, due_ns, now), method, clock)
    }

    fn judge(&self, token: &Token, answer: Answer, interval: &mut Interval) -> Result<Answer, Failure> {
        self.source.on_answer(token, answer, interval)
    }

    fn follow(&mut self, outcome: &Outcome, clock: LoadClock) -> Option<Call> {
        let (token, answer) = (&outcome.token, outcome.result.as_ref().ok()?);
        if !self.source.may_follow_up(token) {
            return None;
        }
        let method = self.source.follow_up(token, answer)?;
        let next = Token { call_ns: outcome.at_ns, calls: token.calls + 1, ..*token };
        Some(self.call(next, method, clock))
    }

    fn room(&self) -> usize {
        CALLS_MAX
    }
}
