//! Power losses that are worse than that of one node: of all nodes at once, or in the middle of a write.
//!
//! The processes end before their disks stop. A server that outlived its disk could still answer clients, and ext4 may
//! report success for a sync that its shutdown cuts short. A sync in progress may complete, but no process sees its result.
//!
//! `power-loss-all`: all nodes are frozen before the first is killed, so no node flushes because another has ended.
//! `torn-write`: some unsynced sectors reach the disk. A store that syncs at once has hardly any, so its server is killed
//! between a write and its sync if a tracer can do that. The journal is committed while the server is frozen. A torn write that finds no
//! unsynced sector has missed.
//!
//! Proof: each disk refuses a test write, and each process has ended; for a torn write also the numbers of unsynced and of
//! kept sectors, as read from the disk. Undone when the disks work and the nodes answer.

use super::kill;
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, merged, names};
use crate::faults::{Reach, Target};
use crate::linux::disk::work::{OnDisk, OnFiles};
use crate::testbed::{Scope, Testbed};
use crate::{Failpoint, NodeIndex, ProcessState, Tampering};
use checker::history::event::LOST_FILES;
use evidence::disk_call::SYNCS;
use evidence::faults::PowerLoss;
use futures_util::future::join_all;
use rand::RngExt;
use serde_json::{Map, Value, json};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// Time that a server has to reach a sync.
const SYNC_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of files of a node that a proof names.
const LOST_FILES_MAX: usize = 4;

/// For each node, the files from which a power loss has taken data.
#[derive(Debug, Default)]
pub(super) struct Losses(Map<String, Value>);

impl Losses {
    /// The node's disk must work again, and its server must not have started yet.
    pub(super) async fn note(&mut self, testbed: &Testbed, node: NodeIndex) -> Result<(), FaultError> {
        let mut files = testbed.lost_files(node).await?;
        if files.len() > LOST_FILES_MAX + 1 {
            let more = files.split_off(LOST_FILES_MAX).len();
            files.push(format!("{more} more files"));
        }
        if !files.is_empty() {
            self.0.insert(node.to_string(), files.into());
        }
        Ok(())
    }

    pub(super) fn added_to(&self, proof: Value) -> Value {
        if self.0.is_empty() { proof } else { merged(proof, json!({LOST_FILES: self.0})) }
    }
}

/// Nodes whose processes were killed.
#[derive(Debug)]
pub(crate) struct Off {
    nodes: Vec<NodeIndex>,
    /// Those whose disks have no power.
    unplugged: Vec<NodeIndex>,
    losses: Losses,
    miss: Option<Reach>,
}

impl Active for Off {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            for node in self.replug(&scene.testbed).await? {
                self.losses.note(&scene.testbed, node).await?;
            }
            let mut proof = self.losses.added_to(kill::revive_all(scene, &self.nodes).await?);
            if let Some(miss) = self.miss.take() {
                miss.add_to(&mut proof);
            }
            Ok(proof)
        })
    }
}

impl Off {
    pub(crate) fn new(nodes: Vec<NodeIndex>) -> Off {
        Off { nodes, unplugged: Vec::new(), losses: Losses::default(), miss: None }
    }

    /// Ends all processes, and then stops all disks.
    pub(crate) async fn cut(&mut self, testbed: &Testbed) -> Result<Map<String, Value>, FaultError> {
        for &node in &self.nodes {
            testbed.expect_end(node).await;
        }
        if self.nodes.len() > 1 {
            // After an error, the server has ended, or the kill that follows ends it.
            join_all(self.nodes.iter().map(|&node| testbed.pause(node))).await;
        }
        let mut proof = Map::new();
        for &node in &self.nodes {
            proof.insert(node.to_string(), json!({"ended": end(testbed, node).await?}));
        }
        // Routers and monitors may have no disk.
        for &node in self.nodes.iter().filter(|node| testbed.hosts().has_disk(**node)) {
            testbed.cut_power(node).await?;
            self.unplugged.push(node);
        }
        for node in &self.unplugged {
            let complaint = testbed.disk_complaint(*node).await?;
            let complaint =
                complaint.ok_or_else(|| FaultError::NotProved(format!("{node}'s disk still takes writes")));
            proof[&node.to_string()]["disk"] = complaint?.into();
        }
        Ok(proof)
    }

