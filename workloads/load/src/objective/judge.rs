//! Decides whether a benchmark has met its objectives.

use super::sample::{Counts, Sample};
use super::syntax::{Bound, Objective, Period};
use crate::files::visit_hlog;
use crate::summary::{BenchResults, Quantiles, is_about_lag, to_ms};
use serde::Serialize;
use std::io;
use std::path::Path;

/// A store that completes a smaller share of the due operations is not keeping up.
pub(crate) const DONE_MIN: f64 = 0.98;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Met,
    Undecided,
    Missed,
}

/// The outcome of one objective.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Judged {
    pub objective: String,
    pub outcome: Outcome,
    /// The measured figure, or why there is none.
    pub sentence: String,
    /// Whether the user has not written it.
    pub is_implied: bool,
}

type Decision = (Outcome, String);

/// Judges the objectives, and those that they imply: the store keeps up with the rate, and no operation fails without a limit for that.
pub(crate) fn judge(written: &[Objective], results: &BenchResults, hlog: &Path) -> io::Result<Vec<Judged>> {
    let implied = implied_errors(written, results);
    let mut samples: Vec<Sample<'_>> =
        written.iter().chain(&implied).map(|objective| Sample::new(objective, results)).collect();
    visit_hlog(hlog, |tag, start_s, times| {
        samples.iter_mut().for_each(|sample| sample.offer(tag, start_s, &times));
    })?;
    let mut all = Vec::new();
    let mut add = |objective: &str, decision, is_implied| {
        let (outcome, sentence) = despite_flaws(decision, results);
        all.push(Judged { objective: objective.to_owned(), outcome, sentence, is_implied });
    };
    for (at, (objective, sample)) in written.iter().chain(&implied).zip(&samples).enumerate() {
        add(&objective.text, decide(objective, sample, results), at >= written.len());
    }
    let has_own_rate = written.iter().any(|one| matches!(one.bound, Bound::Rate(_)) && one.kind.is_none());
    if let Some(rate) = results.target_per_s.filter(|rate| *rate > 0.0 && !has_own_rate) {
        add("the due rate", keeps_up(rate, results), true);
    }
    Ok(all)
}

fn implied_errors(written: &[Objective], results: &BenchResults) -> Vec<Objective> {
    let limited: Vec<Option<&String>> = written
        .iter()
        .filter(|one| matches!(one.bound, Bound::Errors(_)))
        .map(|one| one.kind.as_ref())
        .collect();
    let none_fails = |kind: Option<&String>| Objective {
        bound: Bound::Errors(0.0),
        kind: kind.cloned(),
        period: Period::Whole,
        text: format!("errors{}<=0", kind.map(|kind| format!("{{{kind}}}")).unwrap_or_default()),
    };
    if limited.is_empty() {
        return vec![none_fails(None)];
    }
    let failing = results.ops.iter().filter(|(_, op)| op.failed > 0).map(|(name, _)| Some(name));
    failing.filter(|kind| !limited.contains(kind) && !limited.contains(&None)).map(none_fails).collect()
}

/// The figures of an incomplete or flawed measurement decide nothing. The generator's lag is dealt with for each figure.
fn despite_flaws(decision: Decision, results: &BenchResults) -> Decision {
    let (_, figure) = &decision;
    if results.partial {
        (Outcome::Undecided, "the run was interrupted".to_owned())
    } else if results.all.ok == 0 && results.all.failed > 0 {
        (Outcome::Missed, format!("none of {} operations succeeded", results.all.failed))
    } else if results.invalid.iter().all(|flaw| is_about_lag(flaw)) {
        decision
    } else {
        (Outcome::Undecided, format!("{figure}, but the measurement is invalid"))
    }
}

