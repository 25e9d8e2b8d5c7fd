//! System calls on a server's log files are slow or fail, or the process is killed at one of them. This works with any
//! unmodified program.
//!
//! `slow-sync` and `slow-write-kill` extend the time between a write and its sync. A crash in that time loses entries
//! that were acknowledged too early. `stuck-sync` blocks a leader in the middle of its work, while clocks and leases
//! continue. `failed-sync` returns `EIO`, and loses the changes that it should have stored.
//! `failed-rename` hits a file that gets its final name: the next segment of a log, one of our snapshots, or etcd's
//! defragmented database. It is skipped if no file is renamed. The kills at a call are in `crash_point`, and
//! failed opens and reads in `read_error`.
//!
//! Proof: the tracer's report of the affected calls, or, for a sync that strace holds, the blocked thread. Undone when
//! the tracer has detached, and the node answers itself. It needs servers on this machine, to which a tracer may attach.

use super::crash_point;
use super::{kill, read_error};
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, merged};
use crate::linux::proc;
use crate::testbed::{HAS_OWN_TRACER, OPENS, READS};
use crate::{Armed, Failpoint, NodeIndex, Tampering};
use evidence::disk_call::{RENAMES, SYNCS, WRITES};
use evidence::faults::{Call, CrashPoint};
use rand::RngExt;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use tokio::time::sleep;

#[derive(Debug)]
struct Tampered {
    node: NodeIndex,
    call: Call,
    armed: Option<Armed>,
}

impl Active for Tampered {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let (testbed, node) = (&scene.testbed, self.node);
            let mut proof = json!({});
            let Some(armed) = self.armed.take() else {
                return kill::revive(testbed, node, &*scene.others_active).await;
            };
            let calls = armed.effects().len();
            if matches!(self.call, Call::SlowWriteKill | Call::FailedSync | Call::FailedRename) {
                // For `SlowWriteKill`, the kill is the purpose. After the others, the process is no longer trustworthy.
                let end = testbed.kill(node).await?;
                proof = json!({"killed": end.map(|end| end.status)});
            }
            armed.disarm().await?;
            let revived = kill::revive(testbed, node, &*scene.others_active).await?;
            Ok(json!({ node.to_string(): merged(merged(proof, revived), json!({"calls": calls})) }))
        })
    }
}

/// Affects the calls of one node: the leader's in half of the cases.
pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    call: Call,
) -> Result<Option<Injection>, FaultError> {
    let (calls, when) = match call {
        Call::FailedOpen => return read_error::inject(scene, OPENS).await,
        Call::FailedRead => return read_error::inject(scene, READS).await,
        Call::KillAtWrite => return crash_point::inject(scene, CrashPoint::Write).await,
        Call::KillAtSync => return crash_point::inject(scene, CrashPoint::Sync).await,
        Call::KillAtRename => return crash_point::inject(scene, CrashPoint::Rename).await,
        Call::KillAtSend => return crash_point::inject(scene, CrashPoint::Send).await,
        Call::KillAtUnlink => return crash_point::inject(scene, CrashPoint::Unlink).await,
        Call::KillAtTruncate => return crash_point::inject(scene, CrashPoint::Truncate).await,
        Call::KillAtCreate => return crash_point::inject(scene, CrashPoint::Create).await,
        Call::SlowSync | Call::StuckSync => (SYNCS, None),
        Call::FailedSync => (SYNCS, Some(1)),
        Call::SlowWriteKill => (WRITES, None),
        Call::FailedRename => (RENAMES, Some(1)),
    };
    let Some(node) = scene.take_leader_or_one() else { return Ok(None) };
    let failpoint =
        Failpoint { calls, tampering: draw(scene, call), when, on_log: call != Call::FailedRename };
    // A server that cannot sync its log may end, so this is no crash.
    scene.testbed.expect_end(node).await;
    let act_at = Instant::now();
    let armed = scene.testbed.arm(node, &failpoint).await?;
    let files: Vec<String> = armed.files.iter().map(|file| file.display().to_string()).collect();
    let detail = json!({
        "nodes": [node.to_string()], "calls": failpoint.calls, "when": failpoint.when, "files": files,
        "tampering": format!("{:?}", failpoint.tampering),
    });
    if !failpoint.on_log {
        scene.provoke_rename(node);
    }
    let proof = prove(scene, node, call, &armed).await;
    if proof.is_err() && !failpoint.on_log {
        // Files are rarely renamed, so there was no suitable moment.
        armed.disarm().await?;
        scene.testbed.start_node(node).await?;
        return Ok(None);
    }
    let active = Box::new(Tampered { node, call, armed: Some(armed) });
    Ok(Some(Injection { active, detail, act_at, proof }))
}

fn draw(scene: &mut Scene, call: Call) -> Tampering {
    match call {
        Call::SlowSync => Tampering::Delay(Duration::from_millis(scene.rng.random_range(20..=400))),
        Call::StuckSync => Tampering::Delay(scene.lasts),
        Call::SlowWriteKill => Tampering::Delay(Duration::from_millis(100)),
        Call::FailedSync => Tampering::FailSync,
        Call::FailedRename | Call::FailedOpen | Call::FailedRead => Tampering::Fail,
        Call::KillAtWrite
        | Call::KillAtSync
        | Call::KillAtRename
        | Call::KillAtSend
        | Call::KillAtUnlink
        | Call::KillAtTruncate
        | Call::KillAtCreate => Tampering::Kill,
    }
}

async fn prove(scene: &Scene, node: NodeIndex, call: Call, armed: &Armed) -> Result<Value, FaultError> {
    let start = Instant::now();
    loop {
        // strace reports a call only when it returns.
        if call == Call::StuckSync && !HAS_OWN_TRACER {
            if let Some(thread) = stuck_thread(&armed.pids).await {
                return Ok(json!({node.to_string(): {"pid": armed.pid, "thread_stands_still": thread}}));
            }
        } else if let Some(told) = armed.effects().first() {
            let tracer = if scene.testbed.hosts().has_virtual_time() { "supervisor" } else { "tracer" };
            return Ok(json!({node.to_string(): {"pid": armed.pid, tracer: told}}));
        }
        if start.elapsed() > scene.patience() {
            let remedy = if matches!(scene.testbed.state(node).await, crate::ProcessState::Running { .. }) {
                "`assay events` lists the calls that the store makes"
            } else {
                "its process does not run"
            };
            return Err(FaultError::NotProved(format!("no such call on the data files of {node}; {remedy}")));
        }
        sleep(Duration::from_millis(20)).await;
    }
}

/// A thread of the processes that strace keeps stopped. Other threads are stopped only for microseconds at each call, so
/// the thread must be stopped in several consecutive checks.
async fn stuck_thread(pids: &[u32]) -> Option<u32> {
    let held = || -> Vec<u32> {
        // `t`: stopped by its tracer. Source: proc(5).
        let is_held = |thread: &u32| proc::stat(thread).is_some_and(|stat| stat.state == 't');
        pids.iter().flat_map(proc::threads).filter(is_held).collect()
    };
    let mut candidates = held();
    for _ in 0..8 {
        if candidates.is_empty() {
            return None;
        }
        sleep(Duration::from_millis(30)).await;
        let now = held();
        candidates.retain(|thread| now.contains(thread));
    }
    candidates.first().copied()
}
