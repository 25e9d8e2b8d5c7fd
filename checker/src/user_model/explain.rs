//! Reduces a part without a valid order to a witness.
//!
//! A model does not tell which answers depend on a write, so no write can be removed. Instead the early operations are replaced
//! by the states that they may leave, and reads are removed. Both only add orders, so the rest is still a proof.

use std::time::Duration;

use super::difference::Difference;
use super::session::Failure;
use super::shown::{describe_operations, describe_states};
use super::steps::{Explored, Start, State, Steps};
use crate::budget::Budget;
use crate::checks::Context;
use crate::history::{OpId, Operation};
use crate::linearizability::{Call, Class, WIDTH_FIRST};
use crate::render::{LISTED_MAX, answer, invocation, listed_briefly, who};
use crate::verdict::{Anomaly, AnomalyKind};
use crate::witness::{cut, when, witness};

/// For the age of a stale answer, and again for the reduction.
const TIME: Duration = Duration::from_secs(3);
/// Number of finished writes that a witness has before its culprit: at least, and to reach the source of a stale answer.
const WRITES: [usize; 2] = [2, 6];
const SHOWN_MAX: usize = 20;

type Calls = Vec<Call<Class>>;

struct Reduction<'s, 'a> {
    steps: &'s mut Steps<'a>,
    culprit: Call<Class>,
    starts: Vec<Start>,
    calls: Calls,
}

pub(super) fn explain(
    context: Context<'_>,
    steps: &mut Steps<'_>,
    part: &str,
    all: &[Call<Class>],
    id: OpId,
    states: Vec<State>,
) -> Result<Anomaly, Failure> {
    let mut reduction = Reduction::new(steps, all, id);
    let writes = reduction.earlier_writes();
    let age = reduction.age(&writes, &context.budget.part(TIME))?;
    let budget = context.budget.part(TIME);
    let kept = age.map(|age| age + 2).filter(|kept| *kept <= WRITES[1]).unwrap_or(WRITES[0]);
    let earlier = reduction.drop_early_calls(&writes, kept, &budget)?;
    let mut shown = reduction.needed_calls(&budget)?;
    let is_source = |call: &&Call<Class>| {
        shares_a_value(context.operation(call.id), context.operation(id))
            && shown.iter().all(|other| other.id != call.id)
    };
    let sources: Calls = reduction.calls.iter().rev().filter(is_source).take(LISTED_MAX).cloned().collect();
    let open = reduction.calls.len() - shown.len() - sources.len();
    let unlisted = shown.drain(..shown.len().saturating_sub(SHOWN_MAX)).count();
    shown.extend(sources);
    // The first writes that a stale answer missed, and the write before them.
    let around = age.map_or(0..0, |age| (age + 1).saturating_sub(LISTED_MAX)..writes.len().min(age + 2));
    shown.extend(writes[around].iter().cloned());
    let end = reduction.culprit.returned.unwrap_or(u64::MAX);
    let difference = Difference::new(context.operation(id), &states);
    let is_write = |call: &&Call<Class>| call.invoked <= end && !reduction.steps.is_read_only(call.op);
    let disputed = all.iter().filter(is_write).filter(|call| difference.concerns(context.operation(call.id)));
    shown.extend(disputed.take(LISTED_MAX).cloned());
    shown.push(reduction.culprit.clone());
    shown.sort_by_key(|call| call.id);
    shown.dedup_by_key(|call| call.id);

    let session = &mut *reduction.steps.session;
    let starts: Vec<State> = reduction.starts.iter().map(|(state, _)| state.clone()).collect();
    let starts = describe_states(session, starts)?.join(" or ");
    let mut because = vec![match earlier {
        0 => format!("the initial state is {starts}"),
        _ => format!("the {earlier} earlier operations leave the state {starts}"),
    }];
    because.extend((unlisted > 0).then(|| format!("{unlisted} operations after that are not listed")));
    because.extend(
        (open > 0).then(|| {
            format!("other writes that may have taken effect, but do not explain the answer: {open}")
        }),
    );
    because.extend(age.filter(|age| *age > 0).map(|age| {
        let missed = writes[..=age].iter().rev().map(|write| write.id);
        format!("{id} missed {}, which had returned before it began", listed_briefly(missed))
    }));
    because.extend(difference.describe());
    because.push(format!("{} of {} operations are listed; {id} fits no valid order", shown.len(), all.len()));
    let mut witness =
        witness(context.history, &Vec::from_iter(shown.iter().map(|call| call.id)), &[id], because);
    witness.states = describe_states(session, states)?;
    describe_operations(session, &mut witness.operations, &Vec::from_iter(shown.iter().map(|call| call.op)))?;

    let described = |id| witness.operations.iter().find(|one| one.id == id).expect("the witness has it");
    let culprit = described(id);
    let part = if part.is_empty() { String::new() } else { format!(" of {part}") };
    let seen = format!(
        "`{}` of {} returned `{}`{}",
        invocation(culprit),
        who(culprit),
        answer(culprit),
        when(context.history, culprit)
    );
    let sentence = match age.map(|age| described(writes[age].id)) {
        Some(write) => format!(
            "stale answer or lost write{part}: {seen}, which was possible only until `{}` returned",
            invocation(write)
        ),
        None => format!("no valid order{part}: {seen}, which the model allows in no possible state"),
    };
    Ok(Anomaly { kind: AnomalyKind::NotLinearizable, sentence, witness })
}

