//! Finds the highest rate at which a service level objective (SLO) holds.
//!
//! The rate is doubled until the objective is violated. Then the interval is bisected until it is narrow, and the
//! result is confirmed by a longer run. A rate fails only after two violations in three attempts. Attempts in which the
//! generator itself was late are repeated a few times.

use super::summary::{BenchResults, LATE, Quantiles};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// The search ends when the upper limit is at most this factor above the lower one.
const NARROW: f64 = 1.02;
/// A store that completes a smaller share of the due operations is not keeping up.
const DONE_MIN: f64 = 0.98;
/// Maximum number of attempts per rate that are ignored because the generator was late.
const EXCUSED_MAX: u32 = 2;
/// Maximum numbers of doublings and of failed confirmations.
const DOUBLINGS_MAX: u32 = 24;
const CONFIRMATIONS_MAX: u32 = 6;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Bound {
    /// Response time at a quantile, in ms. Quantile 1 is the maximum.
    Quantile(f64, f64),
    /// Mean response time, in ms.
    Mean(f64),
    /// Share of failed operations.
    Errors(f64),
}

impl Bound {
    /// Describes the violation of this limit, if there is one. `lag` is not counted as response time.
    fn violation(self, probe: &Probe, lag: &Quantiles) -> Option<String> {
        let (name, limit_ms, time_ms): (_, _, fn(&Quantiles) -> f64) = match self {
            Bound::Errors(most) => {
                let [failed, allowed] = [probe.errors, most].map(|share| (share * 1e8).round() / 1e6);
                return (probe.errors > most)
                    .then(|| format!("{failed} % of the operations failed, and the limit is {allowed} %"));
            }
            Bound::Mean(ms) => ("mean", ms, |q| q.mean_ms),
            Bound::Quantile(0.5, ms) => ("p50", ms, |q| q.p50_ms),
            Bound::Quantile(0.9, ms) => ("p90", ms, |q| q.p90_ms),
            Bound::Quantile(0.99, ms) => ("p99", ms, |q| q.p99_ms),
            Bound::Quantile(0.999, ms) => ("p99.9", ms, |q| q.p999_ms),
            Bound::Quantile(0.9999, ms) => ("p99.99", ms, |q| q.p9999_ms),
            Bound::Quantile(_, ms) => ("maximum", ms, |q| q.max_ms),
        };
        let measured_ms = time_ms(&probe.response);
        (measured_ms - time_ms(lag) >= limit_ms).then(|| {
            format!("the {name} response time was {measured_ms:.3} ms, and the limit is {limit_ms} ms")
        })
    }
}

/// An objective. All its limits must hold.
#[derive(Clone, Debug, PartialEq)]
pub struct Slo {
    bounds: Vec<Bound>,
    text: String,
}

impl fmt::Display for Slo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl FromStr for Slo {
    type Err = String;

    /// Parses `p99<10ms,errors<0.1%`.
    fn from_str(text: &str) -> Result<Slo, String> {
        let mut bounds = Vec::new();
        for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
            let wrong = || {
                format!(
                    "`{part}` is no objective: write p50, p90, p99, p99.9, p99.99, max or mean, then `<` and a time such as \
                     10ms, or errors<0.1%"
                )
            };
            let (what, limit) = part.split_once('<').ok_or_else(wrong)?;
            let limit = limit.trim_start_matches('=');
            let bound = match what.trim() {
                "errors" => Bound::Errors(share(limit).ok_or_else(wrong)?),
                "mean" => Bound::Mean(time_ms(limit).ok_or_else(wrong)?),
                "max" => Bound::Quantile(1.0, time_ms(limit).ok_or_else(wrong)?),
                "p50" => Bound::Quantile(0.5, time_ms(limit).ok_or_else(wrong)?),
                "p90" => Bound::Quantile(0.9, time_ms(limit).ok_or_else(wrong)?),
                "p99" => Bound::Quantile(0.99, time_ms(limit).ok_or_else(wrong)?),
                "p99.9" => Bound::Quantile(0.999, time_ms(limit).ok_or_else(wrong)?),
                "p99.99" => Bound::Quantile(0.9999, time_ms(limit).ok_or_else(wrong)?),
                _ => return Err(wrong()),
            };
            bounds.push(bound);
        }
        if bounds.is_empty() {
            return Err("an objective has at least one bound, such as p99<10ms".to_owned());
        }
        Ok(Slo { bounds, text: text.to_owned() })
    }
}

