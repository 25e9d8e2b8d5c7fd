//! Searches an order of the writes that no read has ordered, under which transactions have snapshot isolation.
//!
//! Of two writers of a key, one commits before the other starts, and the readers of its version start before the other commits.
//! If one choice closes a cycle among the [starts and commits](super::snapshots), the other is forced. The remaining pairs are tried
//! both ways, as in PolySI (Huang et al., VLDB 2023).

use std::collections::{BTreeSet, VecDeque};

use super::graph::{Builder, Graph, LINK, Mask, Node};
use super::snapshots::starts_and_commits;
use super::txns::{Key, Txn, number};
use crate::budget::{Budget, Pace, Stop};

/// Number of edges that a search may follow; about a second.
const STEPS_MAX: usize = 100_000_000;
const PAIRS_MAX: usize = 20_000;

/// The last version of a key that a transaction wrote.
pub(crate) struct Write {
    pub(crate) key: Key,
    pub(crate) writer: Txn,
    pub(crate) readers: Vec<Txn>,
}

type Pair<'a> = [&'a Write; 2];

pub(crate) enum Answer {
    /// The position of each transaction in an order of the commits.
    Order(Vec<u32>),
    /// Neither of two `writers` of a key can be first. The proof needs the `involved` transactions.
    NoOrder {
        key: Key,
        writers: [Txn; 2],
        involved: Vec<Txn>,
    },
    TooMany,
}

/// Why one write must, or cannot, come before another.
#[derive(Clone, Default)]
struct Proof {
    txns: BTreeSet<Txn>,
    /// The tried choices that it depends on, as indices of [`Search::choices`].
    guesses: BTreeSet<usize>,
}

impl Proof {
    fn add(&mut self, other: &Proof) {
        self.txns.extend(&other.txns);
        self.guesses.extend(&other.guesses);
    }
}

enum Failure<'a> {
    Conflict(Pair<'a>, Proof),
    TooMany,
    Stopped(Stop),
}

struct Search<'a, 'b> {
    steps: Graph,
    /// The number of transactions, and the node of the first one's start. The node of a commit is its transaction.
    txns: u32,
    starts: Node,
    /// The pairs that are ordered so far, each with its first write first.
    choices: Vec<(Pair<'a>, Proof)>,
    /// For each node, the edges that `choices` add, with the index of their choice.
    chosen_edges: Vec<Vec<(Node, usize)>>,
    /// For each node that the current walk has reached, the node and the choice by which it did.
    reached_by: Vec<Option<(Node, Option<usize>)>>,
    steps_left: usize,
    pace: Pace<'b>,
}

/// `orders` has the edges of process order and real time that the level demands. `keys` has the writes of each key. Only the pairs with
/// an `unordered` writer are open, and the `graph` orders the others.
///
/// # Errors
/// [`Stop`] if the budget ends before.
pub(crate) fn search(
    graph: &Graph,
    orders: Mask,
    keys: &[Vec<Write>],
    unordered: &[Txn],
    budget: &Budget,
) -> Result<Answer, Stop> {
    let Some(open) = open_pairs(keys, unordered) else { return Ok(Answer::TooMany) };
    let steps = starts_and_commits(graph, orders, budget)?;
    let mut search = Search {
        txns: number(graph.txns()),
        starts: number(graph.nodes()),
        choices: Vec::new(),
        chosen_edges: vec![Vec::new(); steps.nodes()],
        reached_by: vec![None; steps.nodes()],
        steps,
        steps_left: STEPS_MAX,
        pace: budget.pace(),
    };
    match search.order(open) {
        Ok(()) => Ok(search.commit_order(budget)?.map_or(Answer::TooMany, Answer::Order)),
        Err(Failure::Conflict([one, other], proof)) => Ok(Answer::NoOrder {
            key: one.key,
            writers: [one.writer, other.writer],
            involved: proof.txns.into_iter().collect(),
        }),
        Err(Failure::TooMany) => Ok(Answer::TooMany),
        Err(Failure::Stopped(stop)) => Err(stop),
    }
}

/// `None` if there are too many.
fn open_pairs<'a>(keys: &'a [Vec<Write>], unordered: &[Txn]) -> Option<Vec<Pair<'a>>> {
    let unordered: BTreeSet<Txn> = unordered.iter().copied().collect();
    let mut pairs = Vec::new();
    for writes in keys {
        let (open, placed): (Vec<&Write>, Vec<&Write>) =
            writes.iter().partition(|write| unordered.contains(&write.writer));
        for (at, one) in open.iter().enumerate() {
            pairs.extend(placed.iter().chain(&open[..at]).map(|other| [*other, *one]));
            if pairs.len() > PAIRS_MAX {
                return None;
            }
        }
    }
    Some(pairs)
}

