//! Clients: each sends one request at a time and records it.

use crate::{
    calls::Response,
    complaint::ComplaintKind,
    error_code::{KEY_DOES_NOT_EXIST, NOT_SUPPORTED, is_definite, name},
    message::Body,
    network::{HARNESS, Network},
    record::ShownRecorder,
    workload::{Request, Workload},
};
use checker::history::event::{OpError, What};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;
use std::{
    io,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};
use tokio::time::{sleep, sleep_until};

/// Kind of the error of a request without an answer.
pub(crate) const DEADLINE: &str = "deadline";
/// Kind of the error of a request to a process that does not run.
pub(crate) const REFUSED: &str = "refused";
/// Pause of a client whose node does not run. Meanwhile, clients of other nodes send what is due.
const REFUSED_PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of requests for one read.
const PARTS_MAX: usize = 10_000;

/// Everything that the clients of a run share.
pub(crate) struct Clients {
    pub(crate) network: Arc<Network>,
    pub(crate) recorder: Arc<ShownRecorder>,
    /// The workload, and the random numbers for it.
    workload: Mutex<(Box<dyn Workload>, ChaCha8Rng)>,
    /// Time limit of each request.
    deadline: Duration,
    /// Number of processes in the history.
    processes: AtomicU64,
}

/// When requests are due during the load.
pub(crate) struct Schedule {
    pub(crate) begins: Instant,
    pub(crate) ends: Instant,
    pub(crate) rate_per_s: u64,
    /// Number of requests that clients took.
    pub(crate) taken: AtomicU64,
}

impl Schedule {
    /// Ends the load early.
    pub(crate) fn stop(&self) {
        // No request with this number is due before the end.
        self.taken.store(u64::MAX / 2, Relaxed);
    }

    fn due(&self, number: u64) -> Instant {
        let ns = u128::from(number) * 1_000_000_000 / u128::from(self.rate_per_s.max(1));
        self.begins + Duration::from_nanos(u64::try_from(ns).unwrap_or(u64::MAX))
    }
}

/// How a request ended.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Outcome {
    Ok(Value),
    /// It certainly had no effect.
    Fail(OpError),
    /// It may have an effect.
    Info(OpError),
}

impl Clients {
    pub(crate) fn new(
        network: Arc<Network>,
        recorder: Arc<ShownRecorder>,
        workload: Box<dyn Workload>,
        rng: ChaCha8Rng,
        deadline: Duration,
    ) -> Clients {
        let workload = Mutex::new((workload, rng));
        Clients { network, recorder, workload, deadline, processes: AtomicU64::new(0) }
    }

    fn lock(&self) -> MutexGuard<'_, (Box<dyn Workload>, ChaCha8Rng)> {
        self.workload.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls a function with the workload.
    pub(crate) fn with_workload<T>(&self, look: impl FnOnce(&dyn Workload) -> T) -> T {
        look(&*self.lock().0)
    }

    /// Returns a number for a new process.
    pub(crate) fn new_process(&self) -> u64 {
        self.processes.fetch_add(1, Relaxed)
    }

    /// Sends requests to a node as they are due, until the load ends. Returns how many were sent.
    pub(crate) async fn load(&self, node: &str, schedule: &Schedule) -> io::Result<u64> {
        let mut process = self.new_process();
        let mut sent = 0;
        loop {
            let due = schedule.due(schedule.taken.fetch_add(1, Relaxed));
            if due >= schedule.ends || Instant::now() >= schedule.ends {
                return Ok(sent);
            }
            sleep_until(due.into()).await;
            let request = {
                let (workload, rng) = &mut *self.lock();
                workload.next(rng)
            };
            sent += 1;
            let outcome = self.issue(&mut process, node, &request, self.deadline).await?;
            if matches!(outcome, Outcome::Fail(error) if error.kind == REFUSED) {
                sleep(REFUSED_PAUSE).await;
            }
        }
    }

    /// Sends a request, records it, and passes its outcome to the workload.
    pub(crate) async fn issue(
        &self,
        process: &mut u64,
        node: &str,
        request: &Request,
        limit: Duration,
    ) -> io::Result<Outcome> {
        let outcome = self.call(process, node, request, limit).await?;
        let workload = &mut self.lock().0;
        match &outcome {
            Outcome::Ok(result) => workload.on_ok(request, result),
            Outcome::Fail(error) => workload.on_fail(request, error),
            Outcome::Info(_) => workload.on_info(request),
        }
        Ok(outcome)
    }

    /// Sends a request and records it. A process whose request has an unknown outcome is replaced.
    pub(crate) async fn call(
        &self,
        process: &mut u64,
        node: &str,
        request: &Request,
        limit: Duration,
    ) -> io::Result<Outcome> {
        let (p, f, key) = (*process, request.f.to_owned(), request.key.clone());
        self.recorder.append(What::Invoke {
            p,
            node: Some(node.to_owned()),
            f: f.clone(),
            key: key.clone(),
            value: request.value.clone().into(),
        })?;
        let outcome = self.ask(p, node, request, limit).await;
        self.recorder.append(match outcome.clone() {
            Outcome::Ok(value) => What::Ok { p, f, key, value: value.into(), rev: None },
            Outcome::Fail(error) => What::Fail { p, f, key, error },
            Outcome::Info(error) => What::Info { p, f, key, error },
        })?;
        if let Outcome::Info(_) = outcome {
            *process = self.new_process();
        }
        Ok(outcome)
    }

