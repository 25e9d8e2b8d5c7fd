//! Lists the events that may happen at a node.

use super::action::{Act, Reconfiguration};
use super::bounds::{Bounds, Used};
use super::local::Node;
use raft::{NodeId, Raft, Role};

/// Adds all acts that may happen at a node, except the arrival of messages.
pub(super) fn own_acts(bounds: &Bounds, used: Used, node: &Node, acts: &mut Vec<Act>) {
    let raft = &node.raft;
    if !node.unsaved.is_empty() {
        acts.push(Act::Persist);
    }
    if used.crashes < bounds.crashes {
        acts.push(Act::Reboot);
    }
    if raft.role() != Role::Leader {
        if raft.term().0 < bounds.terms {
            acts.push(Act::Campaign);
        }
    } else {
        leader_acts(bounds, used, node, acts);
    }
    if used.snapshots < bounds.snapshots && node.applied > raft.snapshot().index {
        acts.push(Act::Snapshot);
    }
}

fn leader_acts(bounds: &Bounds, used: Used, node: &Node, acts: &mut Vec<Act>) {
    let raft = &node.raft;
    if used.puts < bounds.puts && raft.last_index().0 < bounds.log {
        acts.push(Act::Put { client: used.client(), value: used.puts + 1 });
    }
    if used.reads < bounds.reads {
        acts.push(Act::Read { client: used.client() });
    }
    if used.beats < bounds.beats {
        acts.push(Act::Beat);
    }
    if used.reconfigs < bounds.reconfigs {
        exchanges(bounds, raft, acts);
    }
    for other in (1..=bounds.nodes).map(NodeId) {
        if used.reconfigs < bounds.reconfigs {
            if raft.membership().voters.contains(&other) {
                acts.push(Act::Reconfigure(Reconfiguration::Remove(other)));
                acts.push(Act::Reconfigure(Reconfiguration::Demote(other)));
            } else {
                acts.push(Act::Reconfigure(Reconfiguration::Add(other)));
            }
        }
        if used.transfers < bounds.transfers && other != raft.id() && raft.term().0 < bounds.terms {
            acts.push(Act::Transfer(other));
        }
    }
}

/// Adds the exchanges of two voters, other than the leader, for two nodes without a vote.
fn exchanges(bounds: &Bounds, raft: &Raft, acts: &mut Vec<Act>) {
    let voters = &raft.membership().voters;
    let (inside, outside): (Vec<NodeId>, Vec<NodeId>) =
        (1..=bounds.nodes).map(NodeId).filter(|id| *id != raft.id()).partition(|id| voters.contains(id));
    for leave in pairs(&inside) {
        for join in pairs(&outside) {
            acts.push(Act::Reconfigure(Reconfiguration::Exchange { leave, join }));
        }
    }
}

fn pairs(nodes: &[NodeId]) -> impl Iterator<Item = [NodeId; 2]> {
    let later = |(at, one): (usize, &NodeId)| {
        let one = *one;
        nodes[at + 1..].iter().map(move |other| [one, *other])
    };
    nodes.iter().enumerate().flat_map(later)
}
