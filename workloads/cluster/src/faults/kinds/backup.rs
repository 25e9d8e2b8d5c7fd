//! One node takes a backup under load. At the end of the fault, the whole store goes back to that backup.
//!
//! Proof: the backup has content. Undone when every node has the data of the backup, and answers. The history gets the edges of both,
//! from which the checker learns the writes that must stay and those that must be gone.

use super::kill::{prove_end, revive_all};
use crate::faults::Family;
use crate::faults::injection::{Active, Definition, FaultError, Injection, Scene, Undoing, names};
use crate::faults::words::words;
use crate::testbed::{Backups, Need};
use crate::{NodeIndex, ProcessState};
use checker::history::restores::Mark;
use checker::sort::SharedSort;
use futures_util::future::join_all;
use rand::seq::SliceRandom;
use serde_json::{Map, Value, json};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time for which a restore through a running server is tried again, since the store may still be electing a leader.
const ONLINE_PATIENCE: Duration = Duration::from_secs(15);
const RETRY_PAUSE: Duration = Duration::from_millis(500);

words! {
    /// The use of a backup.
    Use {
        /// It replaces the data of all members.
        Restore = "restore",
    }
}

pub(crate) struct Backup;

impl Definition for Backup {
    type Detail = Use;
    const DETAILS: &[Use] = Use::ALL;
    const FAMILY: Family = Family::Backup;

    fn nodes_min(_: Use) -> usize {
        1
    }

    fn needs(_: Use) -> Vec<Need> {
        vec![Need::Backups]
    }

    async fn inject(scene: &mut Scene, _: Use) -> Result<Option<Injection>, FaultError> {
        let mut failures = Vec::new();
        // A store may allow backups only on its leader, or only on a node that reaches a majority.
        for node in candidates(scene).await {
            let act_at = Instant::now();
            mark(scene, Mark::BackupBegins, node);
            match backups(scene)?.take(scene.testbed.node(node)).await {
                Ok(bytes) => {
                    mark(scene, Mark::BackupEnds, node);
                    let proof = Ok(json!({node.to_string(): {"backup_bytes": bytes}}));
                    let detail = json!({"nodes": names(&[node])});
                    return Ok(Some(Injection { active: Box::new(Taken { node }), detail, act_at, proof }));
                }
                Err(error) => failures.push(error.to_string()),
            }
        }
        backups(scene)?.discard();
        if failures.is_empty() { Ok(None) } else { Err(FaultError::NotProved(failures.join("; "))) }
    }
}

/// The running members that may take the backup. Those that are cut off come first, since their data may be old.
async fn candidates(scene: &mut Scene) -> Vec<NodeIndex> {
    let mut nodes = Vec::new();
    for node in scene.testbed.current_members() {
        let runs = matches!(scene.testbed.state(node).await, ProcessState::Running { .. });
        nodes.extend((runs && (scene.named.is_empty() || scene.named.contains(&node))).then_some(node));
    }
    nodes.shuffle(&mut scene.rng);
    let cut_off = scene.testbed.cut_off().await;
    nodes.shared_sort_by_key(|node| !cut_off.contains(node));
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
        Ok(json!({"killed": killed, "restored": revive_all(scene, &members).await?}))
    }

    async fn restore_online(&self, scene: &Scene, backups: &dyn Backups) -> Result<Value, FaultError> {
        let first = scene.leader().await.unwrap_or(self.node);
        let mut members = scene.testbed.current_members();
        members.shared_sort_by_key(|node| *node != first);
        // Requests in the middle of a restore would change the data that it is loading.
        let _held = backups.hold_clients().await;
        self.begin_restore(scene);
        let begun = Instant::now();
        let mut turn = 0;
        loop {
            let node = members[turn % members.len()];
            turn += 1;
            match backups.restore(scene.testbed.node(node)).await {
                Ok(output) => {
                    mark(scene, Mark::RestoreEnds, self.node);
                    return Ok(json!({"restored": {node.to_string(): {"output": output}}}));
                }
                Err(error) if turn >= members.len() && begun.elapsed() > ONLINE_PATIENCE => {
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
