//! Sets that only grow. Each guarantee names elements that a read must have, and these are a prefix of some list.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};

use super::evidence::Evidence;
use super::undecided;
use crate::budget::Stop;
use crate::checks::context::{Context, call_of, not_observed, sound};
use crate::checks::eventual;
use crate::decode;
use crate::history::OpId;
use crate::history::event::ProcessId;
use crate::history::lint::Problem;
use crate::linearizability::{Call, split};
use crate::quorum_levels::Guarantee::{self, *};
use crate::quorum_levels::QuorumLevel;
use crate::render::who;
use crate::spec::set::{Set, SetAction, SetOp};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict};
use crate::witness::{aside, wrong_answer};

/// An element, with an answered operation that added or read it.
#[derive(Clone, Copy)]
struct Known {
    element: i64,
    by: OpId,
    returned: u64,
}

/// The elements that one process has added, and those that it has read, in the order of the answers.
#[derive(Default)]
struct SetSession {
    added: Vec<Known>,
    read: Vec<Known>,
}

#[derive(Default)]
struct Index {
    /// In the order of the answers.
    acknowledged: Vec<Known>,
    sessions: FxHashMap<ProcessId, SetSession>,
    /// The addition of each element; `None` if it has several.
    additions: FxHashMap<i64, Option<OpId>>,
    /// Elements whose loss is reported. The reads that lack them need no anomalies of their own.
    lost: FxHashSet<i64>,
}

/// Elements that a read must have because of `cause`, which is the read itself or an addition that it shows.
struct Demand<'a> {
    guarantee: Guarantee,
    elements: &'a [Known],
    cause: OpId,
}

pub(super) fn check(context: Context<'_>, level: &QuorumLevel) -> Result<CheckResult, Vec<Problem>> {
    let result = eventual::acknowledged_elements(context)?;
    let mut verdict = result.verdict;
    let mut anomalies = Vec::new();
    let mut evidence = Evidence::default();
    let mut has_repeats = false;
    let has_lost = verdict.anomalies().iter().any(|anomaly| anomaly.kind == AnomalyKind::LostElement);
    for part in split(&Set, sound(decode::set(context.history))?.calls) {
        let mut index = Index::new(context, &part.calls);
        if has_lost {
            index.note_lost(context, &part.calls);
        }
        has_repeats |= index.additions.values().any(Option::is_none);
        if let Err(stop) = index.examine(context, level, &part.calls, &mut anomalies, &mut evidence) {
            verdict = verdict.merge(undecided(context, stop));
            break;
        }
    }
    // A node that was stale earlier explains why it does not converge.
    let node = |anomaly: &Anomaly| wrong_answer(&anomaly.witness).map(|read| read.node.clone());
    if let Some(at_the_end) = verdict.anomalies_mut()
        && !anomalies.is_empty()
    {
        at_the_end.retain(|last| {
            last.kind != AnomalyKind::StaleElement || anomalies.iter().all(|first| node(first) != node(last))
        });
    }
    verdict = verdict.merge(Verdict::of(anomalies));
    if has_repeats && (level.has(MonotonicWrites) || level.has(WritesFollowReads)) {
        verdict = verdict.merge(not_observed("which addition a read shows; add each element only once"));
    }
    if verdict.is_valid() {
        verdict = evidence.verdict(context, level);
    }
    Ok(CheckResult { check: level.name, decided_by: "elements of each read", verdict, ..result })
}

impl Index {
    fn new(context: Context<'_>, calls: &[Call<SetOp>]) -> Index {
        let mut index = Index::default();
        let mut read = FxHashSet::default();
        for call in calls {
            let process = context.operation(call.id).process;
            let session = index.sessions.entry(process).or_default();
            let known =
                |element: &i64| Some(Known { element: *element, by: call.id, returned: call.returned? });
            match &call.op.action {
                SetAction::Add(element) => {
                    index.additions.entry(*element).and_modify(|only| *only = None).or_insert(Some(call.id));
                    index.acknowledged.extend(known(element));
                    session.added.extend(known(element));
                }
                SetAction::Read(found) => {
                    let new = found.iter().filter(|element| read.insert((process, **element)));
                    session.read.extend(new.filter_map(known));
                }
            }
        }
        index.acknowledged.sort_by_key(|known| known.returned);
        index
    }

