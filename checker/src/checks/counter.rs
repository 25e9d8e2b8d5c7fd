//! A counter that is read while additions are in flight. A read must return the sum of all additions that had certainly
//! happened, plus some of those that were in flight. (`jepsen.checker/counter` only requires a sum between the minimum
//! and the maximum.) This is weaker than a linearizable counter, whose reads must also agree with each other.

use std::collections::BTreeMap;
use std::sync::Arc;

use rustc_hash::FxHashSet;

use super::context::{Context, ResultBuilder, conclude, not_observed};
use super::losses::{Losses, doubt};
use crate::budget::Stop;
use crate::decode::Decoded;
use crate::history::codes::whole;
use crate::history::lint::{Problem, ProblemKind};
use crate::linearizability::Call;
use crate::render::who;
use crate::sort::SharedSort;
use crate::spec::counter::Addition;
use crate::verdict::{AnomalyKind, CheckResult, Progress, Verdict};
use crate::witness::aside;

/// Maximum number of sums examined for one read. Beyond that, only the minimum and the maximum are checked, which is
/// too little for the last read.
const SUMS_MAX: usize = 50_000;
/// Maximum range of sums for which there is a bit for each.
const BITS_MAX: usize = 1 << 16;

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
    let first = i128::from(first(context)?);
    let reads = reads(&decoded.calls);
    builder.count("adds", decoded.calls.iter().filter(|call| is_add(call)).count());
    builder.count("reads", reads.iter().filter(|read| !is_add(read.call)).count());
    let wrong = |first: i128| -> Result<Vec<&Read<'_>>, Stop> {
        let mut wrong = Vec::new();
        for read in &reads {
            context.budget.go_on()?;
            if read.is_explained(first) == Some(false) {
                wrong.push(read);
            }
        }
        Ok(wrong)
    };
    let out_of_budget = |stop| {
        let progress = Progress { part: String::new(), done: 0, of: reads.len() as u64 };
        Verdict::unknown(context.budget.why(stop, progress))
    };
    let unexplained = match wrong(first) {
        Ok(unexplained) => unexplained,
        Err(stop) => return Ok(builder.end("sums", out_of_budget(stop))),
    };
    let start = start(context, &reads).filter(|_| !unexplained.is_empty());
    if let Some(start) = start.filter(|start| wrong(*start).is_ok_and(|wrong| wrong.is_empty())) {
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
    let mut last: BTreeMap<&str, &Read<'_>> = BTreeMap::new();
    reads.iter().for_each(|read| _ = last.insert(&read.call.op.key, read));
    let is_empty = !last.is_empty() && last.values().all(|read| read.found == first && read.done != 0);
    let what = "whether additions were kept: the counter ends at its initial value, and only unanswered additions explain that";
    let mut verdict = if is_empty { doubt(context, verdict, what.to_owned()) } else { verdict };
    if last.values().any(|read| read.is_explained(first).is_none()) {
        verdict = verdict.merge(out_of_budget(Stop::Ambiguous));
    }
    Ok(losses(&decoded.calls, last.into_values(), first).add_to(context, builder.end("sums", verdict)))
}

/// Compares the last read of each counter with its possible range. The width of that range is excused.
fn losses<'a>(calls: &[Call<Addition>], last: impl Iterator<Item = &'a Read<'a>>, first: i128) -> Losses {
    let sum = |sum: u64, amount: i128| sum.saturating_add(u64::try_from(amount.max(0)).unwrap_or(u64::MAX));
    let acknowledged =
        calls.iter().filter(|call| call.returned.is_some()).map(|call| i128::from(call.op.amount));
    let decreases = calls.iter().any(|call| call.op.amount < 0);
    let mut losses = Losses { acknowledged: acknowledged.map(i128::abs).fold(0, sum), ..Losses::default() };
    for read in last {
        let (least, most) = read.bounds(first);
        let above = if decreases { read.found - most } else { 0 };
        losses.lost = sum(losses.lost, (least - read.found).max(above));
        losses.excused = sum(losses.excused, most - least);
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
    events.shared_sort_by_key(|(at, returns, _)| (*at, *returns));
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
    fn is_explained(&self, first: i128) -> Option<bool> {
        let (least, most) = self.bounds(first);
        if !(least..=most).contains(&self.found) {
            return Some(false);
        }
        match usize::try_from(most - least) {
            Ok(range) if range <= BITS_MAX => Some(self.has_bit(least, most)),
            _ => self.has_sum(first),
        }
    }

    /// Examines all possible sums, for a small range of them.
    fn has_bit(&self, least: i128, most: i128) -> bool {
        // Choosing an amount below 0 is the same as not choosing its opposite, from the minimum on. If a selection gives a
        // sum, the others give the rest.
        let wanted = self.found.min(least + most - self.found) - least;
        let wanted = usize::try_from(wanted).expect("the range is small, and contains what was found");
        let mut sums = Sums::new(wanted + 1);
        for (amount, count) in self.may.iter().filter(|(amount, _)| **amount != 0) {
            // All numbers of times up to `count` are sums of these steps.
            let (mut left, mut step) = (*count, 1);
            while left > 0 {
                let times = step.min(left);
                let by = u64::try_from(amount.unsigned_abs() as u128 * u128::from(times)).unwrap_or(u64::MAX);
                sums.add(usize::try_from(by).unwrap_or(usize::MAX));
                (left, step) = (left - times, step * 2);
            }
        }
        sums.has(wanted)
    }

    /// Examines the sums of all selections, for few of them.
    fn has_sum(&self, first: i128) -> Option<bool> {
        let wanted = self.found - first - self.done;
        let mut amounts: Vec<(i128, i128)> =
            self.may.iter().map(|(amount, count)| (i128::from(*amount), i128::from(*count))).collect();
        amounts.retain(|(amount, _)| *amount != 0);
        // Leave the most frequent amount to the end, where a division tells how often it is needed.
        amounts.shared_sort_by_key(|(_, count)| *count);
        let Some((last, most_often)) = amounts.pop() else { return Some(wanted == 0) };
        let mut sums: FxHashSet<i128> = FxHashSet::from_iter([0]);
        for (amount, count) in amounts {
            let before: Vec<i128> = sums.iter().copied().collect();
            for times in 1..=count {
                sums.extend(before.iter().map(|sum| sum + times * amount));
                if sums.len() > SUMS_MAX {
                    return None;
                }
            }
        }
        Some(sums.iter().any(|sum| {
            let rest = wanted - sum;
            rest % last == 0 && (0..=most_often).contains(&(rest / last))
        }))
    }
}

/// The sums from 0 up to a maximum that a selection of amounts gives, as a bit for each.
struct Sums {
    words: Vec<u64>,
}

impl Sums {
    /// The sum of nothing, with room for this number of sums.
    fn new(bits: usize) -> Sums {
        let mut words = vec![0; bits.div_ceil(64)];
        words[0] = 1;
        Sums { words }
    }

    /// Adds an amount that may be part of each sum or not.
    fn add(&mut self, amount: usize) {
        let (by, shift) = (amount / 64, amount % 64);
        for at in (by..self.words.len()).rev() {
            let from = at - by;
            let carried = if shift > 0 && from > 0 { self.words[from - 1] >> (64 - shift) } else { 0 };
            self.words[at] |= self.words[from] << shift | carried;
        }
    }

    fn has(&self, sum: usize) -> bool {
        self.words[sum / 64] >> (sum % 64) & 1 == 1
    }
}
