//! Empties queues at the end of a run. An acknowledged element that has not come out then is lost.

use crate::{
    clients::{Clients, Outcome},
    error_code::{PRECONDITION_FAILED, name},
    final_reads::{READ_LIMIT, SETTLE_LIMIT},
};
use serde_json::Value;
use std::{
    collections::BTreeSet,
    io,
    time::{Duration, Instant},
};
use tokio::time::sleep;

/// Pause before queues that lack elements are asked again.
const TRY_EVERY: Duration = Duration::from_millis(250);

/// Pause after an element that came out before, which bounds the history of a queue that never ends.
const REPEAT_PAUSE: Duration = Duration::from_millis(2);

/// Takes elements until all have come out, or no new one has for [`SETTLE_LIMIT`]. The requests go to one node, and to the
/// next one after an error. `sent` is the number of requests of the load. Returns whether each queue ended
/// complete or empty.
pub(crate) async fn drain(clients: &Clients, nodes: &[String], sent: u64) -> io::Result<bool> {
    let (mut process, mut at) = (clients.new_process(), 0);
    let (mut progress, mut taken) = (Instant::now(), BTreeSet::new());
    loop {
        let requests = clients.with_workload(|workload| workload.drains());
        for request in &requests {
            loop {
                match clients.issue(&mut process, &nodes[at], request, READ_LIMIT).await? {
                    Outcome::Ok(Value::Null) => break,
                    // The check judges a refused release of a lock.
                    Outcome::Fail(error)
                        if request.f == "release" && error.kind == name(PRECONDITION_FAILED) =>
                    {
                        break;
                    }
                    Outcome::Ok(element) => {
                        // A queue that repeats or invents elements makes no progress.
                        if taken.insert(element.to_string()) && taken.len() as u64 <= sent {
                            progress = Instant::now();
                        } else {
                            sleep(REPEAT_PAUSE).await;
                        }
                    }
                    Outcome::Fail(_) | Outcome::Info(_) => {
                        at = (at + 1) % nodes.len();
                        sleep(TRY_EVERY).await;
                    }
                }
                if progress.elapsed() >= 2 * SETTLE_LIMIT {
                    return Ok(false);
                }
            }
        }
        if requests.is_empty() || progress.elapsed() >= SETTLE_LIMIT {
            return Ok(true);
        }
        sleep(TRY_EVERY).await;
    }
}
