//! A fault of the user's own: three scripts that start, prove and end it.
//!
//! Proof: the script `prove` fails before the start, and succeeds after it. Undone when it fails again, and the node
//! answers. A script that always succeeds therefore proves nothing.

use super::kill;
use crate::faults::injection::{Active, Definition, FaultError, Injection, Scene, Undoing, merged, names};
use crate::faults::words::Word;
use crate::faults::{Family, Target};
use crate::testbed::{Custom, Need, last_lines};
use crate::{Node, NodeIndex};
use parking_lot::Mutex;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time limit for `prove` to change its answer, and the time between two tries.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(50);

/// The name of a fault of the user's own, without the family.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CustomName(&'static str);

impl CustomName {
    /// `None` unless the name consists of small letters, digits and hyphens.
    pub fn new(name: &str) -> Option<CustomName> {
        // Each name is kept once, for the life of the process, so that a fault can be copied.
        static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
        if name.is_empty() || !name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-')) {
            return None;
        }
        let mut names = NAMES.lock();
        let name = names.get(name).copied().unwrap_or_else(|| name.to_owned().leak());
        names.insert(name);
        Some(CustomName(name))
    }
}

impl Word for CustomName {
    fn word(self) -> &'static str {
        self.0
    }
}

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

pub(crate) struct Scripted;

impl Definition for Scripted {
    type Detail = CustomName;
    const DETAILS: &[CustomName] = &[];
    const FAMILY: Family = Family::Custom;

    fn nodes_min(_: CustomName) -> usize {
        1
    }

    fn needs(name: CustomName) -> Vec<Need> {
        vec![Need::Custom(name.0)]
    }

    async fn inject(scene: &mut Scene, name: CustomName) -> Result<Option<Injection>, FaultError> {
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
}

fn scripts(scene: &Scene, name: CustomName) -> Result<&dyn Custom, FaultError> {
    let scripts = scene.testbed.database().custom(name.0);
    scripts.ok_or_else(|| FaultError::NotProved(format!("the store has no fault `{}`", name.0)))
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
