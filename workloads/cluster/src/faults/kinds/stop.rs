//! Processes are stopped with SIGTERM, and restart with their existing data.
//!
//! Unlike a kill, this lets a server shut down properly: transfer its leadership, finish in-flight requests, and sync
//! and close its files. Kills never test this code.
//!
//! Proof: the kernel or docker reports how the process ended, and its client port refuses connections. Undone when the
//! node answers itself again.

use super::kill::{Killed, prove_end};
use crate::NodeIndex;
use crate::faults::injection::{FaultError, NodeFault, Scene, Started};
use crate::testbed::Testbed;
use serde_json::{Map, Value};

pub(crate) struct Stop;

impl NodeFault for Stop {
    async fn start(scene: &Scene, nodes: Vec<NodeIndex>) -> Result<Started, FaultError> {
        let proof = start(&scene.testbed, &nodes).await;
        Ok((Box::new(Killed(nodes)), proof))
    }
}

async fn start(testbed: &Testbed, nodes: &[NodeIndex]) -> Result<Value, FaultError> {
    let mut proof = Map::new();
    for &node in nodes {
        proof.insert(node.to_string(), stop(testbed, node).await?);
    }
    Ok(Value::Object(proof))
}

/// Stops one process, and proves that it ended.
pub(crate) async fn stop(testbed: &Testbed, node: NodeIndex) -> Result<Value, FaultError> {
    let Some(end) = testbed.terminate(node).await? else {
        return Err(FaultError::NotProved(format!("{node} did not run when it was to be stopped")));
    };
    prove_end(testbed, node, &end).await
}
