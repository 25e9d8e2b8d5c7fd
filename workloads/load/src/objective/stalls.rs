//! The clients of a closed loop send nothing while their node stalls, so a stall has too small a share of the operations.
//!
//! Here each row of each node weighs the same, as it would at a steady rate.

use super::sample::Sample;
use super::syntax::Bound;
use crate::times::to_ms;
use std::collections::BTreeSet;

/// A remark that names the slowest node, if a steady rate may miss the sample's objective.
pub(super) fn hidden_miss(sample: &Sample<'_>) -> Option<String> {
    let bound = sample.objective.bound;
    let limit = match bound {
        Bound::Percentile(percent, _) => 1.0 - percent / 100.0,
        Bound::Mean(limit) | Bound::Errors(limit) => limit,
        Bound::Rate(_) | Bound::Outage(_) => return None,
    };
    let nodes: BTreeSet<&str> =
        sample.rows().flat_map(|(row, _)| &row.nodes).map(|(_, times)| times.node.as_str()).collect();
    let scores: Vec<(&str, Vec<f64>)> =
        nodes.into_iter().map(|node| (node, row_scores(sample, node))).collect();
    let sum = |rows: &[f64]| rows.iter().sum::<f64>();
    let count: usize = scores.iter().map(|(_, rows)| rows.len()).sum();
    let mean = scores.iter().map(|(_, rows)| sum(rows)).sum::<f64>() / count as f64;
    let (slowest, _) = scores.iter().max_by(|(_, a), (_, b)| sum(a).total_cmp(&sum(b)))?;
    let figure = match bound {
        Bound::Mean(_) => format!("the mean may be {mean:.1} ms"),
        Bound::Errors(_) => format!("{:.2} % may time out", mean * 100.0),
        Bound::Percentile(..) | Bound::Rate(_) | Bound::Outage(_) => {
            format!("{:.2} % may exceed the limit", mean * 100.0)
        }
    };
    (mean > limit).then(|| {
        format!("but the clients of {slowest} sent little while it was slow, and at a steady rate {figure}, so use --rate")
    })
}

/// The contribution of one operation to the figure that the bound limits.
fn score(bound: Bound, ms: f64, timed_out: bool) -> f64 {
    match bound {
        Bound::Percentile(_, limit_ms) => f64::from(timed_out || ms >= limit_ms),
        Bound::Mean(_) => ms,
        Bound::Errors(_) | Bound::Rate(_) | Bound::Outage(_) => f64::from(timed_out),
    }
}

/// The node's mean score in each row that shows it. A row in which the node ended nothing gets the score of the remaining wait.
fn row_scores(sample: &Sample<'_>, node: &str) -> Vec<f64> {
    let bound = sample.objective.bound;
    let mut scores = Vec::new();
    // The longest operation of the next row that has any: its latest start and earliest end in s, and whether it timed out.
    let mut pending: Option<(f64, f64, bool)> = None;
    for (row, in_period) in sample.rows().collect::<Vec<_>>().into_iter().rev() {
        let end_s = row.t_s + row.length_s;
        let of_node = || row.nodes.iter().filter(|(_, times)| times.node == node);
        let is_counted = in_period.is_some() && !row.outside;
        if of_node().next().is_none() {
            let waiting = pending.filter(|(start_s, ..)| is_counted && *start_s <= row.t_s);
            scores.extend(
                waiting.map(|(_, until_s, timed_out)| score(bound, (until_s - end_s) * 1000.0, timed_out)),
            );
            continue;
        }
        let operations: Vec<(u64, u64, bool)> = of_node()
            .filter(|(kind, _)| sample.objective.has_kind(kind))
            .flat_map(|(_, one)| one.times.iter().map(|&(ns, count)| (ns, count, one.timed_out)))
            .filter(|(ns, ..)| sample.is_in_period(row, *ns))
            .collect();
        pending = operations
            .iter()
            .max()
            .map(|&(ns, _, timed_out)| (end_s - to_ms(ns) / 1000.0, row.t_s, timed_out));
        let count: u64 = operations.iter().map(|(_, count, _)| count).sum();
        if is_counted && count > 0 {
            let sum: f64 = operations
                .iter()
                .map(|&(ns, count, timed_out)| score(bound, to_ms(ns), timed_out) * count as f64)
                .sum();
            scores.push(sum / count as f64);
        }
    }
    scores
}
