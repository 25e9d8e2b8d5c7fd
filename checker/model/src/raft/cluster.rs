//! The state of the cluster in numbers, and its successors.

use super::bounds::Used;
#[cfg(test)]
use super::bounds::position;
use super::cache::{ActResult, WorkerCache};
use super::local::Node;
use super::network::{SendResult, add_message};
use super::observer::ObserverState;
use super::tables::{Hashes, RENAMINGS, Tables, add, take};
use super::{Action, PropertyViolation};
use raft::NodeId;
#[cfg(test)]
use raft::Rename;
use std::ops::ControlFlow;

/// The state of the cluster. The numbers refer to [`Tables`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ClusterState {
    pub(super) nodes: Vec<u32>,
    pub(super) observer: u32,
    pub(super) used: u64,
    /// Every sent message that may still have an effect, in order.
    pub(super) network: Vec<u32>,
}

/// The successor of a state after one act, as a difference to that state. This avoids building successors that are
/// already known.
pub(super) struct Successor<'a> {
    from: &'a ClusterState,
    at: usize,
    node: u32,
    observer: u32,
    used: u64,
    /// The messages in the network, if they changed.
    network: Option<&'a [u32]>,
    /// The hash shared by the state and all symmetric ones.
    pub(super) hash: u64,
    pub(super) act: u32,
    /// The behaviour that the step covered.
    pub(super) marks: u8,
    pub(super) broken: Option<PropertyViolation>,
}

/// The parts of a state that may be stored as a difference to another one.
pub(super) struct Parts<'a> {
    pub(super) nodes: &'a [u32],
    /// The index of a node, and the number that replaces it there.
    pub(super) moved: (usize, u32),
    pub(super) observer: u32,
    pub(super) used: u64,
    pub(super) network: &'a [u32],
}

impl Successor<'_> {
    pub(super) fn parts(&self) -> Parts<'_> {
        Parts {
            nodes: &self.from.nodes,
            moved: (self.at, self.node),
            observer: self.observer,
            used: self.used,
            network: self.network.unwrap_or(&self.from.network),
        }
    }

    pub(super) fn build(&self, cluster: &mut ClusterState) {
        let Parts { nodes, moved: (at, node), observer, used, network } = self.parts();
        cluster.nodes.clear();
        cluster.nodes.extend_from_slice(nodes);
        cluster.nodes[at] = node;
        (cluster.observer, cluster.used) = (observer, used);
        cluster.network.clear();
        cluster.network.extend_from_slice(network);
    }

    pub(super) fn node(&self) -> NodeId {
        NodeId(self.at as u64 + 1)
    }
}

#[derive(Default)]
pub(super) struct Buffers {
    network: Vec<u32>,
    acts: Vec<(u8, u32)>,
    done: Vec<(u8, u32, ActResult)>,
}

