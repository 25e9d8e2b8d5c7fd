//! The actions of the model.

use super::bounds::Used;
use raft::{Body, MembershipChange, Message, NodeId, Rename};
use std::collections::BTreeSet;
use std::fmt;

/// One step of the model: an event at one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Action {
    /// The node.
    pub node: NodeId,
    /// The event.
    pub act: Act,
}

/// An event at a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Act {
    /// A message arrives. It stays in the network and may arrive again.
    Receive(Message),
    /// The election timeout expires.
    Campaign,
    /// The oldest pending write reaches the disk.
    Persist,
    /// The node crashes, loses everything that is not durable, and restarts from its disk.
    Reboot,
    /// A client requests a write of a new value.
    Put {
        /// The client's number; each client sends only one request.
        client: u8,
        /// The value; each value is written only once.
        value: u8,
    },
    /// A client requests a linearizable read.
    Read {
        /// The client's number.
        client: u8,
    },
    /// The node takes a snapshot of everything that it has applied, and truncates its log.
    Snapshot,
    /// The leader gets a request to change the membership.
    Reconfigure(Reconfiguration),
    /// The leader gets a request to transfer its leadership.
    Transfer(NodeId),
    /// The leader's heartbeat interval elapses.
    Beat,
}

/// The membership changes that a model tries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Reconfiguration {
    /// Remove a voter.
    Remove(NodeId),
    /// Make a node a voter.
    Add(NodeId),
    /// Make a voter a learner.
    Demote(NodeId),
    /// Remove two voters and add two others in one change, so that the majorities before and after it need not overlap.
    Exchange {
        /// The voters to remove.
        leave: [NodeId; 2],
        /// The voters to add.
        join: [NodeId; 2],
    },
}

impl Reconfiguration {
    pub(super) fn change(self) -> MembershipChange {
        let mut change = MembershipChange::default();
        match self {
            Reconfiguration::Remove(node) => change.remove = [node].into(),
            Reconfiguration::Add(node) => change.add_voters = [node].into(),
            Reconfiguration::Demote(node) => change.add_learners = [node].into(),
            Reconfiguration::Exchange { leave, join } => {
                (change.remove, change.add_voters) = (leave.into(), join.into());
            }
        }
        change
    }

    /// Returns the model's name for a change, if the model tries it.
    pub(super) fn of(change: &MembershipChange) -> Option<Reconfiguration> {
        let list = |nodes: &BTreeSet<NodeId>| nodes.iter().copied().collect::<Vec<NodeId>>();
        let MembershipChange { add_voters, add_learners, remove } = change;
        match (&list(add_voters)[..], &list(add_learners)[..], &list(remove)[..]) {
            ([], [], &[node]) => Some(Reconfiguration::Remove(node)),
            (&[node], [], []) => Some(Reconfiguration::Add(node)),
            ([], &[node], []) => Some(Reconfiguration::Demote(node)),
            (&[one, other], [], &[this, that]) => {
                Some(Reconfiguration::Exchange { leave: [this, that], join: [one, other] })
            }
            _ => None,
        }
    }
}

impl Rename for Act {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        match self {
            Act::Receive(message) => message.rename(name),
            Act::Reconfigure(
                Reconfiguration::Remove(node) | Reconfiguration::Add(node) | Reconfiguration::Demote(node),
            )
            | Act::Transfer(node) => node.rename(name),
            Act::Reconfigure(Reconfiguration::Exchange { leave, join }) => {
                for pair in [leave, join] {
                    pair.iter_mut().for_each(|node| node.rename(name));
                    pair.sort_unstable();
                }
            }
            Act::Campaign
            | Act::Persist
            | Act::Reboot
            | Act::Put { .. }
            | Act::Read { .. }
            | Act::Snapshot
            | Act::Beat => {}
        }
    }
}

impl Act {
    /// Returns the used part of the bounds after this act.
    pub(super) fn spend(&self, mut used: Used) -> Used {
        match self {
            Act::Receive(_) | Act::Campaign | Act::Persist => {}
            Act::Reboot => used.crashes += 1,
            Act::Put { .. } => used.puts += 1,
            Act::Read { .. } => used.reads += 1,
            Act::Snapshot => used.snapshots += 1,
            Act::Reconfigure(_) => used.reconfigs += 1,
            Act::Transfer(_) => used.transfers += 1,
            Act::Beat => used.beats += 1,
        }
        used
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = self.node;
        match &self.act {
            Act::Receive(message) => write!(f, "{node} receives {}", describe(message)),
            Act::Campaign => write!(f, "{node} campaigns"),
            Act::Persist => write!(f, "{node}'s disk holds a turn more"),
            Act::Reboot => write!(f, "{node} crashes and starts again from its disk"),
            Act::Put { client, value } => write!(f, "client {client} asks {node} to write {value}"),
            Act::Read { client } => write!(f, "client {client} asks {node} for a read"),
            Act::Snapshot => write!(f, "{node} takes an image"),
            Act::Reconfigure(change) => write!(f, "{node} is asked for a change: {change:?}"),
            Act::Transfer(to) => write!(f, "{node} is asked to hand over to {to}"),
            Act::Beat => write!(f, "{node} sends heartbeats"),
        }
    }
}

pub(super) fn describe(message: &Message) -> String {
    let Message { from, to, term, body } = message;
    let body = match body {
        Body::Append { prev_index, prev_term, entries, commit } => {
            let list: Vec<String> =
                entries.iter().map(|entry| format!("{}@{}", entry.index, entry.term)).collect();
            format!("Append prev={prev_index}@{prev_term} [{}] commit={commit}", list.join(" "))
        }
        Body::Vote { last_index, last_term, .. } => format!("Vote last={last_index}@{last_term}"),
        Body::VoteReply { granted } => format!("VoteReply {}", if *granted { "granted" } else { "refused" }),
        Body::Appended { matched } => format!("Appended matched={matched}"),
        Body::PreVote { .. }
        | Body::PreVoteReply { .. }
        | Body::AppendRejected { .. }
        | Body::Heartbeat { .. }
        | Body::HeartbeatReply { .. }
        | Body::InstallSnapshot { .. }
        | Body::TimeoutNow => format!("{body:?}"),
    };
    format!("{from} -> {to} term {term}: {body}")
}
