//! The results of a benchmark, as stored in `results.json`, and checks whether the generator was fast enough.

use super::compactor::Compactions;
use super::flaw::{Flaw, FlawKind};
use super::http2::Failure;
use super::interval::{Interval, LATENCY_NS_MAX, Tally, histogram};
use super::node_times::NodeTimes;
use super::resources::{CpuUse, Usage};
use super::times::to_ms;
use evidence::timeline::Outage;
use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Version of the format of `results.json`.
pub(crate) const VERSION: u32 = 1;
/// The generator's lag spoils a figure if it can make up more than this share of it...
const LAG_SHARE_MAX: f64 = 0.1;
/// ...unless that is below this limit, which is the generator's timer resolution.
const LAG_MS_FREE: f64 = 0.2;
/// Maximum busy share of a worker's time. Above it, the worker may miss its schedule.
const BUSY_MAX: f64 = 0.95;
const MACHINE_SHARE_MAX: f64 = 0.5;
/// A node is slow if its median is this many times the p90 of all nodes.
const SLOW_NODE: f64 = 2.0;

/// Name of the client for adapters, which has one worker.
pub(super) const ADAPTER_CLIENT: &str = "JSON";

/// Quantiles of times, in ms.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Quantiles {
    /// Number of values. If it is 0, all other fields are 0.
    pub count: u64,
    /// Arithmetic mean.
    pub mean_ms: f64,
    /// Median.
    pub p50_ms: f64,
    /// 90th percentile.
    pub p90_ms: f64,
    /// 99th percentile.
    pub p99_ms: f64,
    /// 99.9th percentile.
    pub p999_ms: f64,
    /// 99.99th percentile.
    pub p9999_ms: f64,
    /// Maximum.
    pub max_ms: f64,
}

impl Quantiles {
    /// Computes the quantiles of a histogram in ns.
    pub fn of(histogram: &Histogram<u64>) -> Quantiles {
        if histogram.is_empty() {
            return Quantiles::default();
        }
        let at = |q| to_ms(histogram.value_at_quantile(q));
        Quantiles {
            count: histogram.len(),
            mean_ms: histogram.mean() / 1e6,
            p50_ms: at(0.5),
            p90_ms: at(0.9),
            p99_ms: at(0.99),
            p999_ms: at(0.999),
            p9999_ms: at(0.9999),
            max_ms: to_ms(histogram.max()),
        }
    }
}

/// Results of the operations of one kind.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OpSummary {
    /// Number of successful operations.
    pub ok: u64,
    /// Number of failed operations.
    pub failed: u64,
    /// Number of failed operations by kind of error.
    pub errors: BTreeMap<String, u64>,
    /// Time from the due time to a success or a timeout.
    pub response: Quantiles,
    /// Time from sending to a success or a timeout.
    pub service: Quantiles,
    /// Time from the due time to any other failure. Release 0.1.0 has these among the times above.
    #[serde(default)]
    pub refused: Quantiles,
    /// Total size of the response messages, in bytes.
    pub answer_bytes: u64,
    /// Number of reads that found their key, and that did not. Releases before 0.3.0 have not counted them.
    #[serde(default)]
    pub hits: u64,
    #[serde(default)]
    pub misses: u64,
}

impl OpSummary {
    /// Summarizes a tally.
    pub fn of(tally: &Tally) -> OpSummary {
        OpSummary {
            ok: tally.ok,
            failed: tally.failed(),
            errors: tally.errors.iter().map(|(failure, count)| (failure.kind(), *count)).collect(),
            response: Quantiles::of(&tally.response),
            service: Quantiles::of(&tally.service),
            refused: tally.refused().map(Quantiles::of).unwrap_or_default(),
            answer_bytes: tally.answer_bytes,
            hits: tally.hits,
            misses: tally.misses,
        }
    }
}

