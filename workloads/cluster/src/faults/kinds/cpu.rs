//! A process gets a tenth of the CPU time: in every 100 ms, it is stopped for 90 ms.
//!
//! For the process, the machine is slow, as if shared with a busy neighbour. It answers late, and a leader's heartbeats
//! barely arrive in time. Alternating SIGSTOP and SIGCONT has the same effect as a quota of the kernel's scheduler, and
//! only requires that we own the process.
//!
//! Proof: how often and how long the process was seen stopped. Undone when it runs again.

use crate::faults::injection::{Active, FaultError, NodeFault, Scene, Started, Undoing};
use crate::faults::repeat::Repeating;
use crate::testbed::Testbed;
use crate::{ClusterError, NodeIndex, ProcessState};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// How long the process is stopped and runs in each cycle.
const STOPPED: Duration = Duration::from_millis(90);
const RUNNING: Duration = Duration::from_millis(10);
/// Minimum number of cycles for the proof, and the time limit for them.
const TURNS_MIN: u64 = 5;
const TURNS_TIMEOUT: Duration = Duration::from_secs(10);

/// Number of cycles in which processes were seen stopped, and the total time.
#[derive(Debug, Default)]
struct Turns {
    count: AtomicU64,
    stopped_ms: AtomicU64,
}

#[derive(Debug)]
struct Throttled {
    nodes: Vec<NodeIndex>,
    turns: Arc<Turns>,
    start: Instant,
    task: Repeating<Result<(), ClusterError>>,
}

impl Active for Throttled {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let ended = self.task.end().await;
            for &node in &self.nodes {
                match scene.testbed.resume(node).await? {
                    ProcessState::Running { .. } => {}
                    other => {
                        return Err(FaultError::NotUndone(format!(
                            "{node} does not run on but is {other:?}"
                        )));
                    }
                }
            }
            ended??;
            let stopped_ms = self.turns.stopped_ms.load(Ordering::Relaxed);
            let all_ms = self.start.elapsed().as_millis() as u64;
            Ok(json!({"stopped_ms": stopped_ms, "of_ms": all_ms, "state": "running"}))
        })
    }
}

pub(crate) struct Cpu;

impl NodeFault for Cpu {
    async fn start(scene: &Scene, nodes: Vec<NodeIndex>) -> Result<Started, FaultError> {
        let (turns, start) = (Arc::<Turns>::default(), Instant::now());
        let task = Repeating::start({
            let testbed = Arc::clone(&scene.testbed);
            let nodes = nodes.clone();
            let turns = Arc::clone(&turns);
            |mut until| async move {
                while until.goes_on() {
                    turn(&testbed, &nodes, &turns).await?;
                    until.wait(RUNNING).await;
                }
                Ok(())
            }
        });
        let proof = loop {
            let count = turns.count.load(Ordering::Relaxed);
            if count >= TURNS_MIN {
                let stopped_ms = turns.stopped_ms.load(Ordering::Relaxed);
                break Ok(json!({"turns": count, "stopped_ms": stopped_ms}));
            }
            if start.elapsed() > TURNS_TIMEOUT {
                break Err(FaultError::NotProved(format!("it was stopped only {count} times")));
            }
            sleep(Duration::from_millis(20)).await;
        };
        Ok((Box::new(Throttled { nodes, turns, start, task }), proof))
    }
}

async fn turn(testbed: &Testbed, nodes: &[NodeIndex], turns: &Turns) -> Result<(), ClusterError> {
    let start = Instant::now();
    for &node in nodes {
        testbed.pause(node).await?;
    }
    sleep(STOPPED).await;
    for &node in nodes {
        testbed.resume(node).await?;
    }
    turns.count.fetch_add(1, Ordering::Relaxed);
    turns.stopped_ms.fetch_add(start.elapsed().as_millis() as u64, Ordering::Relaxed);
    Ok(())
}
