//! A set that only grows, and whose nodes agree in the end. The time until an element is in all reads is measured as in
//! Jepsen's `set-full`.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use super::Checked;

use crate::checks::context::{Context, REPORTED_MAX, ResultBuilder, call_of, sound};
use crate::checks::losses::{Losses, Missing};
use crate::decode;
use crate::history::{Moment, OpId, Operation};
use crate::render::{LISTED_MAX, who};
use crate::spec::set::SetAction;
use crate::verdict::{Anomaly, AnomalyKind, Progress, Verdict};
use crate::witness::{aside, witness};

/// The counts of the time until an element is stable, with their quantiles in percent.
const QUANTILES: [(&str, usize); 4] =
    [("stable_median_ms", 50), ("stable_p95_ms", 95), ("stable_p99_ms", 99), ("stable_max_ms", 100)];

/// The elements that a final read must have.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Due {
    /// An addition without an answer may have reached too few replicas for every quorum to find it.
    Acknowledged,
    /// Also those that reads have shown.
    Shown,
}

#[derive(Default)]
struct Set<'a> {
    elements: FxHashMap<i64, Element<'a>>,
    /// The answered reads, in the order of their invocation.
    reads: Vec<(&'a Operation, &'a [i64])>,
}

struct Element<'a> {
    /// The first addition that did not fail, or else a failed one.
    add: &'a Operation,
    /// The first acknowledgement, and the first return of a read that has the element.
    acknowledged: Option<(Moment, OpId)>,
    shown: Option<(Moment, OpId)>,
    /// The latest read that has it, of those examined so far.
    marked_by: Option<OpId>,
    is_in_final_read: bool,
}

impl Element<'_> {
    fn known(&self) -> Option<(Moment, OpId)> {
        self.acknowledged.into_iter().chain(self.shown).min()
    }
}

/// The earliest anomalies so far, at most [`REPORTED_MAX`] of a kind.
struct EarliestAnomalies<'a> {
    context: Context<'a>,
    /// Sorted by the moment at which each began.
    anomalies: Vec<(Moment, Anomaly)>,
}

pub(super) fn check(context: Context<'_>, finals: &BTreeSet<OpId>, due: Due) -> Checked {
    let mut builder = ResultBuilder::new("set");
    let decoded = sound(decode::set(context.history))?;
    let mut sets: BTreeMap<&str, Set<'_>> = BTreeMap::new();
    for call in decoded.calls.iter().chain(&decoded.failed) {
        sets.entry(&call.op.key).or_default().note(context.operation(call.id), &call.op.action);
    }
    let mut findings = EarliestAnomalies { context, anomalies: Vec::new() };
    let mut losses = Losses::default();
    let mut missing = Vec::new();
    let mut latencies = Vec::new();
    for set in sets.values_mut() {
        for at in 0..set.reads.len() {
            if let Err(stop) = context.budget.go_on() {
                let progress = Progress { part: String::new(), done: at as u64, of: set.reads.len() as u64 };
                let undecided = Verdict::unknown(context.budget.why(stop, progress));
                return Ok(builder.end("final reads", undecided.merge(findings.verdict())));
            }
            set.examine(at, finals.contains(&set.reads[at].0.id), &mut findings);
        }
        losses.acknowledged +=
            set.elements.values().filter_map(|element| element.acknowledged).count() as u64;
        missing.extend(set.lost(finals, due, &mut findings));
        latencies.extend(set.stable_latencies());
    }
    losses.add_missing(context, &missing);
    builder.count("sets", sets.len());
    builder.count("reads", sets.values().map(|set| set.reads.len()).sum());
    latencies.sort();
    let is_timed = context.history.header().clock == "monotonic_ns";
    if is_timed && !latencies.is_empty() {
        for (name, percent) in QUANTILES {
            let at = (latencies.len() * percent / 100).min(latencies.len() - 1);
            builder.count(name, (latencies[at] / 1_000_000) as usize);
        }
    }
    Ok(losses.add_to(builder.end("final reads", findings.verdict())))
}

