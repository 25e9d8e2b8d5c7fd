//! The end of a run: after the faults are healed, every node is read once more.

use crate::{
    clients::{Clients, DEADLINE, Outcome, REFUSED},
    error_code::{NOT_SUPPORTED, name},
    workload::Request,
};
use serde_json::Value;
use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{task::JoinSet, time::sleep};

/// Time that nodes have to converge, or to serve again. It begins again with each progress, so that slow nodes on a busy
/// machine do not look like broken ones...
pub(crate) const SETTLE_LIMIT: Duration = Duration::from_secs(10);
/// ...up to this time for all.
const SETTLE_LIMIT_ALL: Duration = Duration::from_secs(30);
/// Time between two tries, at first and at most.
const TRY_EVERY: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// Time limit of each read. A node may still work through the load.
pub(crate) const READ_LIMIT: Duration = Duration::from_secs(5);

/// Waits until the nodes have converged, or serve again, and reads them. Returns the nodes that did not answer although
/// the verdict depends on them.
pub(crate) async fn read_all(clients: &Arc<Clients>, nodes: &[String]) -> io::Result<Vec<String>> {
    let reads = Arc::new(clients.with_workload(|workload| workload.final_reads()));
    if reads.is_empty() {
        return Ok(Vec::new());
    }
    let converges = settle(clients, nodes, &reads).await;
    let read = |node: String| {
        let (clients, reads) = (Arc::clone(clients), Arc::clone(&reads));
        async move {
            let (mut process, mut silent) = (clients.new_process(), false);
            for read in reads.iter() {
                let outcome = clients.call(&mut process, &node, read, READ_LIMIT).await?;
                silent |= !matches!(outcome, Outcome::Ok(_));
                // A node that hangs would hold up the run with every read.
                if matches!(outcome, Outcome::Fail(error) if error.kind == DEADLINE) {
                    break;
                }
            }
            Ok((silent && converges).then_some(node))
        }
    };
    let all: io::Result<Vec<Option<String>>> = on_all(nodes, read).await.into_iter().collect();
    Ok(all?.into_iter().flatten().collect())
}

/// Waits until the nodes have converged. If nodes must never differ, waits until one serves again and none hangs. Returns whether they may
/// differ for a while.
async fn settle(clients: &Arc<Clients>, nodes: &[String], reads: &Arc<Vec<Request>>) -> bool {
    let process = clients.new_process();
    let read = |node: String| {
        let (clients, reads) = (Arc::clone(clients), Arc::clone(reads));
        async move {
            let mut results = Vec::new();
            for read in reads.iter() {
                match clients.ask(process, &node, read, READ_LIMIT).await {
                    Outcome::Ok(result) => results.push(result),
                    Outcome::Fail(error) | Outcome::Info(error) => return Err(error.kind),
                }
            }
            Ok(results)
        }
    };
    let begun = Instant::now();
    let (mut progress, mut last, mut pause) = (begun, Vec::new(), TRY_EVERY.0);
    loop {
        let all: Vec<Result<Vec<Value>, String>> = on_all(nodes, read).await;
        let failed = |kind: &str| {
            all.iter().filter(|result| result.as_ref().is_err_and(|found| found == kind)).count()
        };
        // Waiting does not help a process that ended by itself, or was written for another workload.
        let able = nodes.len() - failed(REFUSED) - failed(&name(NOT_SUPPORTED));
        let hang = failed(DEADLINE) > 0;
        let answers: Vec<Vec<Value>> = all.into_iter().flatten().collect();
        let converged = clients.with_workload(|workload| workload.has_converged(&answers));
        let done = match converged {
            Some(converged) => converged && answers.len() == able,
            None => !answers.is_empty() && !hang,
        };
        if answers != last {
            (progress, last) = (Instant::now(), answers);
        }
        if done || able == 0 || progress.elapsed() >= SETTLE_LIMIT || begun.elapsed() >= SETTLE_LIMIT_ALL {
            return converged.is_some();
        }
        sleep(pause).await;
        pause = (pause * 2).min(TRY_EVERY.1);
    }
}

/// Does something with all nodes at once. The results have the order of the nodes.
async fn on_all<T, F>(nodes: &[String], act: impl Fn(String) -> F) -> Vec<T>
where
    T: Send + 'static,
    F: Future<Output = T> + Send + 'static,
{
    let mut tasks = JoinSet::new();
    for (at, node) in nodes.iter().enumerate() {
        let result = act(node.clone());
        tasks.spawn(async move { (at, result.await) });
    }
    let mut results = tasks.join_all().await;
    results.sort_unstable_by_key(|(at, _)| *at);
    results.into_iter().map(|(_, result)| result).collect()
}
