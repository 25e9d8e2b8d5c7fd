//! The intervals of a run, in a form that is fast to resample.

use crate::files::{Cell, HLOG, read_results, visit_cells};
use crate::http2::Failure;
use crate::interval::histogram;
use crate::summary::{BenchResults, OpSummary, Quantiles, curve};
use crate::times::{Times, shortest};
use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

/// Ratio between consecutive latency steps, smaller than any relevant change.
const STEP: f64 = 1.02;

/// The compared metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Metric {
    /// Operations that succeeded per second.
    Throughput,
    /// Median of the response time.
    P50,
    /// 99th percentile of the response time.
    P99,
    /// 99.9th percentile of the response time.
    P999,
}

impl Metric {
    pub const ALL: [Metric; 4] = [Metric::Throughput, Metric::P50, Metric::P99, Metric::P999];

    /// Whether a comparison passes only if it rules out a regression of this metric. Few runs hold enough operations to decide p99.9.
    pub fn must_be_decided(self) -> bool {
        self != Metric::P999
    }

    /// Whether higher values are better.
    pub fn more_is_better(self) -> bool {
        match self {
            Metric::Throughput => true,
            Metric::P50 | Metric::P99 | Metric::P999 => false,
        }
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Metric::Throughput => "throughput",
            Metric::P50 => "p50",
            Metric::P99 => "p99",
            Metric::P999 => "p99.9",
        })
    }
}

/// One interval: its throughput, and the number of operations per latency step (see [`STEP`]).
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct IntervalSample {
    pub per_s: f64,
    pub latencies: Vec<(u16, u64)>,
}

/// The measured intervals of a run, without the warm-up.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Run {
    pub(super) seconds: Vec<IntervalSample>,
    /// The same for each kind of operation that has response times.
    pub(super) kinds: BTreeMap<String, Run>,
    /// For each kind of operation, its outcomes in each interval.
    pub(super) outcomes: BTreeMap<String, Vec<Outcomes>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Outcomes {
    pub ok: u64,
    pub failed: u64,
}

impl Outcomes {
    pub(super) fn plus(self, other: Outcomes) -> Outcomes {
        Outcomes { ok: self.ok.saturating_add(other.ok), failed: self.failed.saturating_add(other.failed) }
    }

    pub(super) fn count(self) -> f64 {
        self.ok as f64 + self.failed as f64
    }

    pub(super) fn error_share(self) -> f64 {
        self.failed as f64 / self.count()
    }
}

/// Returns the outcomes of each operation by interval. Those that came after the measured intervals, such as timeouts,
/// count for the last one.
fn outcomes(results: &BenchResults) -> BTreeMap<String, Vec<Outcomes>> {
    let by_interval = |(name, total): (&String, &OpSummary)| {
        let rows = results.rows.iter().filter(|row| !row.outside).filter_map(|row| row.ops.get(name));
        let mut intervals: Vec<Outcomes> = rows.map(|op| Outcomes { ok: op.ok, failed: op.failed }).collect();
        intervals.pop();
        let Outcomes { ok, failed } = intervals.iter().copied().fold(Outcomes::default(), Outcomes::plus);
        intervals
            .push(Outcomes { ok: total.ok.saturating_sub(ok), failed: total.failed.saturating_sub(failed) });
        (name.clone(), intervals)
    };
    results.ops.iter().map(by_interval).collect()
}

/// The times of a cell's successes and timeouts. The quickest failures are taken for its refusals.
fn without_refusals(cell: &Cell<'_>) -> Times {
    let mut times: Times = cell.response.iter().copied().collect();
    let Some(op) = cell.row.ops.get(cell.kind) else { return times };
    let timeouts: u64 = Failure::TIMEOUTS.iter().filter_map(|timeout| op.errors.get(&timeout.kind())).sum();
    for (ns, count) in shortest(cell.failed, op.failed.saturating_sub(timeouts)) {
        times.take(ns, count);
    }
    times
}

/// The response times of all these runs: pairs of a percentile and a time in ms.
pub fn percentile_curve(runs: &[Run]) -> Vec<(f64, f64)> {
    let mut all = histogram();
    for (step, count) in runs.iter().flat_map(|run| &run.seconds).flat_map(|second| &second.latencies) {
        all.saturating_record_n((step_ms(*step) * 1e6) as u64, *count);
    }
    curve(&all)
}

fn step(ns: f64) -> u16 {
    (ns.max(1.0).ln() / STEP.ln()) as u16
}

pub(super) fn step_ms(step: u16) -> f64 {
    STEP.powf(f64::from(step) + 0.5) / 1e6
}

