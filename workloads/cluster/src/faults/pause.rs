//! Processes are paused with SIGSTOP, and resumed with SIGCONT.
//!
//! A paused process keeps its memory and its connections, and its kernel continues to receive data from peers. After
//! the pause it does not know that time has passed. If the pause is longer than an election timeout, a leader resumes
//! without knowing that it has been replaced. This only requires that we own the processes.
//!
//! In a `compose` cluster, docker freezes the container instead, which has the same effect.
//!
//! Proof: the state in /proc/PID/stat, `T` while stopped and a different one afterwards; for a container, the state
//! according to docker.

use super::{
    Family, Target,
    injection::{Active, FaultError, NodeFault, Scene, Started, Undoing},
};
use crate::{NodeIndex, ProcessState, testbed::Testbed};
use futures_util::future::join_all;
use serde_json::{Map, Value};

#[derive(Debug)]
struct Paused(Vec<NodeIndex>);

impl Active for Paused {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(undo(&scene.testbed, &self.0))
    }
}

/// Pauses the processes of the target nodes.
pub(super) struct Pause;

impl NodeFault for Pause {
    const FAMILY: Family = Family::Pause;
    const TARGETS: &[Target] =
        &[Target::Leader, Target::Follower, Target::One, Target::Minority, Target::Majority, Target::All];

    async fn start(scene: &Scene, nodes: Vec<NodeIndex>) -> Result<Started, FaultError> {
        let proof = start(&scene.testbed, &nodes).await;
        Ok((Box::new(Paused(nodes)), proof))
    }
}

/// Pauses the processes of `nodes`, and proves it.
pub(super) async fn start(testbed: &Testbed, nodes: &[NodeIndex]) -> Result<Value, FaultError> {
    let (states, mut proof) = (join_all(nodes.iter().map(|&node| testbed.pause(node))).await, Map::new());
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

/// Resumes the processes.
pub(super) async fn undo(testbed: &Testbed, nodes: &[NodeIndex]) -> Result<Value, FaultError> {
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
    match trouble {
        Some(error) => Err(error),
        None => Ok(Value::Object(proof)),
    }
}
