//! Queues and stacks: finds anomalies of single elements and gives them specific names.
//!
//! [`check`] judges queues without a known order: every element that is taken was put in, none is taken twice, and
//! none is missing when the queue is empty at the end (`jepsen.checker/total-queue`). [`Elements`] also names the
//! anomalies that the exact search finds in ordered queues.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::context::{Context, ResultBuilder, call_of, conclude, exchange, not_observed_why, sound};
use super::linearizable::{AnomalyNames, NamedAnomaly};
use super::losses::Losses;
use super::queue_nodes;
use crate::decode::{self, Decoded};
use crate::history::lint::Problem;
use crate::history::{Fault, OpId, Outcome};
use crate::linearizability::{Call, Part};
use crate::spec::queue::drains::{DrainOp, Drains};
use crate::spec::queue::{Discipline, Queue, QueueAction, QueueOp};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict, Why};
use crate::witness::{Shrunk, aside};

#[derive(Debug, Default)]
struct ElementCalls {
    put: Vec<Call<QueueOp>>,
    failed: Vec<Call<QueueOp>>,
    taken: Vec<Call<QueueOp>>,
}

#[derive(Debug, Default)]
pub(super) struct Elements {
    elements: BTreeMap<(Arc<str>, i64), ElementCalls>,
    /// Calls that found the queue empty.
    emptied: Vec<Call<QueueOp>>,
    /// Calls with unknown outcome that may have taken an element.
    unknown: Vec<Call<QueueOp>>,
    discipline: Option<Discipline>,
}

/// Checks a queue; `again` allows an element to be delivered more than once.
pub(super) fn check(context: Context<'_>, again: bool) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("queue");
    let decoded = sound(decode::queue(context.history))?;
    let elements = Elements::of(&decoded, None);
    let (lost, mut losses) = elements.missing(context, false);
    let puts = elements.elements.values().flat_map(|element| &element.put);
    losses.acknowledged = puts.filter(|put| put.returned.is_some()).count() as u64;
    builder.count("elements", elements.elements.len());
    builder.count("taken", elements.elements.values().map(|element| element.taken.len()).sum());
    let wrong =
        elements.elements.iter().filter_map(|((_, value), element)| element.wrong(context, *value, again));
    let broken: Vec<NamedAnomaly> = wrong.chain(lost).collect();
    builder.count("wrong", broken.len());
    let verdict = conclude(&broken, |NamedAnomaly { kind, sentence, ids }| {
        context.anomaly(*kind, sentence.clone(), ids)
    });
    let verdict = if verdict.is_valid() { elements.are_shared(context) } else { verdict };
    let unexplained = elements.unexplained_failure(context, &decoded);
    let unexplained = unexplained
        .or_else(|| elements.unlikely_excuse(context, losses.excused))
        .filter(|_| verdict.is_valid());
    Ok(losses.add_to(builder.end("count of elements", unexplained.map_or(verdict, Verdict::unknown))))
}

impl Elements {
    pub(super) fn of(decoded: &Decoded<QueueOp>, discipline: Option<Discipline>) -> Elements {
        let mut all = Elements { discipline, ..Elements::default() };
        for call in &decoded.calls {
            match call.op.action {
                QueueAction::Put(value) => all.element(call, value).put.push(call.clone()),
                QueueAction::Take(Some(value)) => all.element(call, value).taken.push(call.clone()),
                QueueAction::Take(None) => all.emptied.push(call.clone()),
                QueueAction::TakeUnknown => all.unknown.push(call.clone()),
            }
        }
        for call in &decoded.failed {
            if let QueueAction::Put(value) = call.op.action {
                all.element(call, value).failed.push(call.clone());
            }
        }
        all
    }

    fn are_shared(&self, context: Context<'_>) -> Verdict {
        let operation = |call: &Call<QueueOp>| context.operation(call.id);
        let once = self.elements.values().filter(|element| element.put.len() == 1);
        let deliveries =
            once.flat_map(|element| element.taken.iter().map(|take| [&element.put[0], take].map(operation)));
        let emptied: Vec<_> = self.emptied.iter().map(operation).collect();
        queue_nodes::check(context, &deliveries.collect::<Vec<_>>(), &emptied)
    }

    fn element(&mut self, call: &Call<QueueOp>, value: i64) -> &mut ElementCalls {
        self.elements.entry((call.op.key.clone(), value)).or_default()
    }

