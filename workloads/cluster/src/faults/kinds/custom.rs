//! A fault of the user's own: three scripts that start, prove and end it.
//!
//! Proof: the script `prove` fails before the start, and succeeds after it. Undone when it fails again, and the node
//! answers. A script that always succeeds therefore proves nothing.

use super::kill;
use crate::faults::Target;
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, merged, names};
use crate::testbed::{Custom, last_lines};
use crate::{Node, NodeIndex};
use evidence::faults::CustomName;
use serde_json::{Map, Value, json};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time limit for `prove` to change its answer, and the time between two tries.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(50);

#[derive(Debug)]
struct Started {
    name: CustomName,
    nodes: Vec<NodeIndex>,
}

impl Active for Started {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let (scripts, mut proof) = (scripts(scene, self.name)?, Map::new());
            for &index in &self.nodes {
                scripts.end(scene.testbed.node(index)).await.map_err(FaultError::NotUndone)?;
            }
            for &index in &self.nodes {
                let said = wait_for(scripts, scene.testbed.node(index), false).await;
                let said = said.map_err(FaultError::NotUndone)?;
                let revived = kill::revive(&scene.testbed, index, &*scene.others_active).await?;
                proof.insert(index.to_string(), merged(revived, json!({"prove": said})));
            }
            Ok(Value::Object(proof))
        })
    }
}

pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    name: CustomName,
) -> Result<Option<Injection>, FaultError> {
    let word = scripts(scene, name)?.target();
    let target = Target::ALL.iter().copied().find(|target| target.name() == word).unwrap_or(Target::One);
    let nodes = scene.take_members(target);
    if nodes.is_empty() {
        return Ok(None);
    }
    let (scripts, testbed) = (scripts(scene, name)?, &scene.testbed);
    for &index in &nodes {
        if scripts.prove(testbed.node(index)).await.is_ok() {
            return Err(FaultError::NotProved(format!("`prove` succeeds on {index} before the fault")));
        }
    }
    let act_at = Instant::now();
    let proof = async {
        let mut proof = Map::new();
        for &index in &nodes {
            // The fault may be meant to end the server.
            testbed.expect_end(index).await;
            scripts.start(testbed.node(index)).await?;
            let said = wait_for(scripts, testbed.node(index), true).await?;
            proof.insert(index.to_string(), json!({"prove": said}));
        }
        Ok(Value::Object(proof))
    };
    let proof = proof.await.map_err(FaultError::NotProved);
    let detail = json!({"nodes": names(&nodes)});
    Ok(Some(Injection { active: Box::new(Started { name, nodes }), detail, act_at, proof }))
}

fn scripts(scene: &Scene, name: CustomName) -> Result<&dyn Custom, FaultError> {
    let scripts = scene.testbed.database().custom(name.name());
    scripts.ok_or_else(|| FaultError::NotProved(format!("the store has no fault `{}`", name.name())))
}

/// Waits until `prove` says that the fault is in effect, or that it is not. Returns what it said.
async fn wait_for(scripts: &dyn Custom, node: &Node, in_effect: bool) -> Result<String, String> {
    let begun = Instant::now();
    loop {
        let outcome = scripts.prove(node).await;
        let said = match &outcome {
            Ok(output) => format!("`prove` succeeds on {}: {}", node.name, last_lines(output)),
            Err(error) => error.clone(),
        };
        if outcome.is_ok() == in_effect {
            return Ok(said);
        }
        if begun.elapsed() > EFFECT_TIMEOUT {
            return Err(said);
        }
        sleep(POLL).await;
    }
}