impl<'a> Search<'a, '_> {
    /// Orders all `open` pairs. After a failure, the caller takes back the choices.
    fn order(&mut self, open: Vec<Pair<'a>>) -> Result<(), Failure<'a>> {
        let mut open = self.force(open)?;
        let Some([one, other]) = open.pop() else { return Ok(()) };
        let guess = self.choices.len();
        self.choose([one, other], Proof { guesses: [guess].into(), ..Proof::default() });
        match self.order(open.clone()) {
            Err(Failure::Conflict(_, mut proof)) if proof.guesses.contains(&guess) => {
                proof.guesses.remove(&guess);
                self.take_back(guess);
                self.choose([other, one], proof);
                self.order(open)
            }
            // A conflict that does not depend on the guess would also follow the other one.
            decided => decided,
        }
    }

    /// Orders the pairs that allow only one order, until there are none. Returns the others.
    fn force(&mut self, mut open: Vec<Pair<'a>>) -> Result<Vec<Pair<'a>>, Failure<'a>> {
        loop {
            let before = open.len();
            for pair @ [one, other] in std::mem::take(&mut open) {
                match (self.obstacle(pair)?, self.obstacle([other, one])?) {
                    (None, None) => open.push(pair),
                    (None, Some(proof)) => self.choose(pair, proof),
                    (Some(proof), None) => self.choose([other, one], proof),
                    (Some(mut proof), Some(further)) => {
                        proof.add(&further);
                        return Err(Failure::Conflict(pair, proof));
                    }
                }
            }
            if open.len() == before {
                return Ok(open);
            }
        }
    }

    /// Returns why the first write cannot precede the second.
    fn obstacle(&mut self, [first, second]: Pair<'a>) -> Result<Option<Proof>, Failure<'a>> {
        let starts = self.starts;
        let is_reader = |node: Node| node >= starts && first.readers.contains(&(node - starts));
        match self.path(starts + second.writer, |node| node == first.writer)? {
            None if !first.readers.is_empty() => self.path(second.writer, is_reader),
            found => Ok(found),
        }
    }

    /// Walks breadth first, so that a proof has few transactions.
    fn path(&mut self, from: Node, is_end: impl Fn(Node) -> bool) -> Result<Option<Proof>, Failure<'a>> {
        let mut reached = vec![from];
        let mut queue = VecDeque::from([from]);
        let mut end = None;
        let mut followed = 0;
        self.reached_by[from as usize] = Some((from, None));
        while let Some(node) = queue.pop_front() {
            if is_end(node) {
                end = Some(node);
                break;
            }
            let known = self.steps.edges_of(node).map(|(to, _)| (to, None));
            let chosen = self.chosen_edges[node as usize].iter().map(|(to, choice)| (*to, Some(*choice)));
            for (to, choice) in known.chain(chosen) {
                followed += 1;
                if self.reached_by[to as usize].is_none() {
                    self.reached_by[to as usize] = Some((node, choice));
                    reached.push(to);
                    queue.push_back(to);
                }
            }
        }
        let proof = end.map(|end| self.trace_back(end));
        reached.into_iter().for_each(|node| self.reached_by[node as usize] = None);
        let cost = 1 + followed + proof.as_ref().map_or(0, |proof| proof.txns.len());
        self.pace.steps(cost).map_err(Failure::Stopped)?;
        self.steps_left = self.steps_left.checked_sub(cost).ok_or(Failure::TooMany)?;
        Ok(proof)
    }

    fn trace_back(&self, mut node: Node) -> Proof {
        let mut proof = Proof::default();
        loop {
            // The other nodes are joints.
            proof.txns.extend(Some(node % self.starts).filter(|txn| *txn < self.txns));
            let (before, choice) = self.reached_by[node as usize].expect("the walk has reached it");
            if let Some(([first, second], because)) = choice.map(|choice| &self.choices[choice]) {
                proof.txns.extend([first.writer, second.writer]);
                proof.add(because);
            }
            if before == node {
                return proof;
            }
            node = before;
        }
    }

    fn edges(&self, [first, second]: Pair<'a>) -> Vec<(Node, Node)> {
        let of_readers = first.readers.iter().map(|reader| (self.starts + reader, second.writer));
        of_readers.chain([(first.writer, self.starts + second.writer)]).collect()
    }

    fn choose(&mut self, pair: Pair<'a>, because: Proof) {
        for (from, to) in self.edges(pair) {
            self.chosen_edges[from as usize].push((to, self.choices.len()));
        }
        self.choices.push((pair, because));
    }

    /// Keeps only the first choices.
    fn take_back(&mut self, kept: usize) {
        for (pair, _) in self.choices.split_off(kept) {
            for (from, _) in self.edges(pair) {
                self.chosen_edges[from as usize].pop();
            }
        }
    }

    /// `None` if the graph had a cycle of its own.
    fn commit_order(&self, budget: &Budget) -> Result<Option<Vec<u32>>, Stop> {
        let mut builder = Builder::new(self.steps.nodes());
        for from in 0..number(self.steps.nodes()) {
            let chosen = self.chosen_edges[from as usize].iter().map(|(to, _)| *to);
            for to in self.steps.edges_of(from).map(|(to, _)| to).chain(chosen) {
                builder.edge(from, to, LINK);
            }
        }
        Ok(builder.build(budget)?.ranks().map(|ranks| ranks[..self.txns as usize].to_vec()))
    }
}
