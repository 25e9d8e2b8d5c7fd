//! The outcome of an objective, calculated from the single operations of a simulated store.

use super::store::{END, EVERY, NEVER, Operation, ROW, Store, WARMUP};
use crate::interval::EVENT;
use crate::objective::Outcome::{self, Met, Missed, Undecided};
use crate::objective::{Bound, Objective, Period};
use std::ops::RangeInclusive;

/// Within this time around a fault and its recovery, an operation may count for either period.
const BORDER: u64 = 3 * ROW;

/// The outcomes that the judge may give. There are several only if the generator was late, or for operations and silences at the
/// borders of rows.
pub(super) fn outcomes(store: &Store, objective: &Objective) -> RangeInclusive<Outcome> {
    let is_of_kind =
        |one: &&Operation| objective.kind.as_ref().map_or(one.kind != EVENT, |kind| kind == one.kind);
    let measured = || store.operations.iter().filter(|one| one.end() >= WARMUP);
    if !measured().any(|one| one.kind != EVENT && one.is_ok()) {
        return Missed..=Missed;
    }
    let ended: Vec<Operation> = measured().filter(is_of_kind).copied().collect();
    let all: Vec<Operation> = ended.iter().filter(|one| one.due >= WARMUP).copied().collect();
    let has_lag = store.operations.iter().any(|one| one.lag > 0);
    let is_bad = |one: &Operation| match objective.bound {
        Bound::Percentile(_, limit) | Bound::Mean(limit) => !one.is_answered() || one.takes as f64 >= limit,
        _ => !one.is_ok(),
    };
    let range = match (objective.bound, objective.period) {
        _ if all.is_empty() => Undecided..=Undecided,
        (Bound::Rate(least), _) => rate(&ended, least, objective.kind.is_some()),
        (Bound::Outage(limit), _) => {
            // A watcher waits for the event of a failed put too.
            let is_awaited = |one: &&Operation| {
                is_of_kind(one)
                    || objective.kind.as_deref() == Some(EVENT) && one.kind == "put" && !one.is_ok()
            };
            outage(&measured().filter(is_awaited).copied().collect::<Vec<_>>(), limit)
        }
        (bound, Period::Whole) => of_operations(&all, bound)..=of_operations(&all, bound),
        (bound, period) => {
            let with = |wanted: &dyn Fn(&Operation) -> bool| -> Vec<Operation> {
                let belongs =
                    |one: &&Operation| period_of(store, one).map_or_else(|| wanted(one), |own| own == period);
                all.iter().filter(belongs).copied().collect()
            };
            // Without these, the sample may be too small or have no success.
            let sure = with(&|_| false);
            if sure.len() < 100 && of_operations(&sure, bound) == Undecided
                || !sure.iter().any(Operation::is_ok)
            {
                return Met..=Missed;
            }
            of_operations(&with(&|one| !is_bad(one)), bound)..=of_operations(&with(&is_bad), bound)
        }
    };
    match (has_lag, objective.bound) {
        (false, _) | (_, Bound::Errors(_)) => range,
        // The lag may turn any outcome into a doubt, but into no other decision.
        (true, _) => (*range.start()).min(Undecided)..=(*range.end()).max(Undecided),
    }
}

/// `None` at a border, and while the recovery of a store depends on chance.
fn period_of(store: &Store, one: &Operation) -> Option<Period> {
    let faults = || store.troubles.iter().filter_map(|trouble| Some((trouble.fault?, trouble)));
    let row = one.end() / ROW * ROW;
    if faults().any(|([start, end], _)| one.end() >= start && row <= end) {
        return Some(Period::DuringFaults);
    }
    let is_apart = faults().all(|([start, _], trouble)| {
        let horizon =
            faults().map(|([other, _], _)| other).filter(|other| *other > start).fold(END, u64::min);
        let has_recovered = store.is_sound
            && faults().all(|([other, _], earlier)| other > start || earlier.until + 2000 < horizon);
        // A row does not tell which of its operations have failed.
        let mut neighbours = store.operations.iter().filter(|other| other.end() / ROW * ROW == row);
        one.end() + BORDER < start
            || has_recovered && neighbours.all(|other| other.due > trouble.until + BORDER)
    });
    is_apart.then_some(Period::OutsideFaults)
}