/// The number of finished writes since a refused answer was last possible. `None` if it never was, or if the time is over.
pub(super) fn missed_writes(
    steps: &mut Steps<'_>,
    all: &[Call<Class>],
    id: OpId,
    budget: &Budget,
) -> Result<Option<usize>, Failure> {
    let mut reduction = Reduction::new(steps, all, id);
    let writes = reduction.earlier_writes();
    Ok(reduction.age(&writes, budget)?.map(|age| age + 1))
}

/// Whether the answer to `read` is the argument of `write`, or has one of its fields. Without that write, the value would look invented.
fn shares_a_value(write: &Operation, read: &Operation) -> bool {
    let Some(found) = read.answer().map(|answer| answer.read()) else { return false };
    let written = write.value.read();
    match written.as_object() {
        Some(fields) => fields.iter().any(|(name, value)| found.get(name).unwrap_or(&found) == value),
        None => !written.is_null() && written == found,
    }
}

impl<'s, 'a> Reduction<'s, 'a> {
    fn new(steps: &'s mut Steps<'a>, all: &[Call<Class>], id: OpId) -> Reduction<'s, 'a> {
        let culprit =
            all.iter().find(|call| call.id == id).expect("the search names one of its calls").clone();
        let mut calls = cut(all, id);
        calls.retain(|call| call.returned.is_some() || !steps.is_read_only(call.op));
        let starts = steps.initial.clone();
        Reduction { steps, culprit, starts, calls }
    }

    /// The writes that had returned before the culprit began, from new to old.
    fn earlier_writes(&self) -> Calls {
        let mut writes = self.calls.clone();
        writes.retain(|call| {
            !self.steps.is_read_only(call.op) && call.returned.is_some_and(|at| at < self.culprit.invoked)
        });
        writes.sort_by_key(|call| u64::MAX - call.returned.unwrap_or(0));
        writes
    }

    /// `None` if the time is over.
    fn has_order(&mut self, calls: &[Call<Class>], budget: &Budget) -> Result<Option<bool>, Failure> {
        Ok(match self.steps.search(&self.starts, calls, WIDTH_FIRST, budget)? {
            Explored::Order(_) => Some(true),
            Explored::DeadEnd(..) => Some(false),
            Explored::Stopped(..) => None,
        })
    }

