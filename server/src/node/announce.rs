//! A member tells each peer at which URLs it is reached.
//!
//! A peer that has missed the entry which added or moved this member cannot answer it. If this member leads, that peer
//! would never receive the entry. etcd sends the header `X-PeerURLs` for the same reason. Nor does an image have the URLs of
//! a removed member, whose vote may be needed to complete the removal.

use super::{handle::Node, questions};
use crate::runtime;
use raft::NodeId;
use std::{collections::BTreeMap, time::Instant};

/// Announces this member once on each connection, and again when its URLs change.
pub(super) async fn run(node: &Node) {
    let (shared, options) = (&node.0, &node.0.options);
    let mut told: BTreeMap<NodeId, (Instant, Vec<String>)> = BTreeMap::new();
    let first = options.roster.members.get(&options.id);
    let mut own = first.or(options.contacts.members.get(&options.id)).cloned();
    loop {
        runtime::sleep(options.election).await;
        let roster = shared.roster.read().clone();
        own = roster.members.get(&options.id).cloned().or(own);
        let Some(own) = &own else { continue };
        // Every member knows the URLs with which the cluster began.
        if first.is_some_and(|first| first.peer_urls == own.peer_urls)
            && !roster.removed.contains(&options.id)
        {
            continue;
        }
        let connections = shared.reachable.lock().clone();
        told.retain(|peer, (since, urls)| connections.get(peer) == Some(since) && *urls == own.peer_urls);
        for (peer, since) in connections {
            if !told.contains_key(&peer)
                && node.exchange(peer, questions::announcement(&own.peer_urls)).await.is_ok()
            {
                told.insert(peer, (since, own.peer_urls.clone()));
            }
        }
    }
}
