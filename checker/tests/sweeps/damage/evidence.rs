//! Finds legal histories that do not show that the store kept its writes. Their only right verdict is `unknown`.

use serde_json::Value;

use super::execution::UNAVAILABLE;
use super::operation::{Op, Outcome, by_key};
use super::reference::Guarantee;
use super::subject::is_read;

pub(crate) fn is_missing(reference: &impl Guarantee, ops: &[Op]) -> bool {
    by_key(ops).iter().any(|ops| {
        is_written_and_unread(ops) || is_drained_unseen(ops) || reference.ends_without_a_write(ops)
    })
}

/// Returns whether an object has an acknowledged write and final reads, none of which has an answer.
pub(crate) fn is_written_and_unread(ops: &[Op]) -> bool {
    let final_reads: Vec<&Op> = ops.iter().filter(|op| op.is_final).collect();
    holds_a_write(ops)
        && !final_reads.is_empty()
        && final_reads.iter().all(|op| reads(op) && op.outcome == Outcome::Fail(UNAVAILABLE))
}

/// Returns whether a drain without an answer would excuse the loss of an acknowledged element.
pub(crate) fn is_drained_unseen(ops: &[Op]) -> bool {
    holds_a_write(ops) && ops.iter().any(|op| op.request.f == "drain" && op.outcome == Outcome::Info)
}

/// An element that came out of its queue does not count.
fn holds_a_write(ops: &[Op]) -> bool {
    let came_out = |element: &Value| {
        let mut answers = ops.iter().filter(|op| takes(op)).filter_map(Op::answer);
        answers.any(|answer| answer == element || answer.as_array().is_some_and(|all| all.contains(element)))
    };
    ops.iter().any(|op| !op.is_final && op.is_ok() && !reads(op) && !came_out(&op.request.value))
}

fn takes(op: &Op) -> bool {
    ["dequeue", "pop", "drain"].contains(&op.request.f)
}

fn reads(op: &Op) -> bool {
    is_read(&op.request) || op.request.f == "contains" || takes(op)
}
