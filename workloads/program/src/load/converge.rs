//! Waits for objects whose nodes may differ for a while, before their final reads are recorded.

use super::completion::REFUSED;
use super::first_reads::holds_data;
use super::requests::Requests;
use crate::protocol::error_code::{NOT_SUPPORTED, name};
use crate::workload::Request;
use futures_util::future::join_all;
use harness::{Clients, Completion, Load};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::Duration;
use tokio::time::sleep;

/// Minimum time that nodes have to converge.
pub(crate) const SETTLE_LIMIT: Duration = Duration::from_secs(10);
const IF_IT_LAGS: &str = "if it only lags, raise --final-reads of the run, or `final-reads` in [time-limits]";
/// Time between two tries, at first and at most.
const TRY_EVERY: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// Waits until the nodes have converged, or the patience for `limit` is over.
///
/// Maelstrom instead waits for a fixed time, and sends no reads meanwhile. A node whose reads only become fresh by repetition
/// fails there.
pub(crate) async fn converge(clients: &Clients<Requests>, limit: Duration, is_maelstrom: bool) {
    let (load, nodes) = (&clients.load, clients.settings.nodes.len());
    if load.with_workload(|workload| workload.has_converged(&[])).is_none() {
        return;
    }
    if is_maelstrom && load.with_workload(|workload| workload.is_read_once()) {
        clients.settings.stop.run_until_cancelled(sleep(SETTLE_LIMIT)).await;
        return;
    }
    let reads = load.final_reads();
    let mut patience = clients.settings.waits.data(limit);
    // A node that alternates between known states makes no progress.
    let mut seen = BTreeSet::new();
    // A node that lags and fails one try would still lag in the final reads.
    let mut latest = BTreeMap::new();
    let mut pause = TRY_EVERY.0;
    loop {
        let all = join_all((0..nodes).map(|node| read(clients, node, &reads))).await;
        // Waiting does not help a process that ended by itself, or was written for another workload.
        let is_unable = |kind: &String| kind == REFUSED || *kind == name(NOT_SUPPORTED);
        let able = all.iter().filter(|result| !result.as_ref().is_err_and(is_unable)).count();
        for state in all.iter().enumerate().filter(|(_, result)| result.is_ok()) {
            if seen.insert(BuildHasherDefault::<DefaultHasher>::default().hash_one(state)) {
                patience.note_progress();
            }
        }
        latest.extend(all.iter().enumerate().filter_map(|(node, result)| Some((node, result.clone().ok()?))));
        let known: Vec<Vec<Value>> = latest.values().cloned().collect();
        let answers: Vec<Vec<Value>> = all.into_iter().flatten().collect();
        let converged = load.with_workload(|workload| workload.has_converged(&answers)) == Some(true);
        let done = converged && answers.len() == able;
        if done
            || able == 0
            || patience.is_over(load.with_workload(|workload| workload.would_accuse(&known)))
            || clients.settings.stop.run_until_cancelled(sleep(pause)).await.is_none()
        {
            return;
        }
        pause = (pause * 2).min(TRY_EVERY.1);
    }
}

/// Waits until every node shows the writes after healing, at a level that allows old reads. The level has no bound for their
/// age, so a node that stays behind is no anomaly, but its answers prove nothing. Returns a sentence about the first such node.
pub(crate) async fn read_back(clients: &Clients<Requests>, limit: Duration) -> Option<String> {
    let reads = clients.load.with_workload(|workload| workload.read_back());
    if reads.is_empty() {
        return None;
    }
    let mut patience = clients.settings.waits.data(limit);
    for (node, name) in clients.settings.nodes.iter().enumerate() {
        let mut pause = TRY_EVERY.0;
        let mut has_answered = false;
        loop {
            let answer = read(clients, node, &reads).await;
            has_answered |= answer.is_ok();
            match answer {
                Ok(found) if found.iter().all(holds_data) => break,
                Ok(_) if patience.is_over(true) => {
                    return Some(format!("{name} does not show all writes after healing; {IF_IT_LAGS}"));
                }
                Err(kind) if patience.is_over(has_answered) => {
                    return Some(format!(
                        "{name} did not answer the reads of the writes after healing: {kind}"
                    ));
                }
                Ok(_) | Err(_) => clients.settings.stop.run_until_cancelled(sleep(pause)).await?,
            }
            pause = (pause * 2).min(TRY_EVERY.1);
        }
        patience.note_progress();
    }
    compare_nodes(clients, limit).await
}

/// Waits until the nodes give the same answers to the final reads of transactions. A node may have the newest writes, and lack
/// older ones. Returns a sentence about the first difference that stays.
async fn compare_nodes(clients: &Clients<Requests>, limit: Duration) -> Option<String> {
    let names = &clients.settings.nodes;
    let mut patience = clients.settings.waits.data(limit);
    let mut processes: Vec<_> = (0..names.len()).map(|node| (node, clients.late_process(node))).collect();
    for request in clients.load.final_reads() {
        let mut pause = TRY_EVERY.0;
        while processes.len() > 1 {
            let asks =
                processes.iter_mut().map(|(_, process)| clients.load.ask(&request, &mut process.client));
            let mut completions = join_all(asks).await.into_iter();
            let mut answers = Vec::new();
            // The recorded final reads deal with a node that does not answer.
            processes.retain(|(node, _)| {
                let Some(Completion::Ok(Value::Array(steps), _)) = completions.next() else { return false };
                answers.push((&names[*node], steps));
                true
            });
            let differs = |(one, other): &(&Value, &Value)| {
                one != other && (holds_data(&one[2]) || holds_data(&other[2]))
            };
            let difference = answers.windows(2).find_map(|pair| {
                let (step, _) = pair[0].1.iter().zip(&pair[1].1).find(differs)?;
                Some(format!("{} and {} do not agree on key {} after healing", pair[0].0, pair[1].0, step[1]))
            });
            let Some(difference) = difference else { break };
            if patience.is_over(true) {
                return Some(format!("{difference}, so one of them lacks a write; {IF_IT_LAGS}"));
            }
            clients.settings.stop.run_until_cancelled(sleep(pause)).await?;
            pause = (pause * 2).min(TRY_EVERY.1);
        }
        patience.note_progress();
    }
    None
}

/// Sends reads to a node without recording them. Returns their results, or the kind of the first error.
async fn read(clients: &Clients<Requests>, node: usize, reads: &[Request]) -> Result<Vec<Value>, String> {
    let (mut process, mut results) = (clients.late_process(node), Vec::new());
    for read in reads {
        match clients.load.ask(read, &mut process.client).await {
            Completion::Ok(result, _) => results.push(result),
            Completion::Fail(error) | Completion::Info(error) => return Err(error.kind),
        }
    }
    Ok(results)
}
