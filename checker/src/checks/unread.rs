//! An object without an answer to a final read may have lost its last writes, at any level.

use std::collections::BTreeMap;

use super::context::{Context, not_observed};
use crate::decode::{Refusal, found_empty, steps_of};
use crate::history::import::readings::is_checked_as_absence;
use crate::history::{History, Json, Operation};
use crate::verdict::CheckResult;
use crate::workloads::Spec;

const READS: [&str; 4] = ["read", "get", "contains", "range"];
/// A queue or stack is read by taking its elements.
const TAKES: [&str; 3] = ["dequeue", "pop", "drain"];

/// An object, or a part of it that is read alone: an element of a set, or an offset of a log.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    key: String,
    part: Option<String>,
}

/// The final reads of a place that began last.
#[derive(Default)]
struct FinalReads<'a> {
    answered: Option<&'a Operation>,
    unanswered: Option<&'a Operation>,
}

impl FinalReads<'_> {
    /// Returns the unanswered read, unless the answered one had the same chance to show the write.
    fn missing_for(&self, write: &Operation) -> Option<&Operation> {
        let follows = |read: &Operation| write.ended().is_some_and(|end| end.i < read.invoked.i);
        self.unanswered.filter(|read| self.answered.is_none_or(|other| follows(read) && !follows(other)))
    }
}

pub(super) fn doubt(context: Context<'_>, results: &mut [CheckResult]) {
    if let Some(result) = results.first_mut().filter(|result| result.verdict.is_valid())
        && let Some(lack) = lack(context.history)
    {
        result.verdict = not_observed(format!("whether writes were kept: {lack}"));
    }
}

fn lack(history: &History) -> Option<String> {
    let spec = history.spec();
    let final_reads = final_reads(history);
    // Their weaker specs demand a final read of each object too.
    let needs_all = !final_reads.is_empty()
        && (spec.is_counter() || matches!(spec, Spec::Set | Spec::GSet | Spec::Members));
    if !needs_all && final_reads.values().all(|reads| reads.unanswered.is_none()) {
        return None;
    }
    let mut deliveries = deliveries(history);
    for write in history.operations().iter().filter(|write| write.is_ok()) {
        for place in places(write, spec, false) {
            let Some(reads) = final_reads.get(&place) else {
                if needs_all && place.part.is_none() {
                    return Some(format!("key {} has no final read; read each key at the end", place.key));
                }
                continue;
            };
            let Some(read) = reads.missing_for(write) else { continue };
            match deliveries.get_mut(&(write.key.as_deref(), write.value.read().to_string())) {
                Some(count @ 1..) => *count -= 1,
                _ => {
                    return Some(format!(
                        "the final read {} has no answer; repeat it as a final read until it succeeds",
                        read.id
                    ));
                }
            }
        }
    }
    None
}

fn final_reads(history: &History) -> BTreeMap<Place, FinalReads<'_>> {
    let spec = history.spec();
    let mut all = BTreeMap::<Place, FinalReads<'_>>::new();
    // One element says nothing about the rest of its queue.
    let takes_one = |take: &Operation| {
        is_take(take) && take.f != "drain" && take.answer().is_some_and(|element| !element.is_null())
    };
    for read in history.operations().iter().filter(|read| history.is_final(read) && !takes_one(read)) {
        for place in places(read, spec, true) {
            let reads = all.entry(place).or_default();
            if read.is_ok() || found_nothing(history, read) {
                reads.answered = Some(read);
            } else {
                reads.unanswered = Some(read);
            }
        }
    }
    all
}

/// Returns whether the error of a read says that there was nothing, and another check tests that claim.
fn found_nothing(history: &History, read: &Operation) -> bool {
    let spec = history.spec();
    let may_be_absent =
        spec.is_counter() || spec.is_conditional() || matches!(spec, Spec::Register | Spec::Set | Spec::GSet);
    may_be_absent && Refusal::of(read) == Some(Refusal::KeyDoesNotExist)
        || is_take(read) && read.f != "drain" && found_empty(read)
        || is_checked_as_absence(history, read)
}

fn is_take(operation: &Operation) -> bool {
    TAKES.contains(&operation.f.as_str())
}

/// Counts how often each element, as JSON, came out of each queue. These need no final read.
fn deliveries(history: &History) -> BTreeMap<(Option<&str>, String), usize> {
    let mut counts = BTreeMap::new();
    for take in history.operations().iter().filter(|operation| is_take(operation)) {
        let Some(answer) = take.answer().map(Json::read) else { continue };
        let elements = match answer.as_array() {
            Some(elements) if take.f == "drain" => elements,
            _ => std::slice::from_ref(&*answer),
        };
        for element in elements {
            *counts.entry((take.key.as_deref(), element.to_string())).or_default() += 1;
        }
    }
    counts
}

/// The places that an operation reads, or else those that it writes.
fn places(operation: &Operation, spec: Spec, are_read: bool) -> Vec<Place> {
    // In `kv` the whole store is one object.
    if operation.f == "txn" && spec != Spec::Kv {
        let asked = operation.value.read();
        let steps = steps_of(operation, &asked).unwrap_or_default().into_iter();
        let wanted = steps.filter(|(name, ..)| (*name == "r") == are_read);
        return wanted.map(|(_, key, _)| Place { key: key.to_owned(), part: None }).collect();
    }
    if (READS.contains(&operation.f.as_str()) || is_take(operation)) != are_read {
        return Vec::new();
    }
    let part = match (spec, operation.f.as_str()) {
        (Spec::Log, "append") => operation.answer(),
        (Spec::Log | Spec::Members, _) => Some(&operation.value),
        _ => None,
    };
    let place = |part| Place { key: operation.key.clone().unwrap_or_default(), part };
    let of_part = part.map(|part| place(Some(part.read().to_string())));
    std::iter::once(place(None)).chain(of_part).collect()
}
