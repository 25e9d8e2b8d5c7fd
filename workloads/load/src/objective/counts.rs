//! Objectives for errors, the rate and outages.

use super::decision::{Decision, Despite, Measurement, Outcome};
use super::sample::Sample;
use super::syntax::Period;
use crate::interval::EVENT;
use crate::summary::BenchResults;

/// A store that completes a smaller share of the due operations is not keeping up.
const DONE_MIN: f64 = 0.98;
/// A backlog of up to this share of the load may come from a short slowdown at its end.
const SLOW_END_SHARE: f64 = 0.1;
/// Outages are measured to this share of their limit.
const OUTAGE_RESOLUTION: f64 = 0.1;

pub(super) fn errors(most: f64, sample: &Sample<'_>, measurement: Measurement<'_>) -> Decision {
    let share = |failed: u64| failed as f64 / sample.count as f64;
    let percent = |share: f64| (share * 1e6).round() / 1e4;
    let figure = format!("{} % of the operations failed ({})", percent(share(sample.failed)), sample.failed);
    let is_refused = share(sample.failed - sample.unanswered) > most;
    let lag_ms = measurement.results.generator.lag.max_ms;
    let (outcome, remark) = if most >= 1.0 {
        (Outcome::Undecided, "no store can miss this limit: write a smaller one, such as 50%, or allow all errors during faults by limiting `outage` and `errors{outside-faults}`".to_owned())
    } else if share(sample.failed) > most
        && !is_refused
        && lag_ms >= measurement.deadline.as_secs_f64() * 1000.0
    {
        (
            Outcome::Undecided,
            format!("the generator was up to {lag_ms:.0} ms late, which can explain the timeouts"),
        )
    } else {
        let outcome = if share(sample.failed) <= most { Outcome::Met } else { Outcome::Missed };
        let is_fraction = most > 0.0 && !sample.objective.text.ends_with('%');
        (
            outcome,
            if is_fraction {
                format!("without `%`, the limit means {} %", percent(most))
            } else {
                String::new()
            },
        )
    };
    Decision {
        remarks: Some(remark).filter(|remark| !remark.is_empty()).into_iter().collect(),
        despite: if is_refused { Despite::Overhead } else { Despite::Lag },
        ..Decision::new(outcome, figure)
    }
}

pub(super) fn rate(least: f64, sample: &Sample<'_>, results: &BenchResults) -> Decision {
    let rows = sample.rows().filter(|(row, _)| !row.outside);
    let (ok, length_s) = rows.fold((0, 0.0), |(sum, length_s), (row, counts)| match counts {
        Some([ok, _]) => (sum + ok, length_s + row.length_s),
        None => (sum, length_s),
    });
    if length_s == 0.0 {
        return Decision::new(Outcome::Undecided, "the run had no such time; raise --time-limit");
    }
    let is_whole_open_loop = results.target_per_s.is_some() && sample.objective.period == Period::Whole;
    // The rows also have the backlog of the warm-up.
    let ok = if is_whole_open_loop { ok.min(sample.count - sample.failed) } else { ok };
    let per_s = ok as f64 / length_s;
    let mut decision = Decision::new(Outcome::Missed, format!("{per_s:.1} operations succeeded per second"));
    let due_per_s = match (results.target_per_s, sample.objective.period, &sample.objective.kind) {
        // Random arrivals may fall short of their rate.
        (Some(all), Period::Whole, None) => Some(all.min(sample.count as f64 / length_s)),
        (Some(_), Period::Whole, Some(_)) => Some(sample.count as f64 / length_s),
        _ => None,
    };
    let lag_ms = results.generator.lag.max_ms;
    let delayed = results.target_per_s.unwrap_or_default() * lag_ms / 1000.0;
    let successes_per_s = (sample.count - sample.failed) as f64 / length_s;
    let doubt = match due_per_s {
        _ if per_s >= least => return Decision { outcome: Outcome::Met, ..decision },
        Some(due) if due < least => format!("only {due:.1} were due per second, so raise --rate"),
        _ if (ok as f64 + delayed) / length_s >= least => {
            format!("the generator was up to {lag_ms:.0} ms late")
        }
        Some(due)
            if (per_s + due * unqueued_ms(results) / 1000.0 / length_s).min(successes_per_s) >= least =>
        {
            "those still in flight at the end would suffice, so raise --warmup or --time-limit".to_owned()
        }
        None if results.target_per_s.is_none()
            && sample.objective.period == Period::Whole
            && successes_per_s >= least =>
        {
            "those still in flight at the end would suffice, so raise --time-limit".to_owned()
        }
        _ => return decision,
    };
    decision.remarks.push(doubt);
    Decision { outcome: Outcome::Undecided, ..decision }
}

