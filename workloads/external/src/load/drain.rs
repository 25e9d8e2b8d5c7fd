//! Empties queues at the end of a run. An acknowledged element that has not come out then is lost.

use super::converge::{look, note_if_cut_short};
use super::requests::Requests;
use crate::protocol::error_code::refuses_release;
use evidence::gap::is_answer;
use harness::{Clients, Completion, Load};
use serde_json::Value;
use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Pause after an error.
const TRY_EVERY: Duration = Duration::from_millis(250);

/// Pause after an element that came out before, which bounds the history of a queue that never ends.
const REPEAT_PAUSE: Duration = Duration::from_millis(2);

pub(crate) const NOT_DRAINED: &str =
    "a queue could not be drained after the faults: `dequeue` kept failing, or never found it empty";

const NOT_RELEASED: &str = "a lock could not be freed after the faults: `release` kept failing";

const CONSUMER_IS_SILENT: &str = "a queue lacks elements after the faults, and a client that may have prefetched them did not answer `dequeue`";

/// Time between two rounds through all consumers.
const SWEEP_EVERY: Duration = Duration::from_secs(5);

/// Sends the closing requests of a model one by one, to the next node after an error. Returns why they did not end.
pub(crate) async fn close(clients: &Clients<Requests>, limit: Duration) -> io::Result<Option<&'static str>> {
    // Only the model knows whether it waits for missing data.
    let wait = clients.settings.waits.data(limit, &clients.settings.stop);
    // A drain grows with the load before it.
    let end =
        Instant::now() + 3 * wait.long_limit() + Duration::from_nanos(clients.settings.recorder.now_ns());
    let mut node = 0;
    let mut process = None;
    loop {
        let requests = clients.load.with_workload(|workload| workload.closing_requests());
        if requests.is_empty() {
            return Ok(None);
        }
        wait.show("the model's `drain` has not ended", end.saturating_duration_since(Instant::now()));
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
                    "the model's `drain` did not end; raise --final-reads of the run, or `final-reads` in [time-limits]",
                ));
            }
        }
    }
}

/// Takes elements until all have come out, or the wait for `limit` is over. The requests go to one node, and to the next
/// one after an error. If an element is still missing, they also go through every node and client. `sent` bounds the number
/// of elements. Returns why a queue ended neither complete nor empty.
pub(crate) async fn drain(
    clients: &Clients<Requests>,
    sent: u64,
    limit: Duration,
) -> io::Result<Option<&'static str>> {
    let (mut process, mut at) = (clients.late_process(0), 0);
    let (mut progress, mut taken) = (Instant::now(), BTreeSet::new());
    let new_wait = || clients.settings.waits.data(limit, &clients.settings.stop);
    let mut wait = new_wait();
    // Whether the checks miss elements, and the number of those that had come out when they were asked.
    let mut outlook: Option<(bool, usize)> = None;
    let mut swept: Option<Instant> = None;
    // The wait goes on, since the check would take the last empty answers for a loss.
    let mut has_silent_consumer = false;
    loop {
        let taken_before = taken.len();
        let requests = clients.load.with_workload(|workload| workload.drains());
        for request in &requests {
            loop {
                match clients.call(&mut process, request).await? {
                    Completion::Ok(Value::Null, _) if request.f == "release" => {
                        progress = Instant::now();
                        break;
                    }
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
                    return Ok(Some(if request.f == "release" { NOT_RELEASED } else { NOT_DRAINED }));
                }
            }
        }
        if lacks_elements(clients) && outlook.is_none_or(|(_, count)| count < taken.len()) {
            outlook = Some((look(clients, Vec::new()).await?.pending.is_some(), taken.len()));
        }
        let is_accusing = lacks_elements(clients) && outlook.is_some_and(|(lacks, _)| lacks);
        // Unanswered dequeues excuse missing elements, but these may lie at a node that has left the cluster.
        if swept.map_or(lacks_elements(clients), |at| is_accusing && at.elapsed() >= SWEEP_EVERY) {
            // An unanswered request would excuse the loss that it was meant to rule out.
            has_silent_consumer |= !sweep(clients, sent, &mut taken).await? && is_accusing;
            swept = Some(Instant::now());
        }
        // The elements are finite, so this progress needs no bound.
        if taken.len() > taken_before && taken.len() as u64 <= sent {
            wait = new_wait();
        }
        if clients.load.with_workload(|workload| workload.drains()).is_empty() {
            return Ok(None);
        }
        if !wait.goes_on("some elements have not come out", has_silent_consumer || is_accusing).await {
            let is_cut_short = lacks_elements(clients) && note_if_cut_short(clients, &wait)?;
            return Ok((has_silent_consumer && lacks_elements(clients) && !is_cut_short)
                .then_some(CONSUMER_IS_SILENT));
        }
        progress = Instant::now();
    }
}

fn lacks_elements(clients: &Clients<Requests>) -> bool {
    clients.load.with_workload(|workload| workload.drains()).iter().any(|request| request.f == "dequeue")
}

/// Empties the incomplete queues through each node and each earlier client, since consumers prefetch. Returns whether all
/// requests were answered.
async fn sweep(clients: &Clients<Requests>, sent: u64, taken: &mut BTreeSet<String>) -> io::Result<bool> {
    let consumers = clients.load.consumers();
    let unasked =
        (0..clients.settings.nodes.len()).filter(|node| consumers.iter().all(|(other, _)| other != node));
    let earlier = consumers.iter().map(|(node, client)| (*node, Some(*client)));
    let all: Vec<_> = earlier.chain(unasked.map(|node| (node, None))).collect();
    let mut silent = BTreeSet::new();
    for (node, client) in all {
        // The client's own process may have ended with a timeout, so the history gets a new one.
        let mut process = clients.late_process(node);
        if let Some(client) = client {
            process.client =
                clients.load.open(node, client, clients.settings.deadline.max(Requests::FINAL_DEADLINE));
        }
        for request in clients.load.with_workload(|workload| workload.drains()) {
            // A prefetched element may be a second copy. A consumer that repeats itself would never end.
            let mut own = BTreeSet::new();
            while !silent.contains(&node)
                && taken.len() as u64 <= sent
                && !clients.settings.stop.is_cancelled()
            {
                match clients.call(&mut process, &request).await? {
                    Completion::Ok(element, _) if !element.is_null() && own.insert(element.to_string()) => {
                        taken.insert(element.to_string());
                    }
                    Completion::Ok(..) | Completion::Fail(_) => break,
                    Completion::Info(_) => _ = silent.insert(node),
                }
            }
        }
    }
    Ok(silent.is_empty())
}