impl<'a> Set<'a> {
    /// Failed operations must come last.
    fn note(&mut self, operation: &'a Operation, action: &'a SetAction) {
        match action {
            SetAction::Read(found) => {
                self.reads.extend(operation.is_answered_read().then_some((operation, &found[..])))
            }
            SetAction::Add(value) => {
                let new = Element {
                    add: operation,
                    acknowledged: None,
                    shown: None,
                    marked_by: None,
                    is_in_final_read: false,
                };
                let element = self.elements.entry(*value).or_insert(new);
                let now = operation.returned().filter(|_| operation.is_ok()).map(|at| (at, operation.id));
                element.acknowledged = element.acknowledged.into_iter().chain(now).min();
            }
        }
    }

    /// Finds the elements that a read must not have.
    fn examine(&mut self, at: usize, is_final: bool, findings: &mut EarliestAnomalies<'_>) {
        let (read, found) = self.reads[at];
        let Some(returned) = read.returned() else { return };
        for value in found {
            let mut report = |kind, finding: &str, why: &str, add: Option<&Operation>| {
                findings.add(kind, read, returned, |reader| {
                    (format!("{finding}: {reader} has {value}{why}"), Vec::from_iter(add.map(|add| add.id)))
                });
            };
            match self.elements.get_mut(value) {
                None => {
                    report(AnomalyKind::PhantomElement, "phantom element", ", which no operation added", None)
                }
                Some(Element { add, .. }) if add.is_fail() => {
                    report(
                        AnomalyKind::FailedOpObserved,
                        "aborted read",
                        ", but its addition failed",
                        Some(add),
                    );
                }
                Some(Element { add, .. }) if returned < add.invoked => {
                    report(
                        AnomalyKind::PhantomElement,
                        "phantom element",
                        " before its addition began",
                        Some(add),
                    );
                }
                Some(element) if element.marked_by == Some(read.id) => {
                    report(AnomalyKind::DuplicateElement, "duplicate element", " twice", None);
                }
                Some(element) => {
                    element.marked_by = Some(read.id);
                    element.is_in_final_read |= is_final;
                    element.shown = element.shown.into_iter().chain([(returned, read.id)]).min();
                }
            }
        }
    }

    /// Finds the elements that a final read lacks. Returns those that were acknowledged.
    fn lost(
        &self,
        finals: &BTreeSet<OpId>,
        due: Due,
        findings: &mut EarliestAnomalies<'_>,
    ) -> Vec<Missing<'a>> {
        // A node may show an element that it has not yet acknowledged or passed on, and lose it in a crash.
        let may_crash = findings.context.history.faults().iter().any(|fault| !fault.f.contains("partition"));
        let due_since = |element: &Element<'_>| {
            let stays = element.acknowledged.is_some() || element.is_in_final_read || !may_crash;
            if due == Due::Shown && stays { element.known() } else { element.acknowledged }
        };
        let mut due: Vec<_> = self
            .elements
            .iter()
            .filter_map(|(value, element)| Some((due_since(element)?, *value, element)))
            .collect();
        due.sort_by_key(|(known, value, _)| (*known, *value));
        let shown = self.elements.values().filter(|element| element.is_in_final_read);
        let last_shown = shown.map(|element| element.add.invoked).max();
        let mut lost: BTreeMap<i64, Missing<'a>> = BTreeMap::new();
        for (read, found) in self.reads.iter().filter(|(read, _)| finals.contains(&read.id)) {
            let found: BTreeSet<i64> = found.iter().copied().collect();
            let before = due.iter().take_while(|((at, _), ..)| *at < read.invoked);
            let missing: Vec<_> = before.filter(|(_, value, _)| !found.contains(value)).collect();
            let Some(((since, by), value, element)) = missing.first() else { continue };
            let (kind, finding) = if element.is_in_final_read {
                (AnomalyKind::StaleElement, "nodes do not converge")
            } else {
                (AnomalyKind::LostElement, "lost element")
            };
            let more = others(missing.iter().map(|(_, value, element)| (*value, element.add)).collect());
            let by = findings.context.operation(*by);
            let proof = if by.f == "read" { "had returned it" } else { "had been acknowledged" };
            let context = findings.context;
            findings.add(kind, read, *since, |reader| {
                let mut sentence =
                    format!("{finding}: {reader} is final, and lacks {value}{more}; {} {proof}", call_of(by));
                let mut ids = vec![element.add.id, by.id];
                if let Some(first) = self.missing_since(*value, *since, read, element.is_in_final_read) {
                    sentence += &format!("; it has been missing since {}", context.mention(first));
                    ids.push(first);
                }
                (sentence, ids)
            });
            let acknowledged = missing.iter().filter(|(.., element)| element.acknowledged.is_some());
            for (_, value, element) in acknowledged {
                let Missing { reads, .. } = lost.entry(*value).or_insert_with(|| Missing {
                    write: element.add,
                    reads: Vec::new(),
                    is_elsewhere: element.is_in_final_read,
                    is_overtaken: element.add.returned() < last_shown,
                });
                reads.retain(|earlier| earlier.node != read.node);
                reads.push(read);
            }
        }
        lost.into_values().collect()
    }

    /// Returns the first of the reads before `last` that lack an element from then on. `known` is when the element was first
    /// known. If some nodes kept the element, only the node of `last` counts.
    fn missing_since(&self, value: i64, known: Moment, last: &Operation, is_kept: bool) -> Option<OpId> {
        let is_same_place = |read: &Operation| match &last.node {
            Some(_) => read.node == last.node,
            None => read.process == last.process,
        };
        let earlier = self.reads.iter().rev().filter(|(read, _)| read.id < last.id && known < read.invoked);
        let compared = earlier.filter(|(read, _)| !is_kept || is_same_place(read));
        compared.take_while(|(_, found)| !found.contains(&value)).last().map(|(read, _)| read.id)
    }

    /// For each element of the last read, the time in ns from when it was first known to the start of the last read that
    /// lacks it.
    fn stable_latencies(&mut self) -> Vec<u64> {
        self.elements.values_mut().for_each(|element| element.marked_by = None);
        let mut stable =
            Vec::from_iter(self.reads.last().map_or(&[][..], |(_, found)| found).iter().copied());
        stable.retain(|value| self.elements.contains_key(value));
        let mut latencies = Vec::new();
        for (read, found) in self.reads.iter().rev() {
            for value in *found {
                self.elements.entry(*value).and_modify(|element| element.marked_by = Some(read.id));
            }
            stable.retain(|value| {
                let element = &self.elements[value];
                let known = if element.marked_by != Some(read.id) { element.known() } else { None };
                latencies.extend(known.map(|(at, _)| read.invoked.t.saturating_sub(at.t)));
                known.is_none()
            });
        }
        latencies.resize(latencies.len() + stable.len(), 0);
        latencies
    }
}

