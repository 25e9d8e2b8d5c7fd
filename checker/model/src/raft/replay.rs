//! Executes actions one after the other and describes their visible effects.

use super::bounds::{Used, position};
use super::effect::Effect;
use super::local::{Node, Transition, logs_match};
use super::observer::ObserverState;
use super::{Act, Action, Bounds, PropertyViolation};
use raft::{Message, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// A cluster that executes given actions.
pub struct Replay {
    bounds: Bounds,
    nodes: Vec<Node>,
    observer: ObserverState,
    used: Used,
    /// All messages of each link, in the order in which they were sent.
    sent: BTreeMap<(NodeId, NodeId), Vec<Message>>,
    /// The nodes whose writes wait for [`Act::Persist`]; `None` if the bounds decide this.
    held: Option<BTreeSet<NodeId>>,
}

/// The effects of an action.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Replayed {
    /// One line for each visible effect.
    pub lines: Vec<String>,
    /// The violated property, if any.
    pub broken: Option<PropertyViolation>,
}

impl Replay {
    /// Creates the initial state.
    pub fn new(bounds: &Bounds) -> Replay {
        let nodes = (1..=bounds.nodes).map(|id| Node::new(NodeId(id), bounds)).collect();
        Replay {
            bounds: bounds.clone(),
            nodes,
            // States are never compared here, so the observer may keep its full memory.
            observer: ObserverState::new(u8::MAX),
            used: Used::default(),
            sent: BTreeMap::new(),
            held: None,
        }
    }

    /// Creates an initial state in which writes reach the disk immediately, unless [`Replay::hold`] delays them.
    pub(crate) fn with_quick_disks(bounds: &Bounds) -> Replay {
        Replay { held: Some(BTreeSet::new()), ..Replay::new(bounds) }
    }

    /// Sets whether a node's writes wait for [`Act::Persist`] from now on.
    pub(crate) fn hold(&mut self, id: NodeId, hold: bool) {
        let held = self.held.get_or_insert_default();
        if hold {
            held.insert(id)
        } else {
            held.remove(&id)
        };
    }

    /// Returns the number of a node's pending writes.
    pub(crate) fn unsaved(&self, id: NodeId) -> usize {
        self.nodes.get(position(id)).map_or(0, |node| node.unsaved.len())
    }

    /// Returns the messages sent on a link so far, in order.
    pub fn link(&self, from: NodeId, to: NodeId) -> &[Message] {
        self.sent.get(&(from, to)).map_or(&[], Vec::as_slice)
    }

    /// Returns whether a node's writes currently wait for [`Act::Persist`].
    pub(crate) fn is_slow(&self, id: NodeId) -> bool {
        self.held.as_ref().map_or_else(|| self.used.slow(&self.bounds), |held| held.contains(&id))
    }

    /// Executes an action; `None` if it is not possible here, or rejected.
    pub fn step(&mut self, action: &Action) -> Option<Replayed> {
        let at = position(action.node);
        if let Act::Receive(message) = &action.act
            && !self.link(message.from, message.to).contains(message)
        {
            return None;
        }
        let slow = self.is_slow(action.node);
        let Transition { node, sent, effects } = self.nodes.get(at)?.act(&action.act, &self.bounds, slow)?;
        let before = std::mem::replace(&mut self.nodes[at], node);
        self.used = action.act.spend(self.used);
        if let (Act::Reboot, Some(held)) = (&action.act, &mut self.held) {
            held.remove(&action.node);
        }
        let (_, broken) = self.observer.record(action.node, &effects);
        let mut replayed = Replayed { lines: Vec::new(), broken };
        let (old, new) = (before.raft.view(), self.nodes[at].raft.view());
        if (old.role, old.term) != (new.role, new.term) {
            replayed.lines.push(format!("{} is {} of term {}", action.node, new.role, new.term));
        }
        replayed.lines.extend(effects.iter().filter_map(|effect| describe_effect(action.node, effect)));
        replayed.lines.extend(sent.iter().map(super::action::describe));
        for message in sent {
            self.sent.entry((message.from, message.to)).or_default().push(message);
        }
        replayed.broken = replayed.broken.take().or_else(|| self.judge());
        Some(replayed)
    }

    fn judge(&self) -> Option<PropertyViolation> {
        for (at, one) in self.nodes.iter().enumerate() {
            if self.nodes[..at].iter().any(|other| !logs_match(&one.raft, &other.raft)) {
                return Some(PropertyViolation::LogMatching);
            }
        }
        self.nodes
            .iter()
            .any(|node| self.observer.is_incomplete_leader(node))
            .then_some(PropertyViolation::LeaderCompleteness)
    }

    /// Returns the index of the last entry that a node has applied.
    pub fn applied(&self, id: NodeId) -> u64 {
        self.nodes.get(position(id)).map_or(0, |node| node.applied.0)
    }

    /// Returns one line for each node.
    pub fn status(&self) -> Vec<String> {
        let line = |node: &Node| {
            let terms: Vec<String> =
                node.raft.log().entries().map(|entry| format!("{}@{}", entry.index, entry.term)).collect();
            format!("{} log=[{}] applied={}", node.raft.view(), terms.join(" "), node.applied)
        };
        self.nodes.iter().map(line).collect()
    }
}

fn describe_effect(node: NodeId, effect: &Effect) -> Option<String> {
    match effect {
        Effect::Applied { entry, .. } => Some(format!("{node} applies {}@{}", entry.index, entry.term)),
        Effect::Installed => Some(format!("{node} takes over an image")),
        Effect::PutDone { client } => Some(format!("client {client} is told that its write is done")),
        Effect::ReadDone { client, applied, .. } => {
            Some(format!("client {client} reads the state after {applied}"))
        }
        Effect::Leads(_) | Effect::AskedPut { .. } | Effect::AskedRead { .. } | Effect::Broke(_) => None,
    }
}