/// Results of one interval.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Row {
    /// Start time in s from the start of the run.
    pub t_s: f64,
    pub length_s: f64,
    /// Whether it belongs to the warm-up, or to the time after the last due operation.
    pub outside: bool,
    /// Results by name of the operation.
    pub ops: BTreeMap<String, OpSummary>,
    /// Number of successful operations.
    pub ok: u64,
    /// Number of failed operations.
    pub failed: u64,
    /// Response times of all operations.
    pub response: Quantiles,
    /// Service times of all operations.
    pub service: Quantiles,
    /// Maximum number of operations that were due but not sent.
    pub backlog_max: u64,
    /// Maximum number of in-flight calls.
    pub in_flight_max: u64,
    /// 99th percentile of the generator's own delay.
    pub lag_p99_ms: f64,
    /// CPU time of the generator's workers, in ms.
    pub generator_cpu_ms: f64,
    /// Number of connections that were lost or could not be established.
    pub disconnects: u64,
    /// Histogram of response times: pairs of a bucket and a count. Bucket `b` starts at `2^(b/4)` µs.
    pub heat: Vec<(u32, u64)>,
    /// Only for a load in slices.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpu: Option<CpuUse>,
    /// In a closed loop, the times of each node, with the name of their operation.
    #[serde(skip)]
    pub nodes: Vec<(String, NodeTimes)>,
}

impl Row {
    /// Summarizes an interval.
    pub fn of(interval: &Interval, names: &[&str], length_s: f64, outside: bool) -> Row {
        let all = interval.all();
        let ops = summaries(names, &interval.tallies);
        // A pass over a histogram is the dearest part of a row.
        let [response, service] = match ops.values().next() {
            Some(only) if interval.tallies.len() == 1 => [only.response, only.service],
            Some(_) | None => [&all.response, &all.service].map(Quantiles::of),
        };
        Row {
            t_s: interval.index as f64 * length_s,
            length_s,
            outside,
            ops,
            ok: all.ok,
            failed: all.failed(),
            response,
            service,
            backlog_max: interval.backlog_max,
            in_flight_max: interval.in_flight_max,
            lag_p99_ms: to_ms(interval.lag.value_at_quantile(0.99)),
            generator_cpu_ms: to_ms(interval.cpu_ns),
            disconnects: interval.disconnects,
            heat: heat(&all.response),
            cpu: interval.cpu,
            nodes: interval
                .nodes
                .iter()
                .filter_map(|one| Some(((*names.get(one.op)?).to_owned(), one.clone())))
                .collect(),
        }
    }
}

fn summaries(names: &[&str], tallies: &[Tally]) -> BTreeMap<String, OpSummary> {
    names.iter().zip(tallies).map(|(name, tally)| ((*name).to_owned(), OpSummary::of(tally))).collect()
}

fn heat(histogram: &Histogram<u64>) -> Vec<(u32, u64)> {
    let mut buckets: BTreeMap<u32, u64> = BTreeMap::new();
    for value in histogram.iter_recorded() {
        let us = (value.value_iterated_to() as f64 / 1000.0).max(1.0);
        *buckets.entry((us.log2() * 4.0) as u32).or_default() += value.count_at_value();
    }
    buckets.into_iter().collect()
}

/// The machine on which the generator ran.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Machine {
    /// Number of CPU cores available to the process.
    pub cores: usize,
    /// Name of the processor model.
    pub cpu: String,
    /// Release of the kernel.
    pub kernel: String,
    pub memory_mib: u64,
}

impl Machine {
    pub fn here() -> Machine {
        let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
        let field = |text: &str, name: &str| {
            let line = text.lines().find(|line| line.starts_with(name));
            line.and_then(|line| line.split_once(':')).map(|(_, value)| value.trim().to_owned())
        };
        let memory = field(&read("/proc/meminfo"), "MemTotal").unwrap_or_default();
        let memory_kib: u64 =
            memory.split_whitespace().next().and_then(|kib| kib.parse().ok()).unwrap_or_default();
        Machine {
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            cpu: field(&read("/proc/cpuinfo"), "model name").unwrap_or_else(|| "unknown".to_owned()),
            kernel: read("/proc/sys/kernel/osrelease").trim().to_owned(),
            memory_mib: memory_kib / 1024,
        }
    }
}

