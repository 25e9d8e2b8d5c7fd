//! The intervals of a run, in a form that is fast to pool.

use super::metric::Metric;
use super::pool::Pool;
use crate::files::{Cell, HLOG, read_results, visit_cells};
use crate::http2::Failure;
use crate::interval::{EVENT, histogram};
use crate::resources::CpuUse;
use crate::summary::{BenchResults, OpSummary, Row, curve};
use crate::times::{Times, shortest};
use std::collections::BTreeMap;
use std::path::Path;

/// The logarithm of the ratio between consecutive latency steps, smaller than any relevant change.
const STEP: f64 = 0.01;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct IntervalSample {
    /// Number of successful operations, and the time that they had.
    pub ok: f64,
    pub length_s: f64,
    /// The number of operations per latency step, ascending.
    pub latencies: Vec<(u16, u64)>,
    /// CPU time of the servers.
    pub servers_s: Option<f64>,
    pub cpu: Option<CpuUse>,
}

/// Stands for an interval of a kind of operation that a run lacks.
static EMPTY: IntervalSample =
    IntervalSample { ok: 0.0, length_s: 0.0, latencies: Vec::new(), servers_s: None, cpu: None };

impl IntervalSample {
    /// `times` are pairs of ns and a count.
    fn of_times(times: Vec<(u64, u64)>) -> IntervalSample {
        let step = |(ns, count): (u64, u64)| (((ns as f64).max(1.0).ln() / STEP) as u16, count);
        let mut steps: Vec<(u16, u64)> = times.into_iter().map(step).collect();
        steps.sort_unstable();
        let merged = steps.chunk_by(|one, other| one.0 == other.0);
        let latencies = merged.map(|same| (same[0].0, same.iter().map(|(_, count)| count).sum())).collect();
        IntervalSample { latencies, ..IntervalSample::default() }
    }

    /// The number of response times.
    pub(super) fn count(&self) -> f64 {
        self.latencies.iter().map(|(_, count)| count).sum::<u64>() as f64
    }
}

/// The measured intervals of a run, without the warm-up.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Run {
    pub(super) intervals: Vec<IntervalSample>,
    /// Their response times alone, for each kind of operation that has any.
    pub(super) kinds: BTreeMap<String, Vec<IntervalSample>>,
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
    for (step, count) in runs.iter().flat_map(|run| &run.intervals).flat_map(|interval| &interval.latencies) {
        all.saturating_record_n((step_ms(f64::from(*step) + 0.5) * 1e6) as u64, *count);
    }
    curve(&all)
}

pub(super) fn step_ms(step: f64) -> f64 {
    (step * STEP).exp() / 1e6
}

impl Run {
    /// Creates a run from the throughput of each second, and its latencies in ns with their counts.
    pub fn new(seconds: impl IntoIterator<Item = (f64, Vec<(u64, u64)>)>) -> Run {
        let interval = |(ok, times)| IntervalSample { ok, length_s: 1.0, ..IntervalSample::of_times(times) };
        Run { intervals: seconds.into_iter().map(interval).collect(), ..Run::default() }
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
        let empty = vec![Vec::new(); rows.len()];
        let mut all = empty.clone();
        let mut kinds = BTreeMap::new();
        // The successes of each interval, and the sum of all its response times in s.
        let mut work = vec![[0.0; 2]; rows.len()];
        // The slowest operations end after the load. They count for its last interval.
        let mut visit = |cell: &Cell<'_>| {
            if cell.row.t_s >= first.t_s {
                let at = rows.partition_point(|row| row.t_s <= cell.row.t_s).saturating_sub(1);
                let times: Vec<_> = without_refusals(cell).buckets().collect();
                if !times.is_empty() {
                    kinds.entry(cell.kind.to_owned()).or_insert_with(|| empty.clone())[at].extend(&times);
                }
                all[at].extend(times);
                if cell.kind != EVENT {
                    let count: u64 = cell.response.iter().map(|(_, count)| count).sum();
                    work[at][0] +=
                        count.saturating_sub(cell.row.ops.get(cell.kind).map_or(0, |op| op.failed)) as f64;
                    work[at][1] +=
                        cell.response.iter().map(|(ns, count)| *ns as f64 / 1e9 * *count as f64).sum::<f64>();
                }
            }
        };
        visit_cells(&dir.join(HLOG), &results.rows, &mut visit).map_err(|error| error.to_string())?;
        let clients = rows.iter().map(|row| row.in_flight_max).max().unwrap_or(0).max(1) as f64;
        let interval = |((row, times), [ok, busy_s]): ((&&Row, _), [f64; 2])| {
            // The last requests of a closed loop's slice end after it, so its clients have worked for longer than the slice.
            let is_overrun = results.is_sliced && results.target_per_s.is_none();
            let [ok, length_s] =
                if is_overrun { [ok, busy_s / clients] } else { [row.ok as f64, row.length_s] };
            let servers_s = if results.is_sliced {
                row.cpu.and_then(|cpu| cpu.servers_s)
            } else {
                results.server_cpu_us_per_op.map(|us| us / 1e6 * (row.ok + row.failed) as f64)
            };
            IntervalSample { ok, length_s, servers_s, cpu: row.cpu, ..IntervalSample::of_times(times) }
        };
        let intervals = rows.iter().zip(all).zip(work).map(interval).collect();
        let of_kind = |(kind, times): (String, Vec<_>)| {
            (kind, times.into_iter().map(IntervalSample::of_times).collect())
        };
        let kinds = kinds.into_iter().map(of_kind).collect();
        Ok((Run { intervals, kinds, outcomes: outcomes(&results) }, results))
    }

    /// For servers that also serve the other system.
    pub fn forget_cpu(&mut self) {
        self.intervals.iter_mut().for_each(|interval| interval.servers_s = None);
    }

    /// One interval of all operations, or of one kind.
    pub(super) fn interval(&self, kind: Option<&String>, at: usize) -> &IntervalSample {
        kind.map_or(Some(&self.intervals), |kind| self.kinds.get(kind)).map_or(&EMPTY, |all| &all[at])
    }

    /// One value per interval, to measure their correlation.
    pub(super) fn series(&self, metric: Metric) -> Vec<f64> {
        self.intervals.iter().map(|interval| Pool::of(metric, &[interval]).value()).collect()
    }

    pub(super) fn total(&self) -> Outcomes {
        self.outcomes.values().flatten().copied().fold(Outcomes::default(), Outcomes::plus)
    }

    pub fn has_only_errors(&self) -> bool {
        self.total().ok == 0 && self.total().failed > 0
    }

    /// The metric over the whole run; 0 if the run lacks it.
    pub fn value(&self, metric: Metric) -> f64 {
        Pool::of(metric, &self.intervals.iter().collect::<Vec<_>>()).value()
    }
}