/// Describes the missing elements after the first, and names the node that took all their additions, if there is one.
fn others(missing: Vec<(i64, &Operation)>) -> String {
    let mut text: String =
        missing.iter().take(LISTED_MAX).skip(1).map(|(value, _)| format!(", {value}")).collect();
    if missing.len() > LISTED_MAX {
        text += &format!(" and {} more", missing.len() - LISTED_MAX);
    }
    let nodes = BTreeSet::from_iter(missing.iter().map(|(_, add)| add.node.as_deref()));
    if let (true, 1, Some(Some(node))) = (missing.len() > 1, nodes.len(), nodes.first()) {
        text += &format!(", all added on {node}");
    }
    text
}

impl EarliestAnomalies<'_> {
    /// `explain` gets the description of the read, and returns the sentence and the other operations of the witness.
    fn add(
        &mut self,
        kind: AnomalyKind,
        read: &Operation,
        began: Moment,
        explain: impl FnOnce(String) -> (String, Vec<OpId>),
    ) {
        let at = self.anomalies.partition_point(|(other, _)| *other <= began);
        let earlier = || self.anomalies[..at].iter().filter(|(_, anomaly)| anomaly.kind == kind);
        if earlier().count() >= REPORTED_MAX
            || earlier().any(|(_, other)| other.witness.culprits == [read.id])
        {
            return;
        }
        let history = self.context.history;
        let (sentence, ids) = explain(format!("the read of {}{}", who(read), aside(history, read)));
        let witness = witness(history, &ids, &[read.id], Vec::new());
        self.anomalies.insert(at, (began, Anomaly { kind, sentence, witness }));
        let mut of_kind = (0..self.anomalies.len()).filter(|at| self.anomalies[*at].1.kind == kind);
        if let Some(surplus) = of_kind.nth(REPORTED_MAX) {
            self.anomalies.remove(surplus);
        }
    }

    fn verdict(self) -> Verdict {
        Verdict::of(self.anomalies.into_iter().map(|(_, anomaly)| anomaly).collect())
    }
}