    /// Returns acknowledged elements that were never taken although the queue was found empty later. Returns none if
    /// calls with unknown outcome may have taken them. `exact` queues are never found empty by mistake.
    fn lost(&self, context: Context<'_>, exact: bool) -> Vec<NamedAnomaly> {
        self.missing(context, exact).0
    }

    /// Like [`Elements::lost`], and counts the missing elements.
    fn missing(&self, context: Context<'_>, exact: bool) -> (Vec<NamedAnomaly>, Losses) {
        let is_drain = |call: &&Call<QueueOp>| context.operation(call.id).f == "drain";
        // The last call that found a queue empty has the most elements before it.
        let mut emptied: BTreeMap<&str, &Call<QueueOp>> = BTreeMap::new();
        self.emptied.iter().for_each(|call| _ = emptied.insert(&call.op.key, call));
        if !exact {
            emptied.retain(|key, call| is_drain(&&**call) || !self.held(key, call));
            for drain in self.emptied.iter().filter(is_drain) {
                emptied.entry(&drain.op.key).or_insert(drain);
            }
        }
        let mut lost: Vec<(&str, usize, NamedAnomaly)> = self
            .elements
            .iter()
            .filter_map(|((key, value), element)| {
                let empty = emptied.get(&**key)?;
                let before = |put: &&Call<QueueOp>| put.returned.is_some_and(|at| at < empty.invoked);
                let puts: Vec<OpId> = element.put.iter().filter(before).map(|put| put.id).collect();
                let takes: Vec<OpId> = element.taken.iter().map(|take| take.id).collect();
                (puts.len() > takes.len()).then(|| {
                    (&**key, puts.len() - takes.len(), lost(context, *value, &puts, &takes, empty.id))
                })
            })
            .collect();
        let counts = lost.iter().fold(BTreeMap::<&str, usize>::new(), |mut counts, (key, times, _)| {
            *counts.entry(key).or_default() += times;
            counts
        });
        let mut losses = Losses::default();
        for (key, missing) in counts {
            let drained = self.unknown_of(key).any(|call| is_drain(&call));
            let excused = if drained { missing } else { missing.min(self.unknown_of(key).count()) };
            losses.lost += (missing - excused) as u64;
            losses.excused += excused as u64;
            lost.retain(|(of, ..)| *of != key || excused < missing);
        }
        lost.iter().for_each(|(.., lost)| losses.date(context.operation(lost.ids[0])));
        (lost.into_iter().map(|(.., lost)| lost).collect(), losses)
    }

    /// Returns the calls with unknown outcome that may have taken an element of a queue.
    fn unknown_of<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a Call<QueueOp>> {
        self.unknown.iter().filter(move |call| &*call.op.key == key)
    }

    /// Returns a doubt if elements never came out, and a take failed for no known reason after they were put in. The
    /// queue may have been empty.
    pub(super) fn unexplained_failure(
        &self,
        context: Context<'_>,
        decoded: &Decoded<QueueOp>,
    ) -> Option<Why> {
        let is_unexplained = |call: &&Call<QueueOp>| {
            let error = match &context.operation(call.id).outcome {
                Outcome::Fail { error, .. } => error,
                Outcome::Ok { .. } | Outcome::Info { .. } => return false,
            };
            call.op.action == QueueAction::TakeUnknown && error.kind == "unknown" && error.text.is_empty()
        };
        let failed = decoded.failed.iter().rfind(is_unexplained)?;
        let stayed = self.elements.iter().filter(|((key, _), element)| {
            let before = |put: &Call<QueueOp>| put.returned.is_some_and(|at| at < failed.invoked);
            *key == failed.op.key && element.taken.is_empty() && element.put.iter().any(before)
        });
        let stayed = stayed.count();
        (stayed > self.unknown_of(&failed.op.key).count()).then(|| {
            not_observed_why(format!(
                "why {} failed, although {} had not come out: if the queue was empty, that was lost; record \
                 the error `empty` then",
                asked(context, failed.id),
                if stayed == 1 { "an element".to_owned() } else { format!("{stayed} elements") }
            ))
        })
    }

