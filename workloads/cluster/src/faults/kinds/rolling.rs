//! Restarts all servers one after the other: SIGTERM, start, wait until the node answers, next node.
//!
//! At most one node is down at a time, and each leader loses its office once. The fault continues until every node has been
//! restarted, however long that takes. In an upgrade each node starts with the new version, and the restarts are spread
//! over the duration of the fault, so that versions are mixed under load. A run has at most one upgrade.
//!
//! Proof: for each stop, the same as for `stop`; that each node answers again; and for an upgrade, that the running server
//! shows another version than before.

use super::kill::revive;
use super::stop::stop;
use crate::NodeIndex;
use crate::faults::injection::{Active, Definition, FaultError, Injection, Scene, Undoing, merged, names};
use crate::faults::repeat::Repeating;
use crate::faults::words::Word;
use crate::faults::{Family, Target};
use crate::testbed::{Need, Testbed};
use rand::seq::SliceRandom;
use serde_json::{Map, Value, json};
use std::sync::Arc;
use std::time::Instant;

type Proofs = Result<Map<String, Value>, FaultError>;

#[derive(Debug)]
struct Restarting {
    /// Restarts the remaining nodes; `None` if the first stop failed.
    rest: Option<Repeating<Proofs>>,
}

impl Active for Restarting {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let restarted = match &mut self.rest {
                Some(rest) => rest.end().await??,
                None => Map::new(),
            };
            for node in scene.testbed.indexes() {
                scene.testbed.start_node(node).await?;
            }
            Ok(json!({"restarted": restarted}))
        })
    }
}

pub(crate) struct Rolling<const UPGRADES: bool>;

impl Word for () {
    fn word(self) -> &'static str {
        "rolling"
    }
}

impl<const UPGRADES: bool> Definition for Rolling<UPGRADES> {
    type Detail = ();
    const DETAILS: &[()] = &[()];
    const FAMILY: Family = if UPGRADES { Family::Upgrade } else { Family::Stop };

    fn nodes_min((): ()) -> usize {
        1
    }

    fn needs((): ()) -> Vec<Need> {
        UPGRADES.then_some(Need::Upgrade).into_iter().collect()
    }

    async fn inject(scene: &mut Scene, (): ()) -> Result<Option<Injection>, FaultError> {
        let mut nodes = scene.take_members(Target::All);
        if nodes.len() < scene.testbed.members() {
            return Ok(None);
        }
        nodes.shuffle(&mut scene.rng);
        let detail = json!({"nodes": names(&nodes)});
        let mut before = Vec::new();
        if UPGRADES {
            for &node in nodes.iter() {
                before.push(version(&scene.testbed, node).await);
            }
        }
        let act_at = Instant::now();
        let first = stop(&scene.testbed, nodes[0]).await;
        let rest = first.is_ok().then(|| {
            let testbed = Arc::clone(&scene.testbed);
            let others_active = Arc::clone(&scene.others_active);
            let pause = scene.lasts.div_f64(nodes.len() as f64);
            Repeating::start(move |mut until| async move {
                let mut proofs = Map::new();
                for (turn, &node) in nodes.iter().enumerate() {
                    let stopped = if turn == 0 { Value::Null } else { stop(&testbed, node).await? };
                    let started = match before.get(turn) {
                        Some(old) => {
                            let upgraded = upgrade(&testbed, node, old, &*others_active).await?;
                            until.wait(pause).await;
                            upgraded
                        }
                        None => revive(&testbed, node, &*others_active).await?,
                    };
                    proofs.insert(node.to_string(), json!({"stopped": stopped, "started": started}));
                }
                Ok(proofs)
            })
        });
        Ok(Some(Injection { active: Box::new(Restarting { rest }), detail, act_at, proof: first }))
    }
}

/// Starts a stopped node with the new version.
async fn upgrade(
    testbed: &Testbed,
    node: NodeIndex,
    old: &Value,
    others_active: &(dyn Fn() -> bool + Send + Sync),
) -> Result<Value, FaultError> {
    testbed.database().upgrade(testbed.node(node)).await.map_err(FaultError::NotProved)?;
    let started = revive(testbed, node, others_active).await?;
    let new = version(testbed, node).await;
    // A part that is missing on one side may only have failed to answer.
    let differs =
        |(name, value): (&String, &Value)| !value.is_null() && !old[name].is_null() && *value != old[name];
    if !new.as_object().is_some_and(|parts| parts.iter().any(differs)) {
        return Err(FaultError::NotProved(format!("{node} shows the same version after its upgrade: {new}")));
    }
    Ok(merged(started, json!({"from": old, "to": new})))
}

async fn version(testbed: &Testbed, node: NodeIndex) -> Value {
    let version = testbed.database().version(testbed.node(node), &testbed.pids(node).await).await;
    match testbed.program(node).await {
        Some(program) => merged(version, json!({ "program": program.display().to_string() })),
        None => version,
    }
}
