//! A host fails: first its network is cut, then its process is killed.
//!
//! After a plain kill, the kernel closes the connections, so peers notice it at once. Here, peers hear nothing, and
//! notice the failure only by their own timeouts, as if the machine had lost power. (The disk keeps unsynced data;
//! `disk-power-loss` tests its loss.)
//!
//! Proof: for the network the same as for a partition, and for the process the same as for a kill. Undone when the
//! links are open, and the node answers itself.

use super::{kill, partition};
use crate::faults::injection::{Active, FaultError, NodeFault, Scene, Started, Undoing, merged};
use crate::{Block, Link, NodeIndex};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug)]
struct Vanished {
    nodes: Vec<NodeIndex>,
    links: BTreeSet<Link>,
}

impl Active for Vanished {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            scene.testbed.mend(scene.number).await?;
            // A container has links only while it runs.
            let revived = kill::revive_all(scene, &self.nodes).await?;
            let opened = partition::await_open(&scene.testbed, self.links.clone()).await?;
            let probes = opened.map_err(FaultError::NotUndone)?;
            Ok(merged(revived, json!({"probes": probes})))
        })
    }
}

/// Disconnects the target nodes, and then kills their processes.
pub(crate) struct Vanish;

impl NodeFault for Vanish {
    async fn start(scene: &Scene, nodes: Vec<NodeIndex>) -> Result<Started, FaultError> {
        let others: Vec<NodeIndex> = scene.testbed.indexes().filter(|node| !nodes.contains(node)).collect();
        let both = |&a: &NodeIndex, &b: &NodeIndex| [Link::new(a, b), Link::new(b, a)];
        let both_ways = nodes.iter().flat_map(|a| others.iter().flat_map(move |b| both(a, b)));
        let links: BTreeMap<Link, Block> = both_ways.map(|link| (link, Block::Packets)).collect();
        let vanished = Vanished { nodes: nodes.clone(), links: links.keys().copied().collect() };
        let testbed = &scene.testbed;
        let proof = async {
            let cut = if links.is_empty() {
                json!({})
            } else {
                partition::start(testbed, scene.number, links).await?.1?
            };
            Ok(merged(kill::start(testbed, &nodes).await?, json!({"cut": cut})))
        };
        let proof = proof.await;
        Ok((Box::new(vanished), proof))
    }
}