fn mix(word: u64) -> u64 {
    // The finalizer of SplitMix64: a bijection that affects every bit.
    let mut x = word.wrapping_add(0x9e37_79b9_7f4a_7c15);
    x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

/// Returns the hash sums of the messages in the network. With a window, the position of a message on its link matters.
fn network_sums(cache: &WorkerCache<'_>, network: &[u32]) -> Hashes {
    let mut sums: Hashes = [0; RENAMINGS];
    let ordered = cache.tables.bounds.window > 1;
    let (mut link, mut place) = ((u8::MAX, u8::MAX), 0);
    for message in network {
        let header = cache.header(*message);
        place = if ordered && (header.from, header.to) == link { place + 1 } else { 0 };
        link = (header.from, header.to);
        for (sum, part) in sums.iter_mut().zip(cache.act_hashes(*message)) {
            *sum = sum.wrapping_add(part.rotate_left(place * 9));
        }
    }
    sums
}

/// Returns the hash shared by a state and all symmetric ones; never 0.
fn hash_of(sums: &Hashes) -> u64 {
    mix(sums.iter().copied().min().unwrap_or_default()).max(1)
}

impl ClusterState {
    pub(super) fn first(cache: &mut WorkerCache<'_>) -> ClusterState {
        let bounds = cache.tables.bounds.clone();
        let nodes = (1..=bounds.nodes).map(|id| cache.node_number(Node::new(NodeId(id), &bounds))).collect();
        let observer = cache.observer_number(ObserverState::new(bounds.reads));
        ClusterState { nodes, observer, used: 0, network: Vec::new() }
    }

    fn sums(&self, cache: &WorkerCache<'_>) -> Hashes {
        let mut sums = [mix(self.used); RENAMINGS];
        for node in &self.nodes {
            add(&mut sums, cache.node_hashes(*node));
        }
        add(&mut sums, cache.observer_hashes(self.observer));
        add(&mut sums, &network_sums(cache, &self.network));
        sums
    }

    pub(super) fn parts(&self) -> Parts<'_> {
        let ClusterState { nodes, observer, used, network } = self;
        Parts { nodes, moved: (0, nodes[0]), observer: *observer, used: *used, network }
    }

    /// Returns the hash shared by the state and all symmetric ones.
    pub(super) fn hash(&self, cache: &WorkerCache<'_>) -> u64 {
        hash_of(&self.sums(cache))
    }

    pub(super) fn acts(&self, cache: &mut WorkerCache<'_>, acts: &mut Vec<(u8, u32)>) {
        acts.clear();
        acts.extend(self.network.iter().map(|message| (cache.header(*message).to, *message)));
        for (at, node) in (0..).zip(&self.nodes) {
            acts.extend(cache.own_acts(*node, self.used).iter().map(|act| (at, *act)));
        }
    }

    pub(super) fn expand(
        &self,
        cache: &mut WorkerCache<'_>,
        buffers: &mut Buffers,
        mut show: impl FnMut(&mut WorkerCache<'_>, &Successor<'_>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let sums = self.sums(cache);
        self.acts(cache, &mut buffers.acts);
        let slow = Used::unpack(self.used).slow(&cache.tables.bounds);
        // Do all lookups in the large table in sequence, so that the memory accesses overlap.
        let mut all = std::mem::take(&mut buffers.done);
        all.clear();
        all.extend(buffers.acts.iter().filter_map(|(at, act)| {
            cache.act_on(self.nodes[usize::from(*at)], *act, slow).map(|done| (*at, *act, done))
        }));
        let mut go = ControlFlow::Continue(());
        for (at, act, done) in &all {
            if let Some(next) = self.next(cache, &mut buffers.network, &sums, usize::from(*at), *act, done)
                && show(cache, &next) == ControlFlow::Break(())
            {
                go = ControlFlow::Break(());
                break;
            }
        }
        buffers.done = all;
        go
    }

    /// Returns the successor after one act; `None` if the act has no effect.
    pub(super) fn successor<'a>(
        &'a self,
        cache: &mut WorkerCache<'_>,
        buffers: &'a mut Buffers,
        at: u8,
        act: u32,
    ) -> Option<Successor<'a>> {
        let sums = self.sums(cache);
        let slow = Used::unpack(self.used).slow(&cache.tables.bounds);
        let at = usize::from(at);
        let done = cache.act_on(self.nodes[at], act, slow)?;
        self.next(cache, &mut buffers.network, &sums, at, act, &done)
    }

    fn next<'a>(
        &'a self,
        cache: &mut WorkerCache<'_>,
        room: &'a mut Vec<u32>,
        sums: &Hashes,
        at: usize,
        act: u32,
        done: &ActResult,
    ) -> Option<Successor<'a>> {
        let is_message = cache.header(act).to != u8::MAX;
        let spent = if is_message { self.used } else { cache.act(act).spend(Used::unpack(self.used)).pack() };
        let (mut observer, marks, broken) = cache.absorb(self.observer, done, at);
        if done.may_kill_messages {
            let low = |place| cache.low(if place == at { done.node } else { self.nodes[place] });
            let low = (0..self.nodes.len()).map(low).min().unwrap_or_default();
            observer = cache.forget(observer, low);
        }
        let mut sums = *sums;
        let moved = self.update_network(cache, room, &mut sums, at, done);
        let still = done.node == self.nodes[at] && observer == self.observer && spent == self.used;
        if still && !moved && broken.is_none() {
            return None;
        }
        if done.node != self.nodes[at] {
            take(&mut sums, cache.node_hashes(self.nodes[at]));
            add(&mut sums, cache.node_hashes(done.node));
        }
        if observer != self.observer {
            take(&mut sums, cache.observer_hashes(self.observer));
            add(&mut sums, cache.observer_hashes(observer));
        }
        if spent != self.used {
            let change = mix(spent).wrapping_sub(mix(self.used));
            sums.iter_mut().for_each(|sum| *sum = sum.wrapping_add(change));
        }
        let broken = broken.or_else(|| self.violation_after(cache, at, done, observer));
        Some(Successor {
            from: self,
            at,
            node: done.node,
            observer,
            used: spent,
            network: moved.then_some(room.as_slice()),
            hash: hash_of(&sums),
            act,
            marks,
            broken,
        })
    }

    /// Updates the messages in the network after a step: removes those that became dead, and adds the sent ones. Also
    /// updates the hash sums. Returns whether anything changed.
    fn update_network(
        &self,
        cache: &WorkerCache<'_>,
        network: &mut Vec<u32>,
        sums: &mut Hashes,
        at: usize,
        done: &ActResult,
    ) -> bool {
        let sent = cache.sent(done);
        if sent.is_empty() && !done.may_kill_messages {
            return false;
        }
        let before = *sums;
        let mut changed = false;
        network.clear();
        if done.may_kill_messages {
            for message in &self.network {
                let header = cache.header(*message);
                if usize::from(header.to) == at && cache.is_dead(header, done.node) {
                    changed = true;
                    take(sums, cache.act_hashes(*message));
                } else {
                    network.push(*message);
                }
            }
        } else {
            network.extend_from_slice(&self.network);
        }
        let window = cache.tables.bounds.window;
        for message in sent {
            let header = cache.header(*message);
            let to = usize::from(header.to);
            let receiver = if to == at { done.node } else { self.nodes[to] };
            if cache.is_dead(header, receiver) {
                continue;
            }
            let posted = add_message(network, *message, window, |known| {
                let link = cache.header(*known);
                (link.from, link.to, if window > 0 { 0 } else { link.order })
            });
            if posted != SendResult::Known {
                changed = true;
                add(sums, cache.act_hashes(*message));
            }
            if let SendResult::Replaced(old) = posted {
                take(sums, cache.act_hashes(old));
            }
        }
        if changed && window > 1 {
            // Other messages changed their positions on their links.
            *sums = before;
            take(sums, &network_sums(cache, &self.network));
            add(sums, &network_sums(cache, network));
        }
        changed
    }

    fn violation_after(
        &self,
        cache: &mut WorkerCache<'_>,
        at: usize,
        done: &ActResult,
        observer: u32,
    ) -> Option<PropertyViolation> {
        if !done.log_or_role_changed && observer == self.observer {
            return None;
        }
        for (place, other) in self.nodes.iter().enumerate() {
            if place != at && done.log_or_role_changed && !cache.match_logs(done.node, *other) {
                return Some(PropertyViolation::LogMatching);
            }
        }
        for (place, node) in self.nodes.iter().enumerate() {
            let node = if place == at { done.node } else { *node };
            if cache.contradicts(observer, node) {
                return Some(PropertyViolation::LeaderCompleteness);
            }
        }
        None
    }
}

