//! The model for stateright. States are plain values that share their parts, without caches between steps. This is
//! slower than [`super::search`] and serves as its reference: both must find the same number of states.

use super::action::{Act, Action};
use super::bounds::{Bounds, Used, position};
use super::delivery::{MessageHeader, ReceiverState, has_no_effect};
use super::local::{Node, Transition, logs_match};
use super::network::add_message;
use super::observer::ObserverState;
use super::possible::own_acts;
use super::tables::content_hash;
use super::{PropertyViolation, properties};
use raft::{Message, NodeId};
use stateright::{Model, Property};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::Arc;

/// The stateright model of the Raft core.
#[derive(Clone, Debug)]
pub struct RaftModel {
    /// The bounds of the model.
    pub bounds: Bounds,
}

/// A shared immutable value with a cached hash.
struct Shared<T> {
    hash: u64,
    value: Arc<T>,
}

impl<T: Hash> Shared<T> {
    fn new(value: T) -> Shared<T> {
        Shared { hash: content_hash(&value), value: Arc::new(value) }
    }
}

impl<T> Clone for Shared<T> {
    fn clone(&self) -> Shared<T> {
        Shared { hash: self.hash, value: Arc::clone(&self.value) }
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;
    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> PartialEq for Shared<T> {
    fn eq(&self, other: &Shared<T>) -> bool {
        self.hash == other.hash
    }
}

/// The state of the whole cluster at one moment.
#[derive(Clone)]
pub struct State {
    nodes: Vec<Shared<Node>>,
    /// Every sent message that may still have an effect, ordered by hash.
    network: Vec<Shared<Message>>,
    observer: Shared<ObserverState>,
    used: Used,
    broken: Option<PropertyViolation>,
    /// Behaviour covered by the last step. It does not count for equality.
    marks: u8,
}

impl PartialEq for State {
    fn eq(&self, other: &State) -> bool {
        self.nodes == other.nodes
            && self.network == other.network
            && self.observer == other.observer
            && self.used == other.used
            && self.broken == other.broken
    }
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        for node in &self.nodes {
            hasher.write_u64(node.hash);
        }
        hasher.write_usize(self.network.len());
        for message in &self.network {
            hasher.write_u64(message.hash);
        }
        hasher.write_u64(self.observer.hash);
        self.used.hash(hasher);
        self.broken.hash(hasher);
    }
}

/// One line for each node, for stateright's explorer.
impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for node in &self.nodes {
            let unsaved = node.unsaved.len();
            writeln!(f, "{} applied={} unsaved={unsaved}", node.raft.view(), node.applied)?;
        }
        for message in &self.network {
            writeln!(f, "  {}", super::action::describe(message))?;
        }
        write!(f, "{:?}", self.used)?;
        self.broken.as_ref().map_or(Ok(()), |broken| write!(f, "\n{broken}"))
    }
}

impl Model for RaftModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let nodes = (1..=self.bounds.nodes).map(|id| Shared::new(Node::new(NodeId(id), &self.bounds)));
        vec![State {
            nodes: nodes.collect(),
            network: Vec::new(),
            observer: Shared::new(ObserverState::new(self.bounds.reads)),
            used: Used::default(),
            broken: None,
            marks: 0,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.broken.is_some() {
            return;
        }
        for message in &state.network {
            let act = Act::Receive(Message::clone(message));
            actions.push(Action { node: message.to, act });
        }
        let mut acts = Vec::new();
        for node in &state.nodes {
            own_acts(&self.bounds, state.used, node, &mut acts);
            actions.extend(acts.drain(..).map(|act| Action { node: node.raft.id(), act }));
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let at = position(action.node);
        let slow = state.used.slow(&self.bounds);
        let Transition { node, sent, effects } = state.nodes[at].act(&action.act, &self.bounds, slow)?;
        // Skip steps without any effect, such as a crash that loses nothing.
        if node == *state.nodes[at] && sent.is_empty() && effects.is_empty() {
            return None;
        }
        let mut observer = ObserverState::clone(&state.observer);
        let (marks, broken) = observer.record(action.node, &effects);
        let others = state.nodes.iter().enumerate().filter(|(other, _)| *other != at);
        let terms = others.map(|(_, node)| ReceiverState::of(node).lowest_term());
        observer.forget(terms.fold(ReceiverState::of(&node).lowest_term(), Ord::min));
        let mut next = State {
            nodes: state.nodes.clone(),
            network: state.network.clone(),
            observer: Shared::new(observer),
            used: action.act.spend(state.used),
            broken,
            marks,
        };
        next.nodes[at] = Shared::new(node);
        let receiver_states: Vec<ReceiverState> =
            next.nodes.iter().map(|node| ReceiverState::of(node)).collect();
        let dead = |message: &Message| {
            let receiver = receiver_states[position(message.to)];
            has_no_effect(MessageHeader::of_message(message), receiver, self.bounds.late)
        };
        next.network.retain(|message| !dead(message));
        next.send(sent, &self.bounds);
        next.broken = next.broken.take().or_else(|| next.judge(at));
        (next != *state).then_some(next)
    }

    fn properties(&self) -> Vec<Property<RaftModel>> {
        properties::all(&self.bounds)
    }

    fn format_action(&self, action: &Action) -> String {
        action.to_string()
    }
}

impl State {
    pub(super) fn broken(&self) -> Option<&PropertyViolation> {
        self.broken.as_ref()
    }

    pub(super) fn marks(&self) -> u8 {
        self.marks
    }

    fn send(&mut self, sent: Vec<Message>, bounds: &Bounds) {
        let window = bounds.window;
        // Drop messages to nodes that are not part of the model.
        for message in sent.into_iter().filter(|message| position(message.to) < self.nodes.len()) {
            let receiver = ReceiverState::of(&self.nodes[position(message.to)]);
            if !has_no_effect(MessageHeader::of_message(&message), receiver, bounds.late) {
                let key = |known: &Shared<Message>| {
                    let link = (known.from, known.to);
                    if window > 0 { (link, 0) } else { (link, known.hash) }
                };
                add_message(&mut self.network, Shared::new(message), window, key);
            }
        }
    }

    /// Returns the cluster-wide property that the last step of the node at `at` violated, if any.
    fn judge(&self, at: usize) -> Option<PropertyViolation> {
        let acting = &self.nodes[at];
        let mut others = self.nodes.iter().enumerate().filter(|(other, _)| *other != at);
        if others.any(|(_, other)| !logs_match(&acting.raft, &other.raft)) {
            return Some(PropertyViolation::LogMatching);
        }
        let is_incomplete = self.nodes.iter().any(|node| self.observer.is_incomplete_leader(node));
        is_incomplete.then_some(PropertyViolation::LeaderCompleteness)
    }
}
