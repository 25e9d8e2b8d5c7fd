//! Levels at which a transaction reads from a snapshot: each transaction is split into its start, at which it reads,
//! and its commit, at which it writes.
//!
//! A read dependency leads from a commit to a start, and an anti-dependency from a start to a commit. A write dependency
//! leads to the next writer's commit under prefix consistency, and to its start under snapshot isolation. The level
//! holds if that graph has no cycle (Cerone, Gotsman and Yang, "Algebraic Laws for Weak Consistency", CONCUR 2017).

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::cycles::{Cycle, Order, Shape, shortest_cycle};
use super::graph::{Builder, Graph, LINK, Mask, Node, PR, RT, RW, WR, WW};
use super::txns::{Txn, number};
use crate::budget::{Budget, Stop};

/// Returns the graph of starts and commits over the edges of `mask`. Those of `to_start` lead to a start. Commits and
/// joints have the numbers of their nodes in `graph`, and the starts follow them.
fn split(graph: &Graph, mask: Mask, to_start: Mask, budget: &Budget) -> Result<Graph, Stop> {
    let mut pace = budget.pace();
    let (txns, nodes) = (number(graph.txns()), number(graph.nodes()));
    let start = |node: Node| if node < txns { nodes + node } else { node };
    let mut builder = Builder::new(graph.nodes() + graph.txns());
    for from in 0..nodes {
        pace.steps(1 + graph.range(from).len())?;
        builder.edge(start(from), from, LINK);
        for (to, why) in graph.edges_of(from).filter(|(_, why)| why & (mask | LINK) != 0) {
            let starts = why & to_start != 0 || graph.is_time(from);
            builder.edge(
                if why == RW { start(from) } else { from },
                if starts { start(to) } else { to },
                why,
            );
        }
    }
    builder.build(budget)
}

/// The graph for snapshot isolation, with the edges of process order and real time that `orders` has.
pub(super) fn starts_and_commits(graph: &Graph, orders: Mask, budget: &Budget) -> Result<Graph, Stop> {
    split(graph, WW | WR | RW | orders, WW | WR | PR | RT, budget)
}

/// Returns a cycle that violates prefix consistency: each of its anti-dependencies follows a read dependency.
///
/// # Errors
/// [`Stop`] if the budget ends before.
pub(crate) fn long_fork(graph: &Graph, budget: &Budget) -> Result<Option<Cycle>, Stop> {
    let (mask, nodes) = (WW | WR | RW, number(graph.nodes()));
    let cycle = shortest_cycle(&split(graph, mask, WR, budget)?, mask, budget)?;
    let edges: Vec<(Node, Mask)> =
        cycle.into_iter().filter(|(_, why)| *why != LINK).map(|(node, why)| (node % nodes, why)).collect();
    Ok((!edges.is_empty()).then_some(Cycle { shape: Shape::GNonadjacent, order: Order::Data, edges }))
}

/// Guesses a commit order that agrees with the dependencies and with the edges of `orders`, and returns the position of
/// each transaction in it. The graph must have no such cycle without an anti-dependency.
///
/// Writers of one key must not overlap under snapshot isolation. So an `unordered` transaction starts only when it can
/// commit at once, as long as any other step is possible. Among equals, the one that `returned` first is next.
///
/// # Errors
/// [`Stop`] if the budget ends before.
pub(crate) fn commit_order(
    graph: &Graph,
    orders: Mask,
    unordered: &[Txn],
    returned: impl Fn(Txn) -> u64,
    budget: &Budget,
) -> Result<Vec<u32>, Stop> {
    let mut pace = budget.pace();
    let (txns, nodes) = (number(graph.txns()), number(graph.nodes()));
    let steps = starts_and_commits(graph, orders, budget)?;
    let mut is_unordered = vec![false; graph.txns()];
    unordered.iter().for_each(|txn| is_unordered[*txn as usize] = true);
    // Lower is sooner: a step that is safe, a start that overlaps others, a commit against an anti-dependency.
    let priority = |node: Node, waits: &[u32]| {
        let txn = node % nodes;
        let risk = if node >= nodes {
            u8::from(is_unordered[txn as usize] && waits[txn as usize] > 1)
        } else {
            2 * u8::from(waits[node as usize] > 0)
        };
        let time = if node >= nodes || (txn < txns && risk > 0) { returned(txn) } else { 0 };
        Reverse((risk, time, node))
    };
    let mut waits = steps.in_degrees();
    let sources = (0..nodes + txns).filter(|node| waits[*node as usize] == 0);
    let mut ready: BinaryHeap<_> = sources.map(|node| priority(node, &waits)).collect();
    let mut done = vec![false; steps.nodes()];
    let (mut ranks, mut rank) = (vec![0; graph.txns()], 0);
    while let Some(Reverse((_, _, node))) = ready.pop() {
        pace.steps(1 + steps.range(node).len())?;
        if std::mem::replace(&mut done[node as usize], true) {
            continue;
        }
        if node < txns {
            (ranks[node as usize], rank) = (rank, rank + 1);
        }
        for (to, _) in steps.edges_of(node) {
            waits[to as usize] -= 1;
            if waits[to as usize] == 0 || node == nodes + to {
                ready.push(priority(to, &waits));
            } else if to < txns && waits[to as usize] == 1 && waits[(nodes + to) as usize] == 0 {
                ready.push(priority(nodes + to, &waits));
            }
        }
    }
    Ok(ranks)
}
