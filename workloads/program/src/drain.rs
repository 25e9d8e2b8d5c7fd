//! Empties queues at the end of a run. An acknowledged element that has not come out then is lost.

use crate::error_code::refuses_release;
use crate::requests::Requests;
use harness::{Clients, Completion, is_answer};
use serde_json::Value;
use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Pause before queues that lack elements are asked again.
const TRY_EVERY: Duration = Duration::from_millis(250);

/// Pause after an element that came out before, which bounds the history of a queue that never ends.
const REPEAT_PAUSE: Duration = Duration::from_millis(2);

pub(crate) const NOT_DRAINED: &str =
    "a queue could not be drained after the faults: `dequeue` kept failing, or never found it empty";

/// Sends the closing requests of a model one by one, to the next node after an error. Returns why they did not end.
pub(crate) async fn close(clients: &Clients<Requests>, limit: Duration) -> io::Result<Option<&'static str>> {
    // A drain grows with the load before it.
    let end = Instant::now() + 3 * limit + Duration::from_nanos(clients.settings.recorder.now_ns());
    let mut node = 0;
    let mut process = None;
    loop {
        let requests = clients.load.with_workload(|workload| workload.closing_requests());
        if requests.is_empty() {
            return Ok(None);
        }
        for request in &requests {
            match clients.call(process.get_or_insert_with(|| clients.late_process(node)), request).await? {
                Completion::Ok(..) => {}
                Completion::Fail(error) if is_answer(&error.kind) => {}
                Completion::Fail(_) | Completion::Info(_) => {
                    node = (node + 1) % clients.settings.nodes.len();
                    process = None;
                    sleep(TRY_EVERY).await;
                }
            }
            if Instant::now() >= end || clients.settings.stop.is_cancelled() {
                return Ok(Some(
                    "the model's `drain` did not end; `final-reads` in [time-limits] gives it more time",
                ));
            }
        }
    }
}

/// Takes elements until all have come out, or no new one has for `limit`. The requests go to one node, and to the next one
/// after an error. `sent` is the number of requests of the load. Returns why a queue ended neither complete nor empty.
pub(crate) async fn drain(
    clients: &Clients<Requests>,
    sent: u64,
    limit: Duration,
) -> io::Result<Option<&'static str>> {
    let (mut process, mut at) = (clients.late_process(0), 0);
    let (mut progress, mut taken) = (Instant::now(), BTreeSet::new());
    loop {
        let requests = clients.load.with_workload(|workload| workload.drains());
        for request in &requests {
            loop {
                match clients.call(&mut process, request).await? {
                    Completion::Ok(Value::Null, _) => break,
                    // The check judges a refused release of a lock.
                    Completion::Fail(error) if request.f == "release" && refuses_release(&error.kind) => {
                        break;
                    }
                    Completion::Ok(element, _) => {
                        // A queue that repeats or invents elements makes no progress.
                        if taken.insert(element.to_string()) && taken.len() as u64 <= sent {
                            progress = Instant::now();
                        } else {
                            sleep(REPEAT_PAUSE).await;
                        }
                    }
                    Completion::Fail(_) | Completion::Info(_) => {
                        at = (at + 1) % clients.settings.nodes.len();
                        process = clients.late_process(at);
                        sleep(TRY_EVERY).await;
                    }
                }
                if progress.elapsed() >= 2 * limit || clients.settings.stop.is_cancelled() {
                    return Ok(Some(NOT_DRAINED));
                }
            }
        }
        if requests.is_empty() || progress.elapsed() >= limit {
            return Ok(None);
        }
        sleep(TRY_EVERY).await;
    }
}
