//! Processes are killed with SIGKILL, and restart with their existing data.
//!
//! Data that a process had not yet written to a file is lost. Data that was written but not synced survives, because
//! the kernel keeps running. Peers see connection resets at once. This only requires that we own the processes.
//!
//! Proof: the kernel reports how each process ended, and its client port refuses connections. Undone when each node
//! answers itself again.

use super::recovery::note_end;
use crate::backoff::Backoff;
use crate::faults::injection::{Active, FaultError, NodeFault, Scene, Started, Undoing, merged};
use crate::faults::{Detachment, Family};
use crate::task::erased;
use crate::testbed::{Port, Testbed, last_lines};
use crate::{Ended, NodeIndex, ProcessState};
use futures_util::future::join_all;
use serde_json::{Map, Value, json};
use std::sync::Arc;
use std::time::{Duration, Instant as Clock};
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Time limit until the port of an ended process refuses connections. This takes one packet in each direction, on a
/// busy machine.
const REFUSE_TIMEOUT: Duration = Duration::from_secs(3);

/// Time limit for a server that survived a fault to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Time between the first questions whether a server answers.
const ANSWER_POLL: Duration = Duration::from_millis(20);

/// Time for which a restart waits for an answer while other faults are active, or after Ctrl-C: for a store with an operator's API, which
/// answers only with a quorum, and for others, which may need that long on a busy machine to read their files.
const BESIDE_TIMEOUTS: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(3)];

#[derive(Debug)]
pub(crate) struct Killed(pub(crate) Vec<NodeIndex>);

impl Active for Killed {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(revive_all(scene, &self.0))
    }
}

pub(crate) struct Kill;

impl NodeFault for Kill {
    async fn start(scene: &Scene, nodes: Vec<NodeIndex>) -> Result<Started, FaultError> {
        let proof = start(&scene.testbed, &nodes).await;
        Ok((Box::new(Killed(nodes)), proof))
    }
}

/// Kills the processes of `nodes`, and proves it.
pub(crate) async fn start(testbed: &Testbed, nodes: &[NodeIndex]) -> Result<Value, FaultError> {
    // At the same time, so that the remaining ones have little time to react.
    let ends = join_all(nodes.iter().map(|&node| testbed.kill(node))).await;
    let mut proof = Map::new();
    for (&node, end) in nodes.iter().zip(ends) {
        let end = end?
            .ok_or_else(|| FaultError::NotProved(format!("{node} did not run when it was to be killed")))?;
        proof.insert(node.to_string(), prove_end(testbed, node, &end).await?);
    }
    Ok(Value::Object(proof))
}

/// Proves that a process that has ended serves no more requests.
pub(crate) async fn prove_end(testbed: &Testbed, node: NodeIndex, end: &Ended) -> Result<Value, FaultError> {
    let start = Instant::now();
    let mut proof = json!({"pid": end.pid, "ended": end.status});
    // If clients are blocked from a node, its refusals do not arrive either.
    while !testbed.unreachable().await.contains(&node) {
        match testbed.knock(node).await {
            // A program has no port.
            Port::Refuses if testbed.hosts().traffic().is_some() => {}
            Port::Refuses => proof["port"] = "refuses".into(),
            Port::Gone => proof["port"] = "gone with its container".into(),
            Port::Unknown => {}
            Port::Accepts | Port::Silent if start.elapsed() <= REFUSE_TIMEOUT => continue,
            Port::Accepts | Port::Silent => {
                let status = &end.status;
                return Err(FaultError::NotProved(format!("{node}'s port does not refuse, after {status}")));
            }
        }
        break;
    }
    Ok(proof)
}

/// Starts the servers of a detached operation, and leaves them to the faults of the next steps until those are healed.
pub(crate) async fn expose_start(
    testbed: &Testbed,
    nodes: &[NodeIndex],
    detachment: &Detachment,
) -> Result<(), FaultError> {
    if detachment.is_detached() {
        for &node in nodes {
            testbed.start_node(node).await?;
        }
        if let [node] = nodes {
            detachment.begin_on(*node);
        }
        detachment.await_healing().await;
    }
    Ok(())
}

/// Restarts the processes, and waits until each node answers itself. While other faults are `active`, it is enough that
/// a process runs, because etcd answers nothing before it finds a quorum.
pub(crate) async fn revive_all(scene: &Scene, nodes: &[NodeIndex]) -> Result<Value, FaultError> {
    let mut starts = JoinSet::new();
    for &node in nodes {
        let testbed = Arc::clone(&scene.testbed);
        let others_active = Arc::clone(&scene.others_active);
        let family = scene.family;
        starts.spawn(erased(
            async move { (node, revive_after(family, &testbed, node, &*others_active).await) },
        ));
    }
    let (mut proof, mut failures, mut ended) = (Map::new(), Vec::new(), Vec::new());
    for (node, outcome) in starts.join_all().await {
        match outcome {
            Ok(revived) => drop(proof.insert(node.to_string(), revived)),
            Err(FaultError::NotUndone(why)) => failures.push(why),
            Err(FaultError::EndedAtStart(nodes, why)) => {
                ended.extend(nodes);
                failures.push(why);
            }
            Err(error) => return Err(error),
        }
    }
    failures.sort();
    if failures.is_empty() {
        Ok(Value::Object(proof))
    } else if ended.is_empty() {
        Err(FaultError::NotUndone(failures.join("; ")))
    } else {
        Err(FaultError::EndedAtStart(ended, failures.join("; ")))
    }
}

