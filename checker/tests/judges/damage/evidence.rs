//! Finds legal histories that do not show that the store kept its writes. Their only right verdict is `unknown`.

use serde_json::Value;

use super::execution::UNAVAILABLE;
use super::operation::{Op, Outcome, by_key};
use super::reference::Guarantee;
use super::subject::is_read;

pub fn is_missing(reference: &impl Guarantee, ops: &[Op]) -> bool {
    by_key(ops).iter().any(|ops| is_written_and_unread(ops) || reference.ends_without_a_write(ops))
}

/// Returns whether an object has an acknowledged write and final reads, none of which has an answer. An element that came
/// out of its queue needs none.
pub fn is_written_and_unread(ops: &[Op]) -> bool {
    let (final_reads, load): (Vec<&Op>, Vec<&Op>) = ops.iter().partition(|op| op.is_final);
    let takes = |op: &Op| ["dequeue", "pop", "drain"].contains(&op.request.f);
    let reads = |op: &Op| is_read(&op.request) || op.request.f == "contains" || takes(op);
    let came_out = |element: &Value| {
        let mut answers = ops.iter().filter(|op| takes(op)).filter_map(Op::answer);
        answers.any(|answer| answer == element || answer.as_array().is_some_and(|all| all.contains(element)))
    };
    load.iter().any(|op| op.is_ok() && !reads(op) && !came_out(&op.request.value))
        && !final_reads.is_empty()
        && final_reads.iter().all(|op| reads(op) && op.outcome == Outcome::Fail(UNAVAILABLE))
}
