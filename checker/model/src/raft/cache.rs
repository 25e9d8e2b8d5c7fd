//! One worker's copy of the tables, with its own cache of computed results. The data for each lookup of the search fits
//! in one cache line, because the tables are far larger than the CPU caches.

use super::PropertyViolation;
use super::action::Act;
use super::bounds::Used;
use super::delivery::{MessageHeader, ReceiverState, has_no_effect};
use super::effect::Effect;
use super::local::{Node, Transition, logs_match};
use super::observer::ObserverState;
use super::possible::own_acts;
use super::tables::{Hashes, Part, Pool, Tables, content_hash};
use raft::{Message, NodeId, Rename, Role, Term};
use rustc_hash::FxHashMap;
use std::hash::Hash;
use std::sync::Arc;

#[derive(Clone, Copy, Debug)]
pub(super) struct ActResult {
    pub(super) node: u32,
    /// Number of the effects; 0 if there are none.
    effects: u32,
    /// Start and number of the messages to members of the model, stored as [`Act::Receive`].
    sent: (u32, u16),
    pub(super) log_or_role_changed: bool,
    pub(super) may_kill_messages: bool,
}

/// The frequently used data of a part, in one cache line.
#[repr(align(64))]
struct CacheLine<B> {
    hashes: Hashes,
    summary: B,
}

/// A worker's copy of all parts of one kind, by number.
struct PartCache<T, B> {
    parts: Vec<Arc<Part<T>>>,
    lines: Vec<CacheLine<B>>,
}

impl<T: Clone + Hash + Rename, B> PartCache<T, B> {
    fn new() -> PartCache<T, B> {
        PartCache { parts: Vec::new(), lines: Vec::new() }
    }

    /// Loads new parts from the pool if the part with this number is missing.
    fn load(&mut self, number: u32, pool: &Pool<T>, summary: impl Fn(&Part<T>) -> B) {
        if number as usize >= self.lines.len() {
            let later = pool.later(self.lines.len());
            self.lines
                .extend(later.iter().map(|part| CacheLine { hashes: part.hashes, summary: summary(part) }));
            self.parts.extend(later);
        }
    }

    fn value(&self, number: u32) -> &T {
        &self.parts[number as usize].value
    }

    fn line(&self, number: u32) -> &CacheLine<B> {
        &self.lines[number as usize]
    }
}

#[derive(Clone, Copy)]
struct NodeSummary {
    receiver_state: ReceiverState,
    log: u64,
}

/// One worker's copy of the tables. Before using a state from another worker, call [`WorkerCache::load`].
pub(super) struct WorkerCache<'a> {
    pub(super) tables: &'a Tables,
    nodes: PartCache<Node, NodeSummary>,
    acts: PartCache<Act, MessageHeader>,
    observer: PartCache<ObserverState, ()>,
    /// Cached results by node, act, and whether the disk is slow; `None` if the act is rejected or has no effect.
    done: FxHashMap<u64, Option<ActResult>>,
    sent: Vec<u32>,
    effects: Vec<Vec<Effect>>,
    effect_numbers: FxHashMap<Vec<Effect>, u32>,
    absorbed: FxHashMap<(u32, u32, u8), Absorbed>,
    /// The violations found; entry 0 stands for none.
    broken: Vec<Option<PropertyViolation>>,
    forgotten: FxHashMap<(u32, u64), u32>,
    matching: FxHashMap<(u64, u64), bool>,
    contradicting: FxHashMap<(u32, u8, u64), bool>,
    /// By node and used bounds: the start of the possible acts in `own`, and their number.
    own_acts: FxHashMap<(u32, u64), (u32, u16)>,
    own: Vec<u32>,
}

/// The cached result of [`ObserverState::absorb`].
#[derive(Clone, Copy)]
struct Absorbed {
    observer: u32,
    broken: u16,
    marks: u8,
}

/// Appends a list to others, and returns its start and length.
fn append(all: &mut Vec<u32>, list: impl Iterator<Item = u32>) -> (u32, u16) {
    let begin = all.len();
    all.extend(list);
    let place = u32::try_from(begin).expect("fewer than 2^32 numbers");
    (place, u16::try_from(all.len() - begin).expect("a short list"))
}

fn part_of(all: &[u32], (begin, len): (u32, u16)) -> &[u32] {
    &all[begin as usize..][..usize::from(len)]
}

