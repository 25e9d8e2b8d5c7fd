//! Waits until the workload's own checks would accept the final reads, if its nodes may differ for a while.
//!
//! The rehearsals are not recorded, since the checks take every read of a whole log or of a bank for a final one.

use super::completion::REFUSED;
use super::requests::Requests;
use crate::protocol::error_code::{NOT_SUPPORTED, name};
use crate::workload::Request;
use checker::Cancel;
use checker::history::event::What;
use checker::outlook::{self, Outlook};
use futures_util::future::join_all;
use harness::{Clients, Completion, Invocation, Load, Wait};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// Minimum time that nodes have to converge.
pub(crate) const SETTLE_LIMIT: Duration = Duration::from_secs(10);
/// A node may pass each read to another replica, so one good rehearsal can be luck. It must be confirmed this number of times, or for this time.
const CONFIRMATIONS: u32 = 8;
const CONFIRMATION_TIME: Duration = Duration::from_secs(2);
const IF_IT_LAGS: &str =
    "if a node only lags, raise --final-reads of the run, or `final-reads` in [time-limits]";

/// Rehearses the final reads until waiting cannot improve their verdict. Returns a doubt, if the nodes never caught up and
/// that is no anomaly.
pub(crate) async fn converge(clients: &Clients<Requests>, limit: Duration) -> io::Result<Option<String>> {
    let Clients { load, settings, .. } = clients;
    let reads = load.final_reads();
    let mut wait = settings.waits.data(limit, &settings.stop);
    // A node that alternates between known states makes no progress.
    let mut seen = BTreeSet::new();
    // A node that lags and fails one try would still lag in the final reads.
    let mut latest = BTreeMap::new();
    let mut outlook = Outlook::default();
    // The number of consecutive good rehearsals, and the end of the first.
    let mut streak: Option<(u32, Instant)> = None;
    loop {
        let mut silent = Vec::new();
        let mut has_changed = false;
        let rehearsal = join_all((0..settings.nodes.len()).map(|node| read(clients, node, &reads)));
        let Some(all) = settings.stop.run_until_cancelled(rehearsal).await else {
            return note_if_cut_short(clients, &wait).map(|_| None);
        };
        for (node, result) in all.into_iter().enumerate() {
            match result {
                Ok(answers) if latest.get(&node) == Some(&answers) => {}
                Ok(answers) => {
                    if seen.insert(BuildHasherDefault::<DefaultHasher>::default().hash_one((node, &answers)))
                    {
                        wait.note_progress();
                    }
                    latest.insert(node, answers);
                    has_changed = true;
                }
                // Waiting does not help a process that ended by itself, or was written for another workload.
                Err(kind) if kind == REFUSED || kind == name(NOT_SUPPORTED) => {}
                Err(_) if clients.has_sole_server() => _ = latest.remove(&node),
                Err(_) => silent.push(&settings.nodes[node]),
            }
        }
        if has_changed {
            outlook = look(clients, events(clients, &reads, &latest)).await?;
        }
        let lag = lag(&settings.nodes, &latest, outlook.lacks_writes);
        let doubt = outlook.doubt.as_ref().and(lag.as_ref());
        let lack = match (outlook.pending.is_some() || doubt.is_some(), silent.first()) {
            (true, _) => lag.as_deref().unwrap_or("the nodes agree, but not with the writes").to_owned(),
            (false, Some(node)) => format!("{node} does not answer the final reads"),
            (false, None) if latest.is_empty() && clients.has_sole_server() => "no node serves".to_owned(),
            (false, None) if outlook.proved.is_none() => {
                let (count, since) = streak.get_or_insert((0, Instant::now()));
                *count += 1;
                if *count > CONFIRMATIONS
                    || since.elapsed() >= CONFIRMATION_TIME
                    || !load.guarantee().may_lag()
                {
                    return Ok(None);
                }
                continue;
            }
            // The recorded reads may not show the anomaly again.
            (false, None) => return note_if_cut_short(clients, &wait).map(|_| None),
        };
        streak = None;
        let would_accuse = outlook.pending.is_some() || doubt.is_some() && load.guarantee().may_lag();
        if !wait.goes_on(&lack, would_accuse).await {
            let is_open = note_if_cut_short(clients, &wait)? || outlook.pending.is_some();
            return Ok(if is_open { None } else { doubt.map(|doubt| format!("{doubt}; {IF_IT_LAGS}")) });
        }
    }
}

