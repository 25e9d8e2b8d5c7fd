//! The operator's work after faults, such as the restart of a node that does not rejoin by itself.

use super::Fault;
use super::injection::FaultError;
use super::kinds::kill;
use crate::ProcessState;
use crate::testbed::Testbed;
use parking_lot::Mutex;
use serde_json::Value;

#[derive(Default)]
pub(super) struct AfterHeal(Mutex<Pending>);

#[derive(Default)]
struct Pending {
    in_force: usize,
    /// The faults that have ended since the operator's last visit.
    healed: Vec<Fault>,
}

impl AfterHeal {
    pub(super) fn note_start(&self) {
        self.0.lock().in_force += 1;
    }

    pub(super) fn note_end(&self, fault: Fault) {
        let mut pending = self.0.lock();
        pending.in_force -= 1;
        pending.healed.push(fault);
    }

    /// Visits the members in turn, unless a fault is still in force. Adds their restarts to the proof of the last fault's end.
    pub(super) async fn attend(&self, testbed: &Testbed, proof: &mut Value) -> Result<(), FaultError> {
        let healed = match &mut *self.0.lock() {
            Pending { in_force: 0, healed } if !healed.is_empty() => std::mem::take(healed),
            Pending { .. } => return Ok(()),
        };
        let names: Vec<String> = healed.iter().map(Fault::to_string).collect();
        let others_active = || self.0.lock().in_force > 0;
        for node in testbed.current_members() {
            let asked = testbed.database().after_heal(testbed.node(node), &names).await;
            if others_active() {
                self.0.lock().healed.extend(healed);
                break;
            }
            if asked.map_err(|error| FaultError::NotUndone(error.to_string()))?
                && matches!(testbed.state(node).await, ProcessState::Running { .. })
            {
                testbed.terminate(node).await?;
                let revived = kill::revive(testbed, node, &others_active).await?;
                proof["restarted_after_heal"][node.to_string()] = revived;
            }
        }
        Ok(())
    }
}
