//! Completes a witness with the writes that its wrong answer saw or missed. A proof needs only one of them, but the reader needs
//! all to find the cause.

use std::time::Duration;

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::{aside, end, witness};
use crate::budget::{Budget, Stop};
use crate::history::accesses::{elements, reads, writes};
use crate::history::{History, OpId, Operation};
use crate::render::{LISTED_MAX, is_cycle, listed_briefly, plain, who};
use crate::verdict::{Anomaly, AnomalyKind, Witness};
use crate::workloads::Spec;

/// For all anomalies of one check.
const TIME: Duration = Duration::from_secs(2);
/// A longer witness of a stale read loses the operations before the write that was read.
const OPERATIONS_MAX: usize = 8;

/// The data type of the keys of a history.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Object {
    Register,
    List,
    Set,
}

impl Object {
    fn of(history: &History) -> Option<Object> {
        match history.spec() {
            Spec::Register
            | Spec::VersionedRegister
            | Spec::EtagRegister
            | Spec::Strings
            | Spec::MultiRegister
            | Spec::Txn
            | Spec::RwRegister => Some(Object::Register),
            Spec::Append => Some(Object::List),
            Spec::Set | Spec::GSet => Some(Object::Set),
            _ => None,
        }
    }
}

#[derive(Clone)]
struct KeyWrite<'a> {
    by: &'a Operation,
    key: String,
    value: Value,
    /// Stands for the value in comparisons.
    number: i64,
}

fn writes_of<'a>(history: &History, by: &'a Operation) -> Vec<KeyWrite<'a>> {
    let write = |(key, value)| KeyWrite { by, key, number: history.codes().number(&value), value };
    writes(by).into_iter().map(write).collect()
}

fn precedes(one: &Operation, other: &Operation) -> bool {
    one.returned().is_some_and(|at| at.i < other.invoked.i)
}

/// A read of one key, compared with the writes of that key.
struct Comparison<'a> {
    key: String,
    /// For a register, the latest write of the value that was read.
    source: Option<KeyWrite<'a>>,
    /// The writes that were acknowledged before the read began, and that it does not reflect.
    missed: Vec<KeyWrite<'a>>,
}

fn compare<'a>(
    history: &History,
    object: Object,
    (reader, key, found): (&Operation, String, &Value),
    writes: &[KeyWrite<'a>],
) -> Comparison<'a> {
    let number = |value: &Value| history.codes().number(value);
    let writes = writes.iter().filter(|write| write.key == key && !write.by.is_fail());
    let due = writes.clone().filter(|write| precedes(write.by, reader));
    if object != Object::Register {
        let found = FxHashSet::from_iter(elements(found).iter().map(number));
        let missed = due.filter(|write| !found.contains(&write.number)).cloned().collect();
        return Comparison { key, source: None, missed };
    }
    let read = number(found);
    let sources = writes.filter(|write| write.number == read && write.by.invoked.i <= end(reader));
    let source = sources.max_by_key(|write| write.by.returned().map_or(u64::MAX, |at| at.i)).cloned();
    let is_initial = found.is_null() || *found == "" || history.initial().map(number) == Some(read);
    let is_newer =
        |write: &&KeyWrite<'_>| source.as_ref().map_or(is_initial, |source| precedes(source.by, write.by));
    let missed = due.filter(is_newer).cloned().collect();
    Comparison { key, source, missed }
}

/// A read of a register returned what a later write had replaced before the read began.
pub(crate) struct Overwritten<'a> {
    pub(crate) key: String,
    /// Whether the value came from a write, and not from the initial state.
    pub(crate) has_source: bool,
    pub(crate) newer: &'a Operation,
}

/// Compares the reads of an operation with the writes among `others`, which must include all writes of the values read.
pub(crate) fn overwritten<'a>(
    history: &History,
    others: &[&'a Operation],
    reader: &Operation,
) -> Option<Overwritten<'a>> {
    let object = Object::of(history).filter(|object| *object == Object::Register)?;
    let writes: Vec<_> = others.iter().flat_map(|other| writes_of(history, other)).collect();
    reads(reader).into_iter().find_map(|(key, found)| {
        let Comparison { key, source, missed } = compare(history, object, (reader, key, &found), &writes);
        Some(Overwritten { key, has_source: source.is_some(), newer: missed.last()?.by })
    })
}

/// Adds the writes to the witnesses of one check, as far as the budget allows.
pub(crate) fn add_writes(history: &History, anomalies: &mut [Anomaly], budget: &Budget) {
    let Some(object) = Object::of(history) else { return };
    let budget = &budget.part(TIME);
    let shown = anomalies.iter().flat_map(|anomaly| &anomaly.witness.operations);
    let keys = FxHashSet::from_iter(shown.flat_map(reads).map(|(key, _)| key));
    let mut all = Vec::new();
    let mut pace = budget.pace();
    for operation in
        history.operations().iter().filter(|one| one.key.as_ref().is_none_or(|key| keys.contains(key)))
    {
        if pace.step().is_err() {
            return;
        }
        all.extend(writes_of(history, operation).into_iter().filter(|write| keys.contains(&write.key)));
    }
    for anomaly in anomalies {
        let mut completion =
            Completion { history, object, budget, writes: &all, ids: Vec::new(), because: Vec::new() };
        let since = completion.add_missed(anomaly);
        completion.add_disputed(anomaly);
        // Without the time to look at all reads, nothing is known about the halves of a transaction.
        let half = completion.add_other_half(anomaly).unwrap_or_default();
        if let Some(half) = half
            && anomaly.kind == AnomalyKind::LostAppend
        {
            anomaly.sentence += &format!(". The transaction took effect in part: {half}");
        }
        completion.apply(&mut anomaly.witness, since);
    }
}