/// Describes the lag. The checks' own sentence names reads that are not in the history.
fn lag(nodes: &[String], answers: &BTreeMap<usize, Vec<Value>>, lacks_writes: bool) -> Option<String> {
    let mut neighbours = answers.iter().zip(answers.iter().skip(1));
    match neighbours.find(|((_, one), (_, other))| one != other) {
        Some(((one, _), (other, _))) => {
            Some(format!("{} and {} do not agree after healing", nodes[*one], nodes[*other]))
        }
        None => lacks_writes.then(|| "the nodes do not show all writes after healing".to_owned()),
    }
}

/// Checks the history so far, with `more` at its end. An anomaly that needs no wait ends all waits.
pub(crate) async fn look(clients: &Clients<Requests>, more: Vec<What>) -> io::Result<Outlook> {
    let guarantee = clients.load.guarantee();
    let recorder = Arc::clone(&clients.settings.recorder);
    let cancel = Cancel::default();
    let mut check = spawn_blocking({
        let cancel = cancel.clone();
        move || outlook::of_recorded(&recorder, guarantee.workload, more, &cancel)
    });
    let Some(checked) = clients.settings.stop.run_until_cancelled(&mut check).await else {
        cancel.cancel();
        // The reads of a stopped run may be those of lagging nodes.
        return Ok(Outlook { pending: Some(String::new()), ..Outlook::default() });
    };
    let mut outlook = checked?;
    outlook.proved.take_if(|_| !guarantee.decides);
    outlook.proved.iter().for_each(|anomaly| clients.settings.waits.prove(anomaly.clone()));
    Ok(outlook)
}

/// Tells the checks if the run has ended a wait before its time, and returns whether it has.
pub(crate) fn note_if_cut_short(clients: &Clients<Requests>, wait: &Wait) -> io::Result<bool> {
    let Clients { settings, .. } = clients;
    if wait.is_cut_short() {
        let anomaly = settings.waits.proved().map(|anomaly| format!("it had seen an anomaly: {anomaly}"));
        let reason = anomaly.as_deref().unwrap_or("it was stopped");
        settings.recorder.append(outlook::cut_short(&settings.nodes[0], reason))?;
    }
    Ok(wait.is_cut_short())
}

/// The rehearsed reads of each node, as the history would have them.
fn events(
    clients: &Clients<Requests>,
    reads: &[Request],
    answers: &BTreeMap<usize, Vec<Value>>,
) -> Vec<What> {
    // Above the processes of all workloads and benchmarks.
    const FIRST_PROCESS: u64 = 1 << 36;
    let mut events = Vec::new();
    for (node, answers) in answers {
        let p = FIRST_PROCESS + *node as u64;
        for (read, answer) in reads.iter().zip(answers) {
            let Invocation { f, key, value } = Requests::invocation(read);
            let node = Some(clients.settings.nodes[*node].clone());
            events.push(What::Invoke { p, node, f: f.to_owned(), key: key.clone(), value: value.into() });
            events.push(Completion::Ok(answer.clone(), None).into_event(p, f, key));
        }
    }
    events
}

/// Sends reads to a node without recording them. Returns their results, or the kind of the first error.
async fn read(clients: &Clients<Requests>, node: usize, reads: &[Request]) -> Result<Vec<Value>, String> {
    let (mut process, mut results) = (clients.late_process(node), Vec::new());
    for read in reads {
        match clients.load.execute(read, &mut process.client).await {
            Completion::Ok(result, _) => results.push(result),
            Completion::Fail(error) | Completion::Info(error) => return Err(error.kind),
        }
    }
    Ok(results)
}