    /// Sends a request without recording it, and the further ones that a long read needs.
    pub(crate) async fn ask(&self, process: u64, node: &str, request: &Request, limit: Duration) -> Outcome {
        let (mut request, mut all) = (request.clone(), Vec::new());
        for _ in 0..PARTS_MAX {
            let response = self.network.ask(HARNESS + 1 + process, node, &request.body, limit).await;
            let (outcome, complaint) = judge(&request, response.as_ref());
            let Some(Response::Body(answer)) = response else { return outcome };
            let next = (request.more)(&request, &answer);
            if let Some(kind) = complaint {
                let asked = request.body.get("type").and_then(Value::as_str).unwrap_or_default();
                let text = format!("`{asked}` was answered by {}", Value::from(answer));
                self.network.complaints.add(node, kind, None, &text);
            }
            match (outcome, next) {
                (Outcome::Ok(Value::Array(part)), Some(next)) => {
                    all.extend(part);
                    request.body = next;
                }
                (Outcome::Ok(Value::Array(part)), None) if !all.is_empty() => {
                    all.extend(part);
                    return Outcome::Ok(all.into());
                }
                (outcome, _) => return outcome,
            }
        }
        let text = format!("a read did not end after {PARTS_MAX} requests");
        self.network.complaints.add(node, ComplaintKind::WrongAnswer, None, &text);
        Outcome::Fail(OpError { kind: "malformed".to_owned(), text })
    }
}

/// Decides what a response proves, and whether the node is to blame.
fn judge(request: &Request, response: Option<&Response>) -> (Outcome, Option<ComplaintKind>) {
    let error = |kind: &str, text: &str| OpError { kind: kind.to_owned(), text: text.to_owned() };
    // A read without an answer changed nothing.
    let open = |error| if request.read_only { Outcome::Fail(error) } else { Outcome::Info(error) };
    let answer = match response {
        None => return (open(error(DEADLINE, "")), None),
        Some(Response::Refused) => {
            return (Outcome::Fail(error(REFUSED, "the node's process does not run")), None);
        }
        Some(Response::Body(answer)) => answer,
    };
    let kind = answer.get("type").and_then(Value::as_str).unwrap_or_default();
    let asked = request.body.get("type").and_then(Value::as_str).unwrap_or_default();
    if kind == "error" {
        return refused(request, answer, open);
    }
    let result =
        (kind.strip_suffix("_ok") == Some(asked)).then(|| (request.result)(request, answer)).flatten();
    match result {
        Some(result) => (Outcome::Ok(result), None),
        None => (open(error("malformed", "")), Some(ComplaintKind::WrongAnswer)),
    }
}

fn refused(
    request: &Request,
    answer: &Body,
    open: impl Fn(OpError) -> Outcome,
) -> (Outcome, Option<ComplaintKind>) {
    let text = answer.get("text").and_then(Value::as_str).unwrap_or_default().to_owned();
    let Some(code) = answer.get("code").and_then(Value::as_i64) else {
        return (open(OpError { kind: "malformed".to_owned(), text }), Some(ComplaintKind::WrongAnswer));
    };
    // A store that says that a key does not exist has read it.
    if code == KEY_DOES_NOT_EXIST && request.read_only && request.key.is_some() {
        return (Outcome::Ok(Value::Null), None);
    }
    let error = OpError { kind: name(code), text };
    let complaint = (code == NOT_SUPPORTED).then_some(ComplaintKind::NotSupported);
    (if is_definite(code) { Outcome::Fail(error) } else { open(error) }, complaint)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{message::body, workload::WorkloadName};
    use rand::SeedableRng;
    use serde_json::json;

    #[test]
    fn only_definite_errors_prove_that_a_write_had_no_effect() {
        let mut rng = ChaCha8Rng::seed_from_u64(3);
        let mut workload = WorkloadName::LinKv.create(&Default::default());
        let mut next = |f: &str| loop {
            let request = workload.next(&mut rng);
            if request.f == f {
                return request;
            }
        };
        let (read, write) = (next("read"), next("write"));
        let judged = |request: &Request, answer: Option<Value>| {
            let response = answer.map(|answer| Response::Body(body(answer)));
            let (outcome, complaint) = judge(request, response.as_ref());
            let outcome = match outcome {
                Outcome::Ok(value) => format!("ok {value}"),
                Outcome::Fail(error) => format!("fail {}", error.kind),
                Outcome::Info(error) => format!("info {}", error.kind),
            };
            (outcome, complaint)
        };
        for (request, answer, outcome, complaint) in [
            (&write, None, "info deadline", None),
            (&read, None, "fail deadline", None),
            (&write, Some(json!({ "type": "error", "code": 11 })), "fail unavailable", None),
            (&write, Some(json!({ "type": "error", "code": 13 })), "info crash", None),
            (&write, Some(json!({ "type": "error", "code": 1500 })), "info code_1500", None),
            (
                &write,
                Some(json!({ "type": "error", "code": 10 })),
                "fail not_supported",
                Some(ComplaintKind::NotSupported),
            ),
            (&write, Some(json!({ "type": "error" })), "info malformed", Some(ComplaintKind::WrongAnswer)),
            (&write, Some(json!({ "type": "read_ok" })), "info malformed", Some(ComplaintKind::WrongAnswer)),
            (&write, Some(json!({ "type": "write_ok" })), "ok null", None),
            (&read, Some(json!({ "type": "error", "code": 20 })), "ok null", None),
            (&read, Some(json!({ "type": "read_ok", "value": 5 })), "ok 5", None),
            (&read, Some(json!({ "type": "read_ok" })), "fail malformed", Some(ComplaintKind::WrongAnswer)),
        ] {
            assert_eq!(judged(request, answer.clone()), (outcome.to_owned(), complaint), "{answer:?}");
        }
    }
}