fn decide(objective: &Objective, sample: &Sample<'_>, results: &BenchResults) -> Decision {
    if let Some(kind) = objective.kind.as_ref().filter(|kind| !results.ops.contains_key(*kind)) {
        let names: Vec<&str> = results.ops.keys().map(String::as_str).collect();
        return (Outcome::Undecided, format!("the load has no `{kind}`, only {}", names.join(", ")));
    }
    let Counts { ok, failed, ok_in_time, measured_s, silence_s } = sample.counts();
    let outcome = |is_met| if is_met { Outcome::Met } else { Outcome::Missed };
    let lag = &results.generator.lag;
    match objective.bound {
        _ if measured_s == 0.0 => {
            (Outcome::Undecided, "the run had no such time; raise --time-limit".to_owned())
        }
        Bound::Rate(least) => {
            let per_s = ok_in_time as f64 / measured_s;
            (outcome(per_s >= least), format!("{per_s:.1} operations succeeded per second"))
        }
        Bound::Outage(limit_ms) => {
            let [least_ms, most_ms] = silence_s.map(|seconds| (seconds * 1000.0).round());
            let sentence =
                format!("the longest time without a success was between {least_ms} and {most_ms} ms");
            (between(least_ms, most_ms, limit_ms), sentence)
        }
        _ if ok + failed == 0 => (Outcome::Undecided, "no such operation ended".to_owned()),
        _ if ok == 0 && objective.period == Period::Whole => {
            (Outcome::Missed, format!("none of {failed} operations succeeded"))
        }
        Bound::Errors(most) => {
            let share = failed as f64 / (ok + failed) as f64;
            let percent = |share: f64| (share * 1e6).round() / 1e4;
            let mut sentence =
                format!("{} % of the operations failed ({failed} of {})", percent(share), ok + failed);
            if most > 0.0 && !objective.text.ends_with('%') {
                sentence += &format!("; without `%`, the limit means {} %", percent(most));
            }
            (outcome(share <= most), sentence)
        }
        Bound::Mean(limit_ms) => {
            let [response_ms, service_ms] =
                [&sample.response, &sample.service].map(|times| times.mean() / 1e6);
            // All of the lag may have fallen on this sample.
            let lag_ms = lag.mean_ms * lag.count as f64 / sample.response.len() as f64;
            response_time("mean", service_ms.max(response_ms - lag_ms), response_ms, limit_ms)
        }
        Bound::Percentile(percent, limit_ms) => percentile(percent, limit_ms, sample, lag),
    }
}

fn percentile(percent: f64, limit_ms: f64, sample: &Sample<'_>, lag: &Quantiles) -> Decision {
    let count = sample.response.len();
    let name = if percent < 100.0 { format!("p{percent}") } else { "maximum".to_owned() };
    // With fewer, no operation lies beyond the percentile.
    let needed = if percent < 100.0 { (100.0 / (100.0 - percent)).round() as u64 } else { 1 };
    if count < needed {
        let sentence = format!(
            "{name} needs {needed} operations, and there were {count}; raise --time-limit or the load"
        );
        return (Outcome::Undecided, sentence);
    }
    let response_ms = |quantile: f64| to_ms(sample.response.value_at_quantile(quantile));
    // Leave out the operations with the greatest lag. The others have waited at most this long for the generator.
    let lags = [
        (0.1, lag.p90_ms),
        (0.01, lag.p99_ms),
        (0.001, lag.p999_ms),
        (0.0001, lag.p9999_ms),
        (0.0, lag.max_ms),
    ];
    let without_lag = lags.into_iter().filter_map(|(share, lag_ms)| {
        let quantile = percent / 100.0 - share * lag.count as f64 / count as f64;
        (quantile > 0.0).then(|| response_ms(quantile) - lag_ms)
    });
    let least_ms = without_lag.fold(to_ms(sample.service.value_at_percentile(percent)), f64::max);
    response_time(&name, least_ms, response_ms(percent / 100.0), limit_ms)
}

/// `least_ms` is the least time that a punctual generator would have measured.
fn response_time(name: &str, least_ms: f64, measured_ms: f64, limit_ms: f64) -> Decision {
    let outcome = between(least_ms.min(measured_ms), measured_ms, limit_ms);
    let mut sentence = format!("the {name} response time was {measured_ms:.3} ms");
    if outcome == Outcome::Undecided {
        sentence += &format!(
            ", but may be {least_ms:.3} ms without the generator's lag; free the machine, or lower the rate"
        );
    }
    (outcome, sentence)
}

fn between(least: f64, most: f64, limit: f64) -> Outcome {
    if most < limit {
        Outcome::Met
    } else if least < limit {
        Outcome::Undecided
    } else {
        Outcome::Missed
    }
}

/// Whether an open loop has ended enough operations within its time.
fn keeps_up(rate: f64, results: &BenchResults) -> Decision {
    // Each due operation has a lag, so this count is exact for random arrivals too.
    let lag = &results.generator.lag;
    let ended: u64 = results.rows.iter().filter(|row| !row.outside).map(|row| row.ok + row.failed).sum();
    let medians_ms = results.rows.iter().filter(|row| row.ok > 0).map(|row| row.response.p50_ms);
    let median_ms = medians_ms.reduce(f64::min).unwrap_or_default();
    let suffices = |delay_ms: f64| {
        // Even a store without a queue has operations in flight at the end.
        let in_flight = rate * delay_ms / 1000.0;
        ended as f64 + in_flight + 3.0 * in_flight.sqrt() + 1.0 >= lag.count as f64 * DONE_MIN
    };
    let sentence = format!("the store served {:.0}/s of the {rate:.0}/s that were due", results.per_s);
    if suffices(median_ms) {
        (Outcome::Met, sentence)
    } else if suffices(median_ms + lag.max_ms) {
        (Outcome::Undecided, format!("{sentence}, but the generator was up to {:.0} ms late", lag.max_ms))
    } else {
        (Outcome::Missed, sentence)
    }
}
