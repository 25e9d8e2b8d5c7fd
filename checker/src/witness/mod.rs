//! Evidence for anomalies: a small set of operations that proves the anomaly, and the argument.
mod premises;
mod repeats;
mod shrink;
mod suspects;
mod writes;

use std::collections::BTreeSet;

pub(crate) use premises::{PREMISES_TIME, add_premises};
pub(crate) use repeats::fold_repeats;
pub use shrink::{Shrunk, shrink};
pub(crate) use shrink::{cut, cut_at, earliest};
pub(crate) use suspects::suspects;
pub(crate) use writes::{Overwritten, add_writes, overwritten};

use crate::history::clients::client;
use crate::history::event::{CLOCK_POSITION, CLOCK_SESSIONS};
use crate::history::{Fault, History, OpId, Operation};
use crate::render::moment;
use crate::verdict::{Anomaly, Witness};

const NO_FAULT: &str = "no fault active";

/// Builds the evidence from the given operations. It includes the faults that were active meanwhile, and marks the
/// culprits.
pub fn witness(history: &History, ids: &[OpId], culprits: &[OpId], because: Vec<String>) -> Witness {
    let mut all: Vec<OpId> = ids.iter().chain(culprits).copied().collect();
    all.sort_unstable();
    all.dedup();
    let operations: Vec<Operation> = all.iter().map(|id| history.operation(*id).clone()).collect();
    let because = because.into_iter().chain(names(history, &operations)).collect();
    let from = operations.iter().map(|operation| operation.invoked.t).min().unwrap_or(0);
    let to = operations.iter().map(|operation| operation.ended().unwrap_or(operation.invoked).t).max();
    let faults = faults_since_injection(history.faults(), from, to.unwrap_or(from))
        .filter(|fault| has_times(history) || operations.iter().any(|one| is_beside(fault, one)))
        .cloned()
        .collect();
    let mut culprits = culprits.to_vec();
    culprits.sort_unstable();
    culprits.dedup();
    Witness { operations, culprits, because, faults, ..Witness::default() }
}

/// Returns the culprit that ended last. The anomaly became visible with its answer.
pub(crate) fn wrong_answer(witness: &Witness) -> Option<&Operation> {
    let culprits = witness.operations.iter().filter(|operation| witness.culprits.contains(&operation.id));
    culprits.max_by_key(|operation| end(operation))
}

/// Returns the position at which an anomaly became visible, for sorting.
pub(crate) fn visible_at(anomaly: &Anomaly) -> Option<u64> {
    wrong_answer(&anomaly.witness).map(end)
}

/// Returns the position of an operation's last event.
pub(crate) fn end(operation: &Operation) -> u64 {
    operation.ended().unwrap_or(operation.invoked).i
}

/// Names the clients whose number here differs from their name in the history.
fn names(history: &History, operations: &[Operation]) -> Vec<String> {
    let clients: BTreeSet<u64> =
        operations.iter().filter_map(|operation| client(operation.process)).collect();
    let named = clients.iter().filter_map(|client| Some((client, history.client_name(*client)?)));
    named.map(|(client, name)| format!("process {client} is `{name}` in the history")).collect()
}

/// Describes when an anomaly was observed and the faults around it: `at 1.500000 s, after the kill (fault 0)`. Empty if the
/// history has neither times nor faults.
pub(crate) fn circumstances(history: &History, operation: &Operation) -> String {
    let to = operation.ended().unwrap_or(operation.invoked).t;
    let faults =
        faults_since_injection(history.faults(), operation.invoked.t, to).filter(|fault| took_effect(fault));
    let faults = faults.filter(|fault| has_times(history) || is_beside(fault, operation));
    let names: Vec<String> = faults.map(|fault| format!("{} (fault {})", fault.f, fault.number)).collect();
    let at = has_times(history).then(|| format!("at {}", moment(to)));
    let under = match names.as_slice() {
        [] if !history.conventions().records_faults && history.faults().is_empty() => None,
        [] => Some(after(history.faults(), operation.invoked.t)),
        // A call that was open for long has met many. The latest ones are nearest to its answer.
        [earlier @ .., one, last] if earlier.len() > 1 => {
            Some(format!("under {one}, {last} and {} earlier faults", earlier.len()))
        }
        names => Some(format!("under {}", names.join(", "))),
    };
    at.into_iter().chain(under).collect::<Vec<_>>().join(", ")
}

