//! Eventually consistent objects: a read may lag, but shows only what was added, and the final reads show everything.

mod counter;
mod set;

use std::collections::{BTreeMap, BTreeSet};

use super::context::{Context, not_observed};
use crate::history::lint::Problem;
use crate::history::{History, OpId, Operation};
use crate::verdict::CheckResult;
use set::Due;

type Checked = Result<CheckResult, Vec<Problem>>;

pub(super) fn set(context: Context<'_>) -> Checked {
    with_final_reads(context, |context, finals| set::check(context, finals, Due::Shown))
}

/// The part of the check of sets that stores with quorums must pass. It needs no final reads.
pub(super) fn acknowledged_elements(context: Context<'_>) -> Checked {
    set::check(context, &marked_reads(context.history), Due::Acknowledged)
}

fn marked_reads(history: &History) -> BTreeSet<OpId> {
    let reads = history.operations().iter().filter(|operation| operation.f == "read");
    reads.filter(|read| history.is_final(read)).map(|read| read.id).collect()
}

pub(super) fn counter(context: Context<'_>) -> Checked {
    with_final_reads(context, counter::check)
}

/// The reads that must show all writes. If a history marks none, the last read of each object decides, as in Jepsen's `set-full`.
pub(super) fn deciding_reads(history: &History) -> BTreeSet<OpId> {
    if has_marks(history) {
        return marked_reads(history);
    }
    let last = last_reads(history).into_iter().map(|id| (&history.operation(id).key, id));
    last.collect::<BTreeMap<_, _>>().into_values().collect()
}

fn has_marks(history: &History) -> bool {
    !history.phases().is_empty() || !marked_reads(history).is_empty()
}

/// Without marks, the last reads of other processes may have been meant as final too, so they leave a doubt.
fn with_final_reads(context: Context<'_>, check: fn(Context<'_>, &BTreeSet<OpId>) -> Checked) -> Checked {
    let history = context.history;
    let mut result = check(context, &deciding_reads(history))?;
    if result.verdict.is_valid()
        && !has_marks(history)
        && let Some(anomaly) = check(context, &last_reads(history))?.verdict.anomalies().first()
    {
        result.verdict = not_observed(format!(
            "which reads are final; mark them with `final? true`. If the last read of each process is, {}",
            anomaly.sentence
        ));
    }
    Ok(result)
}

/// The last answered read of each process and object, if it began after all additions to that object had ended.
fn last_reads(history: &History) -> BTreeSet<OpId> {
    let (mut added_until, mut last) = (BTreeMap::new(), BTreeMap::new());
    for operation in history.operations() {
        if operation.f != "read" {
            let until = added_until.entry(&operation.key).or_insert(0);
            *until = operation.ended().unwrap_or(operation.invoked).i.max(*until);
        } else if operation.is_answered_read() {
            last.insert((&operation.key, operation.process), operation);
        }
    }
    let is_late = |read: &&Operation| added_until.get(&read.key).is_none_or(|until| *until < read.invoked.i);
    last.into_values().filter(is_late).map(|read| read.id).collect()
}