/// The response time of the store without a queue: the lowest median of any row.
fn unqueued_ms(results: &BenchResults) -> f64 {
    let medians_ms = results.rows.iter().filter(|row| row.ok > 0).map(|row| row.response.p50_ms);
    medians_ms.reduce(f64::min).unwrap_or_default()
}

/// A row does not tell when its successes came, so the length of a silence is known to two rows.
pub(super) fn outage(limit_ms: f64, sample: &Sample<'_>, results: &BenchResults) -> Decision {
    let mut silent_s = 0.0_f64;
    let mut least_s = 0.0_f64;
    let mut row_s = None;
    let mut end_s = 0.0;
    let mut longest_since_failure_s = 0.0_f64;
    let mut since_failure_s = None;
    for (row, counts) in sample.rows().filter(|(row, _)| !row.outside) {
        // A store that was asked nothing is not silent. The clients of a closed loop always wait, if only for a connection.
        let is_waiting =
            results.target_per_s.is_none() || silent_s > 0.0 || row.in_flight_max > 0 || row.backlog_max > 0;
        silent_s = match counts {
            Some([0, failed]) if is_waiting || failed > 0 => silent_s + row.length_s,
            Some(_) | None => 0.0,
        };
        // The failure may share its row with the success before the silence.
        let fails = counts.is_some_and(|[_, failed]| failed > 0);
        since_failure_s = match since_failure_s {
            Some(time_s) if silent_s > 0.0 => Some(time_s + row.length_s),
            Some(_) | None => fails.then_some(0.0),
        };
        longest_since_failure_s = longest_since_failure_s.max(since_failure_s.unwrap_or_default());
        least_s = least_s.max(silent_s);
        end_s = row.t_s + row.length_s;
        row_s = counts.map(|_| row.length_s).or(row_s);
    }
    let Some(row_s) = row_s else {
        return Decision::new(Outcome::Undecided, "the run had no such time; raise --time-limit");
    };
    let ms = |seconds: f64| (seconds * 1000.0).round();
    let mut longest_s = least_s;
    if silent_s > 0.0 && ms(silent_s) >= limit_ms * OUTAGE_RESOLUTION {
        // No request is sent after the load, so that time can only end the silence.
        let mut after = sample.rows().filter(|(row, _)| row.outside);
        let success = after.find(|(_, counts)| counts.is_some_and(|[ok, _]| ok > 0));
        longest_s = longest_s.max(success.map_or(f64::INFINITY, |(row, _)| silent_s + row.t_s - end_s));
    }
    let [least_ms, most_ms] = [ms(least_s), ms(longest_s + 2.0 * row_s)];
    let lag_ms = results.generator.lag.max_ms;
    let outcome = Outcome::below((least_ms - lag_ms).round(), most_ms, limit_ms);
    // The same figure as that of `BenchResults::outage_s`.
    let length = if longest_s > least_s {
        format!("at least {least_s:.2} s")
    } else if least_s > 0.0 {
        format!("{:.2} s, give or take {row_s} s", least_s + row_s)
    } else {
        format!("below {:.2} s", 2.0 * row_s)
    };
    let mut decision = Decision::new(outcome, format!("the longest time without a success was {length}"));
    // The rows do not tell which kind was waiting, and a rare one is mostly not asked for.
    let waited_ms = sample.response.at_ms(sample.count) + ms(longest_since_failure_s + 2.0 * row_s);
    // A watcher also waits while the writes fail, and its events do not show that.
    let hides_waits = sample.objective.kind.as_deref() == Some(EVENT) && results.all.failed > 0;
    if outcome != Outcome::Met
        && !hides_waits
        && (results.target_per_s.is_some() || results.faults.is_empty())
        && sample.unanswered + sample.left_out == 0
        && since_failure_s.is_none()
        && waited_ms < limit_ms
    {
        decision = Decision::new(
            Outcome::Met,
            format!("no client waited more than {waited_ms:.0} ms for a success"),
        );
    }
    let outcome = decision.outcome;
    if limit_ms > ms(results.measured_s) {
        decision.outcome = Outcome::Undecided;
        decision.remarks.push("the load is too short to miss this limit, so raise --time-limit".to_owned());
    } else if outcome == Outcome::Undecided && least_ms >= limit_ms {
        decision.remarks.push(format!("the generator was up to {lag_ms:.0} ms late"));
    } else if outcome == Outcome::Undecided && longest_s > least_s {
        decision.remarks.push("it lasted to the end of the load, so raise --time-limit".to_owned());
    } else if outcome == Outcome::Undecided {
        decision.remarks.push("that is too near to the limit to tell".to_owned());
    }
    decision
}

