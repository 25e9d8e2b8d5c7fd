//! A server is killed, or loses power, instead of making its n-th call of a kind from now on: one that changes its disk, or a send.
//!
//! Proof: the tracer's report of the call, and that of a kill or a power loss. If the server does not get so far, the fault is
//! skipped. Undone when the node answers itself.

use super::kill::{prove_end, revive_all};
use super::power::Off;
use crate::faults::Family;
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, merged};
use crate::testbed::{SENDS, Scope, last_lines};
use crate::{Armed, Ended, Failpoint, NodeIndex, Tampering};
use evidence::crash::note_crash;
use evidence::disk_call::{CREATIONS, RENAMES, SYNCS, TRUNCATIONS, UNLINKS, WRITES};
use evidence::faults::CrashPoint;
use rand::RngExt;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Kills one server at a point: the leader in half of the cases. A fault of the family `disk` also cuts the power.
pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    point: CrashPoint,
) -> Result<Option<Injection>, FaultError> {
    let Some(node) = scene.take_leader_or_one() else { return Ok(None) };
    let testbed = Arc::clone(&scene.testbed);
    let (failpoint, scope) = draw(scene, point);
    testbed.expect_end(node).await;
    let armed = testbed.arm_on(node, &failpoint, scope).await?;
    if point == CrashPoint::Rename {
        scene.provoke_rename(node);
    }
    let act_at = wait_for_end(scene, node, &armed).await;
    let Some((end, seen)) = conclude(scene, node, armed).await? else {
        testbed.start_node(node).await?;
        return Ok(None);
    };
    let (active, proof): (Box<dyn Active>, _) = if scene.family == Family::Disk {
        let mut off = Off::new(vec![node]);
        let proof = off.cut(&testbed).await.map(|mut all| all.remove(&node.to_string()).unwrap_or_default());
        (Box::new(off), proof)
    } else {
        // A server that is starting has no files and connections to select.
        let is_repeated = scene.is_rough && scope == Scope::Any && scene.rng.random_ratio(1, 3);
        let again = is_repeated.then(|| draw(scene, point).0);
        (Box::new(Crashed { node, again }), prove_end(&testbed, node, &end).await)
    };
    let detail = json!({"nodes": [node.to_string()], "calls": failpoint.calls, "when": failpoint.when});
    let proof = proof.map(|proof| json!({node.to_string(): merged(proof, seen)}));
    Ok(Some(Injection { active, detail, act_at, proof }))
}

/// Disarms the failpoint. Returns how the server has ended, with the evidence; `None` if it runs.
async fn conclude(
    scene: &Scene,
    node: NodeIndex,
    mut armed: Armed,
) -> Result<Option<(Ended, Value)>, FaultError> {
    let testbed = &scene.testbed;
    if armed.effects().is_empty() {
        // The call may come until the tracer has gone.
        armed.detach().await?;
    }
    let is_hit = !armed.effects().is_empty();
    // The tracer may have killed only one of several processes.
    let killed = if is_hit { testbed.kill(node).await? } else { None };
    armed.detach().await?;
    let Some(end) = killed.or(testbed.expected_end(node).await) else { return Ok(None) };
    let mut seen = json!({"instead_of": armed.last_call()});
    if !is_hit && !end.status.contains("SIGKILL") {
        note_crash(&mut seen, &end.status, &last_lines(&testbed.log_tail(node)));
    }
    Ok(Some((end, seen)))
}

#[derive(Debug)]
struct Crashed {
    node: NodeIndex,
    /// Armed at the restart. Other faults wait for a node to recover, so they never meet it while it recovers or catches up.
    again: Option<Failpoint>,
}

impl Active for Crashed {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let (node, mut seen) = (self.node, json!({}));
            if let Some(failpoint) = self.again.take() {
                scene.testbed.start_doubtful(node).await?;
                // A server that has ended already will do so again at its next start.
                if let Ok(armed) = scene.testbed.arm(node, &failpoint).await {
                    wait_for_end(scene, node, &armed).await;
                    if let Some((end, evidence)) = conclude(scene, node, armed).await? {
                        seen = merged(json!({"ended_again_at_restart": end.status}), evidence);
                    }
                }
            }
            let mut proof = revive_all(scene, &[node]).await?;
            let name = node.to_string();
            proof[&name] = merged(proof[&name].take(), seen);
            Ok(proof)
        })
    }
}

fn draw(scene: &mut Scene, point: CrashPoint) -> (Failpoint, Scope) {
    let (calls, most, scope) = match point {
        // Only `Any` is armed again at the restart.
        CrashPoint::Write if scene.is_rough && scene.rng.random_ratio(1, 4) => (WRITES, 32, Scope::Any),
        CrashPoint::Write => (WRITES, 8, Scope::Data),
        CrashPoint::Sync => (SYNCS, 4, Scope::Any),
        // A defragmentation renames one file.
        CrashPoint::Rename if scene.admin().is_ok() => (RENAMES, 1, Scope::Any),
        CrashPoint::Rename => (RENAMES, [2, 4][scene.rng.random_range(0..2)], Scope::Any),
        CrashPoint::Unlink => (UNLINKS, 3, Scope::Any),
        CrashPoint::Truncate => (TRUNCATIONS, 2, Scope::Any),
        CrashPoint::Create => (CREATIONS, 3, Scope::Any),
        CrashPoint::Send => (SENDS, 16, Scope::Connections),
    };
    let when = Some(scene.rng.random_range(1..=most));
    (Failpoint { calls, tampering: Tampering::Kill, when, on_log: false }, scope)
}

/// Returns when the server was last seen running.
async fn wait_for_end(scene: &Scene, node: NodeIndex, armed: &Armed) -> Instant {
    let start = Instant::now();
    let mut seen = start;
    while start.elapsed() < scene.patience()
        && armed.effects().is_empty()
        && scene.testbed.expected_end(node).await.is_none()
    {
        seen = Instant::now();
        sleep(Duration::from_millis(20)).await;
    }
    seen
}