fn time_ms(text: &str) -> Option<f64> {
    let text = text.trim();
    let mut units = [("us", 0.001), ("ms", 1.0), ("s", 1000.0)].into_iter();
    let (number, unit_ms) = units.find_map(|(unit, ms)| Some((text.strip_suffix(unit)?, ms)))?;
    let value: f64 = number.trim().parse().ok()?;
    (value > 0.0 && value < 1e9).then_some(value * unit_ms)
}

fn share(text: &str) -> Option<f64> {
    let text = text.trim();
    let (number, unit) = text.strip_suffix('%').map_or((text, 1.0), |number| (number, 0.01));
    number.trim().parse::<f64>().ok().map(|value| value * unit).filter(|share| (0.0..=1.0).contains(share))
}

/// Result of a run at one rate.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Probe {
    /// Due operations per second.
    pub rate: f64,
    /// Successful operations per second.
    pub per_s: f64,
    /// Share of failed operations.
    pub errors: f64,
    /// Response times.
    pub response: Quantiles,
    /// Whether the objective held.
    pub kept: bool,
    /// Why the run is invalid, for example because the generator was late; empty if it is valid.
    #[serde(default)]
    pub invalid: Vec<String>,
}

impl Probe {
    /// Extracts the result from a run at this rate.
    pub fn of(rate: f64, results: &BenchResults) -> Probe {
        let all = &results.all;
        let errors = all.failed as f64 / (all.ok + all.failed).max(1) as f64;
        let invalid = results.invalid.clone();
        Probe { rate, per_s: results.per_s, errors, response: all.response, kept: false, invalid }
    }
}

impl Slo {
    /// Whether the objective holds: all its limits hold, and the store keeps up with the rate.
    pub fn is_kept(&self, probe: &Probe) -> bool {
        let holds = |bound: &Bound| bound.violation(probe, &Quantiles::default()).is_none();
        // Errors that the objective allows are not counted as missing throughput.
        let allowed = if self.limits_errors() { probe.errors } else { 0.0 };
        let done = probe.per_s >= probe.rate * (1.0 - allowed) * DONE_MIN;
        done && probe.per_s > 0.0 && probe.response.count > 0 && self.bounds.iter().all(holds)
    }

    fn limits_errors(&self) -> bool {
        self.bounds.iter().any(|bound| matches!(bound, Bound::Errors(_)))
    }

    /// A sentence for each part of the objective that a benchmark has missed, its rate included. Without a limit for errors,
    /// no operation may fail.
    #[doc(hidden)]
    pub fn misses(&self, results: &BenchResults) -> Vec<String> {
        self.misses_beyond(results, &Quantiles::default())
    }

    /// Whether the objective is missed, and no flaw of the measurement can explain that.
    #[doc(hidden)]
    pub fn is_missed_by_store(&self, results: &BenchResults) -> bool {
        if results.all.ok == 0 {
            return !results.partial && results.all.failed > 0;
        }
        let lag = if results.invalid.is_empty() { Quantiles::default() } else { results.generator.lag };
        is_at_worst_late(results) && !self.misses_beyond(results, &lag).is_empty()
    }

    /// Whether the objective is met. A late generator cannot have helped, since its lag is part of the response times.
    #[doc(hidden)]
    pub fn is_met(&self, results: &BenchResults) -> bool {
        is_at_worst_late(results) && self.misses(results).is_empty()
    }

    fn misses_beyond(&self, results: &BenchResults, lag: &Quantiles) -> Vec<String> {
        if results.all.ok == 0 {
            return vec![format!("none of {} operations succeeded", results.all.failed)];
        }
        let probe = Probe::of(results.target_per_s.unwrap_or_default(), results);
        let bounds = self.bounds.iter().copied().chain((!self.limits_errors()).then_some(Bound::Errors(0.0)));
        let violations = bounds.filter_map(|bound| bound.violation(&probe, lag));
        missed_rate(results, lag).into_iter().chain(violations).collect()
    }
}