    /// Returns a doubt if missing elements are excused only by takes that began and ended while all nodes were down.
    fn unlikely_excuse(&self, context: Context<'_>, excused: u64) -> Option<Why> {
        let nodes: BTreeSet<_> =
            context.history.operations().iter().map(|call| call.node.as_deref()).collect();
        let outages: Vec<_> =
            context.history.faults().iter().filter(|fault| ends_all(fault, &nodes)).collect();
        let (unserved, likely): (Vec<_>, Vec<_>) =
            self.unknown.iter().map(|call| context.operation(call.id)).partition(|take| {
                let ended = take.ended();
                outages
                    .iter()
                    .any(|outage| outage.start < take.invoked && ended.is_some() && ended < outage.end)
            });
        (!unserved.is_empty() && excused > likely.len() as u64).then(|| {
            not_observed_why(format!(
                "whether elements were kept: {excused} never came out, and only calls with unknown outcome while all nodes \
                 were down excuse that; let the client report a refused connection as a definite error (code 11)"
            ))
        })
    }

    /// Returns whether a queue still held an element when a call found it empty: the element was taken later.
    fn held(&self, key: &str, empty: &Call<QueueOp>) -> bool {
        self.elements.iter().filter(|((of, _), _)| &**of == key).any(|(_, element)| {
            element.put.iter().any(|put| put.returned.is_some_and(|at| at < empty.invoked))
                && element.taken.iter().any(|take| Some(take.invoked) > empty.returned)
        })
    }
}

impl ElementCalls {
    /// Returns an anomaly that the operations on this element alone prove.
    fn wrong(&self, context: Context<'_>, value: i64, again: bool) -> Option<NamedAnomaly> {
        let early = |take: &&Call<QueueOp>| self.put.iter().all(|put| Some(put.invoked) > take.returned);
        if let Some(take) = self.taken.iter().find(early) {
            let seen = describe_takes(context, take.id);
            let (kind, sentence, by) = match (self.put.first(), self.failed.first()) {
                (Some(put), _) => (
                    AnomalyKind::PhantomElement,
                    format!("dequeue before enqueue: {seen}, before {} began", asked(context, put.id)),
                    Some(put.id),
                ),
                (None, Some(put)) => (
                    AnomalyKind::FailedOpObserved,
                    format!(
                        "a failed operation took effect: {seen}, which only {} had put in, and that failed",
                        asked(context, put.id)
                    ),
                    Some(put.id),
                ),
                (None, None) => (
                    AnomalyKind::PhantomElement,
                    format!("phantom element: {seen}, and no operation ever put {value} in"),
                    None,
                ),
            };
            return Some(NamedAnomaly { kind, sentence, ids: by.into_iter().chain([take.id]).collect() });
        }
        if again { None } else { self.duplicate(context, value) }
    }

    /// Returns an anomaly if the element had at some moment come out more often than it had been put in.
    fn duplicate(&self, context: Context<'_>, value: i64) -> Option<NamedAnomaly> {
        let mut puts: Vec<_> = self.put.iter().map(|put| Some(put.invoked)).collect();
        let mut takes: Vec<_> = self.taken.iter().collect();
        puts.sort();
        takes.sort_by_key(|take| take.returned);
        let sources = (0..takes.len()).find(|&n| puts.get(n).is_none_or(|put| *put > takes[n].returned))?;
        let ids: Vec<OpId> = takes[..=sources].iter().map(|take| take.id).collect();
        let times = if sources == 1 { "once".to_owned() } else { format!("{sources} times") };
        let sentence = format!(
            "{value} was put in {times} and came out {} times, the last time when {}; if the queue may deliver an element \
             again, judge it as total-queue",
            ids.len(),
            describe_takes(context, takes[sources].id),
        );
        Some(NamedAnomaly { kind: AnomalyKind::DuplicateElement, sentence, ids })
    }
}

impl AnomalyNames<Queue> for Elements {
    fn broken(&self, context: Context<'_>, part: &Part<QueueOp>, shrunk: &Shrunk<Queue>) -> Option<Anomaly> {
        let named = self.name(context, &part.calls, &shrunk.calls, shrunk.stuck.id)?;
        Some(context.anomaly(named.kind, named.sentence, &named.ids))
    }
}

impl AnomalyNames<Drains> for Elements {
    fn broken(&self, context: Context<'_>, part: &Part<DrainOp>, shrunk: &Shrunk<Drains>) -> Option<Anomaly> {
        let named =
            self.name(context, &Drains::plain(&part.calls), &Drains::plain(&shrunk.calls), shrunk.stuck.id)?;
        Some(context.anomaly(named.kind, named.sentence, &named.ids))
    }
}

