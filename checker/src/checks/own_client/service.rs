//! Notices a store that is still out of service after the faults, and a client that does not talk to it at all.

use std::collections::BTreeMap;

use crate::checks::receipts::{healed, keys};
use crate::decode::Refusal;
use crate::history::{ALL_DOWN, History, Operation, Outcome};

/// A single write may have gone to a follower, or over a connection from before the fault.
const FAILED_WRITES_MIN: usize = 2;
/// A refusal with one of these words comes from a node that works, and leaves the request to another.
const ROLE_WORDS: [&str; 7] = ["leader", "follower", "primary", "master", "replica", "redirect", "moved"];

pub(super) fn lack(history: &History) -> Option<String> {
    if is_bypassed(history) {
        return Some(
            "an operation succeeded while no server ran; let the client use the addresses of this cluster, and no cache"
                .to_owned(),
        );
    }
    let all = history.operations();
    let healed = healed(history)?;
    let late = &all[all.partition_point(|operation| operation.invoked.i < healed)..];
    let outage = unproven_node(history, late).or_else(|| failed_writes(history, late))?;
    Some(format!(
        "after the last fault, {outage}; if the store needs time to recover, try again until it serves"
    ))
}

fn is_bypassed(history: &History) -> bool {
    let changes: Vec<_> = history.observations().iter().filter(|seen| seen.f == ALL_DOWN).collect();
    history.operations().iter().filter(|operation| operation.is_ok()).any(|operation| {
        let (before, after) = changes.split_at(changes.partition_point(|seen| seen.at < operation.invoked));
        before.last().is_some_and(|seen| seen.value == true)
            && after.first().is_none_or(|seen| operation.ended() < Some(seen.at))
    })
}

/// `late` has the requests since the last fault.
fn unproven_node(history: &History, late: &[Operation]) -> Option<String> {
    let last: BTreeMap<_, _> = late.iter().filter_map(|last| Some((last.node.as_ref()?, last))).collect();
    let (node, last) = last.into_iter().find(|(_, last)| !shows_service(history, late, last))?;
    Some(format!("{node} did not serve its last request, {}, or refuse it with \"not the leader\"", last.id))
}

fn shows_service(history: &History, late: &[Operation], last: &Operation) -> bool {
    let Outcome::Fail { error, .. } = &last.outcome else { return last.is_ok() };
    let has_served = |among: &[Operation]| among.iter().any(|other| other.is_ok() && other.node == last.node);
    let text = format!("{} {}", error.kind, error.text).to_lowercase();
    Refusal::of(last).is_some()
        || ROLE_WORDS.iter().any(|word| text.contains(word))
        // A follower may refuse every request.
        || !has_served(history.operations())
        // A deposed leader may serve only reads, and any transaction may abort.
        || has_served(late) && (last.f == "txn" || is_write(history, last))
}

fn failed_writes(history: &History, late: &[Operation]) -> Option<String> {
    let is_mismatch = |write| Refusal::of(write) == Some(Refusal::PreconditionFailed);
    let writes = || late.iter().filter(|write| is_write(history, write) && !is_mismatch(*write));
    let count = writes().count();
    (count >= FAILED_WRITES_MIN && !writes().any(Operation::is_ok))
        .then(|| format!("none of {count} writes succeeded"))
}

fn is_write(history: &History, operation: &Operation) -> bool {
    keys(history.spec(), operation).any(|(_, is_read)| !is_read)
}