/// Leaves out the generator's lag.
fn of_operations(all: &[Operation], bound: Bound) -> Outcome {
    let failed = all.iter().filter(|one| !one.is_ok()).count();
    let figure = |time: fn(&Operation) -> u64| {
        let counts = |one: &&Operation| match bound {
            Bound::Percentile(_, limit) | Bound::Mean(limit) if one.is_refused && one.is_answered() => {
                one.takes as f64 >= limit
            }
            _ => true,
        };
        let mut times: Vec<u64> = all.iter().filter(counts).map(time).collect();
        times.sort_unstable();
        match bound {
            Bound::Percentile(percent, _) => {
                let enough = |count: &usize| *count as f64 * 100.0 >= percent * times.len() as f64;
                times[(1..).find(enough).expect("all are enough") - 1] as f64
            }
            _ => times.iter().map(|time| *time as f64).sum::<f64>() / times.len() as f64,
        }
    };
    match bound {
        _ if all.is_empty() => Undecided,
        _ if failed == all.len() => Missed,
        Bound::Errors(most) if most >= 1.0 => Undecided,
        Bound::Errors(most) if failed as f64 / all.len() as f64 > most => Missed,
        Bound::Errors(_) => Met,
        Bound::Percentile(percent, _) if percent < 100.0 && all.len() as f64 * (100.0 - percent) < 100.0 => {
            Undecided
        }
        Bound::Percentile(_, limit) | Bound::Mean(limit) if figure(Operation::service) >= limit => Missed,
        Bound::Percentile(_, limit) | Bound::Mean(limit) => {
            if figure(|one| if one.is_answered() { one.takes } else { NEVER }) < limit {
                Met
            } else {
                Undecided
            }
        }
        Bound::Rate(_) | Bound::Outage(_) => unreachable!("these depend on when the operations end"),
    }
}

fn rate(all: &[Operation], least: f64, has_kind: bool) -> RangeInclusive<Outcome> {
    let per_s = |count: usize| count as f64 * 1000.0 / (END - WARMUP) as f64;
    let due_per_s = if has_kind {
        per_s(all.iter().filter(|one| one.due >= WARMUP).count())
    } else {
        1000.0 / EVERY as f64
    };
    let successes = || all.iter().filter(|one| one.is_ok());
    let in_time = successes().filter(|one| one.end() < END).count();
    let outcome = match per_s(in_time.min(successes().filter(|one| one.due >= WARMUP).count())) {
        served if served >= least => Met,
        _ if due_per_s < least => Undecided,
        _ => Missed,
    };
    outcome..=outcome
}

fn outage(all: &[Operation], limit: f64) -> RangeInclusive<Outcome> {
    let mut successes: Vec<u64> = all.iter().filter(|one| one.is_ok()).map(Operation::end).collect();
    successes.extend([WARMUP, NEVER]);
    successes.sort_unstable();
    let silences = || successes.windows(2).filter(|pair| pair[0] < END);
    let seen = silences().map(|pair| pair[1].min(END) - pair[0]).max().unwrap_or(0) as f64;
    let last = silences().next_back().expect("the warm-up ends before the load");
    let is_open = (END - last[0]) as f64 >= limit / 10.0;
    let slack = 2.0 * ROW as f64;
    // A silence need not count while nothing of this kind is asked for.
    let is_served_in_time = |one: &Operation| {
        let asked = one.due.max(WARMUP);
        let next = successes[successes.partition_point(|success| *success < one.end())];
        ((next - asked) as f64) < limit
    };
    let by_silence = match () {
        () if limit > (END - WARMUP) as f64 => return Undecided..=Undecided,
        () if seen >= limit + slack => Missed..=Missed,
        () if seen >= limit => Undecided..=Missed,
        () if last[1] == NEVER && (END - last[0]) as f64 >= limit / 10.0 + slack => Undecided..=Undecided,
        () if seen + slack >= limit || is_open => Met..=Undecided,
        () => Met..=Met,
    };
    if all.iter().all(is_served_in_time) { Met..=*by_silence.end() } else { by_silence }
}
