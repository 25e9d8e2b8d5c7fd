//! An object without an answer to a final read may have lost its last writes, at any level.

use std::collections::{BTreeMap, BTreeSet};

use super::context::{Context, not_observed};
use crate::decode::{Refusal, found_empty, steps_of};
use crate::history::{History, Json, OpId, Operation};
use crate::verdict::CheckResult;
use crate::workloads::Spec;

const READS: [&str; 4] = ["read", "get", "contains", "range"];
/// A queue or stack is read by taking its elements.
const TAKES: [&str; 3] = ["dequeue", "pop", "drain"];

/// Reads whose meaning the checks cannot tell from the history alone.
pub(crate) struct OddReads {
    /// Failed reads whose error says that the key is absent. The caller tests that claim.
    pub(crate) absences: BTreeSet<OpId>,
    /// Reads that stand for all keys, in order of invocation.
    pub(crate) scans: Vec<OpId>,
}

/// An object, or a part of it that is read alone: an element of a set, or an offset of a log.
struct Place {
    key: String,
    part: Option<String>,
}

/// The final reads that began last.
#[derive(Clone, Copy, Default)]
struct FinalReads<'a> {
    answered: Option<&'a Operation>,
    unanswered: Option<&'a Operation>,
}

impl<'a> FinalReads<'a> {
    fn merge(self, other: Self) -> Self {
        let later =
            |reads: [Option<&'a Operation>; 2]| reads.into_iter().flatten().max_by_key(|read| read.invoked.i);
        FinalReads {
            answered: later([self.answered, other.answered]),
            unanswered: later([self.unanswered, other.unanswered]),
        }
    }

    /// Returns the unanswered read, unless the answered one had the same chance to show the write.
    fn missing_for(self, write: &Operation) -> Option<&'a Operation> {
        let follows = |read: &Operation| write.ended().is_some_and(|end| end.i < read.invoked.i);
        self.unanswered.filter(|read| self.answered.is_none_or(|other| follows(read) && !follows(other)))
    }
}

#[derive(Default)]
struct ObjectReads<'a> {
    all: FinalReads<'a>,
    /// The reads of the whole object are under `None`.
    by_part: BTreeMap<Option<String>, FinalReads<'a>>,
}

impl<'a> ObjectReads<'a> {
    /// Returns the reads that could show a write to this part.
    fn covering(&self, part: &Option<String>) -> FinalReads<'a> {
        let of = |part| self.by_part.get(part).copied().unwrap_or_default();
        of(&None).merge(of(part))
    }
}

pub(super) fn doubt(context: Context<'_>, odd: &OddReads, results: &mut [CheckResult]) {
    if let Some(result) = results.first_mut().filter(|result| result.verdict.is_valid())
        && let Some(lack) = lack(context.history, odd)
    {
        result.verdict = not_observed(format!("whether writes were kept: {lack}"));
    }
}

fn lack(history: &History, odd: &OddReads) -> Option<String> {
    let spec = history.spec();
    let objects = final_reads(history, odd);
    let mut scans = odd.scans.iter().map(|id| history.operation(*id));
    let scan = scans.rfind(|scan| history.is_final(scan) || scan.f == "drain");
    let drains = history.operations().iter().filter(|call| call.f == "drain" && call.is_info());
    let open_drains: BTreeMap<_, _> = drains.map(|drain| (&drain.key, drain.id)).collect();
    // Their weaker specs demand a final read of each object too.
    let needs_all =
        !objects.is_empty() && (spec.is_counter() || matches!(spec, Spec::Set | Spec::GSet | Spec::Members));
    let all_answered = objects.values().all(|reads| reads.all.unanswered.is_none());
    if all_answered && !needs_all && scan.is_none() && open_drains.is_empty() {
        return None;
    }
    let lack_of = |write: &Operation, Place { key, part }: Place| {
        // A later drain cannot tell the elements that this one took from those that were lost.
        if let Some(drain) = open_drains.get(&write.key) {
            return Some(format!(
                "the drain {drain} has no answer, and not all elements came out; record each take as a call of its own, \
                 or the drain as `fail` if it took nothing"
            ));
        }
        let reads = objects.get(&key);
        let covering = reads.map(|reads| reads.covering(&part)).unwrap_or_default();
        if let Some(read) = covering.missing_for(write).or_else(|| reads?.all.missing_for(write)) {
            return Some(format!(
                "the final read {} has no answer; repeat it as a final read until it succeeds",
                read.id
            ));
        }
        if let Some(scan) = (FinalReads { unanswered: scan, ..covering }).missing_for(write) {
            return Some(format!(
                "the final read {} has no key; record one final read for each key",
                scan.id
            ));
        }
        (needs_all && reads.is_none())
            .then(|| format!("key {key} has no final read; read each key at the end"))
    };
    let mut deliveries = deliveries(history);
    history.operations().iter().filter(|write| write.is_ok()).find_map(|write| {
        let lack = places(write, spec, false).into_iter().find_map(|place| lack_of(write, place))?;
        match deliveries.get_mut(&(write.key.as_deref(), write.value.read().to_string())) {
            Some(count @ 1..) => {
                *count -= 1;
                None
            }
            _ => Some(lack),
        }
    })
}

fn final_reads<'a>(history: &'a History, odd: &OddReads) -> BTreeMap<String, ObjectReads<'a>> {
    let spec = history.spec();
    let mut objects = BTreeMap::<String, ObjectReads<'_>>::new();
    // One element says nothing about the rest of its queue.
    let takes_one = |take: &Operation| {
        is_take(take) && take.f != "drain" && take.answer().is_some_and(|element| !element.is_null())
    };
    for read in history.operations().iter().filter(|read| history.is_final(read) && !takes_one(read)) {
        for Place { key, part } in places(read, spec, true) {
            let ObjectReads { all, by_part } = objects.entry(key).or_default();
            for reads in [all, by_part.entry(part).or_default()] {
                if read.is_ok() || found_nothing(history, read) || odd.absences.contains(&read.id) {
                    reads.answered = Some(read);
                } else {
                    reads.unanswered = Some(read);
                }
            }
        }
    }
    objects
}

/// Returns whether the error of a read says that there was nothing, and another check tests that claim.
fn found_nothing(history: &History, read: &Operation) -> bool {
    let spec = history.spec();
    let may_be_absent =
        spec.is_counter() || spec.is_conditional() || matches!(spec, Spec::Register | Spec::Set | Spec::GSet);
    may_be_absent && Refusal::of(read) == Some(Refusal::KeyDoesNotExist)
        || is_take(read) && read.f != "drain" && found_empty(read)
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
        (Spec::Members, "read") => None,
        (Spec::Log | Spec::Members, _) => Some(&operation.value),
        _ => None,
    };
    let key = operation.key.clone().unwrap_or_default();
    vec![Place { key, part: part.map(|part| part.read().to_string()) }]
}
