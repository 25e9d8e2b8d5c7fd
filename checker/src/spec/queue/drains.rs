//! Queues and stacks with what [`Queue`] cannot express: the order of the takes within a drain, and takes without an
//! answer that remove any element, or any number of them.
//!
//! A take without an answer may happen at any later time. So it only adds a *credit*, which is spent when an element is in
//! the way of an answer. To remove an element earlier never helps.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::{Contents, Discipline, Queue, QueueAction, QueueOp, distinct};
use crate::budget::{Budget, Stop};
use crate::history::OpId;
use crate::linearizability::Call;
use crate::linearizability::unique::{Answer, Conflict};
use crate::spec::SequentialSpec;

/// The credits of a drain without an answer, which are never used up.
const ENDLESS: usize = usize::MAX;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Drains(pub(crate) Queue);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct DrainState {
    elements: Contents,
    credits: usize,
    /// The drains that have begun and not ended, with the number of their takes; sorted.
    drains: Vec<(OpId, usize)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct DrainOp {
    op: QueueOp,
    /// The drain that it belongs to, and the number of takes before it.
    drain: Option<(OpId, usize)>,
}

impl Drains {
    /// Converts calls in which the takes of each drain follow each other.
    pub(crate) fn calls(calls: Vec<Call<QueueOp>>, is_drain: impl Fn(OpId) -> bool) -> Vec<Call<DrainOp>> {
        let mut last: Option<(OpId, usize)> = None;
        let convert = |Call { id, op, invoked, returned }: Call<QueueOp>| {
            last = Some((id, last.filter(|(before, _)| *before == id).map_or(0, |(_, takes)| takes + 1)));
            let returned = if op.action == QueueAction::TakeUnknown { Some(invoked) } else { returned };
            Call { id, op: DrainOp { op, drain: last.filter(|_| is_drain(id)) }, invoked, returned }
        };
        calls.into_iter().map(convert).collect()
    }

    /// The inverse of [`Drains::calls`].
    pub(crate) fn plain(calls: &[Call<DrainOp>]) -> Vec<Call<QueueOp>> {
        let convert = |call: &Call<DrainOp>| {
            let returned = call.returned.filter(|_| call.op.op.action != QueueAction::TakeUnknown);
            Call { id: call.id, op: call.op.op.clone(), invoked: call.invoked, returned }
        };
        calls.iter().map(convert).collect()
    }

    /// Takes an element, or finds none, after removing those in the way.
    fn take(&self, state: &mut DrainState, wanted: Option<i64>) -> Option<()> {
        let in_the_way = match wanted {
            None => std::mem::take(&mut state.elements).len(),
            Some(element) => state.elements.take(self.0.discipline, element, state.credits)?,
        };
        if state.credits != ENDLESS {
            state.credits = state.credits.checked_sub(in_the_way)?;
        }
        Some(())
    }
}

impl SequentialSpec for Drains {
    type State = DrainState;
    type Op = DrainOp;

    fn init(&self) -> DrainState {
        DrainState::default()
    }

    fn step(&self, state: &DrainState, DrainOp { op, drain }: &DrainOp) -> Option<DrainState> {
        if drain.is_some_and(|step| step.1 > 0 && !state.drains.contains(&step)) {
            return None;
        }
        let mut next = state.clone();
        match op.action {
            QueueAction::Put(_) => next.elements = self.0.step(&state.elements, op)?,
            QueueAction::Take(wanted) => self.take(&mut next, wanted)?,
            QueueAction::TakeUnknown if drain.is_some() => next.credits = ENDLESS,
            QueueAction::TakeUnknown => next.credits = next.credits.saturating_add(1),
        }
        if let Some((id, takes)) = *drain {
            next.drains.retain(|(other, _)| *other != id);
            next.drains.extend(matches!(op.action, QueueAction::Take(Some(_))).then_some((id, takes + 1)));
            next.drains.sort();
        }
        Some(next)
    }

    fn read_only(&self, _op: &DrainOp) -> bool {
        false
    }

    fn touches<'a>(&self, op: &'a DrainOp, parts: &mut Vec<&'a str>) -> bool {
        self.0.touches(&op.op, parts)
    }

    fn observes(&self, op: &DrainOp, write: &DrainOp) -> bool {
        let is_same_drain = op.drain.zip(write.drain).is_some_and(|(one, other)| one.0 == other.0);
        is_same_drain || write.op.action != QueueAction::Take(None) && self.0.observes(&op.op, &write.op)
    }

    fn shortcut(&self, calls: &[Call<DrainOp>], budget: &Budget) -> Result<Option<Answer>, Stop> {
        let mut plain = Drains::plain(calls);
        let is_fifo = self.0.discipline == Discipline::Fifo;
        if is_fifo && let Some(conflict) = order_puts(calls, &mut plain) {
            return Ok(Some(Answer::Illegal(conflict)));
        }
        let is_endless =
            |call: &Call<DrainOp>| call.op.drain.is_some() && call.op.op.action == QueueAction::TakeUnknown;
        Ok(distinct::decide(self.0.discipline, &plain, budget)?.filter(|answer| match answer {
            Answer::Legal => is_fifo,
            Answer::Illegal(_) => !calls.iter().any(is_endless),
        }))
    }

    fn describe(&self, state: &DrainState) -> String {
        self.0.describe(&state.elements)
    }
}

/// Narrows the times of `plain` to those that the order of each drain of a FIFO queue leaves: an element was put in after
/// the elements before it, and before those after it. The times alone then decide whether there is an order. Returns a
/// conflict if no time is left for a put, and does nothing if an element is put in twice.
fn order_puts(calls: &[Call<DrainOp>], plain: &mut [Call<QueueOp>]) -> Option<Conflict> {
    let mut puts: FxHashMap<i64, usize> = FxHashMap::default();
    let mut drains: BTreeMap<OpId, Vec<usize>> = BTreeMap::new();
    for (index, call) in calls.iter().enumerate() {
        match (call.op.op.action, call.op.drain) {
            (QueueAction::Put(element), _) if puts.insert(element, index).is_some() => return None,
            (QueueAction::Take(_), Some((id, _))) => drains.entry(id).or_default().push(index),
            _ => {}
        }
    }
    let put_of = |take: usize| match calls[take].op.op.action {
        QueueAction::Take(Some(element)) => puts.get(&element).copied(),
        _ => None,
    };
    for (drain, takes) in drains {
        // The put that began last among those of the elements so far.
        let mut latest: Option<&Call<DrainOp>> = None;
        for &take in &takes {
            if let Some(put) = put_of(take) {
                let later =
                    latest.filter(|latest| latest.invoked > calls[put].invoked).unwrap_or(&calls[put]);
                if calls[put].returned.is_some_and(|returned| returned < later.invoked) {
                    return Some(Conflict { ids: vec![calls[put].id, later.id, drain], culprit: drain });
                }
                (latest, plain[put].invoked) = (Some(later), later.invoked);
            }
            plain[take].invoked = plain[take].invoked.max(latest.map_or(0, |latest| latest.invoked));
        }
        let mut until = None;
        for put in takes.into_iter().rev().filter_map(put_of) {
            until = until.into_iter().chain(plain[put].returned).min();
            plain[put].returned = until;
        }
    }
    None
}