/// A closed loop sends little to a store that has stopped for good, so no share of its operations shows that.
pub(super) fn final_outage(patience_s: f64, results: &BenchResults) -> Option<Decision> {
    let silent = &results.rows[results.rows.iter().rposition(|row| row.ok > 0)? + 1..];
    let silent_s: f64 = silent.iter().filter(|row| !row.outside).map(|row| row.length_s).sum();
    if results.target_per_s.is_some()
        || silent_s <= results.measured_s * SLOW_END_SHARE
        || silent.iter().all(|row| row.failed == 0)
    {
        return None;
    }
    let figure = format!("no operation succeeded in the last {silent_s:.1} s of the load");
    Some(if silent_s >= patience_s {
        Decision::new(Outcome::Missed, figure)
    } else {
        Decision::new(Outcome::Undecided, format!("{figure}, so raise --time-limit"))
    })
}

/// Whether an open loop has ended enough operations within its time. `tolerated_ms` is a response time that the user allows.
pub(super) fn keeps_up(rate: f64, tolerated_ms: f64, results: &BenchResults) -> Decision {
    // Each due operation has a lag, so this count is exact for random arrivals too.
    let lag = &results.generator.lag;
    // The limit for errors judges the failures after the load.
    let after_warmup = results.rows.iter().skip_while(|row| row.outside);
    let ended: u64 = after_warmup.map(|row| row.failed + if row.outside { 0 } else { row.ok }).sum();
    let median_ms = unqueued_ms(results);
    let suffices = |delay_ms: f64| {
        // Even a store without a queue has operations in flight at the end.
        let in_flight = rate * delay_ms / 1000.0;
        ended as f64 + in_flight + 3.0 * in_flight.sqrt() + 1.0 >= lag.count as f64 * DONE_MIN
    };
    let figure = format!(
        "the store served {:.0}/s of the {rate:.0}/s that were due, and {} of {} operations succeeded only after the load",
        results.per_s,
        lag.count.saturating_sub(ended),
        lag.count
    );
    let remark =
        |outcome, text: &str| Decision { remarks: vec![text.to_owned()], ..Decision::new(outcome, &figure) };
    if suffices(median_ms) {
        Decision::new(Outcome::Met, &figure)
    } else if suffices(median_ms + lag.max_ms) {
        remark(Outcome::Undecided, &format!("the generator was up to {:.0} ms late", lag.max_ms))
    } else if suffices(tolerated_ms.min(results.measured_s * 1000.0 * SLOW_END_SHARE)) {
        remark(Outcome::Undecided, "the store may only have been slow at the end, so raise --time-limit")
    } else {
        remark(Outcome::Missed, "lower --rate, or allow less with a limit for `rate` in --require")
    }
}