pub(super) fn action(cache: &WorkerCache<'_>, node: NodeId, act: u32) -> Action {
    Action { node, act: cache.act(act).clone() }
}

impl Tables {
    /// Returns the number of symmetric states that a state may have, including itself.
    pub(super) fn mirrors(&self) -> usize {
        self.renamings.count()
    }
}

#[cfg(test)]
impl ClusterState {
    /// Returns the same state with the nodes renamed by renaming number `mirror`.
    pub(super) fn mirror(&self, cache: &mut WorkerCache<'_>, mirror: usize) -> ClusterState {
        let name = |id: NodeId| cache.tables.renamings.name(mirror, id);
        let mut image = self.clone();
        for (at, node) in (1..).zip(&self.nodes) {
            let mut node = cache.node(*node).clone();
            node.rename(&name);
            image.nodes[position(name(NodeId(at)))] = cache.node_number(node);
        }
        let mut observer = cache.observer(self.observer).clone();
        observer.rename(&name);
        image.observer = cache.observer_number(observer);
        image.network.clear();
        for message in &self.network {
            let mut act = cache.act(*message).clone();
            act.rename(&name);
            let number = cache.act_number(act);
            image.network.push(number);
        }
        let window = cache.tables.bounds.window;
        image.network.sort_by_key(|message| {
            let link = cache.header(*message);
            (link.from, link.to, if window > 0 { 0 } else { link.order })
        });
        image
    }
}
