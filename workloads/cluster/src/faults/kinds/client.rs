//! Clients cannot reach a node, but the nodes still reach each other.
//!
//! A leader that clients cannot reach remains the leader, and followers forward requests to it. So this separates the
//! reachability of a member from the quorum. Packets are dropped silently, so requests end with a timeout, and those
//! that had arrived before may have taken effect.
//!
//! Proof: a connection to the node's client port is neither accepted nor refused, while probes pass between the nodes.
//! Undone when a connection is accepted, or refused because another fault has killed the process. `netns` and `compose`
//! support it, with iptables rules for incoming packets.

use super::partition;
use crate::faults::injection::{Active, FaultError, NodeFault, Scene, Started, Undoing};
use crate::testbed::Port;
use crate::{Hindrance, Link, NodeIndex};
use serde_json::{Map, Value, json};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time limit for a port to answer after the fault ended.
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
struct Unreachable(Vec<NodeIndex>);

impl Active for Unreachable {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            scene.testbed.mend(scene.number).await?;
            let mut proof = Map::new();
            for &node in &self.0 {
                proof.insert(node.to_string(), json!({"port": await_port(scene, node).await?}));
            }
            Ok(Value::Object(proof))
        })
    }
}

/// Waits until the client port of a node is no longer silent, and describes it.
pub(super) async fn await_port(scene: &Scene, node: NodeIndex) -> Result<&'static str, FaultError> {
    let start = Instant::now();
    loop {
        match scene.testbed.knock(node).await {
            Port::Accepts => return Ok("accepts"),
            Port::Refuses => return Ok("refuses"),
            Port::Gone => return Ok("gone with its container"),
            // The connection queue of a paused process may be full.
            Port::Silent | Port::Unknown if (scene.others_active)() => {
                return Ok("not known, beside another fault");
            }
            Port::Silent | Port::Unknown if start.elapsed() > OPEN_TIMEOUT => {
                return Err(FaultError::NotUndone(format!("{node}'s port for clients is silent")));
            }
            Port::Silent | Port::Unknown => sleep(Duration::from_millis(20)).await,
        }
    }
}

/// Blocks clients from the target nodes.
pub(crate) struct Client;

impl NodeFault for Client {
    async fn start(scene: &Scene, nodes: Vec<NodeIndex>) -> Result<Started, FaultError> {
        let hindrance = Hindrance { unreachable: nodes.iter().copied().collect(), ..Hindrance::default() };
        scene.testbed.hinder(scene.number, hindrance).await?;
        let proof = prove(scene, &nodes).await;
        Ok((Box::new(Unreachable(nodes)), proof))
    }
}

async fn prove(scene: &Scene, nodes: &[NodeIndex]) -> Result<Value, FaultError> {
    let mut proof = Map::new();
    for &node in nodes {
        if !matches!(scene.testbed.knock(node).await, Port::Silent | Port::Gone) {
            return Err(FaultError::NotProved(format!("{node}'s port for clients still answers")));
        }
        proof.insert(node.to_string(), json!({"port": "silent"}));
    }
    let from_peers = scene.testbed.indexes().filter(|node| !nodes.contains(node));
    let links = from_peers.flat_map(|from| nodes.iter().map(move |&to| Link::new(from, to))).collect();
    let probes = partition::await_open(&scene.testbed, links).await?.map_err(FaultError::NotProved)?;
    proof.insert("probes".to_owned(), json!(probes));
    Ok(Value::Object(proof))
}