/// Waits until a node answers whose process may have ended or hung because of a fault. A process that neither ends nor
/// answers is also restarted.
pub(crate) async fn revive_or_restart(scene: &Scene, node: NodeIndex) -> Result<Value, FaultError> {
    let (testbed, start) = (&scene.testbed, Clock::now());
    let backoff = Backoff::new(ANSWER_POLL);
    while matches!(testbed.state(node).await, ProcessState::Running { .. })
        && testbed.answers(node).await.is_err()
    {
        if start.elapsed() > ANSWER_TIMEOUT {
            testbed.kill(node).await?;
        }
        backoff.pause().await;
    }
    revive_after(scene.family, testbed, node, &*scene.others_active).await
}

/// Like [`revive`]. A server that refuses what a fault of its disk has left gets the store's repair, if there is one.
async fn revive_after(
    family: Family,
    testbed: &Testbed,
    node: NodeIndex,
    others_active: &(dyn Fn() -> bool + Send + Sync),
) -> Result<Value, FaultError> {
    let database = testbed.database();
    if family != Family::Disk || !database.can_repair() {
        return revive(testbed, node, others_active).await;
    }
    let start = Instant::now();
    let mut proof = json!({});
    let doubtful = testbed.start_doubtful(node).await?;
    let backoff = Backoff::new(ANSWER_POLL);
    while testbed.answers(node).await.is_err()
        && !others_active()
        && !testbed.is_interrupted()
        && start.elapsed() < database.limits().start
    {
        let end = testbed.expected_end(node).await;
        if testbed.is_superseded(&doubtful) {
            break;
        }
        if let Some(end) = end {
            let log = last_lines(&testbed.log_tail(node));
            let output =
                database.repair(testbed.node(node)).await.transpose().map_err(FaultError::NotUndone)?;
            testbed.sync_disk(node).await?;
            proof = json!({"repaired": output.as_deref().map(last_lines)});
            if !note_end(&mut proof, &end.status, &log) {
                proof["refused_to_start"] = format!("{}: {log}", end.status).into();
            }
            break;
        }
        backoff.pause().await;
    }
    let start = Instant::now();
    let pid = testbed.complete_start(&doubtful).await?;
    Ok(merged(proof, await_answer(testbed, node, pid, start, others_active).await?))
}

/// Restarts one process, and waits until it answers.
pub(crate) async fn revive(
    testbed: &Testbed,
    node: NodeIndex,
    others_active: &(dyn Fn() -> bool + Send + Sync),
) -> Result<Value, FaultError> {
    let start = Instant::now();
    let pid = testbed.start_node(node).await?;
    await_answer(testbed, node, pid, start, others_active).await
}

async fn await_answer(
    testbed: &Testbed,
    node: NodeIndex,
    pid: u32,
    start: Instant,
    others_active: &(dyn Fn() -> bool + Send + Sync),
) -> Result<Value, FaultError> {
    if testbed.roster().is_outside(node) {
        return Ok(json!({"pid": pid, "serves": "it need not, since it has left the cluster"}));
    }
    testbed.expect_answer(node);
    let beside = BESIDE_TIMEOUTS[usize::from(testbed.database().admin().is_none())];
    let backoff = Backoff::new(ANSWER_POLL);
    loop {
        let answer = testbed.answers(node).await;
        let after_ms = start.elapsed().as_millis() as u64;
        match answer {
            Ok(()) => return Ok(json!({"pid": pid, "serves_after_ms": after_ms})),
            Err(_) if others_active() && start.elapsed() > beside => {
                return Ok(json!({"pid": pid, "serves": "not yet, beside another fault"}));
            }
            Err(_) if testbed.is_interrupted() && start.elapsed() > beside => {
                return Ok(json!({"pid": pid, "serves": "not yet, and the run was interrupted"}));
            }
            Err(said) if start.elapsed() > testbed.database().limits().start => {
                let log = last_lines(&testbed.log_tail(node));
                return Err(FaultError::NotUndone(format!(
                    "{node} does not answer after its start {after_ms} ms ago: {said}; the server's log ends: {log}"
                )));
            }
            Err(_) => backoff.pause().await,
        }
        if let ProcessState::Exited { status } = testbed.state(node).await {
            let log = last_lines(&testbed.log_tail(node));
            return Err(FaultError::EndedAtStart(
                vec![node],
                format!("{node} ended after its start ({status}); its log ends: {log}"),
            ));
        }
    }
}
