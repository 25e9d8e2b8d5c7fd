//! A counter that is read while additions are in flight. A read must return the sum of all additions that had certainly
//! happened, plus some of those that were in flight. (`jepsen.checker/counter` only requires a sum between the minimum
//! and the maximum.) This is weaker than a linearizable counter, whose reads must also agree with each other.

pub(super) mod blindness;
pub(super) mod rounding;
mod subset_sum;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::context::{Context, ResultBuilder, conclude, not_observed};
use super::losses::{Holders, Losses, calm_from, is_recent};
use crate::budget::Stop;
use crate::decode::Decoded;
use crate::gap::Gap;
use crate::history::codes::whole;
use crate::history::lint::{Problem, ProblemKind};
use crate::linearizability::Call;
use crate::render::who;
use crate::spec::counter::Addition;
use crate::verdict::{AnomalyKind, CheckResult, Progress, Verdict};
use crate::witness::aside;
use subset_sum::Effort;

/// The largest amount that Assay's loads add.
const AMOUNT_MAX: u64 = 1_000_000;

/// For each amount, how often it may have been added.
type Amounts = BTreeMap<i64, u64>;

/// A read, or an addition that returned a total, with the additions that can explain it.
struct Read<'a> {
    call: &'a Call<Addition>,
    /// The total before the call's own addition.
    found: i128,
    /// The sum of all additions that had certainly happened.
    done: i128,
    may: Amounts,
}

pub(super) fn check(context: Context<'_>, decoded: &Decoded<Addition>) -> Result<CheckResult, Vec<Problem>> {
    let mut builder = ResultBuilder::new("counter");
    let initial = first(context)?;
    let first = i128::from(initial);
    let reads = reads(&decoded.calls);
    builder.count("adds", decoded.calls.iter().filter(|call| is_add(call)).count());
    builder.count("reads", reads.iter().filter(|read| !is_add(read.call)).count());
    let mut last: BTreeMap<&str, &Read<'_>> = BTreeMap::new();
    reads.iter().for_each(|read| _ = last.insert(&read.call.op.key, read));
    let is_last = |read: &Read<'_>| last[&*read.call.op.key].call.id == read.call.id;
    // Returns the wrong reads, and those that were compared only with their bounds.
    let compare = |first: i128| -> Result<[Vec<&Read<'_>>; 2], Stop> {
        let mut wrong = Vec::new();
        let mut bounded = Vec::new();
        for read in &reads {
            context.budget.go_on()?;
            match read.is_explained(first, if is_last(read) { Effort::THOROUGH } else { Effort::QUICK }) {
                Some(true) => {}
                Some(false) => wrong.push(read),
                None => bounded.push(read),
            }
        }
        Ok([wrong, bounded])
    };
    let out_of_budget = |stop| {
        let progress = Progress { part: String::new(), done: 0, of: reads.len() as u64 };
        Verdict::unknown(context.budget.why(stop, progress))
    };
    let [unexplained, bounded] = match compare(first) {
        Ok(compared) => compared,
        Err(stop) => return Ok(builder.end("sums", out_of_budget(stop))),
    };
    let start = start(context, &reads).filter(|_| !unexplained.is_empty());
    if let Some(start) = start.filter(|start| compare(*start).is_ok_and(|[wrong, _]| wrong.is_empty())) {
        let what = format!(
            "the initial value of the counter: every read is right if it was {start}, and some are wrong if it was 0; set it \
             with --initial {start}"
        );
        return Ok(builder.end("sums", not_observed(what)));
    }
    let verdict = conclude(&unexplained, |read| {
        let operation = context.operation(read.call.id);
        let amount = i128::from(read.call.op.amount);
        let (least, most) = read.bounds(first);
        let sums = match (least + amount, most + amount) {
            _ if (least..=most).contains(&read.found) => {
                "which is no sum of what had been added and any of the additions that were open".to_owned()
            }
            (only, same) if only == same => format!("where it had to be {only}"),
            (least, most) => format!("where it had to be from {least} to {most}"),
        };
        let aside = aside(context.history, operation);
        let got = if is_add(read.call) { "was answered the total" } else { "read" };
        let sentence =
            format!("wrong total: {} {got} {}{aside}, {sums}", who(operation), read.found + amount);
        context.anomaly(AnomalyKind::WrongTotal, sentence, &[read.call.id])
    });
    let is_empty = !last.is_empty() && last.values().all(|read| read.found == first && read.done != 0);
    let what = "whether additions were kept: the counter ends at its initial value, and only unanswered additions explain that";
    let mut verdict = if is_empty { verdict.merge(not_observed(what)) } else { verdict };
    if verdict.is_valid() && bounded.iter().any(|read| is_last(read)) {
        verdict = out_of_budget(Stop::Ambiguous);
    } else if verdict.is_valid() {
        verdict = blindness::verdict(&decoded.calls, initial);
    }
    let losses = losses(context, &decoded.calls, &reads, last.into_values(), first);
    let is_excused = losses.excused > 0;
    let mut result = losses.add_to(builder.end("sums", verdict));
    if is_excused {
        let largest = decoded.calls.iter().map(|call| call.op.amount.unsigned_abs()).max();
        result.counts.insert("largest addition", largest.unwrap_or(0));
    }
    Gap::BOUNDED_READS.add_to(&mut result, bounded.len());
    Ok(result)
}

