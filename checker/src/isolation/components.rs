//! Finds strongly connected components with Tarjan's algorithm, without recursion.

use super::graph::{Graph, LINK, Mask, Node, RW};
use crate::budget::{Pace, Stop};

const UNSEEN: u32 = u32::MAX;

/// The kinds of walks that connect nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WalkRule {
    /// All walks.
    All,
    /// Walks without two adjacent anti-dependencies. The graph is walked with two places per node: `2 n` if `n` was
    /// reached by another kind of edge, and `2 n + 1` if it was reached by an anti-dependency.
    NoAdjacent,
}

impl WalkRule {
    /// Returns the place that an edge leads to from `place`; `None` if the edge may not be taken.
    pub(crate) fn step(self, place: u32, (to, why): (Node, Mask)) -> Option<u32> {
        match self {
            WalkRule::All => Some(to),
            WalkRule::NoAdjacent => match (why, place & 1) {
                (LINK, arrived) => Some(2 * to + arrived),
                (RW, 0) => Some(2 * to + 1),
                (RW, _) => None,
                _ => Some(2 * to),
            },
        }
    }

    /// Returns the node of a place.
    pub(crate) fn node(self, place: u32) -> Node {
        match self {
            WalkRule::All => place,
            WalkRule::NoAdjacent => place / 2,
        }
    }

    /// Returns the place of a node at which a walk starts.
    pub(crate) fn start(self, node: Node) -> u32 {
        match self {
            WalkRule::All => node,
            WalkRule::NoAdjacent => 2 * node,
        }
    }

    /// Returns the number of places.
    pub(crate) fn places(self, graph: &Graph) -> usize {
        match self {
            WalkRule::All => graph.nodes(),
            WalkRule::NoAdjacent => 2 * graph.nodes(),
        }
    }
}

/// Finds components in subsets of a graph's nodes, repeatedly, with memory that is allocated once.
#[derive(Debug)]
pub(crate) struct Components<'a> {
    graph: &'a Graph,
    walks: WalkRule,
    /// Order of the first visit.
    index: Vec<u32>,
    /// The lowest index on the stack that is known to be reachable; `UNSEEN` once the component is complete.
    low: Vec<u32>,
    stack: Vec<u32>,
    /// The frames of the recursion: a place and its next edge.
    frames: Vec<(u32, u32)>,
}

impl<'a> Components<'a> {
    /// Prepares the search for one graph and one kind of walks.
    pub(crate) fn new(graph: &'a Graph, walks: WalkRule) -> Components<'a> {
        let places = walks.places(graph);
        Components {
            graph,
            walks,
            index: vec![UNSEEN; places],
            low: vec![0; places],
            stack: Vec::new(),
            frames: Vec::new(),
        }
    }

    /// Returns the components of more than one place over edges of `mask`, the smallest first, each in ascending order.
    /// Only the nodes in `among` are considered; `inside` must accept exactly these.
    ///
    /// # Errors
    /// [`Stop`] if the budget of `pace` ends before.
    pub(crate) fn find(
        &mut self,
        among: impl Iterator<Item = Node> + Clone,
        mask: Mask,
        inside: impl Fn(Node) -> bool,
        pace: &mut Pace<'_>,
    ) -> Result<Vec<Vec<u32>>, Stop> {
        let mut found = Vec::new();
        let mut counter = 0;
        let walks = self.walks;
        for root in among.clone().map(|node| walks.start(node)) {
            if self.index[root as usize] == UNSEEN {
                self.visit(root, mask | LINK, &inside, (&mut counter, &mut found), pace)?;
            }
        }
        for place in among.map(|node| self.walks.start(node) as usize) {
            let last = if self.walks == WalkRule::All { place } else { place + 1 };
            self.index[place..=last].fill(UNSEEN);
        }
        found.sort_by_key(|component: &Vec<u32>| (component.len(), component[0]));
        Ok(found)
    }

    fn visit(
        &mut self,
        root: u32,
        mask: Mask,
        inside: &impl Fn(Node) -> bool,
        (counter, found): (&mut u32, &mut Vec<Vec<u32>>),
        pace: &mut Pace<'_>,
    ) -> Result<(), Stop> {
        self.enter(root, counter);
        while let Some((place, next)) = self.frames.last_mut() {
            pace.step()?;
            let (place, number) = (*place, *next as usize);
            if number < self.graph.range(self.walks.node(place)).end {
                *next += 1;
                let edge = self.graph.edge(number);
                if edge.1 & mask == 0 || !inside(edge.0) {
                    continue;
                }
                let Some(to) = self.walks.step(place, edge) else { continue };
                if self.index[to as usize] == UNSEEN {
                    self.enter(to, counter);
                } else {
                    self.low[place as usize] = self.low[place as usize].min(self.low[to as usize]);
                }
                continue;
            }
            self.frames.pop();
            let low = self.low[place as usize];
            if let Some((parent, _)) = self.frames.last() {
                self.low[*parent as usize] = self.low[*parent as usize].min(low);
            }
            if low == self.index[place as usize] {
                self.leave(place, found);
            }
        }
        Ok(())
    }

    fn enter(&mut self, place: u32, counter: &mut u32) {
        (self.index[place as usize], self.low[place as usize]) = (*counter, *counter);
        *counter += 1;
        self.stack.push(place);
        let first = self.graph.range(self.walks.node(place)).start;
        self.frames.push((place, first as u32));
    }

    /// Completes the component that `first` belongs to.
    fn leave(&mut self, first: u32, found: &mut Vec<Vec<u32>>) {
        let from = self.stack.iter().rposition(|place| *place == first).expect("it is on the stack");
        for place in &self.stack[from..] {
            self.low[*place as usize] = UNSEEN;
        }
        if self.stack.len() - from == 1 {
            self.stack.pop();
            return;
        }
        let mut component = self.stack.split_off(from);
        component.sort_unstable();
        found.push(component);
    }
}