    fn note_lost(&mut self, context: Context<'_>, calls: &[Call<SetOp>]) {
        let finals = calls.iter().filter(|call| context.history.is_final(context.operation(call.id)));
        let finals: Vec<_> = finals
            .filter_map(|call| match &call.op.action {
                SetAction::Read(found) => call.returned.map(|_| found),
                SetAction::Add(_) => None,
            })
            .collect();
        let kept = FxHashSet::from_iter(finals.iter().copied().flatten());
        let acknowledged = self.acknowledged.iter().map(|known| known.element);
        self.lost = acknowledged.filter(|element| !finals.is_empty() && !kept.contains(element)).collect();
    }

    fn examine<'a>(
        &self,
        context: Context<'a>,
        level: &QuorumLevel,
        calls: &[Call<SetOp>],
        anomalies: &mut Vec<Anomaly>,
        evidence: &mut Evidence<'a>,
    ) -> Result<(), Stop> {
        let mut last = None;
        for call in calls {
            let (SetAction::Read(found), Some(_)) = (&call.op.action, call.returned) else { continue };
            context.budget.go_on()?;
            let read = context.operation(call.id);
            last = Some((read, found.is_empty()));
            // The latest addition of a process demands all that its earlier ones do.
            let mut latest: BTreeMap<ProcessId, OpId> = BTreeMap::new();
            for id in found.iter().filter_map(|element| *self.additions.get(element)?) {
                let add = context.operation(id);
                evidence.note_shown(add, read);
                latest.entry(add.process).and_modify(|known| *known = id.max(*known)).or_insert(id);
            }
            let of_read =
                [ReadAfterWrite, ReadYourWrites, MonotonicReads].map(|guarantee| (guarantee, read.id));
            let of_additions =
                latest.values().flat_map(|add| [(MonotonicWrites, *add), (WritesFollowReads, *add)]);
            let found = FxHashSet::from_iter(found.iter().copied());
            for (guarantee, cause) in
                of_read.into_iter().chain(of_additions).filter(|(one, _)| level.has(*one))
            {
                let demand = self.demand(context, guarantee, cause);
                let is_missing = |element| !found.contains(element) && !self.lost.contains(element);
                if let Some(missing) = demand.elements.iter().find(|known| is_missing(&known.element)) {
                    let (kind, sentence) = demand.explain(context, read.id, missing);
                    let addition = self.additions.get(&missing.element).copied().flatten();
                    let ids = [addition.unwrap_or(missing.by), missing.by, cause, read.id];
                    context.report(anomalies, kind, sentence, &ids);
                    break;
                }
            }
        }
        if let Some((read, is_empty)) = last {
            evidence.note_last(read, is_empty, self.acknowledged.first().map(|known| known.returned));
        }
        Ok(())
    }

    fn demand(&self, context: Context<'_>, guarantee: Guarantee, cause: OpId) -> Demand<'_> {
        let operation = context.operation(cause);
        let session = &self.sessions[&operation.process];
        let all = match guarantee {
            ReadAfterWrite => &self.acknowledged,
            ReadYourWrites | MonotonicWrites => &session.added,
            MonotonicReads | WritesFollowReads => &session.read,
        };
        // Events of the same time share a position. They are concurrent, unless they belong to one process.
        let is_earlier = |known: &Known| {
            if guarantee == ReadAfterWrite { known.returned < operation.invoked.i } else { known.by < cause }
        };
        Demand { guarantee, elements: &all[..all.partition_point(is_earlier)], cause }
    }
}

impl Demand<'_> {
    fn explain(&self, context: Context<'_>, read: OpId, missing: &Known) -> (AnomalyKind, String) {
        use AnomalyKind::{CausalViolationProcess, StaleElement, StaleReadProcess};
        let element = missing.element;
        let [earlier, cause] = [missing.by, self.cause].map(|id| call_of(context.operation(id)));
        let (kind, finding, reason) = match self.guarantee {
            ReadAfterWrite => {
                (StaleElement, "stale read", format!("{earlier} had been acknowledged before it began"))
            }
            ReadYourWrites => (StaleReadProcess, "own write missed", "that process had added it".to_owned()),
            MonotonicReads => {
                (StaleReadProcess, "read went back", "that process had read it before".to_owned())
            }
            MonotonicWrites => (
                CausalViolationProcess,
                "writes out of order",
                format!("it shows {cause}, which had added {element} before"),
            ),
            WritesFollowReads => (
                CausalViolationProcess,
                "write without its cause",
                format!("it shows {cause}, which had read {element} before"),
            ),
        };
        let read = context.operation(read);
        let aside = aside(context.history, read);
        (kind, format!("{finding}: the read of {}{aside} lacks {element}, although {reason}", who(read)))
    }
}