    /// Returns the nodes whose disks had no power.
    async fn replug(&mut self, testbed: &Testbed) -> Result<Vec<NodeIndex>, FaultError> {
        let nodes = std::mem::take(&mut self.unplugged);
        for &node in &nodes {
            testbed.kill(node).await?;
            testbed.replug_disk(node).await?;
            if let Some(complaint) = testbed.disk_complaint(node).await? {
                return Err(FaultError::NotUndone(format!("{node}'s disk still says: {complaint}")));
            }
        }
        Ok(nodes)
    }

    async fn tear(&mut self, scene: &mut Scene, node: NodeIndex) -> Result<Value, FaultError> {
        let testbed = &scene.testbed;
        testbed.on_files::<()>(node, OnFiles::ReadLengths).await?;
        let (before_sync, ended) = kill_before_sync(testbed, node).await?;
        // The page cache outlives the process.
        testbed.on_files::<()>(node, OnFiles::ReadCache).await?;
        let cut = self.cut(testbed).await?.remove(&node.to_string()).unwrap_or_default();
        self.replug(testbed).await?;
        let [unsynced, kept]: [usize; 2] =
            testbed.on_files(node, OnFiles::Tear { seed: scene.rng.random() }).await?;
        self.losses.note(testbed, node).await?;
        if kept == 0 {
            let remedy = if before_sync {
                "raise --time-limit for more tries"
            } else {
                "raise --rate, or leave the fault out if the server writes through io_uring or cannot be traced"
            };
            self.miss = Some(Reach::Missed(format!("{node} had no unsynced sector to tear; {remedy}")));
        }
        let proof = json!({
            "ended": ended, "before_a_sync": before_sync, "sectors_unsynced": unsynced, "sectors_kept": kept,
        });
        Ok(json!({node.to_string(): merged(cut, proof)}))
    }
}

/// Kills a server unless it has ended by itself, and returns how it ended.
pub(crate) async fn end(testbed: &Testbed, node: NodeIndex) -> Result<Option<String>, FaultError> {
    let earlier = testbed.expected_end(node).await;
    Ok(testbed.kill(node).await?.or(earlier).map(|end| end.status))
}

/// Kills a server, if possible between a write and its sync. Returns whether that succeeded, and how the server ended.
async fn kill_before_sync(testbed: &Testbed, node: NodeIndex) -> Result<(bool, Option<String>), FaultError> {
    testbed.expect_end(node).await;
    let failpoint = Failpoint { calls: SYNCS, tampering: Tampering::HoldUnsynced, when: None, on_log: false };
    let armed = if testbed.pids(node).await.is_empty() {
        None
    } else {
        testbed.arm_on(node, &failpoint, Scope::Data).await.ok()
    };
    let mut is_held = false;
    if let Some(armed) = &armed {
        is_held = timeout(SYNC_TIMEOUT, armed.first_effect()).await.is_ok();
    }
    // The end of a process closes its files, and ext4 then starts to write an emptied one. A later commit would make that durable.
    let is_frozen = matches!(testbed.pause(node).await, Ok(ProcessState::Paused { .. }));
    if is_frozen {
        commit_journal(testbed, node).await?;
    }
    let ended = end(testbed, node).await?;
    if !is_frozen {
        commit_journal(testbed, node).await?;
    }
    if let Some(armed) = armed {
        armed.disarm().await?;
    }
    Ok((is_held, ended))
}

async fn commit_journal(testbed: &Testbed, node: NodeIndex) -> Result<(), FaultError> {
    if testbed.hosts().has_disk(node) {
        testbed.on_disk::<()>(node, OnDisk::CommitJournal).await?;
    }
    Ok(())
}

pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    loss: PowerLoss,
) -> Result<Option<Injection>, FaultError> {
    let nodes = match loss {
        PowerLoss::All => scene.take(Target::All),
        PowerLoss::TornWrite => scene.take_leader_or_one().into_iter().collect(),
    };
    let Some(&first) = nodes.first() else { return Ok(None) };
    let (detail, act_at) = (json!({"nodes": names(&nodes)}), Instant::now());
    let mut off = Off::new(nodes);
    let proof = match loss {
        PowerLoss::All => off.cut(&scene.testbed).await.map(Value::Object),
        PowerLoss::TornWrite => off.tear(scene, first).await,
    };
    Ok(Some(Injection { active: Box::new(off), detail, act_at, proof }))
}
