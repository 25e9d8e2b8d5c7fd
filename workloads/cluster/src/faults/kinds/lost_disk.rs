//! A member restarts with its old flags and an empty disk.
//!
//! The member has lost its votes and its log, so it must not take part under its old name. Otherwise it could help a
//! member that was down to elect a leader that lacks an acknowledged write. When the fault ends, the member is removed
//! and added again, as an operator would do.
//!
//! Proof: the process ends by itself, or does not serve requests. Every cluster whose members can be changed supports
//! it.

use super::recovery::note_end;
use super::{kill, member};
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, merged};
use crate::testbed::last_lines;
use crate::{NodeIndex, ProcessState};
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time after which a member counts as refused if it does not serve. A member that cannot reach any peer just waits.
const REFUSED_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
struct Lost {
    node: NodeIndex,
}

impl Active for Lost {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(member::replace(scene, self.node))
    }
}

/// Replaces the disk of one member: the leader's in half of the cases.
pub(crate) async fn inject(scene: &mut Scene) -> Result<Option<Injection>, FaultError> {
    let Some(node) = scene.take_leader_or_one() else { return Ok(None) };
    let act_at = Instant::now();
    let proof = lose(scene, node).await;
    let detail = json!({"nodes": [node.to_string()]});
    Ok(Some(Injection { active: Box::new(Lost { node }), detail, act_at, proof }))
}

async fn lose(scene: &Scene, node: NodeIndex) -> Result<Value, FaultError> {
    let testbed = &scene.testbed;
    let mut killed = kill::start(testbed, &[node]).await?;
    testbed.wipe(node).await?;
    testbed.start_doubtful(node).await?;
    let start = Instant::now();
    while matches!(testbed.state(node).await, ProcessState::Running { .. }) {
        if scene.admin()?.knows_leader(node).await {
            return Err(FaultError::NotProved(format!("{node} takes part without the data that it had")));
        }
        if start.elapsed() > REFUSED_TIMEOUT {
            return Ok(merged(killed, json!({"disk": "lost", "stays_out": "it runs, and does not serve"})));
        }
        sleep(Duration::from_millis(50)).await;
    }
    let ended = testbed.expected_end(node).await.map(|end| end.status);
    if let Some(status) = &ended {
        note_end(&mut killed[node.to_string()], status, &last_lines(&testbed.log_tail(node)));
    }
    Ok(merged(killed, json!({"disk": "lost", "stays_out": ended})))
}