/// Returns the faults between two times. A fault acts from its injection on, and not only from the end of its proof.
fn faults_since_injection(faults: &[Fault], from_t: u64, to_t: u64) -> impl Iterator<Item = &Fault> {
    faults.iter().filter(move |fault| fault.overlaps(from_t, to_t.saturating_add(fault.proving_ns())))
}

fn has_times(history: &History) -> bool {
    !matches!(history.header().clock.as_str(), CLOCK_POSITION | CLOCK_SESSIONS)
}

/// By the order of events, for a history whose times are all 0.
fn is_beside(fault: &Fault, operation: &Operation) -> bool {
    fault.start.i < operation.ended().unwrap_or(operation.invoked).i
        && fault.end.is_none_or(|end| operation.invoked.i < end.i)
}

fn took_effect(fault: &Fault) -> bool {
    fault.errors.is_empty() || !fault.proof.is_null()
}

/// Describes the faults that had ended at a time. Any of them may be the cause, so none is singled out among different ones.
fn after(faults: &[Fault], t: u64) -> String {
    let has_hit = |fault: &Fault| took_effect(fault) && fault.proof["missed"].is_null();
    let earlier: Vec<&Fault> = faults.iter().filter(|fault| fault.start.t < t && has_hit(fault)).collect();
    match earlier.as_slice() {
        [] => NO_FAULT.to_owned(),
        [.., last] if earlier.iter().all(|fault| fault.f == last.f) => {
            // The name of a family, such as `disk`, may not say what has happened.
            format!("after the {} (fault {})", last.value["fault"].as_str().unwrap_or(&last.f), last.number)
        }
        all => format!("after {} faults", all.len()),
    }
}

/// Returns [`circumstances`] with a leading space, for use inside a sentence.
pub(crate) fn when(history: &History, operation: &Operation) -> String {
    match circumstances(history, operation) {
        // The history has no times.
        text if text == NO_FAULT => spaced(&text, "with ", ""),
        text => spaced(&text, "", ""),
    }
}

/// Returns [`circumstances`] in parentheses with a leading space.
pub(crate) fn aside(history: &History, operation: &Operation) -> String {
    spaced(&circumstances(history, operation), "(", ")")
}

fn spaced(text: &str, before: &str, after: &str) -> String {
    if text.is_empty() { String::new() } else { format!(" {before}{text}{after}") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Moment;
    use serde_json::Value;

    #[test]
    fn fault_is_active_while_it_is_proved() {
        let faults = [Fault {
            number: 0,
            f: "partition".into(),
            value: Value::Null,
            start: Moment { i: 9, t: 500_000_000 },
            end: None,
            proof: serde_json::json!({"proved_after_ms": 300}),
            errors: Vec::new(),
        }];
        let active = |ms: u64| faults_since_injection(&faults, 0, ms * 1_000_000).count();
        assert_eq!([199, 200].map(active), [0, 1]);
    }

    #[test]
    fn earlier_fault_is_named_only_if_no_other_may_be_the_cause() {
        let fault = |number: u64, f: &str, errors: Vec<String>| {
            let [start, end] = [1, 2].map(|at| Moment { i: number * 10 + at, t: number * 10 + at });
            Fault {
                number,
                f: f.into(),
                value: Value::Null,
                start,
                end: Some(end),
                proof: Value::Null,
                errors,
            }
        };
        let faults = [
            fault(0, "clock", vec!["failed".into()]),
            Fault { value: serde_json::json!({"fault": "disk-power-loss"}), ..fault(1, "disk", vec![]) },
            fault(2, "pause", vec![]),
            Fault { proof: serde_json::json!({"missed": "no message"}), ..fault(3, "message", vec![]) },
        ];
        let want = ["no fault active", "after the disk-power-loss (fault 1)", "after 2 faults"];
        assert_eq!([5, 15, 35].map(|t| after(&faults, t)), want);
    }
}