/// Compares the `last` read of each counter with its possible range, and so the final reads of the other nodes. The width of that
/// range is excused.
fn losses<'a>(
    context: Context<'_>,
    calls: &[Call<Addition>],
    reads: &[Read<'_>],
    last: impl Iterator<Item = &'a Read<'a>>,
    first: i128,
) -> Losses {
    let sum = |sum: u64, amount: i128| sum.saturating_add(u64::try_from(amount.max(0)).unwrap_or(u64::MAX));
    let acknowledged = || calls.iter().filter(|call| call.returned.is_some());
    let size = |call: &Call<Addition>| i128::from(call.op.amount).abs();
    let decreases = calls.iter().any(|call| call.op.amount < 0);
    let distance = |read: &Read<'_>| {
        let (least, most) = read.bounds(first);
        sum(0, (least - read.found).max(if decreases { read.found - most } else { 0 }))
    };
    let mut losses = Losses { acknowledged: acknowledged().map(size).fold(0, sum), ..Losses::default() };
    let mut finals: BTreeMap<&str, BTreeMap<Option<&str>, &Read<'_>>> = BTreeMap::new();
    for read in reads {
        let operation = context.operation(read.call.id);
        if context.history.is_final(operation) {
            finals.entry(&read.call.op.key).or_default().insert(operation.node.as_deref(), read);
        }
    }
    let holders = Holders::of(context);
    let calm_from = calm_from(context);
    let mut calm_calls: BTreeMap<&str, Vec<&Call<Addition>>> = BTreeMap::new();
    for call in acknowledged().filter(|call| context.operation(call.id).invoked.i >= calm_from) {
        calm_calls.entry(&call.op.key).or_default().push(call);
    }
    for last in last {
        let (least, most) = last.bounds(first);
        losses.excused = sum(losses.excused, most - least);
        let ending = context.operation(last.call.id);
        let mut of_nodes = finals.remove(&*last.call.op.key).unwrap_or_default();
        of_nodes.insert(ending.node.as_deref(), last);
        let operations: Vec<_> = of_nodes.values().map(|read| context.operation(read.call.id)).collect();
        let mut common = of_nodes.values().map(|read| distance(read)).min().unwrap_or(0);
        let of_key = calm_calls.remove(&*last.call.op.key).unwrap_or_default().into_iter();
        let perhaps_late = of_key.filter(|call| is_recent(context.operation(call.id), ending));
        if common > 0 && common <= perhaps_late.map(size).fold(0, sum) {
            losses.perhaps_late = losses.perhaps_late.saturating_add(common);
        } else if holders.are_asked_by(&operations) {
            losses.lost = losses.lost.saturating_add(common);
        } else {
            common = 0;
        }
        for (read, operation) in of_nodes.values().zip(operations) {
            losses.add_lacking(operation, distance(read) - common);
        }
    }
    losses
}

