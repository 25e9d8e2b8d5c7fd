//! Checks that the revisions in the answers agree with the dependencies between the transactions.

use super::explain::Explainer;
use crate::isolation::graph::{Graph, Node, PR};
use crate::isolation::txns::{NEVER, Txn, number};
use crate::revision::{Stamp, backwards, twice};
use crate::verdict::{Anomaly, AnomalyKind};

/// Returns an anomaly if the revisions of two transactions contradict their order. `writes` tells whether a transaction
/// made its revision; one that only reads follows that writer. `shown` has the revisions that reads show of transactions
/// without an answer.
pub(super) fn check(
    explain: &Explainer<'_>,
    graph: &Graph,
    writes: impl Fn(Txn) -> bool,
    shown: &[(Txn, i64)],
) -> Option<Anomaly> {
    let stamp = |txn: Node| {
        let operation = explain.context.operation(*explain.ids.get(txn as usize)?);
        let of_reads = || Some(shown[shown.binary_search_by_key(&txn, |(txn, _)| *txn).ok()?].1);
        Some(Stamp {
            id: operation.id,
            process: operation.process,
            rev: operation.rev().or_else(of_reads)?,
            write: writes(txn),
            stale_allowed: false,
            invoked: operation.invoked.i,
            returned: operation.returned().map_or(NEVER, |at| at.i),
        })
    };
    let (why, pair) =
        against_dependencies(graph, stamp).map(|pair| ("the values that were read", pair)).or_else(|| {
            shown.first()?;
            // The check of real time compares the revisions of answers with each other.
            let stamps: Vec<Stamp> = (0..number(graph.txns())).filter_map(stamp).collect();
            let equal =
                twice(&stamps).into_iter().map(|pair| ("the order of writes", [pair.first, pair.then]));
            let late = backwards(&stamps).into_iter().map(|pair| ("real time", [pair.first, pair.then]));
            equal.chain(late).find(|(_, pair)| pair.iter().any(|stamp| stamp.returned == NEVER))
        })?;
    let (ids, [first, then]) = (pair.map(|stamp| stamp.id), pair.map(|stamp| stamp.rev));
    let [one, other] = ids.map(|id| explain.by(id));
    let sentence =
        format!("{one} and {other} have the revisions {first} and {then}, which contradicts {why}");
    Some(explain.context.anomaly(AnomalyKind::WrongAnswer, sentence, &ids))
}

/// Returns a transaction and one that depends on it, but has no later place. Dependencies through nodes without a
/// revision count, and so does real time on the way to a transaction without an answer.
fn against_dependencies(graph: &Graph, stamp: impl Fn(Node) -> Option<Stamp>) -> Option<[Stamp; 2]> {
    let mut txns: Vec<((i64, bool), Txn)> =
        (0..number(graph.txns())).filter_map(|txn| Some((stamp(txn)?.place(), txn))).collect();
    // From the latest on, so that each node without a revision needs only one visit.
    txns.sort_by(|one, other| other.cmp(one));
    let mut visited = vec![false; if txns.is_empty() { 0 } else { graph.nodes() }];
    let mut pending = Vec::new();
    for (place, txn) in txns {
        pending.push(txn);
        while let Some(from) = pending.pop() {
            for (to, why) in graph.edges_of(from) {
                // Another check compares revisions that only real time orders.
                if (why == PR || graph.is_time(from)) && stamp(to).is_some() {
                    continue;
                }
                match stamp(to) {
                    None if !std::mem::replace(&mut visited[to as usize], true) => pending.push(to),
                    Some(then) if to != txn && then.place() <= place => return Some([stamp(txn)?, then]),
                    Some(_) | None => {}
                }
            }
        }
    }
    None
}
