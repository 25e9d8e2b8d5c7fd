//! Processes are paused with SIGSTOP, and resumed with SIGCONT.
//!
//! A paused process keeps its memory and its connections, and its kernel continues to receive data from peers. After
//! the pause it does not know that time has passed. If the pause is longer than an election timeout, a leader resumes
//! without knowing that it has been replaced. This only requires that we own the processes.
//!
//! Proof: the state in /proc/PID/stat, `T` while stopped and a different one afterwards.

use crate::faults::injection::{Active, FaultError, NodeFault, Scene, Started, Undoing};
use crate::testbed::{Action, Rule, Testbed, Types};
use crate::{NodeIndex, ProcessState};
use futures_util::future::join_all;
use rand::RngExt;
use serde_json::{Map, Value};
use std::time::Duration;

/// Time after a pause in which a node may get only the requests of clients.
const HEAD_START: Duration = Duration::from_millis(50);

#[derive(Debug)]
struct Paused(Vec<NodeIndex>);

impl Active for Paused {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        if let Some(traffic) = scene.testbed.hosts().traffic() {
            traffic.remove_rule(scene.number);
        }
        Box::pin(undo(&scene.testbed, &self.0))
    }
}

pub(crate) struct Pause;

impl NodeFault for Pause {
    async fn start(scene: &Scene, nodes: Vec<NodeIndex>) -> Result<Started, FaultError> {
        let proof = start(&scene.testbed, &nodes).await;
        put_clients_first(scene, nodes[0]);
        Ok((Box::new(Paused(nodes)), proof))
    }
}

/// A server that resumes reads its connections in any order, but a program has one pipe, and would always hear of a new leader
/// before later requests. So in a rough plan, the messages of its peers mostly wait until after the pause.
fn put_clients_first(scene: &Scene, node: NodeIndex) {
    let mut rng = scene.rng.clone();
    if let Some(traffic) =
        scene.testbed.hosts().traffic().filter(|_| scene.is_rough && rng.random_ratio(2, 3))
    {
        let lasts = scene.lasts + HEAD_START;
        traffic.set_rule(
            scene.number,
            Rule {
                types: Types::All,
                from: None,
                to: Some(node),
                percent: 100,
                action: Action::Withhold,
                lasts,
                rng,
            },
        );
    }
}

/// Pauses the processes of `nodes`, and proves it.
pub(crate) async fn start(testbed: &Testbed, nodes: &[NodeIndex]) -> Result<Value, FaultError> {
    let states = join_all(nodes.iter().map(|&node| testbed.pause(node))).await;
    let mut proof = Map::new();
    for (&node, state) in nodes.iter().zip(states) {
        match state? {
            state @ ProcessState::Paused { .. } => {
                proof.insert(node.to_string(), testbed.evidence(node, &state).await);
            }
            other => return Err(FaultError::NotProved(format!("{node} is not stopped but {other:?}"))),
        }
    }
    Ok(Value::Object(proof))
}

pub(crate) async fn undo(testbed: &Testbed, nodes: &[NodeIndex]) -> Result<Value, FaultError> {
    let (mut proof, mut trouble) = (Map::new(), None);
    for &node in nodes {
        match testbed.resume(node).await {
            Ok(state @ ProcessState::Running { .. }) => {
                proof.insert(node.to_string(), testbed.evidence(node, &state).await);
            }
            Ok(other) => {
                trouble = Some(FaultError::NotUndone(format!("{node} does not run on but is {other:?}")))
            }
            Err(error) => trouble = Some(error.into()),
        }
    }
    trouble.map_or(Ok(Value::Object(proof)), Err)
}