/// Whether a measurement is complete, and has no other flaw than a late generator.
fn is_at_worst_late(results: &BenchResults) -> bool {
    !results.partial && results.invalid.iter().all(|flaw| flaw.contains(LATE))
}

/// A sentence if an open loop has ended too few operations within its time.
fn missed_rate(results: &BenchResults, lag: &Quantiles) -> Option<String> {
    let rate = results.target_per_s?;
    // Each due operation has a lag, so this count is exact for random arrivals too.
    let due = results.generator.lag.count as f64;
    let ended: u64 = results.rows.iter().filter(|row| !row.outside).map(|row| row.ok + row.failed).sum();
    // Even a store without a queue has operations in flight at the end.
    let medians_ms = results.rows.iter().filter(|row| row.ok > 0).map(|row| row.response.p50_ms);
    let in_flight = rate * (medians_ms.reduce(f64::min)? + lag.max_ms) / 1000.0;
    let allowance = in_flight + 3.0 * in_flight.sqrt() + 1.0;
    (ended as f64 + allowance < due * DONE_MIN)
        .then(|| format!("the store served {:.0}/s of the {rate:.0}/s that were due", results.per_s))
}

/// Result of a search.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Found {
    /// Highest rate at which the objective held, also in a longer run; `None` if there is none.
    pub rate: Option<f64>,
    /// Lowest rate that violated the objective; `None` if there is none.
    pub broken_at: Option<f64>,
    /// All attempts, in order.
    pub probes: Vec<Probe>,
}

impl Found {
    /// Reasons why the server may not be the bottleneck: no valid attempt violated the objective at the failing rate.
    /// Empty if one did.
    pub fn doubts(&self) -> Vec<String> {
        let mut doubts = Vec::new();
        for probe in self.probes.iter().filter(|probe| Some(probe.rate) == self.broken_at) {
            match probe.invalid.first() {
                Some(reason) => doubts.push(format!("at {:.0}/s: {reason}", probe.rate)),
                None if probe.kept => {}
                None => return Vec::new(),
            }
        }
        doubts
    }
}

/// Searches upwards from `start`, to at most `rate_max` operations per second. `probe` runs a rate; its second argument
/// requests a longer run. It returns `None` to end the search.
pub fn search(
    slo: &Slo,
    start: f64,
    rate_max: f64,
    mut probe: impl FnMut(f64, bool) -> Option<Probe>,
) -> Found {
    let mut found = Found::default();
    let (mut low, mut high) = (None, None);
    let mut rate = start.min(rate_max);
    for _ in 0..DOUBLINGS_MAX {
        match holds_at(slo, rate, false, &mut probe, &mut found) {
            None => return found,
            Some(true) => {
                low = Some(rate);
                if rate >= rate_max {
                    break;
                }
            }
            Some(false) => high = Some(rate),
        }
        match (low, high) {
            (Some(_), Some(_)) => break,
            (Some(_), None) => rate = (rate * 2.0).min(rate_max),
            // Already the first rate is too high, so the search goes down.
            (None, _) => rate /= 2.0,
        }
        if rate < 1.0 {
            break;
        }
    }
    let Some(mut best) = low else {
        found.broken_at = high;
        return found;
    };
    while let Some(broken) = high.filter(|broken| broken / best > NARROW) {
        let middle = (best * broken).sqrt();
        match holds_at(slo, middle, false, &mut probe, &mut found) {
            None => return found,
            Some(true) => best = middle,
            Some(false) => high = Some(middle),
        }
    }
    for _ in 0..CONFIRMATIONS_MAX {
        match holds_at(slo, best, true, &mut probe, &mut found) {
            None => return found,
            Some(true) => {
                found.rate = Some(best);
                break;
            }
            Some(false) => {
                high = Some(best);
                best /= NARROW;
            }
        }
    }
    found.broken_at = high;
    found
}

