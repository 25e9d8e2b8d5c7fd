//! A member tells each peer at which URLs it is reached.
//!
//! A peer that has missed the entry which added or moved this member cannot answer it. If this member leads, that peer
//! would never receive the entry. etcd sends the header `X-PeerURLs` for the same reason. Nor does an image have the URLs of
//! a removed member, whose vote may be needed to complete the removal.

use super::handle::Node;
use super::questions;
use crate::runtime;
use raft::NodeId;
use std::collections::BTreeMap;
use std::time::Instant;

/// Announces this member once on each connection, and again when its URLs change.
pub(super) async fn run(node: &Node) {
    let (shared, options) = (&node.0, &node.0.options);
    let mut told: BTreeMap<NodeId, (Instant, Vec<String>)> = BTreeMap::new();
    let mut own =
        options.contacts.members.get(&options.id).or(options.roster.members.get(&options.id)).cloned();
    loop {
        runtime::sleep(options.election).await;
        own = shared.roster.read().members.get(&options.id).cloned().or(own);
        // This member may have missed its own move, or have been started with its old flags.
        let mut urls = shared.tuning.advertised_urls.clone();
        urls.extend(own.iter().flat_map(|own| own.peer_urls.clone()));
        urls.sort();
        urls.dedup();
        let connections = shared.reachable.lock().clone();
        told.retain(|peer, (since, known)| connections.get(peer) == Some(since) && *known == urls);
        for (peer, since) in connections {
            if !told.contains_key(&peer) && node.exchange(peer, questions::announcement(&urls)).await.is_ok()
            {
                told.insert(peer, (since, urls.clone()));
            }
        }
    }
}