/// The additions to one witness.
struct Completion<'a> {
    history: &'a History,
    object: Object,
    budget: &'a Budget,
    /// The writes to the keys that the witnesses read, in the order of their invocation.
    writes: &'a [KeyWrite<'a>],
    ids: Vec<OpId>,
    because: Vec<String>,
}

/// Returns whether the kind means that a read was too old. Other kinds may occur at levels that allow old reads.
fn is_stale(kind: AnomalyKind) -> bool {
    use AnomalyKind::*;
    matches!(
        kind,
        NotLinearizable
            | NotSerializableRealtime
            | GSingleRealtime
            | StaleRead
            | StaleElement
            | ForkedReads
            | LostElement
            | LostAppend
    )
}

fn of_key(key: &str) -> String {
    if key.is_empty() { String::new() } else { format!(" in key {key}") }
}

impl<'a> Completion<'a> {
    /// Compares the reads of the last culprit that has any.
    fn comparisons(&self, witness: &Witness) -> Vec<(OpId, Comparison<'a>)> {
        let culprits = witness.culprits.iter().map(|id| self.history.operation(*id));
        let readers = culprits.map(|reader| (reader, reads(reader))).filter(|(_, reads)| !reads.is_empty());
        let Some((reader, reads)) = readers.max_by_key(|(reader, _)| end(reader)) else { return Vec::new() };
        let mut keys = FxHashSet::default();
        let first_reads = reads.into_iter().filter(|(key, _)| keys.insert(key.clone()));
        first_reads
            .map(|(key, found)| {
                (reader.id, compare(self.history, self.object, (reader, key, &found), self.writes))
            })
            .collect()
    }