/// Whether the objective holds at a rate. After a violation, the best of three attempts decides. An invalid attempt
/// never counts as success.
fn holds_at(
    slo: &Slo,
    rate: f64,
    longer: bool,
    probe: &mut impl FnMut(f64, bool) -> Option<Probe>,
    found: &mut Found,
) -> Option<bool> {
    let mut kept = 0;
    let mut broken = 0;
    let mut excused = 0;
    loop {
        let mut tried = probe(rate, longer)?;
        tried.kept = slo.is_kept(&tried);
        let votes = match tried.kept {
            true if tried.invalid.is_empty() => &mut kept,
            _ if !tried.invalid.is_empty() && excused < EXCUSED_MAX => &mut excused,
            // The objective may hold, but this attempt does not prove it.
            _ => &mut broken,
        };
        *votes += 1;
        found.probes.push(tried);
        // A success at the first attempt needs no repetition.
        if kept > broken || kept == 2 {
            return Some(true);
        }
        if broken == 2 {
            return Some(false);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::interval::histogram;
    use crate::summary::Row;

    /// Simulates a server with one queue and a throughput of `knee` operations per second, with evenly spaced arrivals
    /// for `seconds`.
    fn queue(knee: f64, rate: f64, seconds: f64) -> Probe {
        let mut response = histogram();
        let (mut free, mut done) = (0.0f64, 0);
        for n in 0..(rate * seconds) as u64 {
            let due = n as f64 / rate;
            free = free.max(due) + 1.0 / knee;
            response.saturating_record(((free - due) * 1e9) as u64);
            done += u64::from(free <= seconds);
        }
        Probe { rate, per_s: done as f64 / seconds, response: Quantiles::of(&response), ..Probe::default() }
    }

    #[test]
    fn search_finds_the_maximum_rate_of_a_queue() {
        let slo: Slo = "p99<10ms,errors<0.1%".parse().unwrap();
        for (knee, start) in [(3000.0, 100.0), (777.0, 100.0), (50_000.0, 1000.0), (400.0, 10_000.0)] {
            let found = search(&slo, start, 1e6, |rate, longer| {
                Some(queue(knee, rate, if longer { 8.0 } else { 2.0 }))
            });
            let rate = found.rate.expect("a rate");
            assert!((rate / knee - 1.0).abs() < 0.03, "found {rate}, the knee is {knee}");
            assert!(found.broken_at.is_some_and(|broken| broken > rate && broken / rate < 1.05));
            assert!(found.probes.len() < 40, "{}", found.probes.len());
        }
    }

    #[test]
    fn late_generator_casts_doubt_on_the_found_rate() {
        let slo: Slo = "p99<10ms".parse().unwrap();
        let mut late = |rate: f64, _| {
            let invalid = if rate > 3000.0 { vec!["the generator was late".to_owned()] } else { Vec::new() };
            Some(Probe { invalid, ..queue(3000.0, rate, 2.0) })
        };
        let found = search(&slo, 1000.0, 1e6, &mut late);
        let doubts = found.doubts();
        assert!(found.rate.is_some() && doubts.len() >= 2 && doubts[0].contains("was late"), "{doubts:?}");
        let honest = search(&slo, 1000.0, 1e6, |rate, _| Some(queue(3000.0, rate, 2.0)));
        assert!(honest.doubts().is_empty());
    }

    #[test]
    fn an_invalid_probe_never_gives_the_rate() {
        let slo: Slo = "p99<10ms".parse().unwrap();
        // The server handles every rate, but the generator is late above 500/s.
        let found = search(&slo, 100.0, 1000.0, |rate, _| {
            let invalid = if rate > 500.0 { vec!["the generator was late".to_owned()] } else { Vec::new() };
            Some(Probe { invalid, ..queue(1e6, rate, 1.0) })
        });
        assert!(found.rate.is_some_and(|rate| (400.0..=500.0).contains(&rate)), "{found:?}");
        assert!(!found.doubts().is_empty(), "{found:?}");
    }

    #[test]
    fn invalid_probes_do_not_count_as_violations() {
        let slo: Slo = "p99<10ms".parse().unwrap();
        let mut tries = 0;
        let found = search(&slo, 500.0, 1000.0, |rate, _| {
            tries += 1;
            let late = tries % 3 != 0;
            let invalid = if late { vec!["the generator was late".to_owned()] } else { Vec::new() };
            Some(Probe { invalid, ..queue(if late { 1.0 } else { 1e6 }, rate, 1.0) })
        });
        assert_eq!((found.rate, found.broken_at), (Some(1000.0), None));
    }

    #[test]
    fn single_failed_probe_is_ignored_and_rate_max_holds() {
        let slo: Slo = "p99<10ms".parse().unwrap();
        let mut tries = 0;
        let found = search(&slo, 100.0, 1000.0, |rate, _| {
            tries += 1;
            let knee = if tries % 3 == 0 { 1.0 } else { 1e6 };
            Some(queue(knee, rate, 1.0))
        });
        assert_eq!((found.rate, found.broken_at), (Some(1000.0), None));
        assert_eq!(search(&slo, 100.0, 1000.0, |_, _| None).rate, None);
        let hopeless = search(&slo, 100.0, 1000.0, |rate, _| Some(queue(0.5, rate, 10.0)));
        assert_eq!(hopeless.rate, None);
    }

    /// Ten seconds at 100 operations a second, of which these numbers end in time, each after `ms`.
    fn bench(ok: u64, failed: u64, ms: f64) -> BenchResults {
        let response = Quantiles { count: ok + failed, p50_ms: ms, p99_ms: ms, ..Quantiles::default() };
        let rows = vec![Row { ok, failed, response, ..Row::default() }];
        let per_s = ok as f64 / 10.0;
        let mut results = BenchResults { rows, per_s, target_per_s: Some(100.0), ..BenchResults::default() };
        results.all = crate::OpSummary { ok, failed, response, ..Default::default() };
        results.generator.lag.count = 1000;
        results
    }

    #[test]
    fn objective_includes_the_rate_and_failed_operations() {
        for (objective, results, miss) in [
            ("p99<20ms", bench(1000, 0, 5.0), ""),
            ("p99<1s", bench(950, 0, 500.0), ""),
            ("p99<20ms,errors<10%", bench(950, 50, 5.0), ""),
            ("p99<20ms", bench(1000, 0, 25.0), "the p99 response time was 25.000 ms, and the limit is 20 ms"),
            ("p99<20ms", bench(950, 0, 5.0), "the store served 95/s of the 100/s that were due"),
            ("p99<20ms", bench(999, 1, 5.0), "0.1 % of the operations failed, and the limit is 0 %"),
            ("errors<100%", bench(0, 1000, 5.0), "none of 1000 operations succeeded"),
        ] {
            let slo: Slo = objective.parse().unwrap();
            assert_eq!(slo.misses(&results).concat(), miss);
            assert_eq!(slo.is_missed_by_store(&results), !miss.is_empty(), "{miss}");
        }
    }

    #[test]
    fn late_generator_excuses_only_its_own_lag() {
        let mut results = bench(1000, 0, 25.0);
        results.generator.lag.p99_ms = 10.0;
        results.invalid.extend(results.generator.doubts(25.0).into_iter().flatten());
        let is_missed = |objective: &str| objective.parse::<Slo>().unwrap().is_missed_by_store(&results);
        assert_eq!(["p99<20ms", "p99<10ms"].map(is_missed), [false, true]);
        let is_met = |objective: &str| objective.parse::<Slo>().unwrap().is_met(&results);
        assert_eq!(["p99<30ms", "p99<20ms"].map(is_met), [true, false]);
    }

    #[test]
    fn quick_errors_do_not_keep_a_rate() {
        let slo: Slo = "p99<20ms".parse().unwrap();
        assert!(!slo.is_kept(&Probe::of(100.0, &bench(500, 500, 5.0))));
    }

    #[test]
    fn objectives_are_parsed() {
        let slo: Slo = "p99.9 < 2s, mean<300us, errors<1%".parse().unwrap();
        assert_eq!(slo.bounds, [Bound::Quantile(0.999, 2000.0), Bound::Mean(0.3), Bound::Errors(0.01)]);
        for text in ["", "p99", "p98<1ms", "p99<fast", "p99<-1ms", "errors<200%", "p99<10"] {
            let error = text.parse::<Slo>().unwrap_err();
            assert!(error.contains("objective"), "{text}: {error}");
        }
    }
}
