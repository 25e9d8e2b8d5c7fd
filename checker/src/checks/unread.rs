//! An object without an answer to a final read may have lost its last writes, at any level.

use std::collections::{BTreeMap, BTreeSet};

use super::context::{Context, not_observed};
use crate::decode::{Refusal, found_empty, steps_of};
use crate::history::{Json, Operation};
use crate::verdict::CheckResult;
use crate::workloads::Spec;

const READS: [&str; 4] = ["read", "get", "contains", "range"];
/// A queue or stack is read by taking its elements.
const TAKES: [&str; 3] = ["dequeue", "pop", "drain"];

fn is_take(operation: &Operation) -> bool {
    TAKES.contains(&operation.f.as_str())
}

fn is_read(operation: &Operation) -> bool {
    READS.contains(&operation.f.as_str()) || is_take(operation)
}

/// An error that says that there was nothing is an answer too.
fn has_answer(operation: &Operation) -> bool {
    operation.is_ok()
        || is_read(operation) && Refusal::of(operation) == Some(Refusal::KeyDoesNotExist)
        || is_take(operation) && found_empty(operation)
}

/// The elements that came out of each queue, as JSON. They need no final read.
fn delivered(operations: &[Operation]) -> BTreeSet<(Option<&str>, String)> {
    let mut delivered = BTreeSet::new();
    for take in operations.iter().filter(|operation| is_take(operation)) {
        let Some(answer) = take.answer().map(Json::read) else { continue };
        let elements = match answer.as_array() {
            Some(elements) if take.f == "drain" => elements,
            _ => std::slice::from_ref(&*answer),
        };
        delivered.extend(elements.iter().map(|element| (take.key.as_deref(), element.to_string())));
    }
    delivered
}

/// The keys that an operation reads, or else those that it writes.
fn keys(operation: &Operation, are_read: bool) -> Vec<String> {
    if operation.f != "txn" {
        let is_wanted = is_read(operation) == are_read;
        return Vec::from_iter(is_wanted.then(|| operation.key.clone().unwrap_or_default()));
    }
    let asked = operation.value.read();
    let steps = steps_of(operation, &asked).unwrap_or_default().into_iter();
    steps.filter(|(name, ..)| (*name == "r") == are_read).map(|(_, key, _)| key.to_owned()).collect()
}

pub(super) fn doubt(context: Context<'_>, results: &mut [CheckResult]) {
    let history = context.history;
    let Some(result) = results.first_mut().filter(|result| result.verdict.is_valid()) else {
        return;
    };
    let spec = history.spec();
    let mut failed = BTreeMap::new();
    let mut answered = BTreeSet::new();
    for read in history.operations().iter().filter(|read| history.is_final(read)) {
        if has_answer(read) {
            answered.extend(keys(read, true));
        } else {
            failed.extend(keys(read, true).into_iter().map(|key| (key, read.id)));
        }
    }
    failed.retain(|key, _| !answered.contains(key));
    // Their weaker specs demand a final read of each object too.
    let needs_all =
        !answered.is_empty() && (spec.is_counter() || matches!(spec, Spec::Set | Spec::GSet | Spec::Members));
    if failed.is_empty() && !needs_all {
        return;
    }
    let delivered = delivered(history.operations());
    let needs_read = |write: &&Operation| {
        write.is_ok()
            && (delivered.is_empty()
                || !delivered.contains(&(write.key.as_deref(), write.value.read().to_string())))
    };
    let mut written = history.operations().iter().filter(needs_read).flat_map(|write| keys(write, false));
    let lack = written.find_map(|key| match failed.get(&key) {
        Some(read) => {
            Some(format!("the final read {read} has no answer; repeat such a read until it succeeds"))
        }
        None => (needs_all && !answered.contains(&key))
            .then(|| format!("key {key} has no final read; read each key at the end")),
    });
    if let Some(lack) = lack {
        result.verdict = not_observed(format!("whether writes were kept: {lack}"));
    }
}
