//! The final reads of a counter or a bank must agree. Unanswered writes allow many final states, but all nodes must reach the
//! same one.

use std::collections::BTreeMap;

use serde_json::Value;

use super::context::{Context, exchange, not_observed};
use crate::history::Operation;
use crate::verdict::Verdict;

/// A difference is no anomaly, since an unanswered write may take effect between two reads. `state` gives an answer's meaning.
pub(super) fn of_final_reads<State: PartialEq>(
    context: Context<'_>,
    state: impl Fn(&Value) -> State,
) -> Verdict {
    let history = context.history;
    let mut written_until = BTreeMap::new();
    // The last final read of each object and node. Without nodes, each process may have one of its own.
    let mut last = BTreeMap::new();
    for operation in history.operations().iter().filter(|operation| !operation.is_fail()) {
        if operation.f != "read" {
            let until = written_until.entry(&operation.key).or_insert(0);
            *until = operation.ended().unwrap_or(operation.invoked).i.max(*until);
        } else if operation.is_ok() && history.is_final(operation) {
            last.insert((&operation.key, operation.node.as_ref().ok_or(operation.process)), operation);
        }
    }
    last.retain(|(key, _), read| written_until.get(key).is_none_or(|until| *until < read.invoked.i));
    let found = |read: &Operation| read.answer().map(|answer| state(&answer.read()));
    let mut pairs = last.values().zip(last.values().skip(1));
    match pairs.find(|(one, other)| one.key == other.key && found(one) != found(other)) {
        None => Verdict::Valid,
        Some((one, other)) => not_observed(format!(
            "that the nodes agree in the end: {}, but {}; a write without an answer has probably reached only some nodes",
            exchange(one),
            exchange(other)
        )),
    }
}
