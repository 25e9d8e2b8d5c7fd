//! Pods are deleted, as by the drain of a machine, and their StatefulSet creates them again.
//!
//! The store gets SIGTERM and the pod's grace period. The new pod has the same name and volumes, but usually another address.
//! A majority is never down: a StatefulSet may wait for the first pod to be ready before it creates the second.
//!
//! Proof: the API server no longer has a pod with the old id. Undone when a pod with another id is ready.

use super::kill::revive;
use crate::NodeIndex;
use crate::faults::injection::{Active, FaultError, NodeFault, Scene, Started, Undoing, merged};
use crate::testbed::Testbed;
use serde_json::{Map, Value, json};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL: Duration = Duration::from_millis(200);

#[derive(Debug)]
struct Deleted(Vec<NodeIndex>);

impl Active for Deleted {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async {
            let mut proof = Map::new();
            for &node in &self.0 {
                let revived = revive(&scene.testbed, node, &*scene.others_active).await?;
                let serves = json!({ "serves_after_ms": revived["serves_after_ms"] });
                proof.insert(node.to_string(), merged(scene.testbed.identity(node).await, serves));
            }
            Ok(Value::Object(proof))
        })
    }
}

/// Deletes the pods of the target nodes.
pub(crate) struct Delete;

impl NodeFault for Delete {
    async fn start(scene: &Scene, nodes: Vec<NodeIndex>) -> Result<Started, FaultError> {
        await_spare_pods(&scene.testbed, &nodes).await?;
        let deletions =
            futures_util::future::join_all(nodes.iter().map(|&node| scene.testbed.delete(node))).await;
        let proof = nodes.iter().zip(deletions).map(|(node, deletion)| Ok((node.to_string(), deletion?)));
        let proof = proof.collect::<Result<Map<String, Value>, FaultError>>().map(Value::Object);
        Ok((Box::new(Deleted(nodes)), proof))
    }
}

/// Waits until these pods are no majority, together with those that are not ready.
async fn await_spare_pods(testbed: &Testbed, nodes: &[NodeIndex]) -> Result<(), FaultError> {
    let deadline = Instant::now() + testbed.database().limits().start;
    let all = testbed.nodes().len();
    loop {
        let mut down = 0;
        for node in testbed.indexes() {
            down += usize::from(nodes.contains(&node) || testbed.answers(node).await.is_err());
        }
        if down <= all / 2 {
            return Ok(());
        }
        if nodes.len() > all / 2 || Instant::now() > deadline {
            return Err(FaultError::NotProved(format!(
                "no pod was deleted, since {down} of {all} would be down"
            )));
        }
        sleep(POLL).await;
    }
}
