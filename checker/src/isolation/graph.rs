//! The dependency graph: which transaction must precede which, and why, in compressed sparse rows.
//!
//! Besides transactions, the graph has *joints*. A joint stands for "each of these precedes each of those" and needs
//! only the sum of both numbers of edges instead of their product. An edge into a joint carries the reason. An edge out
//! of a joint is a [`LINK`] of length 0. Real-time order is a chain of joints, one after each group of returns.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::FxHashMap;

use super::txns::{NEVER, Txn, Txns, number};
use crate::budget::{Budget, Pace, Stop};

/// The reasons why one node precedes another, as a bit set.
pub(crate) type Mask = u8;

/// Write dependency: the second transaction overwrote the first one's version.
pub const WW: Mask = 1;
/// Read dependency: the second transaction read the first one's version.
pub(crate) const WR: Mask = 2;
/// Process order: one process ran the first transaction and then the second.
pub(crate) const PR: Mask = 4;
/// Real-time order: the first transaction returned before the second began.
pub(crate) const RT: Mask = 8;
/// Anti-dependency: the second transaction overwrote the version that the first one read.
pub const RW: Mask = 16;
/// An edge out of a joint.
pub(crate) const LINK: Mask = 32;

/// All reasons, the easiest to explain first.
const ALL: [Mask; 6] = [WW, WR, PR, RT, RW, LINK];

/// A node: a transaction or a joint.
pub type Node = u32;

/// A directed graph of transactions and joints.
#[derive(Clone, Debug)]
pub struct Graph {
    txns: usize,
    /// The first joint of real-time order; these are the last nodes.
    time: Node,
    starts: Vec<u32>,
    targets: Vec<Node>,
    masks: Vec<Mask>,
}

impl Graph {
    /// Returns the number of transactions. They are the first nodes.
    pub fn txns(&self) -> usize {
        self.txns
    }

    /// Returns the number of nodes.
    pub fn nodes(&self) -> usize {
        self.starts.len() - 1
    }

    /// Returns the number of edges.
    pub fn edges(&self) -> usize {
        self.targets.len()
    }

    /// Returns the edges out of a node, those with the easiest reasons first.
    pub(crate) fn edges_of(&self, from: Node) -> impl Iterator<Item = (Node, Mask)> + '_ {
        let range = self.range(from);
        self.targets[range.clone()].iter().copied().zip(self.masks[range].iter().copied())
    }

    /// Returns the numbers of the edges out of a node, for [`Graph::edge`].
    pub fn range(&self, from: Node) -> std::ops::Range<usize> {
        self.starts[from as usize] as usize..self.starts[from as usize + 1] as usize
    }

    /// Returns the target of an edge and its reason.
    pub fn edge(&self, number: usize) -> (Node, Mask) {
        (self.targets[number], self.masks[number])
    }

    /// Returns whether a node is a joint of real-time order.
    pub(crate) fn is_time(&self, node: Node) -> bool {
        node >= self.time
    }

    pub(super) fn in_degrees(&self) -> Vec<u32> {
        let mut degrees = vec![0; self.nodes()];
        self.targets.iter().for_each(|to| degrees[*to as usize] += 1);
        degrees
    }

    /// Returns the position of each node in a topological order that prefers low nodes; `None` if there is a cycle.
    pub(super) fn ranks(&self) -> Option<Vec<u32>> {
        let mut waits = self.in_degrees();
        let sources = (0..number(self.nodes())).filter(|node| waits[*node as usize] == 0);
        let mut ready: BinaryHeap<Reverse<Node>> = sources.map(Reverse).collect();
        let mut ranks = vec![0; self.nodes()];
        for rank in 0..number(self.nodes()) {
            let Reverse(node) = ready.pop()?;
            ranks[node as usize] = rank;
            for (to, _) in self.edges_of(node) {
                waits[to as usize] -= 1;
                ready.extend((waits[to as usize] == 0).then_some(Reverse(to)));
            }
        }
        Some(ranks)
    }
}

/// Collects the edges of a [`Graph`].
#[derive(Clone, Debug)]
pub struct Builder {
    txns: usize,
    nodes: u32,
    time: Node,
    edges: [Vec<(Node, Node)>; ALL.len()],
}

impl Builder {
    /// Starts without edges, for a given number of transactions.
    pub fn new(txns: usize) -> Builder {
        Builder { txns, nodes: number(txns), time: Node::MAX, edges: Default::default() }
    }

    /// Starts with the edges of a graph, except for process order and real time.
    pub(super) fn with_data_of(graph: &Graph) -> Builder {
        let mut builder =
            Builder { nodes: graph.time.min(number(graph.nodes())), ..Builder::new(graph.txns) };
        for from in 0..builder.nodes {
            let data = graph.edges_of(from).filter(|(_, why)| why & (PR | RT) == 0);
            data.for_each(|(to, why)| builder.edge(from, to, why));
        }
        builder
    }

    /// Adds an edge. An edge from a node to itself is ignored.
    pub fn edge(&mut self, from: Node, to: Node, why: Mask) {
        if from != to {
            self.edges[why.trailing_zeros() as usize].push((from, to));
        }
    }

    fn joint(&mut self) -> Node {
        self.nodes += 1;
        self.nodes - 1
    }