/// Resource usage and delays of the generator itself.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Generator {
    /// Name of the client.
    pub client: String,
    /// Number of worker threads.
    pub workers: usize,
    /// CPU time per operation, in µs.
    pub cpu_us_per_op: f64,
    /// Busy share of its threads' time in the busiest interval.
    pub busy_max: f64,
    /// Share of the machine's CPU time.
    pub machine_share: f64,
    /// Time from an operation's due time until the generator noticed it.
    pub lag: Quantiles,
}

impl Generator {
    /// The response times that its lag may have changed, each with its least true value. A service time has no lag in it.
    fn spoiled_figures(&self, all: &OpSummary) -> Vec<String> {
        let is_notable = |part_ms: f64, of_ms: f64| part_ms > LAG_MS_FREE && part_ms > LAG_SHARE_MAX * of_ms;
        if !is_notable(self.lag.p99_ms, all.response.p99_ms) {
            return Vec::new();
        }
        let figures = |of: &Quantiles| [of.mean_ms, of.p50_ms, of.p90_ms, of.p99_ms];
        let [response, service, lag] = [&all.response, &all.service, &self.lag].map(figures);
        let spoiled = |(at, name): (usize, &str)| {
            let least = service[at].max(response[at] - lag[at]);
            is_notable(response[at] - least, response[at])
                .then(|| format!("{name} {least:.2} instead of {:.2} ms", response[at]))
        };
        ["mean", "p50", "p90", "p99"].into_iter().enumerate().filter_map(spoiled).collect()
    }

    /// Whether it was late, was too busy, and used too much of the machine.
    pub(super) fn doubts(&self, all: &OpSummary) -> [Option<Flaw>; 3] {
        let or_workers = if self.client == ADAPTER_CLIENT { "" } else { " or add --threads" };
        let spoiled = self.spoiled_figures(all);
        let late = (!spoiled.is_empty()).then(|| {
            format!(
                "the generator was late, so the store may have {}; the counts hold. Free the machine, or lower the rate{or_workers}. \
                 With --require, only a lag that can change an objective counts",
                spoiled.join(", ")
            )
        });
        let busy = (self.busy_max > BUSY_MAX).then(|| {
            format!(
                "the generator's threads were busy {:.0} % of the time: it measured itself; lower the load{or_workers}",
                self.busy_max * 100.0
            )
        });
        let machine = (self.machine_share > MACHINE_SHARE_MAX).then(|| {
            format!(
                "the generator took {:.0} % of the machine's CPU; run it on another machine than the servers",
                self.machine_share * 100.0
            )
        });
        [(FlawKind::Lag, late), (FlawKind::Overhead, busy), (FlawKind::Overhead, machine)]
            .map(|(kind, sentence)| Some(Flaw::new(kind, sentence?)))
    }
}

/// Result of the consistency check on a sample of keys.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Checked {
    /// `valid`, `anomaly` or `unknown`.
    pub verdict: String,
    /// The verdict as an exit status.
    pub status: u8,
    /// Number of recorded keys.
    pub keys: u64,
    /// Number of operations on them.
    pub operations: u64,
    /// The anomalies found, or why the check could not decide.
    pub reasons: Vec<String>,
}

