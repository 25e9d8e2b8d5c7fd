//! Sorts the acknowledged writes and the last reads of a history by their object.

use std::borrow::Cow;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use crate::decode::{self, Refusal, found_empty};
use crate::history::clients::client;
use crate::history::{History, Moment, OpId, Operation, accesses, text};
use crate::workloads::Spec;

const READS: [&str; 4] = ["read", "get", "contains", "range"];
/// A queue or stack is read by taking its elements.
const TAKES: [&str; 3] = ["dequeue", "pop", "drain"];

/// The reads that began last.
#[derive(Clone, Copy, Default)]
pub(super) struct LastReads<'a> {
    pub(super) answered_final: Option<&'a Operation>,
    pub(super) unanswered_final: Option<&'a Operation>,
    /// Answered, but not final.
    pub(super) ordinary: Option<&'a Operation>,
    /// Ended with an error, and not final.
    pub(super) failed: Option<&'a Operation>,
}

#[derive(Default)]
pub(super) struct Object<'a> {
    /// In order of invocation.
    pub(super) writes: Vec<&'a Operation>,
    pub(super) reads: LastReads<'a>,
    /// By client, the final read that it has not repeated with success.
    pub(super) unrepeated: BTreeMap<Option<u64>, &'a Operation>,
    /// For the specs that read single elements or offsets. The reads of the whole object are under `None`.
    by_part: BTreeMap<Option<i64>, LastReads<'a>>,
}

impl<'a> Object<'a> {
    /// Returns the last answered read of each offset or element.
    pub(super) fn reads_of_parts(&self) -> impl Iterator<Item = &'a Operation> {
        self.by_part.values().filter_map(|reads| reads.answered_final.or(reads.ordinary))
    }

    /// Returns the reads that could show this write.
    pub(super) fn covering(&self, history: &History, write: &Operation) -> LastReads<'a> {
        let Some(part) = self.by_part.first_key_value().and_then(|_| part(history, write)) else {
            return self.reads;
        };
        let both = [None, Some(part)].map(|part| self.by_part.get(&part).copied().unwrap_or_default());
        let later = |of: fn(&LastReads<'a>) -> Option<&'a Operation>| {
            both.iter().filter_map(of).max_by_key(|read| read.id)
        };
        LastReads {
            answered_final: later(|reads| reads.answered_final),
            unanswered_final: later(|reads| reads.unanswered_final),
            ordinary: later(|reads| reads.ordinary),
            failed: later(|reads| reads.failed),
        }
    }
}

/// Tells which processes are one client. After an `info`, Jepsen raises the number of a process by the number of clients.
struct Clients {
    /// There are at least so many.
    count: u64,
    first_calls: FxHashMap<Option<u64>, Moment>,
}

impl Clients {
    fn of(history: &History) -> Clients {
        let calls = history.operations();
        let first_info = calls.iter().filter(|call| call.is_info()).filter_map(Operation::ended).min();
        let earlier = calls.iter().take_while(|call| first_info.is_none_or(|end| call.invoked < end));
        Clients {
            count: earlier.filter_map(|call| client(call.process)).max().map_or(1, |last| last + 1),
            first_calls: calls.iter().rev().map(|call| (client(call.process), call.invoked)).collect(),
        }
    }

    /// Whether the process of `later` has taken the place of that of `open`.
    fn continues(&self, open: &Operation, later: &Operation) -> bool {
        let [old, new] = [open, later].map(|call| client(call.process));
        open.is_info()
            && old.is_some_and(|old| new >= Some(old + self.count))
            && open.ended().is_some_and(|end| end < self.first_calls[&new])
    }
}

/// `finals` are final reads without a mark, and `absences` are failed reads that count as answered.
pub(super) fn objects<'a>(
    history: &'a History,
    finals: &BTreeSet<OpId>,
    absences: &BTreeSet<OpId>,
) -> FxHashMap<Cow<'a, str>, Object<'a>> {
    let spec = history.spec();
    let totals = spec.is_counter().then(|| decode::totals(history));
    let clients = LazyCell::new(|| Clients::of(history));
    let mut objects = FxHashMap::<_, Object<'_>>::default();
    for operation in history.operations() {
        // One element says nothing about the rest of its queue.
        let takes_one = is_take(operation)
            && operation.f != "drain"
            && operation.answer().is_some_and(|element| !element.is_null());
        let is_final = !takes_one && (history.is_final(operation) || finals.contains(&operation.id));
        let is_answered =
            operation.is_ok() || found_nothing(spec, operation) || absences.contains(&operation.id);
        // Such a read of etcd's API may be old at any level.
        let may_be_old = spec != Spec::Append && operation.value.mentions("\"serializable\":true");
        let has_failed =
            !is_answered && operation.ended().is_some() && keys(spec, operation).all(|(_, is_read)| is_read);
        let note = |reads: &mut LastReads<'a>| match (is_final, is_answered) {
            (true, true) => reads.answered_final = Some(operation),
            (true, false) => reads.unanswered_final = Some(operation),
            (false, true) if !may_be_old => reads.ordinary = Some(operation),
            (false, false) if has_failed => reads.failed = Some(operation),
            (false, _) => {}
        };
        for (key, is_read) in keys(spec, operation) {
            let object = objects.entry(key).or_default();
            if is_read {
                note(&mut object.reads);
                if is_final {
                    let mut earlier = object.unrepeated.iter();
                    let repeated = earlier.find(|(_, read)| clients.continues(read, operation));
                    object.unrepeated.remove(&repeated.map_or(client(operation.process), |(of, _)| *of));
                    object
                        .unrepeated
                        .extend((!is_answered).then_some((client(operation.process), operation)));
                }
                if matches!(spec, Spec::Log | Spec::Members) {
                    note(object.by_part.entry(part(history, operation)).or_default());
                }
            } else if operation.is_ok() && object.writes.last().is_none_or(|last| last.id != operation.id) {
                object.writes.push(operation);
                if totals.is_some_and(|totals| totals.after(operation).is_some()) {
                    object.reads.ordinary = Some(operation);
                }
                // The offset of an append counts all earlier ones, and a change of a set tells whether its element was there.
                let shown_part = match (spec, operation.answer()) {
                    (Spec::Log, Some(offset)) if !offset.is_null() => None,
                    (Spec::Members, Some(changed)) if changed.as_bool().is_some() => part(history, operation),
                    _ => continue,
                };
                object.by_part.entry(shown_part).or_default().ordinary = Some(operation);
            }
        }
    }
    objects
}