/// Returns the initial value of counters, 0 by default.
pub(super) fn first(context: Context<'_>) -> Result<i64, Vec<Problem>> {
    let Some(initial) = context.history.initial() else { return Ok(0) };
    whole(initial).ok_or_else(|| {
        let kind =
            ProblemKind::WrongInitial { value: initial.to_string(), wanted: "a whole number".to_owned() };
        vec![Problem { line: None, kind }]
    })
}

/// Infers the initial value from a read before all additions; `None` if the history tells the value, or has no such
/// read.
fn start(context: Context<'_>, reads: &[Read<'_>]) -> Option<i128> {
    let known = context.history.is_start_known();
    reads.iter().find(|read| read.done == 0 && read.may.is_empty()).filter(|_| !known).map(|read| read.found)
}

fn is_add(call: &Call<Addition>) -> bool {
    call.op.amount != 0
}

#[derive(Default)]
struct Counter<'a> {
    done: i128,
    open: Amounts,
    reading: Vec<Read<'a>>,
}

/// Returns all reads with a response, in order of the responses.
fn reads(calls: &[Call<Addition>]) -> Vec<Read<'_>> {
    let mut events: Vec<(u64, bool, &Call<Addition>)> = Vec::new();
    for call in calls {
        events.push((call.invoked, false, call));
        events.extend(call.returned.map(|returned| (returned, true, call)));
    }
    events.sort_by_key(|(at, returns, _)| (*at, *returns));
    let mut counters: BTreeMap<&Arc<str>, Counter<'_>> = BTreeMap::new();
    let mut reads = Vec::new();
    for (_, returns, call) in events {
        let counter = counters.entry(&call.op.key).or_default();
        let Addition { amount, total, .. } = call.op;
        if !returns {
            let found = total.filter(|_| call.returned.is_some());
            if amount != 0 {
                counter.reading.iter_mut().for_each(|read| *read.may.entry(amount).or_default() += 1);
            }
            if let Some(found) = found {
                let found = i128::from(found) - i128::from(amount);
                counter.reading.push(Read { call, found, done: counter.done, may: counter.open.clone() });
            }
            if amount != 0 {
                *counter.open.entry(amount).or_default() += 1;
            }
            continue;
        }
        let at = counter.reading.iter().position(|read| read.call.id == call.id);
        reads.extend(at.map(|at| counter.reading.swap_remove(at)));
        counter.done += i128::from(amount);
        if let Some(open) = counter.open.get_mut(&amount).filter(|open| **open > 1) {
            *open -= 1;
        } else {
            counter.open.remove(&amount);
        }
    }
    reads
}

impl Read<'_> {
    /// Returns the minimum and the maximum of the possible results.
    fn bounds(&self, first: i128) -> (i128, i128) {
        let (mut least, mut most) = (first + self.done, first + self.done);
        for (amount, count) in &self.may {
            let all = i128::from(*amount) * i128::from(*count);
            least += all.min(0);
            most += all.max(0);
        }
        (least, most)
    }

    /// Returns whether a selection of the in-flight additions explains the result; `None` if there are too many.
    fn is_explained(&self, first: i128, effort: Effort) -> Option<bool> {
        // From the minimum on, choosing an amount below 0 is the same as not choosing its opposite.
        let Ok(wanted) = u128::try_from(self.found - self.bounds(first).0) else { return Some(false) };
        subset_sum::exists(
            self.may.iter().map(|(amount, count)| (amount.unsigned_abs(), *count)),
            wanted,
            effort,
        )
    }
}