/// Configuration and results of a benchmark.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct BenchResults {
    /// Version of the format: [`VERSION`].
    pub bench_version: u32,
    /// Command that repeats the run.
    pub command: String,
    /// Start time, RFC 3339.
    pub started: String,
    /// The system under test with its version, or the endpoints.
    pub target: String,
    /// All settings, by flag.
    pub config: BTreeMap<String, String>,
    /// The machine on which the generator ran.
    pub machine: Machine,
    /// Total length of the measured intervals, in s.
    pub measured_s: f64,
    /// Successful operations per second.
    pub per_s: f64,
    /// Due operations per second; `None` in a closed loop.
    pub target_per_s: Option<f64>,
    /// Results by name of the operation.
    pub ops: BTreeMap<String, OpSummary>,
    /// Results of all operations together.
    pub all: OpSummary,
    /// In a closed loop, the response times of each node that is far slower than `all` shows.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub slow_nodes: BTreeMap<String, Quantiles>,
    /// Maximum number of operations that were due but not sent.
    pub backlog_max: u64,
    /// Number of connections that were lost or could not be established.
    pub disconnects: u64,
    /// Number of compactions during the load.
    #[serde(default)]
    pub compactions: u64,
    /// Text of an error, if any.
    pub error: Option<String>,
    /// Resource usage and delays of the generator.
    pub generator: Generator,
    /// Why the run is invalid; empty if it is valid.
    pub invalid: Vec<String>,
    /// Whether the run ended early.
    pub partial: bool,
    /// Why the load has ended before it could fill a running store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped_for_quota: Option<String>,
    /// The objective that could no longer be met, if the load has ended early for that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped_for_objective: Option<String>,
    /// Whether the load took turns with that of another system. Its rates and the times of its rows then count only its own slices.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_sliced: bool,
    /// Whether operations had to wait because of `--in-flight`.
    #[serde(default)]
    pub throttled: bool,
    /// Percentile curve of the response times: pairs of a percentile and a time in ms.
    pub curve: Vec<(f64, f64)>,
    /// The same for service times.
    pub service_curve: Vec<(f64, f64)>,
    /// Results per interval.
    pub rows: Vec<Row>,
    /// Resource usage of the servers, by node, if known.
    pub servers: BTreeMap<String, Vec<Usage>>,
    /// CPU time of all servers per operation, in µs.
    pub server_cpu_us_per_op: Option<f64>,
    /// Share of the machine's CPU time used by programs other than the servers and the generator.
    #[serde(default)]
    pub others_share: Option<f64>,
    /// Faults during the load.
    #[serde(default)]
    pub faults: Vec<Outage>,
    /// Result of the consistency check, if there was one.
    #[serde(default)]
    pub check: Option<Checked>,
}

/// Minimum successful share of the due operations. Below it, an open loop has not reached its rate.
const MET_MIN: f64 = 0.98;

impl BenchResults {
    /// The flaws of the generator that made these results. Several processes have those of [`BenchResults::judge_parts`] instead.
    pub fn flaws_of_generator(&self) -> Vec<Flaw> {
        self.generator.doubts(&self.all).into_iter().flatten().collect()
    }

    /// Gives each entry of `invalid` its kind. An entry that is not among the `known` flaws can explain anything.
    pub fn flaws(&self, known: &[Flaw]) -> Vec<Flaw> {
        let flaw = |sentence: &String| {
            let known = known.iter().find(|flaw| flaw.sentence == *sentence);
            known.cloned().unwrap_or_else(|| Flaw::new(FlawKind::Other, sentence))
        };
        self.invalid.iter().map(flaw).collect()
    }

    pub(super) fn add_compactions(&mut self, compactions: &Compactions) {
        self.compactions += compactions.done;
        if let Some(error) = &compactions.error {
            self.invalid.push(format!("{} compactions failed: {error}", compactions.failed));
        }
    }

    /// The longest time without a success that reaches into a span, in s; `None` if every row there has one. It is off by one row at most.
    pub fn outage_s(&self, from_s: f64, to_s: f64) -> Option<f64> {
        let is_waiting =
            |row: &Row| self.target_per_s.is_none() || row.failed + row.in_flight_max + row.backlog_max > 0;
        let measured: Vec<&Row> = self.rows.iter().filter(|row| !row.outside).collect();
        let lengths_s = measured.split(|row| row.ok > 0).filter_map(|silent| {
            let first = silent.iter().find(|row| is_waiting(row))?;
            let end_s = silent.last()?.t_s + first.length_s;
            (first.t_s < to_s && end_s > from_s).then_some(end_s - first.t_s + first.length_s)
        });
        lengths_s.reduce(f64::max)
    }

