//! A service level objective (SLO): the limits that a benchmark must keep.

use super::capacity::Probe;
use super::files::HLOG;
use super::objective::{self, Bound, Judged, Measurement, Objective, Outcome, Period};
use std::path::Path;
use std::str::FromStr;
use std::time::Duration;
use std::{fmt, io};

/// An objective. All its limits must hold. The default has only the limits that hold for every benchmark.
#[derive(Clone, Debug, Default, PartialEq)]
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

impl Slo {
    pub(crate) fn parts(&self) -> &[Objective] {
        &self.parts
    }

    /// Judges each part by the measurement of a benchmark, and by the histograms in its folder.
    pub fn judge(&self, measurement: Measurement<'_>, dir: &Path) -> io::Result<Vec<Judged>> {
        objective::judge_files(&self.parts, measurement, &dir.join(HLOG))
    }

    /// The result of a benchmark at this rate, for [`search`](crate::search). It is invalid if it neither meets nor misses the objective.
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
            _ if let Some(window_ms) = part.window_ms => window_ms / 1000.0,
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
        let limit_ms = |part: &Objective| match part.bound {
            Bound::Outage(ms) => Some(ms),
            // A window then has four intervals or more.
            _ => part.window_ms.map(|ms| 5.0 * ms),
        };
        let shortest_ms = self.parts.iter().filter_map(limit_ms).fold(f64::INFINITY, f64::min);
        let lengths_ms: &[u32] = if self.needs_faults() { &[100, 50] } else { &[250, 100, 50] };
        let fitting = lengths_ms.iter().copied().find(|ms| f64::from(*ms) * 20.0 <= shortest_ms);
        Some(Duration::from_millis(fitting.unwrap_or(25_u32).into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    #[test]
    fn empty_objective_is_refused() {
        assert!("".parse::<Slo>().is_err());
    }
}
