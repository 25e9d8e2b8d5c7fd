//! Objectives for percentiles and the mean of the response time.

use super::decision::{Decision, Despite, Measurement, Outcome};
use super::sample::Sample;
use super::syntax::Period;
use crate::flaw::FlawKind;
use crate::interval::EVENT;
use crate::times::Times;
use crate::watchers::LAST_EVENTS_LIMIT;

/// The bounds of one figure, in ms.
struct Figure {
    name: String,
    measured: f64,
    /// The least value that a punctual generator would have measured.
    without_lag: f64,
    /// The least value without the wait in an adapter's pipe, if requests have waited there.
    without_queue: Option<f64>,
    /// Whether the operations without an answer could take it to the limit.
    is_open: bool,
}

/// With fewer operations, none lies beyond the percentile.
pub(crate) fn operations_needed(percent: f64) -> u64 {
    if percent < 100.0 { (100.0 / (100.0 - percent)).round() as u64 } else { 1 }
}

/// The nearest rank. The small term keeps 99.9 % of 1,000 at 999.
pub(super) fn rank(percent: f64, count: u64) -> u64 {
    (percent * count as f64 / 100.0 - 1e-6).ceil().max(1.0) as u64
}

pub(super) fn percentile(
    percent: f64,
    limit_ms: f64,
    sample: &Sample<'_>,
    measurement: Measurement<'_>,
) -> Decision {
    let Sample { unanswered, response, service, .. } = sample;
    let name = if percent < 100.0 { format!("p{percent}") } else { "maximum".to_owned() };
    let needed = operations_needed(percent);
    if sample.count < needed {
        let remarks = vec![format!("it needs {needed}, so raise --time-limit or the load")];
        return Decision {
            remarks,
            ..Decision::new(Outcome::Undecided, format!("the {name} response time is unknown"))
        };
    }
    let count = response.len();
    let at = rank(percent, count);
    // Leave out the operations with the greatest lag. The others have waited at most this long for the generator.
    let lag = &measurement.results.generator.lag;
    let lags = [
        (0.1, lag.p90_ms),
        (0.01, lag.p99_ms),
        (0.001, lag.p999_ms),
        (0.0001, lag.p9999_ms),
        (0.0, lag.max_ms),
    ];
    let without_lag = lags.map(|(share, lag_ms)| {
        response.at_ms(at.saturating_sub((share * lag.count as f64).ceil() as u64)) - lag_ms
    });
    let slow = response.count_from(limit_ms);
    let timed_out =
        response.count_from(deadline_ms(sample, measurement)).saturating_sub(slow).min(*unanswered);
    let most = count + sample.cut_short;
    let figure = Figure {
        name,
        measured: response.at_ms(at),
        without_lag: without_lag.into_iter().fold(service.at_ms(rank(percent, service.len())), f64::max),
        without_queue: inside(sample, measurement)
            .map(|times| times.at_ms((percent * times.len() as f64 / 100.0) as u64)),
        is_open: slow + timed_out + sample.cut_short > most - rank(percent, most),
    };
    let mut decision = decide(&figure, limit_ms, sample, measurement);
    if decision.outcome == Outcome::Missed
        && measurement.results.backlog_max > 1
        && service.at_ms(service.len()) < limit_ms
    {
        decision
            .remarks
            .push("none took so long once it was sent, so they waited for a connection".to_owned());
    }
    decision
}

pub(super) fn mean(limit_ms: f64, sample: &Sample<'_>, measurement: Measurement<'_>) -> Decision {
    let Sample { unanswered, response, service, .. } = sample;
    let measured = response.mean_ms();
    // All of the lag may have fallen on this sample.
    let lag = &measurement.results.generator.lag;
    let lag_ms = lag.mean_ms * lag.count as f64 / response.len() as f64;
    let figure = Figure {
        name: "mean".to_owned(),
        measured,
        without_lag: service.mean_ms().max(measured - lag_ms),
        without_queue: inside(sample, measurement).map(|times| times.mean_ms()),
        is_open: unanswered + sample.cut_short > 0,
    };
    decide(&figure, limit_ms, sample, measurement)
}

fn decide(figure: &Figure, limit_ms: f64, sample: &Sample<'_>, measurement: Measurement<'_>) -> Decision {
    let &Figure { ref name, measured, without_lag, without_queue, is_open } = figure;
    let most = if is_open { f64::INFINITY } else { measured };
    let outcome = Outcome::below(without_lag.min(measured), most, limit_ms);
    let is_bound = is_open
        && sample.unanswered + sample.cut_short > 0
        && (measured < limit_ms || measured >= deadline_ms(sample, measurement));
    let at_least = if is_bound { "at least " } else { "" };
    let mut decision =
        Decision::new(outcome, format!("the {name} response time was {at_least}{measured:.3} ms"));
    let mut remark = |text: String| decision.remarks.push(text);
    let refused = sample.quick_failures - sample.cut_short;
    if refused > 0 {
        remark(format!("{refused} of them failed sooner than the limit, and do not count"));
    }
    if sample.slow_failures > 0 {
        remark(format!("{} of them failed later than the limit, and count as slow", sample.slow_failures));
    }
    match outcome {
        Outcome::Undecided if measured >= limit_ms => remark(format!(
            "it may be {without_lag:.3} ms without the generator's lag, so free the machine, or lower the rate"
        )),
        Outcome::Undecided if is_of_events(sample) => {
            remark(format!("{} of them never came", sample.unanswered))
        }
        Outcome::Undecided if sample.cut_short > 0 => remark(format!(
            "{} of them ended early with an unknown outcome, so their time is unknown: if the adapter gave up, let it wait \
             longer than the limit",
            sample.cut_short
        )),
        Outcome::Undecided => remark(format!(
            "{} of them got no answer, so their time is unknown: limit a percentile, with a --deadline above the limit",
            sample.unanswered
        )),
        Outcome::Met => {
            if measurement.results.target_per_s.is_none() {
                remark("a closed loop sends nothing during a stall, so users at a steady --rate would wait longer".to_owned());
            }
        }
        Outcome::Missed => {
            if let Some(least) = without_queue.filter(|least| *least >= limit_ms) {
                remark(format!("without the wait for the adapter it was at least {least:.3} ms"));
                decision.despite = Despite::Queue;
            }
        }
    }
    decision
}

fn is_of_events(sample: &Sample<'_>) -> bool {
    sample.objective.has_kind(EVENT)
}

/// The least time with which an operation without an answer is recorded.
fn deadline_ms(sample: &Sample<'_>, measurement: Measurement<'_>) -> f64 {
    let deadline = if is_of_events(sample) { LAST_EVENTS_LIMIT } else { measurement.deadline };
    deadline.as_secs_f64() * 1000.0
}

/// The times inside the adapters. They are not known by period.
fn inside(sample: &Sample<'_>, measurement: Measurement<'_>) -> Option<Times> {
    let objective = sample.objective;
    if objective.period != Period::Whole && !measurement.results.faults.is_empty() {
        return None;
    }
    measurement.flaws.iter().find_map(|flaw| {
        let FlawKind::Queue(inside) = &flaw.kind else { return None };
        let of_kinds = inside.0.iter().filter(|(kind, _)| objective.has_kind(kind));
        Some(of_kinds.flat_map(|(_, times)| times.buckets()).collect())
    })
}