    /// For a read, finds the latest of the writes before whose return its answer was possible. They are sorted from new to old.
    fn age(&mut self, writes: &[Call<Class>], budget: &Budget) -> Result<Option<usize>, Failure> {
        if !self.steps.is_read_only(self.culprit.op) {
            return Ok(None);
        }
        let mut calls = self.calls.clone();
        let at = calls.partition_point(|call| call.id < self.culprit.id);
        let mut range = 0..writes.len();
        while !range.is_empty() {
            // Most stale answers are only a little old.
            let middle = range.start + range.start.min(range.len() / 2);
            // A read may have seen the oldest write before it returned, which would rule out the initial state.
            let is_oldest = middle + 1 == writes.len();
            calls[at].invoked = writes[middle].returned.filter(|_| !is_oldest).unwrap_or(0);
            match self.has_order(&calls, budget)? {
                Some(true) => range.end = middle,
                Some(false) => range.start = middle + 1,
                None => return Ok(None),
            }
        }
        Ok((range.start < writes.len()).then_some(range.start))
    }

    /// Replaces the calls before the last `kept` writes, or before more if the proof needs them. Returns their number.
    fn drop_early_calls(
        &mut self,
        writes: &[Call<Class>],
        mut kept: usize,
        budget: &Budget,
    ) -> Result<usize, Failure> {
        while kept < writes.len() {
            let border = writes[..kept].iter().map(|write| write.invoked).min().unwrap_or(0);
            let (mut early, late): (Calls, Calls) =
                self.calls.iter().cloned().partition(|call| call.invoked < border);
            // A call across the border may take effect on either side, or never.
            early.iter_mut().for_each(|call| call.returned = call.returned.filter(|at| *at < border));
            let Explored::Order(starts) = self.steps.search(&self.starts, &early, usize::MAX, budget)? else {
                break;
            };
            let count = early.len();
            let is_used = |call: &Call<Class>| starts.iter().all(|(_, used)| used.contains(&call.id));
            early.retain(|call| {
                call.returned.is_none() && !self.steps.is_read_only(call.op) && !is_used(call)
            });
            let calls = [&early[..], &late].concat();
            if let Explored::DeadEnd(..) = self.steps.search(&starts, &calls, WIDTH_FIRST, budget)? {
                (self.starts, self.calls) = (starts, calls);
                return Ok(count - early.len());
            }
            kept += kept / 2;
        }
        Ok(0)
    }

    /// Removes needless reads. Returns the other calls, without the open writes that no answer needs.
    fn needed_calls(&mut self, budget: &Budget) -> Result<Calls, Failure> {
        let mut others = self.calls.clone();
        others.retain(|call| call.id != self.culprit.id);
        let read_only = others.iter().filter(|call| self.steps.is_read_only(call.op));
        let reads = read_only.map(|call| call.id).collect::<Vec<_>>();
        self.calls = self.without(self.calls.clone(), &reads, false, budget)?;
        let open: Vec<OpId> =
            others.iter().filter(|call| call.returned.is_none()).map(|call| call.id).collect();

        let others = self.calls.iter().filter(|call| call.id != self.culprit.id).cloned().collect();
        let mut needed = self.without(others, &open, true, budget)?;
        needed.push(self.culprit.clone());
        Ok(needed)
    }

    /// Removes as many of the sorted `ids` as it can without changing whether there is an order.
    fn without(
        &mut self,
        calls: Calls,
        ids: &[OpId],
        has_order: bool,
        budget: &Budget,
    ) -> Result<Calls, Failure> {
        if ids.is_empty() || budget.go_on().is_err() {
            return Ok(calls);
        }
        let fewer: Calls =
            calls.iter().filter(|call| ids.binary_search(&call.id).is_err()).cloned().collect();
        if self.has_order(&fewer, budget)? == Some(has_order) {
            return Ok(fewer);
        }
        if ids.len() == 1 {
            return Ok(calls);
        }
        let (first, second) = ids.split_at(ids.len() / 2);
        let calls = self.without(calls, first, has_order, budget)?;
        self.without(calls, second, has_order, budget)
    }
}