    /// A message if the rate was not reached; `None` if it was, and in a closed loop.
    pub fn shortfall(&self) -> Option<String> {
        let due = self.target_per_s.filter(|due| self.per_s < due * MET_MIN)?;
        // With few operations, a small difference is chance: it depends on the arrival times and on the calls in flight
        // at the end.
        let expected = due * self.measured_s;
        if expected - self.per_s * self.measured_s < 3.0 * expected.sqrt() {
            return None;
        }
        let not_sent = self.all.errors.get(&Failure::NotSent.kind()).copied().unwrap_or(0);
        let not_sent = match not_sent {
            0 => String::new(),
            count => format!(
                " {count} were never sent: no connection took them within the deadline, for want of room or of a server."
            ),
        };
        Some(format!("the rate was not met: {:.0}/s of {due:.0}/s succeeded in time.{not_sent}", self.per_s))
    }
}

/// Collects the intervals of a run.
#[derive(Debug)]
pub struct Collected {
    /// The sum of all measured intervals.
    pub sum: Interval,
    pub(super) names: Vec<&'static str>,
    length_s: f64,
    first: u64,
    end: u64,
    rows: Vec<Row>,
    busy_max: f64,
    workers: usize,
    counted: u64,
}

impl Collected {
    /// Creates a collector for operations with these names. Intervals from `first` up to, but not including, `end` are
    /// measured.
    pub fn new(names: Vec<&'static str>, length_s: f64, first: u64, end: u64, workers: usize) -> Collected {
        let sum = Interval::new(0, names.len());
        Collected { sum, names, length_s, first, end, rows: Vec::new(), busy_max: 0.0, workers, counted: 0 }
    }

    /// Adds an interval, and returns its row.
    ///
    /// Operations that end after the last measured interval are still included in the sum, because leaving out the
    /// slowest ones would make the results look better. Their rows are marked as outside.
    pub fn add(&mut self, interval: &Interval) -> &Row {
        if let Some(names) = &interval.names {
            self.names.clone_from(names);
        }
        let outside = self.count(interval);
        self.rows.push(Row::of(interval, &self.names, self.length_s, outside));
        self.rows.last().expect("a row was added")
    }

    pub(super) fn end_at(&mut self, end_s: f64) {
        self.end = (end_s / self.length_s) as u64;
    }

    /// Adds an interval to the sums only. Returns whether it is outside of the measurement.
    pub(super) fn count(&mut self, interval: &Interval) -> bool {
        let outside = interval.index < self.first || interval.index >= self.end;
        if interval.index >= self.first {
            self.sum.add_serial(interval);
        }
        if !outside {
            self.counted += 1;
            let busy = interval.cpu_ns as f64 / 1e9 / self.length_s / self.workers.max(1) as f64;
            self.busy_max = self.busy_max.max(busy);
        }
        outside
    }

    /// The number of the interval at this time from the start. It follows all others, and lies outside of the measurement.
    pub(super) fn index_after_load(&self, now_s: f64) -> u64 {
        let next = self.rows.last().map_or(0, |row| (row.t_s / self.length_s).round() as u64 + 1);
        next.max(self.end).max((now_s / self.length_s) as u64)
    }

    /// Computes the final results. `results` contains the values known without the measurements.
    pub fn finish(mut self, mut results: BenchResults, client: &str) -> BenchResults {
        if let Some(last) = self.rows.last()
            && last.outside
            && last.ops.values().all(|op| op.ok + op.failed == 0)
        {
            self.rows.pop();
        }
        let all = self.sum.all();
        let measured_s = self.counted as f64 * self.length_s;
        let in_time: u64 = self.rows.iter().filter(|row| !row.outside).map(|row| row.ok).sum();
        let done = (all.ok + all.failed()).max(1) as f64;
        let cpu_s = self.sum.cpu_ns as f64 / 1e9;
        results.bench_version = VERSION;
        results.measured_s = measured_s;
        results.per_s = if measured_s > 0.0 { in_time as f64 / measured_s } else { 0.0 };
        results.ops = summaries(&self.names, &self.sum.tallies);
        results.all = OpSummary::of(&all);
        results.slow_nodes = slow_nodes(&self.rows, &results.all.response);
        results.backlog_max = self.sum.backlog_max;
        results.throttled = self.sum.is_throttled;
        results.disconnects = self.sum.disconnects;
        results.error = self.sum.error.clone();
        results.generator = Generator {
            client: client.to_owned(),
            workers: self.workers,
            cpu_us_per_op: cpu_s * 1e6 / done,
            busy_max: self.busy_max,
            machine_share: cpu_s / measured_s.max(self.length_s) / results.machine.cores.max(1) as f64,
            lag: Quantiles::of(&self.sum.lag),
        };
        results.curve = curve(&all.response);
        results.service_curve = curve(&all.service);
        results.invalid = invalid(&results);
        results.rows = self.rows;
        results
    }
}

