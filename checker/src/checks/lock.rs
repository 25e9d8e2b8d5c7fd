//! Locks that are held under a lease: `hold` acquires the lock, appends an element to the list that it protects, and
//! releases the lock.
//!
//! A lease may expire while its holder is paused, so two clients may believe that they hold the lock. A fenced write is
//! conditional on the lock's revision, so a holder that has lost the lock has no effect. An unfenced write overwrites
//! the next holder's changes. All times come from the harness's own clock.

use std::collections::{BTreeMap, BTreeSet};

use super::context::{Context, ResultBuilder, not_observed, unknown_function, wrong_value};
use crate::answers::LockHold;
use crate::gap::Gap;
use crate::history::lint::Problem;
use crate::history::{OpId, Operation, Outcome};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict};

struct Holds {
    /// For each lock: the operations that held it, with the element added and the details.
    held: BTreeMap<String, Vec<(OpId, i64, LockHold)>>,
    /// For each lock: the elements and the operations that were to add them.
    asked: BTreeMap<String, BTreeMap<i64, OpId>>,
    /// For each lock: reads of the list.
    reads: BTreeMap<String, Vec<(OpId, Vec<i64>)>>,
}

/// `fenced`: whether writes are conditional on the lock, so that overlapping holders do no harm.
pub(super) fn check(context: Context<'_>, fenced: bool) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("lock");
    let holds = read(context)?;
    let sections: usize = holds.held.values().map(Vec::len).sum();
    builder.count("sections", sections);
    if sections == 0 {
        return Ok(builder.end("sections", not_observed("a single holder of a lock")));
    }
    let mut judge = LockReport { context, anomalies: Vec::new() };
    for (lock, held) in &holds.held {
        judge.fences(lock, held);
        if !fenced {
            judge.overlaps(lock, held);
        }
    }
    for (lock, reads) in &holds.reads {
        let held = holds.held.get(lock).map(Vec::as_slice).unwrap_or_default();
        for read in reads {
            judge.list(lock, held, holds.asked.get(lock), read);
        }
    }
    // These checks would repeat a lost element or a stale holder in other words.
    if judge.anomalies.is_empty() {
        judge.tokens(&holds);
        for (lock, reads) in &holds.reads {
            let held = holds.held.get(lock).map(Vec::as_slice).unwrap_or_default();
            judge.revisions(lock, held, reads);
            judge.order(lock, held, holds.asked.get(lock), reads);
        }
    }
    let is_refusal = |operation: &&Operation| matches!(&operation.outcome, Outcome::Fail { error, .. } if ["taken", "lost"].contains(&error.kind.as_str()));
    builder.gap(Gap::LOCK_REFUSALS, context.history.operations().iter().filter(is_refusal).count());
    let overlaps = holds.held.values().map(|held| overlapping(held).len()).sum();
    builder.count("overlaps", overlaps);
    Ok(builder.end("sections", Verdict::of(judge.anomalies)))
}

fn read(context: Context<'_>) -> Result<Holds, Vec<Problem>> {
    let mut holds = Holds { held: BTreeMap::new(), asked: BTreeMap::new(), reads: BTreeMap::new() };
    for operation in context.history.operations() {
        let wrong = |why: String| wrong_value(operation, why);
        let lock = operation.key.clone().ok_or_else(|| wrong("the lock has no name".to_owned()))?;
        match operation.f.as_str() {
            "hold" => {
                let element = operation.value.as_i64();
                let element = element.ok_or_else(|| wrong("an element is a whole number".to_owned()))?;
                holds.asked.entry(lock.clone()).or_default().insert(element, operation.id);
                if let Some(answer) = operation.answer() {
                    let held = answer.parse::<LockHold>().map_err(|error| wrong(error.to_string()))?;
                    if held.to_ns < held.from_ns {
                        return Err(wrong("the section ends before it begins".to_owned()));
                    }
                    holds.held.entry(lock).or_default().push((operation.id, element, held));
                }
            }
            "read" => {
                if let Some(answer) = operation.answer() {
                    let found = answer.parse().map_err(|error| wrong(error.to_string()))?;
                    holds.reads.entry(lock).or_default().push((operation.id, found));
                }
            }
            _ => return Err(unknown_function(operation)),
        }
    }
    Ok(holds)
}