    /// Adds the writes that a stale read saw and missed. For a register, returns the write that it saw.
    fn add_missed(&mut self, anomaly: &Anomaly) -> Option<&'a Operation> {
        let mut all = if is_stale(anomaly.kind) { self.comparisons(&anomaly.witness) } else { Vec::new() };
        all.retain(|(_, comparison)| !comparison.missed.is_empty());
        let is_single = all.len() == 1;
        let mut since = None;
        for (reader, Comparison { key, source, missed }) in all.into_iter().take(LISTED_MAX) {
            let mut missed: Vec<_> = missed.iter().map(|write| write.by.id).collect();
            missed.dedup();
            self.ids.extend(
                source.iter().map(|write| write.by.id).chain(missed.iter().copied().take(LISTED_MAX)),
            );
            if missed.len() > 1 {
                let saw =
                    source.as_ref().map(|write| format!("saw {} and ", write.by.id)).unwrap_or_default();
                self.because.push(format!(
                    "{reader} {saw}missed {} acknowledged writes{}: {}",
                    missed.len(),
                    of_key(&key),
                    listed_briefly(missed)
                ));
            }
            since = source.map(|write| write.by).filter(|_| is_single);
        }
        since
    }

    /// Adds the writes of the elements about which two reads disagree, whatever their outcome.
    fn add_disputed(&mut self, anomaly: &Anomaly) {
        use AnomalyKind::{DuplicateElement, ForkedReads, IncompatibleOrder, StaleElement};
        // Other kinds may have thousands of culprits.
        if !matches!(anomaly.kind, ForkedReads | StaleElement | IncompatibleOrder | DuplicateElement) {
            return;
        }
        let number = |value: &Value| self.history.codes().number(value);
        let found = anomaly.witness.culprits.iter().flat_map(|id| reads(self.history.operation(*id)));
        let found: Vec<_> =
            found.map(|(key, found)| (key, Vec::from_iter(elements(&found).iter().map(number)))).collect();
        for (key, one) in &found {
            let mut disputed = Vec::new();
            for (_, other) in found.iter().filter(|(other, _)| other == key) {
                match anomaly.kind {
                    ForkedReads | StaleElement => {
                        let other = FxHashSet::from_iter(other);
                        disputed.extend(one.iter().filter(|element| !other.contains(element)).min());
                    }
                    IncompatibleOrder => {
                        disputed.extend(
                            one.iter().zip(other).find(|(one, other)| one != other).map(|(one, _)| one),
                        );
                    }
                    _ => {}
                }
            }
            if anomaly.kind == DuplicateElement {
                let mut seen = FxHashSet::default();
                disputed.extend(one.iter().find(|element| !seen.insert(**element)));
            }
            let writes =
                self.writes.iter().filter(|write| disputed.contains(&&write.number) && write.key == *key);
            for write in writes.take(LISTED_MAX) {
                self.ids.push(write.by.id);
                if write.by.is_info() {
                    self.because.push(format!(
                        "{} got no answer, so {} may have been written at any later time, or never",
                        write.by.id,
                        plain(&write.value)
                    ));
                }
            }
        }
    }

    /// Looks for a transaction of which one write was missed and never read, while a write to another key was read. Adds the
    /// first such read, and returns its description.
    fn add_other_half(&mut self, anomaly: &Anomaly) -> Result<Option<String>, Stop> {
        let witness = &anomaly.witness;
        let shown: FxHashSet<OpId> = witness.operations.iter().map(|one| one.id).collect();
        let is_shown = |write: &KeyWrite<'_>| shown.contains(&write.by.id);
        let comparisons = self.comparisons(witness).into_iter();
        let mut suspects: Vec<_> = comparisons.flat_map(|(_, one)| one.missed).filter(is_shown).collect();
        if self.object == Object::List && is_cycle(witness) {
            let committed =
                witness.culprits.iter().map(|id| self.history.operation(*id)).filter(|one| one.is_ok());
            suspects.extend(committed.take(OPERATIONS_MAX).flat_map(|one| writes_of(self.history, one)));
        }
        for lost in suspects {
            let mut others = writes_of(self.history, lost.by);
            others.retain(|other| other.key != lost.key);
            let Some((reader, seen)) = self.first_read(&others)? else { continue };
            let only = std::slice::from_ref(&lost);
            // A write after the last read of its key is not lost.
            if self.first_read(only)?.is_some()
                || !self.readers(&lost).any(|reader| precedes(lost.by, reader))
            {
                continue;
            }
            let half = format!(
                "{} of {}{} read its {}{}",
                reader.id,
                who(reader),
                aside(self.history, reader),
                plain(&seen.value),
                of_key(&seen.key)
            );
            self.ids.push(reader.id);
            if anomaly.kind != AnomalyKind::LostAppend {
                self.because.push(format!(
                    "only a part of {} was seen: {half}, but no read has its {}{}",
                    lost.by.id,
                    plain(&lost.value),
                    of_key(&lost.key)
                ));
            }
            return Ok(Some(half));
        }
        Ok(None)
    }

    /// Returns the answered transactions that may have read a key after a write of it had begun. It ends early if the budget
    /// does.
    fn readers(&self, write: &KeyWrite<'a>) -> impl Iterator<Item = &'a Operation> + use<'a> {
        let writer = write.by;
        let budget = self.budget;
        let key = write.key.clone();
        let later = self.history.operations().iter().filter(move |one| end(one) >= writer.invoked.i);
        let reads_key =
            move |steps: &Value| elements(steps).iter().any(|step| step[0] == "r" && plain(&step[1]) == key);
        later
            .take_while(move |_| budget.go_on().is_ok())
            .filter(move |one| one.id != writer.id && one.is_ok() && reads_key(&one.value.read()))
    }

    /// Returns the first read that shows one of the writes, and that write.
    fn first_read(&self, writes: &[KeyWrite<'a>]) -> Result<Option<(&'a Operation, KeyWrite<'a>)>, Stop> {
        let mut first: Option<(&Operation, KeyWrite<'a>)> = None;
        for write in writes {
            let until = first.as_ref().map(|(reader, _)| reader.id);
            for reader in self.readers(write).take_while(|reader| until.is_none_or(|until| reader.id < until))
            {
                let is_written = |value: &Value| self.history.codes().number(value) == write.number;
                let shows = |(key, found): &(String, Value)| {
                    *key == write.key
                        && if self.object == Object::List {
                            elements(found).iter().any(is_written)
                        } else {
                            is_written(found)
                        }
                };
                if reads(reader).iter().any(shows) {
                    first = Some((reader, write.clone()));
                    break;
                }
            }
        }
        self.budget.go_on().map(|()| first)
    }

    /// `source` is the write that a stale read saw.
    fn apply(self, old: &mut Witness, source: Option<&Operation>) {
        // Missed writes would distract from a cycle.
        let is_cycle = is_cycle(old);
        let mut because = std::mem::take(&mut old.because);
        let at = if is_cycle { because.len() } else { 0 };
        because.splice(at..at, self.because);
        if !is_cycle && !self.ids.is_empty() {
            // Each swap needs the one before it, so their proof reaches back to the first write.
            let source = if old.operations.len() > OPERATIONS_MAX { source } else { None };
            let is_early = |one: &&Operation| source.is_some_and(|source| precedes(one, source));
            let (early, late): (Vec<_>, Vec<_>) = old.operations.iter().partition(is_early);
            if !early.is_empty() {
                because.insert(0, format!("{} earlier operations are not listed", early.len()));
                old.legal_prefix.retain(|id| early.iter().all(|one| one.id != *id));
            }
            let ids: Vec<_> = late.iter().map(|one| one.id).chain(self.ids).collect();
            let new = witness(self.history, &ids, &old.culprits, Vec::new());
            because.extend(Vec::from_iter(new.because.into_iter().filter(|name| !because.contains(name))));
            (old.operations, old.faults) = (new.operations, new.faults);
        }
        old.because = because;
    }
}