impl<'a> WorkerCache<'a> {
    pub(super) fn new(tables: &'a Tables) -> WorkerCache<'a> {
        WorkerCache {
            tables,
            nodes: PartCache::new(),
            acts: PartCache::new(),
            observer: PartCache::new(),
            done: FxHashMap::default(),
            sent: Vec::new(),
            effects: vec![Vec::new()],
            effect_numbers: FxHashMap::default(),
            absorbed: FxHashMap::default(),
            broken: vec![None],
            forgotten: FxHashMap::default(),
            matching: FxHashMap::default(),
            contradicting: FxHashMap::default(),
            own_acts: FxHashMap::default(),
            own: Vec::new(),
        }
    }

    pub(super) fn load(&mut self, nodes: &[u32], observer: u32, network: &[u32]) {
        self.load_node(nodes.iter().copied().max().unwrap_or_default());
        self.load_observer(observer);
        if let Some(newest) = network.iter().max() {
            self.load_act(*newest);
        }
    }

    fn load_node(&mut self, number: u32) {
        let summary = |part: &Part<Node>| NodeSummary {
            receiver_state: ReceiverState::of(&part.value),
            log: content_hash(part.value.raft.log()),
        };
        self.nodes.load(number, &self.tables.nodes, summary);
    }

    fn load_act(&mut self, number: u32) {
        let header = |part: &Part<Act>| MessageHeader::of(&part.value, part.hashes[0]);
        self.acts.load(number, &self.tables.acts, header);
    }

    fn load_observer(&mut self, number: u32) {
        self.observer.load(number, &self.tables.observer, |_| ());
    }

    pub(super) fn node_number(&mut self, node: Node) -> u32 {
        let number = self.tables.nodes.number(node, &self.tables.renamings);
        self.load_node(number);
        number
    }

    pub(super) fn observer_number(&mut self, observer: ObserverState) -> u32 {
        let number = self.tables.observer.number(observer, &self.tables.renamings);
        self.load_observer(number);
        number
    }

    pub(super) fn act_number(&mut self, act: Act) -> u32 {
        let number = self.tables.acts.number(act, &self.tables.renamings);
        self.load_act(number);
        number
    }

    pub(super) fn node(&self, number: u32) -> &Node {
        self.nodes.value(number)
    }

    pub(super) fn node_hashes(&self, number: u32) -> &Hashes {
        &self.nodes.line(number).hashes
    }

    #[cfg(test)]
    pub(super) fn observer(&self, number: u32) -> &ObserverState {
        self.observer.value(number)
    }

    pub(super) fn observer_hashes(&self, number: u32) -> &Hashes {
        &self.observer.line(number).hashes
    }

    pub(super) fn act(&self, number: u32) -> &Act {
        self.acts.value(number)
    }

    pub(super) fn act_hashes(&self, number: u32) -> &Hashes {
        &self.acts.line(number).hashes
    }

    pub(super) fn header(&self, number: u32) -> MessageHeader {
        self.acts.line(number).summary
    }

    /// Returns the result of an act at a node; `None` if the act is rejected or has no effect.
    pub(super) fn act_on(&mut self, node: u32, act: u32, slow: bool) -> Option<ActResult> {
        let key = u64::from(node) << 32 | u64::from(act) << 1 | u64::from(slow);
        if let Some(done) = self.done.get(&key) {
            return *done;
        }
        let done = self.compute(node, act, slow);
        self.done.insert(key, done);
        done
    }

    pub(super) fn sent(&self, done: &ActResult) -> &[u32] {
        part_of(&self.sent, done.sent)
    }

    fn compute(&mut self, number: u32, act: u32, slow: bool) -> Option<ActResult> {
        let part = Arc::clone(&self.nodes.parts[number as usize]);
        let before = &part.value;
        let outcome = before.act(self.act(act), &self.tables.bounds, slow);
        let Transition { node, sent, effects } = outcome?;
        let look = node.raft.log() != before.raft.log() || node.raft.role() != before.raft.role();
        let deadens = ReceiverState::of(&node) != ReceiverState::of(before);
        let node = self.node_number(node);
        let within = |message: &Message| message.to.0 <= self.tables.bounds.nodes;
        let sent: Vec<Message> = sent.into_iter().filter(within).collect();
        if node == number && sent.is_empty() && effects.is_empty() {
            return None;
        }
        let sent: Vec<u32> = sent.into_iter().map(|message| self.act_number(Act::Receive(message))).collect();
        let sent = append(&mut self.sent, sent.into_iter());
        let effects = self.effects_number(effects);
        Some(ActResult { node, effects, sent, log_or_role_changed: look, may_kill_messages: deadens })
    }

    fn effects_number(&mut self, effects: Vec<Effect>) -> u32 {
        if effects.is_empty() {
            return 0;
        }
        if let Some(number) = self.effect_numbers.get(&effects) {
            return *number;
        }
        let number = u32::try_from(self.effects.len()).expect("fewer than 2^32 effects");
        self.effects.push(effects.clone());
        self.effect_numbers.insert(effects, number);
        number
    }

    /// Returns the observer's state after the effects at the node with index `at`, the covered behaviour, and the
    /// violation, if any.
    pub(super) fn absorb(
        &mut self,
        observer: u32,
        done: &ActResult,
        at: usize,
    ) -> (u32, u8, Option<PropertyViolation>) {
        if done.effects == 0 {
            return (observer, 0, None);
        }
        let key = (observer, done.effects, at as u8);
        let absorbed = match self.absorbed.get(&key) {
            Some(absorbed) => *absorbed,
            None => {
                let mut next = self.observer.value(observer).clone();
                let id = NodeId(at as u64 + 1);
                let (marks, broken) = next.record(id, &self.effects[done.effects as usize]);
                let next = self.observer_number(next);
                let absorbed = Absorbed { observer: next, broken: self.broken_number(broken), marks };
                self.absorbed.insert(key, absorbed);
                absorbed
            }
        };
        let Absorbed { observer, broken, marks } = absorbed;
        (observer, marks, if broken == 0 { None } else { self.broken[usize::from(broken)].clone() })
    }

    fn broken_number(&mut self, broken: Option<PropertyViolation>) -> u16 {
        let known = self.broken.iter().position(|known| *known == broken);
        let number = known.unwrap_or_else(|| {
            self.broken.push(broken);
            self.broken.len() - 1
        });
        u16::try_from(number).expect("a search ends soon after something is broken")
    }

    /// Returns the observer's state once every node is in term `low` or later.
    pub(super) fn forget(&mut self, observer: u32, low: Term) -> u32 {
        if let Some(known) = self.forgotten.get(&(observer, low.0)) {
            return *known;
        }
        let mut next = self.observer.value(observer).clone();
        next.forget(low);
        let next = self.observer_number(next);
        self.forgotten.insert((observer, low.0), next);
        next
    }

    /// Returns the lowest term that a node may still be in.
    pub(super) fn low(&self, node: u32) -> Term {
        self.nodes.line(node).summary.receiver_state.lowest_term()
    }

    pub(super) fn match_logs(&mut self, left: u32, right: u32) -> bool {
        let [one, other] = [left, right].map(|node| self.nodes.line(node).summary.log);
        let nodes = &self.nodes;
        *self
            .matching
            .entry((one.min(other), one.max(other)))
            .or_insert_with(|| logs_match(&nodes.value(left).raft, &nodes.value(right).raft))
    }

    /// Returns whether a node is a leader that lacks an entry committed before its term.
    pub(super) fn contradicts(&mut self, observer: u32, node: u32) -> bool {
        let NodeSummary { receiver_state, log } = self.nodes.line(node).summary;
        if receiver_state.role != Role::Leader {
            return false;
        }
        let (nodes, states) = (&self.nodes, &self.observer);
        *self
            .contradicting
            .entry((observer, receiver_state.term, log))
            .or_insert_with(|| states.value(observer).is_incomplete_leader(nodes.value(node)))
    }

    /// Returns whether a message can no longer have an effect at a node in this state.
    pub(super) fn is_dead(&self, message: MessageHeader, node: u32) -> bool {
        has_no_effect(message, self.nodes.line(node).summary.receiver_state, self.tables.bounds.late)
    }

    /// Returns the acts, other than arrivals of messages, that are possible at a node.
    pub(super) fn own_acts(&mut self, node: u32, used: u64) -> &[u32] {
        let known = match self.own_acts.get(&(node, used)) {
            Some(known) => *known,
            None => {
                let mut acts = Vec::new();
                own_acts(&self.tables.bounds, Used::unpack(used), self.node(node), &mut acts);
                let numbers: Vec<u32> = acts.into_iter().map(|act| self.act_number(act)).collect();
                let known = append(&mut self.own, numbers.into_iter());
                self.own_acts.insert((node, used), known);
                known
            }
        };
        part_of(&self.own, known)
    }
}