/// A slow node gets few requests in a closed loop, so it hardly shows in the percentiles of all nodes.
fn slow_nodes(rows: &[Row], all: &Quantiles) -> BTreeMap<String, Quantiles> {
    let mut nodes: BTreeMap<&str, Histogram<u64>> = BTreeMap::new();
    for (_, one) in rows.iter().skip_while(|row| row.outside).flat_map(|row| &row.nodes) {
        let times = nodes.entry(&one.node).or_insert_with(histogram);
        one.times.iter().for_each(|(ns, count)| times.saturating_record_n(*ns, *count));
    }
    let nodes = nodes.into_iter().map(|(node, times)| (node.to_owned(), Quantiles::of(&times)));
    nodes.filter(|(_, times)| times.p50_ms > SLOW_NODE * all.p90_ms).collect()
}

/// Points of a percentile curve, evenly spaced on a logarithmic axis of 1/(1-p).
pub(super) fn curve(histogram: &Histogram<u64>) -> Vec<(f64, f64)> {
    if histogram.is_empty() {
        return Vec::new();
    }
    let decades = (histogram.len() as f64).log10().max(0.5);
    (0..=60)
        .map(|step| 1.0 - 10f64.powf(-decades * f64::from(step) / 60.0))
        .map(|q| (q, to_ms(histogram.value_at_quantile(q))))
        .collect()
}

fn invalid(results: &BenchResults) -> Vec<String> {
    let mut reasons: Vec<String> =
        results.flaws_of_generator().into_iter().map(|flaw| flaw.sentence).collect();
    if results.all.ok == 0 {
        let kinds = results.all.errors.iter().map(|(kind, count)| format!("{count} x {kind}"));
        let kinds = kinds.collect::<Vec<_>>().join(", ");
        let why = match &results.error {
            Some(error) => error,
            None if kinds.is_empty() => "none was begun",
            None => &kinds,
        };
        reasons.push(format!("no operation succeeded: {why}"));
    }
    if results.all.response.max_ms >= LATENCY_NS_MAX as f64 / 1e6 {
        reasons.push(format!(
            "some operations took longer than {} s, where the histograms end: they count as that long; shorten --deadline",
            LATENCY_NS_MAX / 1_000_000_000
        ));
    }
    reasons
}

#[cfg(test)]
mod tests {
    use super::*;

    fn interval(index: u64, latencies_ms: &[u64], lag_ms: u64) -> Interval {
        let mut interval = Interval::new(index, 1);
        for ms in latencies_ms {
            interval.record(0, 0, Some(lag_ms * 1_000_000), ms * 1_000_000, &Ok(Default::default()));
            interval.lag.saturating_record(lag_ms * 1_000_000);
        }
        interval
    }

    fn collect(intervals: &[Interval]) -> BenchResults {
        let mut collected = Collected::new(vec!["put"], 1.0, 1, 3, 1);
        for interval in intervals {
            collected.add(interval);
        }
        let results =
            BenchResults { machine: Machine { cores: 2, ..Machine::default() }, ..Default::default() };
        collected.finish(results, "raw")
    }

    #[test]
    fn warm_up_is_left_out_and_late_outcomes_are_not() {
        let results = collect(&[
            interval(0, &[500; 10], 0),
            interval(1, &[10; 20], 0),
            interval(2, &[10; 20], 0),
            interval(3, &[900], 0),
        ]);
        assert_eq!((results.all.ok, results.measured_s, results.per_s), (41, 2.0, 20.0));
        assert!(results.all.response.max_ms > 899.0);
        let outside: Vec<bool> = results.rows.iter().map(|row| row.outside).collect();
        assert_eq!(outside, [true, false, false, true]);
        assert!(results.invalid.is_empty(), "{:?}", results.invalid);
    }

