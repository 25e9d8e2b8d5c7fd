//! Exchanges node ids in values, for model checkers.

use crate::message::{Body, Message};
use crate::ready::Write;
use crate::types::{Entry, HardState, Membership, NodeId, Payload, SnapshotMeta};

/// A value in which node ids can be exchanged. Raft treats all ids alike (except when a removed leader chooses between
/// equally good successors), so states that differ only in the ids behave alike. Model checkers need this for symmetry
/// reduction.
pub trait Rename {
    /// Replaces each node id by its image under `name`, which must be a bijection.
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId);
}

impl Rename for NodeId {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        *self = name(*self);
    }
}

impl<T: Rename> Rename for Option<T> {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        self.iter_mut().for_each(|item| item.rename(name));
    }
}

impl<T: Rename> Rename for Vec<T> {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        self.iter_mut().for_each(|item| item.rename(name));
    }
}

impl Rename for Membership {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        for ids in [&mut self.voters, &mut self.outgoing, &mut self.learners] {
            *ids = ids.iter().map(|id| name(*id)).collect();
        }
    }
}

impl Rename for Entry {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        match &mut self.payload {
            Payload::Membership { membership, context: _ } => membership.rename(name),
            Payload::Empty | Payload::Command(_) => {}
        }
    }
}

impl Rename for HardState {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        self.vote.rename(name);
    }
}

impl Rename for SnapshotMeta {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        self.membership.rename(name);
    }
}

impl Rename for Message {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        self.from.rename(name);
        self.to.rename(name);
        match &mut self.body {
            Body::Append { entries, .. } => entries.rename(name),
            Body::InstallSnapshot { meta } => meta.rename(name),
            Body::PreVote { .. }
            | Body::PreVoteReply { .. }
            | Body::Vote { .. }
            | Body::VoteReply { .. }
            | Body::Appended { .. }
            | Body::AppendRejected { .. }
            | Body::Heartbeat { .. }
            | Body::HeartbeatReply { .. }
            | Body::TimeoutNow => {}
        }
    }
}

impl Rename for Write {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        self.install.rename(name);
        self.entries.rename(name);
        self.hard_state.rename(name);
    }
}
