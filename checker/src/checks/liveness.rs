//! Liveness: while no fault is active, operations that need a majority must succeed within a bound, both the first one
//! after the faults and each further one.
//!
//! Only operations that the store should have answered count against it. An operation that failed because others were
//! faster did get an answer. An operation that waits for a lease to expire, or holds a leadership, proves nothing until
//! it has failed. Nor do the failures of some nodes, if another one has served since the faults and was not asked again.

use super::context::{Context, ResultBuilder};
use crate::decode::served_by_one;
use crate::history::{Operation, Outcome};
use crate::render::moment;
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict};
use std::collections::BTreeSet;

/// Maximum time that a store may need to recover, in ns. It allows for several elections on a busy machine.
const BOUND_NS: u64 = 30_000_000_000;

/// Errors that are regular negative responses of the store.
const NO_BY_THE_STORE: [&str; 5] = ["taken", "contention", "funds", "guard", "revision"];

/// Functions whose duration does not depend on the speed of the store.
const LONG: [&str; 5] = ["lease", "hold", "campaign", "watch", "session"];

/// Returns `None` if there were no faults to recover from.
pub(super) fn check(context: Context<'_>) -> Option<CheckResult> {
    let faults = context.history.faults();
    let mut healed: Vec<u64> = faults.iter().filter_map(|fault| Some(fault.end?.t)).collect();
    healed.retain(|end| {
        faults.iter().all(|fault| !(fault.start.t <= *end && fault.end.is_none_or(|at| at.t > *end)))
    });
    if healed.is_empty() {
        return None;
    }
    healed.sort();
    let mut builder = ResultBuilder::new("liveness");
    builder.count("recoveries", healed.len());
    let operations: Vec<&Operation> =
        context.history.operations().iter().filter(|operation| !served_by_one(operation)).collect();
    let mut answers: Vec<u64> = operations
        .iter()
        .filter(|operation| is_answered(operation))
        .filter_map(|operation| Some(operation.ended()?.t))
        .collect();
    answers.sort();
    // The history may end before the bound is over, for example if the run was interrupted. That proves nothing.
    let last = operations.iter().filter_map(|operation| Some(operation.ended()?.t)).max().unwrap_or(0);
    let mut slowest_ms = 0;
    let mut anomalies = Vec::new();
    for from in healed {
        // The next fault ends the time in which the store had to respond.
        let next_fault = faults.iter().map(|fault| fault.start.t).filter(|start| *start > from).min();
        let until = next_fault.unwrap_or(u64::MAX).min(last);
        let first = answers.partition_point(|answered| *answered < from);
        let here = answers[first..].iter().copied().take_while(|answered| *answered <= until);
        let recovered = here.clone().next().filter(|answered| *answered - from <= BOUND_NS);
        slowest_ms = recovered.map_or(slowest_ms, |answered| slowest_ms.max((answered - from) / 1_000_000));
        let mut before = from;
        let silent = here.map(Some).chain([None]).find_map(|answered| {
            let since = std::mem::replace(&mut before, answered.unwrap_or(until));
            // Whether no response follows at all, not even after later faults.
            let forever = answered.is_none() && answers.last().is_none_or(|last| *last <= since);
            longest_outage(context, &operations, from, since, answered.unwrap_or(until), forever)
        });
        anomalies.extend(silent);
    }
    builder.count("slowest_ms", usize::try_from(slowest_ms).unwrap_or(usize::MAX));
    Some(builder.end("answers", Verdict::of(anomalies)))
}

/// Returns whether the store responded, even if negatively.
fn is_answered(operation: &Operation) -> bool {
    match &operation.outcome {
        Outcome::Ok { .. } => true,
        Outcome::Fail { error, .. } => NO_BY_THE_STORE.contains(&error.kind.as_str()),
        Outcome::Info { .. } => false,
    }
}

/// Returns whether an operation counts against a store that did not respond until a given time: it had failed by then,
/// or its duration depends only on the store.
fn has_response(operation: &Operation, until: u64) -> bool {
    let over = operation.ended().is_some_and(|ended| ended.t <= until);
    if over { !is_answered(operation) } else { !LONG.contains(&operation.f.as_str()) }
}

/// Returns an anomaly if nothing succeeded during the whole bound, an operation was invoked in its first half, and an
/// operation was still without a response in its second half. If nothing ever succeeds again (`forever`), later
/// failures count as well. The faults have ended at `healed`.
fn longest_outage(
    context: Context<'_>,
    operations: &[&Operation],
    healed: u64,
    from: u64,
    until: u64,
    forever: bool,
) -> Option<Anomaly> {
    if until.saturating_sub(from) < BOUND_NS {
        return None;
    }
    let (half, whole) = (from + BOUND_NS / 2, from + BOUND_NS);
    let within = |operation: &&&Operation| {
        (from..whole).contains(&operation.invoked.t) && has_response(operation, whole)
    };
    let after = |operation: &&&Operation| {
        let failed = operation.ended().is_some_and(|ended| ended.t <= until) && !is_answered(operation);
        forever && failed && operation.invoked.t >= whole
    };
    let waits = |operation: &&&Operation| operation.ended().is_none_or(|ended| ended.t >= half);
    let early = operations.iter().filter(within).any(|operation| operation.invoked.t < half);
    let shown = early && operations.iter().filter(within).any(|operation| waits(&operation));
    if !shown && !operations.iter().any(|operation| after(&operation)) {
        return None;
    }
    let asked: Vec<_> = operations.iter().filter(|operation| within(operation) || after(operation)).collect();
    let first = asked.first()?;
    let asked_nodes: BTreeSet<_> = asked.iter().map(|operation| &operation.node).collect();
    let has_served = |operation: &&&Operation| {
        is_answered(operation) && operation.ended().is_some_and(|ended| (healed..=from).contains(&ended.t))
    };
    if operations.iter().filter(has_served).any(|operation| !asked_nodes.contains(&operation.node)) {
        return None;
    }
    let sentence = format!(
        "no recovery: after {} nothing succeeded for {} ms, though {} operations were asked for",
        moment(from),
        BOUND_NS / 1_000_000,
        asked.len()
    );
    Some(context.anomaly(AnomalyKind::NoRecovery, sentence, &[first.id]))
}