/// Returns the key of each object that an operation touches, and whether it only reads that.
pub(crate) fn keys(spec: Spec, operation: &Operation) -> impl Iterator<Item = (Cow<'_, str>, bool)> {
    // In `kv` the whole store is one object.
    let has_steps = operation.f == "txn" && spec != Spec::Kv;
    let steps = has_steps.then(|| operation.value.triples()).flatten().into_iter().flatten();
    let whole = (!has_steps).then(|| {
        let is_read = READS.contains(&operation.f.as_str()) || is_take(operation);
        (operation.key.as_deref().unwrap_or_default().into(), is_read)
    });
    steps.map(|[name, key, _]| (text::plain(key), name == "\"r\"")).chain(whole)
}

/// Returns the codes of the values or elements that an operation has read from an object, or else written to it.
pub(crate) fn values(history: &History, operation: &Operation, key: &str, are_read: bool) -> Vec<i64> {
    let codes = history.codes();
    if history.spec() == Spec::Log && operation.f == "append" && !are_read {
        return vec![codes.number(&operation.value.read())];
    }
    if operation.f != "txn" {
        let all = if are_read { accesses::reads(operation) } else { accesses::writes(operation) };
        let parts = all.iter().flat_map(|(_, value)| match value.as_array() {
            Some(elements) if are_read => elements,
            _ => std::slice::from_ref(value),
        });
        return parts.map(|value| codes.number(value)).collect();
    }
    let steps = if are_read { operation.answer() } else { Some(&operation.value) };
    let mut found = Vec::new();
    for [name, of, value] in steps.and_then(|steps| steps.triples()).unwrap_or_default() {
        if (name == "\"r\"") == are_read && text::plain(of) == key {
            match text::parts(value) {
                Some(elements) if are_read => {
                    found.extend(elements.map(|element| codes.number_of_text(element)))
                }
                _ => found.push(codes.number_of_text(value)),
            }
        }
    }
    found
}

/// How often each element came out of each queue.
pub(super) struct Deliveries<'a>(FxHashMap<(Option<&'a str>, i64), usize>);

impl<'a> Deliveries<'a> {
    pub(super) fn of(history: &'a History) -> Deliveries<'a> {
        let mut counts = FxHashMap::default();
        for take in history.operations().iter().filter(|operation| is_take(operation)) {
            let Some(answer) = take.answer().map(|answer| answer.read()) else { continue };
            let elements = match answer.as_array() {
                Some(elements) if take.f == "drain" => elements,
                _ => std::slice::from_ref(&*answer),
            };
            for element in elements {
                *counts.entry((take.key.as_deref(), history.codes().number(element))).or_default() += 1;
            }
        }
        Deliveries(counts)
    }

    /// Uses up one delivery of the element that `put` has added. Returns whether there was one.
    pub(super) fn take(&mut self, history: &History, put: &'a Operation) -> bool {
        let count = self.0.get_mut(&(put.key.as_deref(), history.codes().number(&put.value.read())));
        count.filter(|count| **count > 0).map(|count| *count -= 1).is_some()
    }
}

/// The element of a set or the offset of a log that an operation concerns; `None` for the whole object.
fn part(history: &History, operation: &Operation) -> Option<i64> {
    let part = match (history.spec(), operation.f.as_str()) {
        (Spec::Log, "append") => operation.answer()?,
        (Spec::Members, "read") => return None,
        _ => &operation.value,
    };
    Some(history.codes().number(&part.read()))
}

/// Returns whether the error of a read says that there was nothing, and another check tests that claim.
fn found_nothing(spec: Spec, read: &Operation) -> bool {
    let may_be_absent =
        spec.is_counter() || spec.is_conditional() || matches!(spec, Spec::Register | Spec::Set | Spec::GSet);
    may_be_absent && Refusal::of(read) == Some(Refusal::KeyDoesNotExist)
        || is_take(read) && read.f != "drain" && found_empty(read)
}

fn is_take(operation: &Operation) -> bool {
    TAKES.contains(&operation.f.as_str())
}
