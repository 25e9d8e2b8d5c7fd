//! Finds the highest rate at which a service level objective (SLO) holds.
//!
//! The rate is doubled until the objective is violated. Then the interval is bisected until it is narrow, and the
//! result is confirmed by a longer run. A rate fails only after two violations in three attempts. Attempts in which the
//! generator itself was late are repeated a few times.

use super::files::HLOG;
use super::objective::{self, Bound, Judged, Measurement, Objective, Outcome, Period};
use super::summary::{BenchResults, Quantiles};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::str::FromStr;
use std::time::Duration;
use std::{fmt, io};

/// The search ends when the upper limit is at most this factor above the lower one.
const NARROW: f64 = 1.02;
/// Maximum number of attempts per rate that are ignored because the generator was late.
const EXCUSED_MAX: u32 = 2;
/// Maximum numbers of doublings and of failed confirmations.
const DOUBLINGS_MAX: u32 = 24;
const CONFIRMATIONS_MAX: u32 = 6;

/// An objective. All its limits must hold.
#[derive(Clone, Debug, PartialEq)]
pub struct Slo {
    parts: Vec<Objective>,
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
        let parts = objective::parse(text).map_err(|error| error.to_string())?;
        if parts.is_empty() {
            return Err("an objective has at least one bound, such as p99<10ms".to_owned());
        }
        Ok(Slo { parts, text: text.to_owned() })
    }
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
    /// Judges each part by the measurement of a benchmark, and by the histograms in its folder.
    pub fn judge(&self, measurement: Measurement<'_>, dir: &Path) -> io::Result<Vec<Judged>> {
        objective::judge_files(&self.parts, measurement, &dir.join(HLOG))
    }

    /// The result of a benchmark at this rate, for [`search`]. It is invalid if it neither meets nor misses the objective.
    pub fn probe(&self, rate: f64, measurement: Measurement<'_>, dir: &Path) -> io::Result<Probe> {
        let judged = self.judge(measurement, dir)?;
        let worst = judged.iter().map(|one| one.outcome).max();
        let mut probe = Probe { kept: worst == Some(Outcome::Met), ..Probe::of(rate, measurement.results) };
        if worst == Some(Outcome::Undecided) {
            let undecided = judged.iter().filter(|one| one.outcome == Outcome::Undecided);
            probe.invalid.extend(undecided.map(|one| format!("{}: {}", one.objective, one.sentence)));
        } else {
            probe.invalid.clear();
        }
        Ok(probe)
    }

    /// The time after the last fault that decides whether a store recovers.
    pub fn recovery_time(&self) -> Duration {
        // The last fault ends later than planned, by the time that a restart takes.
        Duration::from_secs_f64(objective::patience_s(&self.parts)) + Duration::from_millis(500)
    }

    /// The least length of a load at this rate that can decide all parts.
    pub fn time_needed(&self, rate: f64) -> Duration {
        // A kind of operation may be rare.
        const KIND_SHARE: f64 = 0.05;
        let seconds = self.parts.iter().map(|part| match part.bound {
            Bound::Percentile(percent, _) => {
                objective::operations_needed(percent) as f64
                    / rate
                    / if part.kind.is_some() { KIND_SHARE } else { 1.0 }
            }
            Bound::Outage(limit_ms) => limit_ms / 1000.0,
            Bound::Mean(_) | Bound::Errors(_) | Bound::Rate(_) => 0.0,
        });
        Duration::from_secs(seconds.fold(0.0, f64::max).min(1e9) as u64 + 1)
    }

    /// The kinds of operations that it names.
    pub fn kinds(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| part.kind.as_deref())
    }

    pub fn needs_faults(&self) -> bool {
        self.parts.iter().any(|part| part.period == Period::DuringFaults)
    }

    /// The length of the intervals that tells an outage to a tenth of its limit, as far as that is affordable. An interval also blurs the
    /// end of the warm-up, and the borders of a fault.
    pub fn interval(&self) -> Option<Duration> {
        let limit_ms = |part: &Objective| if let Bound::Outage(ms) = part.bound { Some(ms) } else { None };
        let shortest_ms = self.parts.iter().filter_map(limit_ms).fold(f64::INFINITY, f64::min);
        let lengths_ms: &[u32] = if self.needs_faults() { &[100, 50] } else { &[250, 100, 50] };
        let fitting = lengths_ms.iter().copied().find(|ms| f64::from(*ms) * 20.0 <= shortest_ms);
        Some(Duration::from_millis(fitting.unwrap_or(25_u32).into()))
    }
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
pub fn search(start: f64, rate_max: f64, mut probe: impl FnMut(f64, bool) -> Option<Probe>) -> Found {
    let mut found = Found::default();
    let (mut low, mut high) = (None, None);
    let mut rate = start.min(rate_max);
    for _ in 0..DOUBLINGS_MAX {
        match holds_at(rate, false, &mut probe, &mut found) {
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
        match holds_at(middle, false, &mut probe, &mut found) {
            None => return found,
            Some(true) => best = middle,
            Some(false) => high = Some(middle),
        }
    }
    for _ in 0..CONFIRMATIONS_MAX {
        match holds_at(best, true, &mut probe, &mut found) {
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
    rate: f64,
    longer: bool,
    probe: &mut impl FnMut(f64, bool) -> Option<Probe>,
    found: &mut Found,
) -> Option<bool> {
    let mut kept = 0;
    let mut broken = 0;
    let mut excused = 0;
    loop {
        let tried = probe(rate, longer)?;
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

    /// Simulates a server with one queue and a throughput of `knee` operations per second, with evenly spaced arrivals
    /// for `seconds`. The objective is a p99 below 10 ms.
    fn queue(knee: f64, rate: f64, seconds: f64) -> Probe {
        let mut response = histogram();
        let (mut free, mut done) = (0.0f64, 0);
        for n in 0..(rate * seconds) as u64 {
            let due = n as f64 / rate;
            free = free.max(due) + 1.0 / knee;
            response.saturating_record(((free - due) * 1e9) as u64);
            done += u64::from(free <= seconds);
        }
        let (per_s, response) = (done as f64 / seconds, Quantiles::of(&response));
        Probe {
            rate,
            per_s,
            response,
            kept: response.p99_ms < 10.0 && per_s >= rate * 0.98,
            ..Probe::default()
        }
    }

    #[test]
    fn search_finds_the_maximum_rate_of_a_queue() {
        for (knee, start) in [(3000.0, 100.0), (777.0, 100.0), (50_000.0, 1000.0), (400.0, 10_000.0)] {
            let found =
                search(start, 1e6, |rate, longer| Some(queue(knee, rate, if longer { 8.0 } else { 2.0 })));
            let rate = found.rate.expect("a rate");
            assert!((rate / knee - 1.0).abs() < 0.03, "found {rate}, the knee is {knee}");
            assert!(found.broken_at.is_some_and(|broken| broken > rate && broken / rate < 1.05));
            assert!(found.probes.len() < 40, "{}", found.probes.len());
        }
    }

    #[test]
    fn late_generator_casts_doubt_on_the_found_rate() {
        let mut late = |rate: f64, _| {
            let invalid = if rate > 3000.0 { vec!["the generator was late".to_owned()] } else { Vec::new() };
            Some(Probe { invalid, ..queue(3000.0, rate, 2.0) })
        };
        let found = search(1000.0, 1e6, &mut late);
        let doubts = found.doubts();
        assert!(found.rate.is_some() && doubts.len() >= 2 && doubts[0].contains("was late"), "{doubts:?}");
        let honest = search(1000.0, 1e6, |rate, _| Some(queue(3000.0, rate, 2.0)));
        assert!(honest.doubts().is_empty());
    }

    #[test]
    fn an_invalid_probe_never_gives_the_rate() {
        // The server handles every rate, but the generator is late above 500/s.
        let found = search(100.0, 1000.0, |rate, _| {
            let invalid = if rate > 500.0 { vec!["the generator was late".to_owned()] } else { Vec::new() };
            Some(Probe { invalid, ..queue(1e6, rate, 1.0) })
        });
        assert!(found.rate.is_some_and(|rate| (400.0..=500.0).contains(&rate)), "{found:?}");
        assert!(!found.doubts().is_empty(), "{found:?}");
    }

    #[test]
    fn invalid_probes_do_not_count_as_violations() {
        let mut tries = 0;
        let found = search(500.0, 1000.0, |rate, _| {
            tries += 1;
            let late = tries % 3 != 0;
            let invalid = if late { vec!["the generator was late".to_owned()] } else { Vec::new() };
            Some(Probe { invalid, ..queue(if late { 1.0 } else { 1e6 }, rate, 1.0) })
        });
        assert_eq!((found.rate, found.broken_at), (Some(1000.0), None));
    }

    #[test]
    fn single_failed_probe_is_ignored_and_rate_max_holds() {
        let mut tries = 0;
        let found = search(100.0, 1000.0, |rate, _| {
            tries += 1;
            let knee = if tries % 3 == 0 { 1.0 } else { 1e6 };
            Some(queue(knee, rate, 1.0))
        });
        assert_eq!((found.rate, found.broken_at), (Some(1000.0), None));
        assert_eq!(search(100.0, 1000.0, |_, _| None).rate, None);
        let hopeless = search(100.0, 1000.0, |rate, _| Some(queue(0.5, rate, 10.0)));
        assert_eq!(hopeless.rate, None);
    }

    #[test]
    fn empty_objective_is_refused() {
        assert!("".parse::<Slo>().is_err());
    }
}