impl Run {
    /// Creates a run from the throughput of each interval, and its latencies in ns with their counts.
    pub fn new(seconds: impl IntoIterator<Item = (f64, Vec<(u64, u64)>)>) -> Run {
        let seconds = seconds.into_iter().map(|(per_s, latencies)| {
            let mut steps: BTreeMap<u16, u64> = BTreeMap::new();
            for (ns, count) in latencies {
                *steps.entry(step(ns as f64)).or_default() += count;
            }
            IntervalSample { per_s, latencies: steps.into_iter().collect() }
        });
        Run { seconds: seconds.collect(), ..Run::default() }
    }

    /// Reads a run's folder.
    ///
    /// # Errors
    /// A text for the user.
    pub fn read(dir: &Path) -> Result<(Run, BenchResults), String> {
        let results = read_results(dir)?;
        let rows: Vec<_> = results.rows.iter().filter(|row| !row.outside).collect();
        let Some(first) = rows.first() else {
            return Err(format!("{} holds no interval that counts", dir.display()));
        };
        let mut seconds: Vec<_> = rows.iter().map(|row| (row.ok as f64 / row.length_s, Vec::new())).collect();
        // Only the latencies of a kind are compared.
        let empty = seconds.clone();
        let mut kinds = BTreeMap::new();
        // The slowest operations end after the load. They count for its last interval.
        let mut visit = |cell: &Cell<'_>| {
            if cell.row.t_s >= first.t_s {
                let at = rows.partition_point(|row| row.t_s <= cell.row.t_s).saturating_sub(1);
                let times: Vec<_> = without_refusals(cell).buckets().collect();
                if !times.is_empty() {
                    kinds.entry(cell.kind.to_owned()).or_insert_with(|| empty.clone())[at].1.extend(&times);
                }
                seconds[at].1.extend(times);
            }
        };
        visit_cells(&dir.join(HLOG), &results.rows, &mut visit).map_err(|error| error.to_string())?;
        let kinds = kinds.into_iter().map(|(kind, seconds)| (kind, Run::new(seconds))).collect();
        Ok((Run { kinds, outcomes: outcomes(&results), ..Run::new(seconds) }, results))
    }

    /// One value per interval, to measure their correlation.
    pub(super) fn series(&self, metric: Metric) -> Vec<f64> {
        let mut counts = Vec::new();
        self.seconds.iter().map(|second| values(&[second], &mut counts)[metric as usize]).collect()
    }

    pub(super) fn total(&self) -> Outcomes {
        self.outcomes.values().flatten().copied().fold(Outcomes::default(), Outcomes::plus)
    }

    /// The metric over the whole run.
    pub fn value(&self, metric: Metric) -> f64 {
        self.values()[metric as usize]
    }

    pub(super) fn values(&self) -> Values {
        values(&self.seconds.iter().collect::<Vec<_>>(), &mut Vec::new())
    }
}

/// Every metric, in the order of [`Metric::ALL`].
pub(super) type Values = [f64; Metric::ALL.len()];

/// Every metric over some intervals. `counts` is a reusable buffer.
pub(super) fn values(seconds: &[&IntervalSample], counts: &mut Vec<u64>) -> Values {
    counts.clear();
    let mut total = 0;
    // The steps within an interval are ascending.
    let least = seconds.iter().filter_map(|second| second.latencies.first()).map(|(step, _)| *step).min();
    let least = least.unwrap_or(0);
    for (step, count) in seconds.iter().flat_map(|second| &second.latencies) {
        let step = usize::from(*step - least);
        if counts.len() <= step {
            counts.resize(step + 1, 0);
        }
        counts[step] += count;
        total += count;
    }
    let mut values = [0.0; Metric::ALL.len()];
    values[0] = seconds.iter().map(|second| second.per_s).sum::<f64>() / seconds.len().max(1) as f64;
    // One pass suffices, as the quantiles are ascending.
    let quantiles = [0.5, 0.99, 0.999];
    let (mut seen, mut next) = (0, 0);
    for (step, count) in counts.iter().enumerate() {
        seen += count;
        while next < quantiles.len() && seen > 0 && seen as f64 >= total as f64 * quantiles[next] {
            values[next + 1] = step_ms(least + u16::try_from(step).unwrap_or(0));
            next += 1;
        }
    }
    values
}

impl Metric {
    /// Reads the metric from a summary, in ms or operations per second.
    pub fn of(self, results: &BenchResults) -> f64 {
        let Quantiles { p50_ms, p99_ms, p999_ms, .. } = results.all.response;
        match self {
            Metric::Throughput => results.per_s,
            Metric::P50 => p50_ms,
            Metric::P99 => p99_ms,
            Metric::P999 => p999_ms,
        }
    }
}
