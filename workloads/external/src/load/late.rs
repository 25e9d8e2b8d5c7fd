//! Answers that come after the deadline of their request. The client has recorded a timeout and gone on, but the answer is
//! evidence like any other: a request that a pause has held up is the likeliest one to get a wrong answer.

use super::completion::judge_and_complain;
use super::shared::{Shared, State};
use crate::protocol::calls::Response;
use crate::workload::{Request, Sender, abridge};
use checker::history::late;
use checker::history::recorder::Recorder;
use cluster::task::erased;
use evidence::gap::is_answer;
use harness::Completion;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot::Receiver;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// Interval between two looks at the requests that may still get an answer.
const POLL: Duration = Duration::from_millis(20);

/// A recorded request whose client has given up.
pub(crate) struct Overdue {
    pub(crate) request: Request,
    pub(crate) node: String,
    /// The `i` of its invocation in the history.
    pub(crate) invocation: u64,
}

/// Waits for the answers to overdue requests, until it is dropped.
pub(crate) struct LateAnswers {
    shared: Arc<Shared>,
    recorder: Arc<Recorder>,
    /// The time of the timeout of each request without an answer, by its invocation.
    open: Arc<Mutex<BTreeMap<u64, Instant>>>,
    tasks: Mutex<JoinSet<()>>,
}

impl LateAnswers {
    pub(crate) fn new(shared: Arc<Shared>, recorder: Arc<Recorder>) -> LateAnswers {
        LateAnswers { shared, recorder, open: Arc::default(), tasks: Mutex::default() }
    }

    pub(crate) fn expect(&self, overdue: Overdue, response: Receiver<Response>) {
        let shared = Arc::clone(&self.shared);
        let recorder = Arc::clone(&self.recorder);
        let open = Arc::clone(&self.open);
        open.lock().insert(overdue.invocation, Instant::now());
        let mut tasks = self.tasks.lock();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(erased(async move {
            if let Ok(response) = response.await {
                judge(&shared, &recorder, &overdue, &response);
            }
            open.lock().remove(&overdue.invocation);
        }));
    }

    /// Waits until each overdue request has its answer, or timed out `limit` ago.
    pub(crate) async fn wait(&self, limit: Duration) {
        while self.open.lock().values().any(|timed_out| timed_out.elapsed() < limit) {
            sleep(POLL).await;
        }
    }
}

impl Overdue {
    /// Records the late completion, unless it adds nothing or cannot be judged. `workload` is `None` once the drain or the
    /// final reads have begun. Returns false if an acknowledgement is left out.
    pub(crate) fn record(
        &self,
        mut completion: Completion,
        workload: Option<&mut dyn Sender>,
        recorder: &Recorder,
    ) -> io::Result<bool> {
        let Overdue { request, node, invocation } = self;
        let is_news = match &completion {
            Completion::Ok(..) => true,
            Completion::Fail(error) => !request.read_only || is_answer(&error.kind),
            Completion::Info(_) => false,
        };
        if !is_news {
            return Ok(true);
        }
        let has_learned = workload.is_some_and(|workload| workload.learn_late(request, &completion));
        if let Completion::Ok(result, _) = &mut completion {
            // The final reads must cover an acknowledged write, and the nodes may need time to get it.
            if !request.read_only && !has_learned {
                return Ok(false);
            }
            abridge(result);
        }
        if let Some(event) = late::observation(node, *invocation, completion.into_event(0, request.f, None)) {
            recorder.append(event)?;
        }
        Ok(true)
    }
}

fn judge(shared: &Shared, recorder: &Recorder, overdue: &Overdue, response: &Response) {
    let Overdue { request, node, .. } = overdue;
    let network = &shared.connections.network;
    let completion = judge_and_complain(network, node, request, response);
    shared.state.lock().served_late += u64::from(match &completion {
        Completion::Ok(..) => true,
        Completion::Fail(error) => is_answer(&error.kind),
        Completion::Info(_) => false,
    });
    // This is only the first part of a long read.
    if matches!(response, Response::Body(answer) if (request.more)(request, answer).is_some()) {
        return;
    }
    // With the lock, the workload cannot act on the answer before the history has it.
    let State { workload, is_closing, .. } = &mut *shared.state.lock();
    let learner: Option<&mut dyn Sender> = if *is_closing { None } else { Some(&mut **workload) };
    match overdue.record(completion, learner, recorder) {
        Ok(true) => {}
        Ok(false) => network.calls.count_unjudged(),
        // The recorder reports the error again when the phase ends.
        Err(error) => tracing::error!(%error, "a late answer is missing from the history"),
    }
}
