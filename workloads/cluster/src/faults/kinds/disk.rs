//! A node's disk loses power, is full, is read-only, or is slow.
//!
//! `power-loss`: the process is killed, then the file system stops abruptly and the disk is mounted again. Synced data
//! is still there. Unsynced data is lost, including files and directory entries that were never synced. `full`: no
//! block is free. A server may end, and must recover once there is space. `read-only`: the file system rejects writes,
//! as it does after disk errors. `slow`: the kernel limits the process to 10 to 100 writes per second, with a control
//! group's throttle. `lost` has its own module (`lost_disk`).
//!
//! Proof: the error or the duration of a test write by the harness. Undone when the disk works and the node answers
//! itself. `netns` supports it as root: each node then has its own file system in a file (ext4).

use super::power::Losses;
use super::{kill, lost_disk, power};
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, merged};
use crate::linux::disk::work::OnDisk;
use crate::testbed::Testbed;
use crate::{NodeIndex, ProcessState};
use evidence::faults::DiskTrouble;
use rand::RngExt;
use serde_json::{Value, json};
use std::time::Instant;

/// Writes per second of a slow disk.
const SLOW_WRITES_PER_S: std::ops::RangeInclusive<u32> = 10..=100;
/// Number of test writes, and the minimum share of the expected time that they must take. They may be faster, because
/// the kernel counts in time slices and lets the first writes pass.
const TRIAL_WRITES: u32 = 12;
const TRIAL_SHARE: f64 = 0.3;

#[derive(Debug)]
struct Troubled {
    node: NodeIndex,
    trouble: DiskTrouble,
}

impl Active for Troubled {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let (testbed, node) = (&scene.testbed, self.node);
            let ended = testbed.expected_end(node).await.map(|end| end.status);
            match self.trouble {
                DiskTrouble::PowerLoss | DiskTrouble::ReadOnly => {
                    testbed.kill(node).await?;
                    testbed.replug_disk(node).await?;
                }
                DiskTrouble::Full => testbed.on_disk(node, OnDisk::Unfill).await?,
                DiskTrouble::Slow => testbed.on_disk(node, OnDisk::SpeedUp).await?,
                DiskTrouble::Lost => {}
            }
            if let Some(complaint) = testbed.disk_complaint(node).await? {
                return Err(FaultError::NotUndone(format!("{node}'s disk still says: {complaint}")));
            }
            let mut losses = Losses::default();
            if self.trouble == DiskTrouble::PowerLoss {
                losses.note(testbed, node).await?;
            }
            let revived = kill::revive_or_restart(scene, node).await?;
            let of_node = merged(revived, json!({"disk": "takes writes", "server_had_ended": ended}));
            Ok(losses.added_to(json!({node.to_string(): of_node})))
        })
    }
}

/// Breaks the disk of one node: the leader's in half of the cases.
pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    trouble: DiskTrouble,
) -> Result<Option<Injection>, FaultError> {
    if trouble == DiskTrouble::Lost {
        return lost_disk::inject(scene).await;
    }
    let Some(node) = scene.take_leader_or_one() else { return Ok(None) };
    let writes_per_s = scene.rng.random_range(SLOW_WRITES_PER_S);
    let mut detail = json!({"nodes": [node.to_string()]});
    match trouble {
        DiskTrouble::Slow => detail = merged(detail, json!({"writes_per_s": writes_per_s})),
        DiskTrouble::PowerLoss | DiskTrouble::Full | DiskTrouble::ReadOnly | DiskTrouble::Lost => {
            scene.testbed.expect_end(node).await
        }
    }
    let act_at = Instant::now();
    let proof = start(scene, node, trouble, writes_per_s).await;
    Ok(Some(Injection { active: Box::new(Troubled { node, trouble }), detail, act_at, proof }))
}

async fn start(
    scene: &Scene,
    node: NodeIndex,
    trouble: DiskTrouble,
    writes_per_s: u32,
) -> Result<Value, FaultError> {
    let testbed = &scene.testbed;
    let mut proof = json!({});
    match trouble {
        DiskTrouble::PowerLoss => {
            // In this order, because a machine without power cannot react to errors of its disk.
            proof = json!({"ended": power::end(testbed, node).await?});
            testbed.cut_power(node).await?;
        }
        DiskTrouble::Full => {
            // A virtual disk takes no filler.
            if let Some(bytes) = testbed.on_disk::<Option<u64>>(node, OnDisk::Fill).await? {
                proof = json!({"filled_bytes": bytes});
            }
        }
        DiskTrouble::ReadOnly => make_read_only(testbed, node).await?,
        DiskTrouble::Slow => return slow(testbed, node, writes_per_s).await,
        DiskTrouble::Lost => return Ok(proof),
    }
    let Some(complaint) = testbed.disk_complaint(node).await? else {
        return Err(FaultError::NotProved(format!("{node}'s disk still takes writes")));
    };
    Ok(json!({ node.to_string(): merged(proof, json!({"disk": complaint})) }))
}

/// Makes a disk read-only while its server is frozen: ext4 may report success for a sync that the change cuts short.
async fn make_read_only(testbed: &Testbed, node: NodeIndex) -> Result<(), FaultError> {
    let frozen = testbed.pause(node).await;
    let changed = testbed.make_disk_read_only(node).await;
    let state = testbed.resume(node).await?;
    // A server that has ended needs no freezing.
    if let ProcessState::Running { .. } = state {
        frozen?;
    }
    Ok(changed?)
}

/// Limits the disk speed of a node.
async fn slow(testbed: &Testbed, node: NodeIndex, writes_per_s: u32) -> Result<Value, FaultError> {
    testbed.slow_disk(node, writes_per_s).await?;
    let took = testbed.time_slow_disk(node, TRIAL_WRITES).await?;
    if took.as_secs_f64() < TRIAL_SHARE * f64::from(TRIAL_WRITES) / f64::from(writes_per_s) {
        return Err(FaultError::NotProved(format!(
            "{TRIAL_WRITES} writes to {node}'s disk took {took:?} only"
        )));
    }
    let took_ms = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
    Ok(json!({node.to_string(): {"synced_writes": TRIAL_WRITES, "took_ms": took_ms}}))
}
