//! A process cannot allocate more memory than it has.
//!
//! Allocations fail, and most programs end because of that; in a `compose` cluster, the kernel kills the process. A
//! process that survives serves with the memory it has, and is killed afterwards. The test is a crash at an arbitrary
//! point, because nearly everything that a server does allocates memory.
//!
//! Proof: the limit reported by the kernel or by docker, and how the process ended, if it did. Undone when there is no
//! limit, and the node answers itself.

use super::kill;
use crate::NodeIndex;
use crate::faults::Reach;
use crate::faults::injection::{Active, FaultError, NodeFault, Scene, Started, Undoing, merged};
use serde_json::{Map, Value, json};

#[derive(Debug)]
struct Limited(Vec<NodeIndex>);

impl Active for Limited {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let (testbed, mut proof) = (&scene.testbed, Map::new());
            let mut reach = None;
            for &node in &self.0 {
                let ended = testbed.expected_end(node).await.map(|end| end.status);
                if let Some(status) = &ended {
                    reach = Some(Reach::Touched(format!("{node} ended under the limit ({status})")));
                }
                testbed.unlimit_memory(node).await?;
                // Even if the server answers well, one of its threads may be about to abort the process. Writing the
                // backtrace takes seconds on a busy CPU.
                testbed.kill(node).await?;
                let revived = kill::revive(testbed, node, &*scene.others_active).await?;
                proof.insert(node.to_string(), merged(revived, json!({"server_had_ended": ended})));
            }
            let mut proof = Value::Object(proof);
            if let Some(reach) = reach {
                reach.add_to(&mut proof);
            }
            Ok(proof)
        })
    }
}

pub(crate) struct Memory;

impl NodeFault for Memory {
    async fn start(scene: &Scene, nodes: Vec<NodeIndex>) -> Result<Started, FaultError> {
        // A process without memory may end, so this is no crash.
        for &node in &nodes {
            scene.testbed.expect_end(node).await;
        }
        let proof = limit(scene, &nodes).await;
        Ok((Box::new(Limited(nodes)), proof))
    }
}

async fn limit(scene: &Scene, nodes: &[NodeIndex]) -> Result<Value, FaultError> {
    let mut proof = Map::new();
    for &node in nodes {
        let limit = scene.testbed.limit_memory(node).await?;
        proof.insert(node.to_string(), json!({"limit_bytes": limit.limit, "in_use_bytes": limit.in_use}));
    }
    Ok(Value::Object(proof))
}