impl Elements {
    /// Names the anomaly of a queue's calls, of which those in `shrunk` have no order that explains `stuck`.
    fn name(
        &self,
        context: Context<'_>,
        calls: &[Call<QueueOp>],
        shrunk: &[Call<QueueOp>],
        stuck: OpId,
    ) -> Option<NamedAnomaly> {
        let key = &calls.first()?.op.key;
        let own = || self.elements.iter().filter(|((of, _), _)| of == key);
        if let Some(wrong) = own().find_map(|((_, value), element)| element.wrong(context, *value, false)) {
            return Some(wrong);
        }
        let lost_one = self
            .lost(context, true)
            .into_iter()
            .find(|lost| lost.ids.first().is_some_and(|put| calls.iter().any(|call| call.id == *put)));
        if lost_one.is_some() {
            return lost_one;
        }
        let at_fault =
            |value: i64| shrunk.iter().filter(move |call| call.op.action == QueueAction::Take(Some(value)));
        let emptied = shrunk.iter().filter(|call| call.op.action == QueueAction::Take(None));
        for empty in emptied {
            let never_taken = shrunk.iter().find_map(|call| match call.op.action {
                QueueAction::Put(value) if call.returned.is_some_and(|at| at < empty.invoked) => {
                    at_fault(value).next().is_none().then_some((value, call.id))
                }
                _ => None,
            });
            let taken = |value: i64| {
                self.elements.get(&(key.clone(), value)).is_some_and(|all| !all.taken.is_empty())
            };
            if let Some((value, put)) = never_taken.filter(|(value, _)| !taken(*value)) {
                return Some(lost(context, value, &[put], &[], empty.id));
            }
        }
        self.out_of_order(context, shrunk, stuck)
    }

    /// Returns an anomaly for elements that were taken in the wrong order, if the reduced history shows that.
    fn out_of_order(
        &self,
        context: Context<'_>,
        shrunk: &[Call<QueueOp>],
        stuck: OpId,
    ) -> Option<NamedAnomaly> {
        let finding = match self.discipline? {
            Discipline::Fifo => "dequeue out of order",
            Discipline::Lifo => "pop out of order",
            Discipline::Any => return None,
        };
        let last = shrunk.iter().find(|call| call.id == stuck)?;
        let QueueAction::Take(Some(_)) = last.op.action else { return None };
        let mut ids: Vec<OpId> = shrunk.iter().map(|call| call.id).collect();
        ids.sort();
        ids.dedup();
        let puts = shrunk.iter().filter(|call| matches!(call.op.action, QueueAction::Put(_)));
        let puts: Vec<String> = puts.map(|put| asked(context, put.id)).collect();
        let sentence =
            format!("{finding}: after {}, {}", puts.join(" and "), describe_takes(context, last.id));
        Some(NamedAnomaly { kind: AnomalyKind::OutOfOrder, sentence, ids })
    }
}

/// Returns whether a fault has ended the processes of all these nodes.
fn ends_all(fault: &Fault, nodes: &BTreeSet<Option<&str>>) -> bool {
    let ends = ["kill", "stop", "vanish"].contains(&&*fault.f)
        || fault.value["fault"]
            .as_str()
            .is_some_and(|name| name.contains("power-loss") || name.contains("torn"));
    let hit = fault.value["nodes"].as_array().into_iter().flatten().map(|node| node.as_str()).collect();
    fault.f == "kill-all" || ends && nodes.is_subset(&hit)
}

fn lost(context: Context<'_>, value: i64, puts: &[OpId], takes: &[OpId], empty: OpId) -> NamedAnomaly {
    let missing = match takes.len() {
        0 => format!("{value} never came out"),
        taken => format!("{value} was put in {} times and came out {taken} times", puts.len()),
    };
    let sentence = format!(
        "lost element: {missing}: {} was acknowledged, and later {} found none",
        asked(context, puts[puts.len() - 1]),
        asked(context, empty),
    );
    let ids = puts.iter().chain(takes).copied().chain([empty]).collect();
    NamedAnomaly { kind: AnomalyKind::LostElement, sentence, ids }
}

/// Formats a call with its response: `` `dequeue` of process 1 was answered `7` (at 1.5 s) ``.
pub(super) fn describe_takes(context: Context<'_>, id: OpId) -> String {
    let operation = context.operation(id);
    let aside = aside(context.history, operation);
    format!("{}{aside}", exchange(operation))
}

/// Formats a call: `` `enqueue 7` of process 1 ``.
pub(super) fn asked(context: Context<'_>, id: OpId) -> String {
    call_of(context.operation(id))
}