/// Returns pairs of operations that held a lock at the same time, with the overlap in ns.
fn overlapping(held: &[(OpId, i64, LockHold)]) -> Vec<(OpId, OpId, u64)> {
    let mut by_time: Vec<&(OpId, i64, LockHold)> = held.iter().collect();
    by_time.sort_by_key(|(id, _, held)| (held.from_ns, *id));
    let mut overlaps = Vec::new();
    let mut latest: Option<(OpId, u64)> = None;
    for (id, _, held) in by_time {
        if let Some((other, until)) = latest
            && held.from_ns < until
        {
            overlaps.push((other, *id, until.min(held.to_ns).saturating_sub(held.from_ns)));
        }
        if latest.is_none_or(|(_, until)| until < held.to_ns) {
            latest = Some((*id, held.to_ns));
        }
    }
    overlaps
}

struct LockReport<'a> {
    context: Context<'a>,
    anomalies: Vec<Anomaly>,
}

impl LockReport<'_> {
    fn report(&mut self, kind: AnomalyKind, sentence: String, ids: &[OpId]) {
        self.context.report(&mut self.anomalies, kind, sentence, ids);
    }

    fn by(&self, id: OpId) -> String {
        self.context.cite(id)
    }

    /// Checks that each revision has one holder, and that a holder has no effect after the lock was passed on.
    fn fences(&mut self, lock: &str, held: &[(OpId, i64, LockHold)]) {
        let mut by_fence: Vec<(i64, i64, OpId)> =
            held.iter().map(|(id, _, held)| (held.fence, held.wrote, *id)).collect();
        by_fence.sort();
        for &[(fence, wrote, one), (next, _, other)] in by_fence.array_windows() {
            if fence == next {
                let sentence = format!(
                    "two holders of a lock: {lock} became that of {} and of {} at revision {fence}",
                    self.by(one),
                    self.by(other)
                );
                self.report(AnomalyKind::TwoHolders, sentence, &[one, other]);
            } else if wrote >= next {
                let sentence = format!(
                    "a former holder of {lock} wrote: {} wrote at revision {wrote} with the lock of \
                     revision {fence}, when it was that of {} since {next}",
                    self.by(one),
                    self.by(other)
                );
                self.report(AnomalyKind::StaleHolder, sentence, &[one, other]);
            }
        }
    }

    /// Checks that a fencing token is newer than every revision that was known before the lock was requested, and older
    /// than the holder's write.
    fn tokens(&mut self, holds: &Holds) {
        let operations = self.context.history.operations().iter();
        let mut known: Vec<(u64, (i64, OpId))> = operations
            .filter_map(|operation| Some((operation.returned()?.i, (operation.rev()?, operation.id))))
            .collect();
        known.sort();
        (1..known.len()).for_each(|at| known[at].1 = known[at].1.max(known[at - 1].1));
        for (id, _, LockHold { fence, wrote, .. }) in holds.held.values().flatten() {
            let operation = self.context.operation(*id);
            let before =
                known[..known.partition_point(|(returned, _)| *returned < operation.invoked.i)].last();
            if let Some((_, (rev, other))) = before.filter(|(_, (rev, _))| rev >= fence) {
                let sentence = format!(
                    "{} got the fencing token {fence}, but {other} had seen revision {rev} before it began",
                    self.by(*id)
                );
                self.report(AnomalyKind::RevisionWentBack, sentence, &[*other, *id]);
            } else if !(1..*wrote).contains(fence) || operation.rev().is_some_and(|rev| rev != *wrote) {
                let rev = operation.rev().unwrap_or(*wrote);
                let sentence = format!(
                    "{} got the fencing token {fence} and then wrote at revision {wrote}, with the header {rev}",
                    self.by(*id)
                );
                self.report(AnomalyKind::WrongAnswer, sentence, &[*id]);
            }
        }
    }

    /// Checks that a read has exactly those acknowledged elements that were written up to its revision.
    fn revisions(&mut self, lock: &str, held: &[(OpId, i64, LockHold)], reads: &[(OpId, Vec<i64>)]) {
        for (reader, found) in reads {
            let Some(rev) = self.context.operation(*reader).rev() else { continue };
            let is_wrong = |(_, element, held): &&(OpId, i64, LockHold)| {
                found.contains(element) != (held.wrote <= rev)
                    || held.wrote == rev && found.last() != Some(element)
            };
            if let Some((id, element, held)) = held.iter().find(is_wrong) {
                let sentence = format!(
                    "{} read {found:?} in {lock}'s list at revision {rev}, but {id} added {element} at revision {}",
                    self.by(*reader),
                    held.wrote
                );
                self.report(AnomalyKind::WrongAnswer, sentence, &[*id, *reader]);
            }
        }
    }

    /// Checks that a list only grows at its end, in the order of its holders.
    fn order(
        &mut self,
        lock: &str,
        held: &[(OpId, i64, LockHold)],
        asked: Option<&BTreeMap<i64, OpId>>,
        reads: &[(OpId, Vec<i64>)],
    ) {
        let context = self.context;
        let mut reads: Vec<_> =
            reads.iter().map(|(id, found)| (context.operation(*id).rev(), found.len(), *id, found)).collect();
        reads.sort();
        for &[(rev, _, one, before), (next, _, other, after)] in reads.array_windows() {
            if !after.starts_with(before) || rev.is_some() && rev == next && before != after {
                let sentence = format!(
                    "two reads of {lock}'s list disagree: {one} found {before:?}, and {} found {after:?}",
                    self.by(other)
                );
                return self.report(AnomalyKind::IncompatibleOrder, sentence, &[one, other]);
            }
        }
        let Some((_, _, reader, longest)) = reads.last() else { return };
        let wrote: BTreeMap<i64, i64> =
            held.iter().map(|(_, element, held)| (*element, held.wrote)).collect();
        // Among the earlier elements, the holder that wrote last and the one that began last.
        let (mut written, mut begun) = (None::<(i64, OpId)>, None::<(u64, OpId)>);
        for (element, holder) in longest.iter().filter_map(|element| Some((element, *asked?.get(element)?))) {
            let operation = context.operation(holder);
            let rev = wrote.get(element).copied();
            let by_revision =
                written.filter(|(last, _)| rev.is_some_and(|rev| rev < *last)).map(|(_, id)| id);
            let by_time = begun
                .filter(|(last, _)| operation.returned().is_some_and(|at| at.i < *last))
                .map(|(_, id)| id);
            if let Some(other) = by_revision.or(by_time) {
                let sentence = format!(
                    "{} added {element} before {other} held {lock}, but {reader} read it later in the list",
                    self.by(holder)
                );
                return self.report(AnomalyKind::OutOfOrder, sentence, &[holder, other, *reader]);
            }
            written = written.max(rev.map(|rev| (rev, holder)));
            begun = begun.max(Some((operation.invoked.i, holder)));
        }
    }

    fn overlaps(&mut self, lock: &str, held: &[(OpId, i64, LockHold)]) {
        for (one, other, ns) in overlapping(held) {
            let sentence = format!(
                "two holders of a lock: {} and {} both held {lock} for {} ms",
                self.by(one),
                self.by(other),
                ns / 1_000_000
            );
            self.report(AnomalyKind::TwoHolders, sentence, &[one, other]);
        }
    }

    /// Checks that each element added under the lock is in the list exactly once.
    fn list(
        &mut self,
        lock: &str,
        held: &[(OpId, i64, LockHold)],
        asked: Option<&BTreeMap<i64, OpId>>,
        (reader, found): &(OpId, Vec<i64>),
    ) {
        let set: BTreeSet<i64> = found.iter().copied().collect();
        let began = self.context.operation(*reader).invoked.i;
        for (id, element, _) in held {
            let there = self.context.operation(*id).returned().is_some_and(|returned| returned.i < began);
            if there && !set.contains(element) {
                let sentence = format!(
                    "lost write under {lock}: {element} of {} is not in what {reader} read",
                    self.by(*id)
                );
                self.report(AnomalyKind::LostElement, sentence, &[*id, *reader]);
            }
        }
        if set.len() < found.len() {
            let sentence = format!("{lock}'s list holds an element twice for {}", self.by(*reader));
            self.report(AnomalyKind::DuplicateElement, sentence, &[*reader]);
        }
        let returned = self.context.operation(*reader).returned().map_or(u64::MAX, |returned| returned.i);
        let by = |element: &i64| asked.and_then(|asked| asked.get(element)).copied();
        let nobody = |element: &&i64| {
            by(element).is_none_or(|holder| self.context.operation(holder).invoked.i > returned)
        };
        if let Some(element) = set.iter().find(nobody) {
            let sentence = format!(
                "phantom element: {element} is in what {} read, but was never added",
                self.by(*reader)
            );
            self.report(AnomalyKind::PhantomElement, sentence, &[*reader]);
        }
        let observed = set.iter().find_map(|element| {
            by(element)
                .filter(|holder| self.context.operation(*holder).is_fail())
                .map(|holder| (*element, holder))
        });
        if let Some((element, failed)) = observed {
            let sentence = format!(
                "a failed operation took effect: {element} of {} is in what {reader} read",
                self.by(failed)
            );
            self.report(AnomalyKind::FailedOpObserved, sentence, &[failed, *reader]);
        }
    }
}
