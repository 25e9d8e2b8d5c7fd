//! Histories of Maelstrom's eventually consistent workloads, which have the functions of stricter ones.

use rustc_hash::FxHashSet;

use super::super::{History, Operation};
use super::time::NS_PER_S;
use crate::workloads::Spec;

/// Maelstrom's pause between the load and the final reads, with up to a second of delay, in ns.
const RECOVERY_NS: std::ops::Range<u64> = 10 * NS_PER_S as u64..11 * NS_PER_S as u64;

/// The beginning of the assumption that comes with such a workload.
pub(super) const MAY_LAG: &str = "earlier reads may lag";

/// Replaces the workload `set` or `counter` by its eventually consistent one if the history has final reads.
pub(super) fn recognise(history: &mut History) {
    let is_subtraction = |operation: &Operation| operation.value.as_i64().is_some_and(|amount| amount < 0);
    let (workload, strict) = match history.spec() {
        Spec::Set => ("g-set", "set"),
        Spec::Counter if history.operations().iter().any(is_subtraction) => ("pn-counter", "counter"),
        Spec::Counter => ("g-counter", "counter"),
        _ => return mark_final_reads(history),
    };
    let operations = || history.operations().iter();
    // Maelstrom has a single object, and marks the final reads only of a counter.
    let is_set_of_maelstrom = || {
        strict == "set"
            && operations().all(|operation| operation.key.is_none())
            && !after_recovery(history).is_empty()
    };
    let is_eventual = operations().all(|operation| matches!(operation.f.as_str(), "add" | "read"))
        && (operations().any(|read| history.is_final(read)) || is_set_of_maelstrom());
    if !is_eventual {
        return;
    }
    workload.clone_into(&mut history.header.scenario);
    let origin = history.origin_mut();
    origin.workload_reason.push_str(", and it ends with final reads");
    origin.assumptions.push(format!("{MAY_LAG} (`--spec {strict}` compares them too)"));
    mark_final_reads(history);
}

/// Marks the reads after Maelstrom's pause as final if the workload needs such reads. Its `g-set` does not mark them.
pub(super) fn mark_final_reads(history: &mut History) {
    let is_eventual = matches!(history.spec(), Spec::GSet | Spec::GCounter);
    if !is_eventual || !history.finals.is_empty() {
        return;
    }
    history.finals = after_recovery(history).iter().map(|read| read.id).collect();
    if !history.finals.is_empty() {
        history.origin_mut().assumptions.push("the reads after the pause of 10 s are final".to_owned());
    }
}

/// Returns the reads at the end, one of each client, that follow a pause as long as Maelstrom's.
fn after_recovery(history: &History) -> &[Operation] {
    let operations = history.operations();
    let mut clients = FxHashSet::default();
    let is_last_read = |operation: &&Operation| operation.f == "read" && clients.insert(operation.process);
    let reads = operations.iter().rev().take_while(is_last_read).count();
    let is_first = |at: &usize| {
        operations[*at].invoked.t.saturating_sub(operations[*at - 1].invoked.t) >= RECOVERY_NS.start
    };
    let Some(first) = ((operations.len() - reads).max(1)..operations.len()).find(is_first) else {
        return &[];
    };
    let (load, finals) = operations.split_at(first);
    let ends = load.iter().map(|operation| operation.ended().unwrap_or(operation.invoked));
    let of_faults = history.faults().iter().map(|fault| fault.end.unwrap_or(fault.start));
    let of_nemesis = history.observations().iter().map(|seen| seen.at);
    let last = ends.chain(of_faults).chain(of_nemesis).map(|at| at.t).max().unwrap_or(0);
    if RECOVERY_NS.contains(&finals[0].invoked.t.saturating_sub(last)) { finals } else { &[] }
}