    /// Makes every transaction of `before` precede every one of `after`, except itself. The number of edges grows with
    /// the sum of both numbers, not with their product.
    pub(crate) fn all_before(&mut self, before: &[Txn], after: &[Txn], why: Mask) {
        if before.len() <= 1 || after.len() <= 1 {
            for from in before {
                after.iter().for_each(|to| self.edge(*from, *to, why));
            }
            return;
        }
        // A transaction on both sides must not reach itself. It is connected with the transactions of `after` on either
        // side of its own position.
        let mut places: Vec<(Txn, usize)> = after.iter().copied().zip(0..).collect();
        places.sort_unstable();
        let place = |txn: &Txn| places.binary_search_by_key(txn, |(after, _)| *after).ok();
        let both = before.iter().any(|txn| place(txn).is_some());
        let heads = self.chain(after.iter());
        let tails = if both { self.chain(after.iter().rev()) } else { Vec::new() };
        for txn in before {
            let Some(at) = place(txn).map(|at| places[at].1) else {
                self.edge(*txn, heads[after.len() - 1], why);
                continue;
            };
            if at > 0 {
                self.edge(*txn, heads[at - 1], why);
            }
            if at + 1 < after.len() {
                self.edge(*txn, tails[after.len() - at - 2], why);
            }
        }
    }

    /// Adds a joint for each prefix of the nodes, which leads to all nodes of that prefix.
    fn chain<'a>(&mut self, nodes: impl Iterator<Item = &'a Txn>) -> Vec<Node> {
        let mut joints: Vec<Node> = Vec::new();
        for node in nodes {
            let joint = self.joint();
            self.edge(joint, *node, LINK);
            if let Some(before) = joints.last() {
                self.edge(joint, *before, LINK);
            }
            joints.push(joint);
        }
        joints
    }

    /// Adds the process order of the transactions that certainly took effect.
    ///
    /// # Errors
    /// [`Stop`] if the budget ends before.
    pub fn sessions<S>(&mut self, txns: &Txns<S>, happened: &[bool], budget: &Budget) -> Result<(), Stop> {
        self.processes(txns, &begins(txns, happened), budget)
    }

    /// Adds the real-time and process order of the transactions that certainly took effect. A return leads to the next
    /// joint; a joint leads to the next joint and to the transactions that begin after it.
    ///
    /// # Errors
    /// [`Stop`] if the budget ends before.
    pub fn time<S>(&mut self, txns: &Txns<S>, happened: &[bool], budget: &Budget) -> Result<(), Stop> {
        let begins = begins(txns, happened);
        self.processes(txns, &begins, budget)?;
        self.time = self.nodes;
        let mut returns: Vec<(u64, Txn)> =
            begins.iter().map(|txn| (txns.span(*txn).returned, *txn)).collect();
        returns.retain(|(returned, _)| *returned != NEVER);
        returns.sort_unstable();
        self.timeline(
            &returns,
            begins.into_iter().map(|txn| (txns.span(txn).invoked, txn)),
            &mut budget.pace(),
        )
    }

    /// Makes each transaction of `returns` precede those of `begins` with a later position. Both are sorted.
    pub(super) fn timeline(
        &mut self,
        returns: &[(u64, Txn)],
        begins: impl Iterator<Item = (u64, Txn)>,
        pace: &mut Pace<'_>,
    ) -> Result<(), Stop> {
        let mut returned = 0;
        let mut newest: Option<Node> = None;
        for (invoked, txn) in begins {
            pace.step()?;
            let first = returned;
            while returned < returns.len() && returns[returned].0 < invoked {
                returned += 1;
            }
            if returned > first {
                let joint = self.joint();
                for (_, before) in &returns[first..returned] {
                    self.edge(*before, joint, RT);
                }
                if let Some(older) = newest {
                    self.edge(older, joint, LINK);
                }
                newest = Some(joint);
            }
            if let Some(joint) = newest {
                self.edge(joint, txn, LINK);
            }
        }
        Ok(())
    }

    fn processes<S>(&mut self, txns: &Txns<S>, begins: &[Txn], budget: &Budget) -> Result<(), Stop> {
        let mut pace = budget.pace();
        let mut last_of: FxHashMap<u64, Txn> = FxHashMap::default();
        for txn in begins {
            pace.step()?;
            let span = txns.span(*txn);
            // If a process starts a transaction before its last one returned, only real time orders the two.
            if let Some(before) = last_of.insert(span.process, *txn)
                && txns.span(before).returned < span.invoked
            {
                self.edge(before, *txn, PR);
            }
        }
        Ok(())
    }

    /// Builds the graph from the collected edges.
    ///
    /// # Errors
    /// [`Stop`] if the budget ends before.
    pub fn build(self, budget: &Budget) -> Result<Graph, Stop> {
        let mut pace = budget.pace();
        let nodes = self.nodes as usize;
        let mut starts = vec![0_u32; nodes + 1];
        for (from, _) in self.edges.iter().flatten() {
            pace.step()?;
            starts[*from as usize + 1] += 1;
        }
        for at in 0..nodes {
            starts[at + 1] += starts[at];
        }
        let mut next = starts.clone();
        let edges = starts[nodes] as usize;
        let (mut targets, mut masks) = (vec![0; edges], vec![0; edges]);
        for (why, edges) in ALL.into_iter().zip(self.edges) {
            for (from, to) in edges {
                pace.step()?;
                let at = &mut next[from as usize];
                (targets[*at as usize], masks[*at as usize]) = (to, why);
                *at += 1;
            }
        }
        Ok(Graph { txns: self.txns, time: self.time, starts, targets, masks })
    }
}

/// Returns the transactions that certainly took effect, in order of invocation.
fn begins<S>(txns: &Txns<S>, happened: &[bool]) -> Vec<Txn> {
    let mut begins: Vec<Txn> = txns.all().filter(|txn| happened[*txn as usize]).collect();
    if !begins.is_sorted_by_key(|txn| txns.span(*txn).invoked) {
        begins.sort_by_key(|txn| txns.span(*txn).invoked);
    }
    begins
}
