//! One node takes a backup under load. At the end of the fault, the whole store goes back to that backup.
//!
//! Proof: the backup has content. Undone when every node has the data of the backup, and answers. The history gets the edges of both,
//! from which the checker learns the writes that must stay and those that must be gone.

use super::kill::{expose_start, prove_end, revive_all};
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, names};
use crate::testbed::Backups;
use crate::{ClusterError, NodeIndex, ProcessState};
use checker::history::restores::Mark;
use evidence::faults::Use;
use futures_util::future::join_all;
use rand::seq::SliceRandom;
use serde_json::{Map, Value, json};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time for which a script that needs a running server is repeated after a fault, since the store may still be electing a leader.
const PATIENCE: Duration = Duration::from_secs(15);
const RETRY_PAUSE: Duration = Duration::from_millis(500);

pub(in crate::faults) async fn inject(scene: &mut Scene, _: Use) -> Result<Option<Injection>, FaultError> {
    for load in scene.testbed.backup_loads() {
        load.prepare().await.map_err(ClusterError::io("recording the writes before a backup"))?;
    }
    let detachment = scene.detachment.clone();
    let mut retries = detachment.retries(if detachment.is_detached() { PATIENCE } else { Duration::ZERO });
    loop {
        match take_on_any(scene).await {
            Ok(Some(injection)) => return Ok(Some(injection)),
            _ if retries.allow_another() => sleep(RETRY_PAUSE).await,
            failure => {
                backups(scene)?.discard();
                return failure;
            }
        }
    }
}

/// A store may allow backups only on its leader, or only on a node that reaches a majority.
async fn take_on_any(scene: &mut Scene) -> Result<Option<Injection>, FaultError> {
    let mut failures = Vec::new();
    for node in candidates(scene).await {
        if !matches!(scene.testbed.state(node).await, ProcessState::Running { .. }) {
            continue;
        }
        let act_at = Instant::now();
        match take(scene, node).await {
            Ok(bytes) => {
                let proof = Ok(
                    json!({node.to_string(): {"backup_bytes": bytes}, "restores_online": backups(scene)?.restores_online()}),
                );
                let detail = json!({"nodes": names(&[node])});
                return Ok(Some(Injection { active: Box::new(Taken { node }), detail, act_at, proof }));
            }
            Err(error) => failures.push(error.to_string()),
        }
    }
    if failures.is_empty() { Ok(None) } else { Err(FaultError::NotProved(failures.join("; "))) }
}

/// Returns the size of the backup in bytes.
async fn take(scene: &Scene, node: NodeIndex) -> Result<u64, FaultError> {
    let backups = backups(scene)?;
    let loads = scene.testbed.backup_loads();
    let is_over = AtomicBool::new(false);
    let copy = async {
        mark(scene, Mark::BackupBegins, node);
        scene.detachment.begin_on(node);
        let taken = backups.take(scene.testbed.node(node)).await;
        if taken.is_ok() {
            mark(scene, Mark::BackupEnds, node);
        }
        is_over.store(true, Ordering::Relaxed);
        taken
    };
    let writes = join_all(loads.iter().map(|load| load.write_until(&is_over)));
    let (taken, written) = tokio::join!(copy, writes);
    written
        .into_iter()
        .collect::<Result<(), _>>()
        .map_err(ClusterError::io("recording the writes during a backup"))?;
    Ok(taken?)
}

/// The members that may take the backup. Those that are cut off come first, since their data may be old.
async fn candidates(scene: &mut Scene) -> Vec<NodeIndex> {
    let mut nodes = scene.testbed.current_members();
    nodes.retain(|node| scene.named.is_empty() || scene.named.contains(node));
    nodes.shuffle(&mut scene.rng);
    let cut_off = scene.testbed.cut_off().await;
    nodes.sort_by_key(|node| !cut_off.contains(node));
    nodes
}

#[derive(Debug)]
struct Taken {
    node: NodeIndex,
}

impl Active for Taken {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let backups = backups(scene)?;
            let restored = if backups.restores_online() {
                self.restore_online(scene, backups).await
            } else {
                self.restore_offline(scene, backups).await
            };
            backups.discard();
            restored
        })
    }
}

impl Taken {
    async fn restore_offline(&self, scene: &Scene, backups: &dyn Backups) -> Result<Value, FaultError> {
        let testbed = &scene.testbed;
        let members = scene.testbed.current_members();
        let mut killed = Map::new();
        let ends = join_all(members.iter().map(|&node| testbed.kill(node))).await;
        for (&node, end) in members.iter().zip(ends) {
            if let Some(end) = end? {
                killed.insert(node.to_string(), prove_end(testbed, node, &end).await?);
            }
        }
        self.begin_restore(scene);
        for &node in &members {
            testbed.wipe(node).await?;
        }
        let restore = async |&node| {
            backups.restore(testbed.node(node)).await?;
            // A power loss must not undo it.
            testbed.sync_disk(node).await
        };
        let restored: Result<(), _> = join_all(members.iter().map(restore)).await.into_iter().collect();
        restored.map_err(|error| FaultError::NotUndone(error.to_string()))?;
        mark(scene, Mark::RestoreEnds, self.node);
        expose_start(testbed, &members, &scene.detachment).await?;
        Ok(json!({"killed": killed, "restored": revive_all(scene, &members).await?}))
    }

    async fn restore_online(&self, scene: &Scene, backups: &dyn Backups) -> Result<Value, FaultError> {
        let first = scene.leader().await.unwrap_or(self.node);
        let mut members = scene.testbed.current_members();
        members.sort_by_key(|node| *node != first);
        // Requests in the middle of a restore would change the data that it is loading.
        let _held = backups.hold_clients().await;
        self.begin_restore(scene);
        let mut retries = scene.detachment.retries(PATIENCE);
        let mut turn = 0;
        loop {
            let node = members[turn % members.len()];
            turn += 1;
            let is_detached = scene.detachment.is_detached();
            scene.detachment.begin_on(node);
            let restored = backups.restore(scene.testbed.node(node)).await;
            if restored.is_ok() {
                scene.detachment.await_healing().await;
            }
            let has_time = retries.allow_another() || turn < members.len();
            match restored {
                // The healing may deliver a part of an attempt that has failed, so the last attempt must follow it.
                Ok(_) if is_detached && turn > 1 => {}
                Ok(output) => {
                    mark(scene, Mark::RestoreEnds, self.node);
                    return Ok(json!({"restored": {node.to_string(): {"output": output}}}));
                }
                Err(error) if !has_time => {
                    return Err(FaultError::NotUndone(error.to_string()));
                }
                Err(_) => sleep(RETRY_PAUSE).await,
            }
        }
    }

    fn begin_restore(&self, scene: &Scene) {
        mark(scene, Mark::RestoreBegins, self.node);
        scene.testbed.note_restore();
    }
}

fn mark(scene: &Scene, mark: Mark, node: NodeIndex) {
    (scene.sink)(mark.event(&scene.testbed.node(node).name));
}

fn backups(scene: &Scene) -> Result<&dyn Backups, FaultError> {
    let backups = scene.testbed.database().backups();
    backups.ok_or_else(|| FaultError::NotProved("the store has no backups".to_owned()))
}