    #[test]
    fn a_generator_that_was_late_or_busy_makes_the_run_invalid() {
        let late = collect(&[interval(1, &[10; 20], 5)]);
        assert!(late.invalid[0].contains("p99 5.00 instead of 10.0"), "{:?}", late.invalid);
        // The late operations are not the slow ones.
        let mut harmless = interval(1, &[10; 20], 0);
        harmless.add_serial(&interval(1, &[3], 2));
        assert_eq!(collect(&[harmless]).invalid, [""; 0]);
        let slow_server = collect(&[interval(1, &[100; 20], 5)]);
        assert!(slow_server.invalid.is_empty());
        let mut busy = interval(1, &[10; 20], 0);
        busy.cpu_ns = 990_000_000;
        assert!(collect(&[busy]).invalid[0].contains("measured itself"));
        assert!(collect(&[]).invalid[0].contains("no operation succeeded"));
    }

    #[test]
    fn missed_rate_and_full_histogram_are_reported() {
        let mut short = interval(1, &[10; 500], 0);
        (0..500).for_each(|_| short.record(0, 0, None, 1_000_000, &Err(Failure::NotSent)));
        let mut results = collect(&[short, interval(2, &[700_000], 0)]);
        assert_eq!(results.shortfall(), None, "a closed loop has no rate");
        let why = &results.invalid;
        assert!(why.iter().any(|reason| reason.contains("longer than 600 s")), "{why:?}");
        results.target_per_s = Some(500.0);
        let text = results.shortfall().unwrap_or_default();
        assert!(text.contains("250/s of 500/s") && text.contains(" 500 were never sent"), "{text}");
        results.target_per_s = Some(251.0);
        assert_eq!(results.shortfall(), None);
        let mut silent = Interval::new(1, 1);
        silent.record(0, 0, Some(0), 1_000_000, &Err(Failure::Deadline));
        let why = &collect(&[silent]).invalid;
        assert!(why.iter().any(|reason| reason.contains("no operation succeeded: 1 x")), "{why:?}");
    }

    #[test]
    fn percentiles_are_of_successes_and_timeouts() {
        let mut mixed = interval(1, &[100; 30], 0);
        for (count, ms, failure) in [(60, 1, Failure::of_adapter(11)), (10, 900, Failure::of_adapter(0))] {
            (0..count).for_each(|_| mixed.record(0, 0, Some(0), ms * 1_000_000, &Err(failure)));
        }
        let OpSummary { response, refused, failed, .. } = collect(&[mixed]).all;
        assert_eq!([response.count, refused.count, failed], [40, 60, 70]);
        assert_eq!([response.p50_ms, response.p90_ms, refused.max_ms].map(f64::round), [100.0, 900.0, 1.0]);
    }

    #[test]
    fn kind_that_appears_during_the_load_gets_its_row() {
        let mut later = interval(2, &[1], 0);
        later.record(1, 0, Some(0), 1000, &Ok(Default::default()));
        later.names = Some(vec!["put", "scan"]);
        let results = collect(&[interval(1, &[1], 0), later]);
        assert_eq!([results.ops["put"].ok, results.ops["scan"].ok], [2, 1]);
    }

    #[test]
    fn slow_node_of_a_closed_loop_gets_its_row() {
        let mut one = interval(1, &[5; 100], 0);
        let times = |node: &str, ms: u64| NodeTimes {
            node: node.into(),
            op: 0,
            timed_out: false,
            times: vec![(ms * 1_000_000, 1)],
        };
        one.nodes = vec![times("n1", 6), times("n2", 3000)];
        assert!(collect(&[one]).slow_nodes.keys().eq(["n2"]));
    }

    #[test]
    fn heat_counts_every_operation_in_its_bucket() {
        let row = Row::of(&interval(0, &[1, 1, 64], 0), &["put"], 1.0, false);
        // 1 ms is 2^9.97 µs, 64 ms is 2^15.97 µs.
        assert_eq!(row.heat, [(39, 2), (63, 1)]);
    }
}
