//! Statistics of a history: outcomes, errors and latencies, in total and over time.

use super::availability::load_span;
use super::latency::Latencies;
use super::results::{Counts, FaultResult, WorkloadResult};
use crate::generator::{Rate, due_ns};
use checker::History;
use checker::history::{Operation, Outcome};
use checker::sort::SharedSort;
use std::collections::BTreeMap;

/// Maximum delay with which an operation still counts as sent when it was due, in ns.
const PUNCTUAL_NS: u64 = 10_000_000;

/// Sets all fields of a workload's result that are computed from its history.
pub fn measure(history: &History, result: &mut WorkloadResult) {
    let rate = Rate::new(result.rate_per_s.max(1)).expect("at least 1");
    let (from, to) = load_span(history);
    // Other tools have no schedule, and only some of them record times.
    let is_scheduled = !history.origin().is_foreign();
    let is_timed = is_scheduled || history.header().clock == "monotonic_ns";
    let mut response = is_scheduled.then(Latencies::new);
    let mut n = 0;
    let mut functions: BTreeMap<&str, Function> = BTreeMap::new();
    for operation in history.operations() {
        let function = functions.entry(&operation.f).or_default();
        if let Some(kind) = count(operation, &mut function.counts) {
            *result.errors.entry(kind.to_string()).or_insert(0) += 1;
        }
        let invoked = operation.invoked.t;
        if !is_timed || invoked < from || invoked >= to {
            continue;
        }
        // The n-th invocation is the n-th due operation, because operations start in the order of their due times. The
        // first may be due slightly after the event that starts the phase.
        let due = (from + due_ns(n, rate)).min(invoked);
        n += 1;
        let Outcome::Ok { at: ended, .. } = &operation.outcome else { continue };
        let service = ended.t.saturating_sub(invoked);
        function.service.get_or_insert_with(Latencies::new).record_ns(service);
        if invoked - due <= PUNCTUAL_NS {
            function.punctual.get_or_insert_with(Latencies::new).record_ns(service);
        }
        if let Some(response) = &mut response {
            response.record_ns(ended.t.saturating_sub(due));
        }
    }
    for (f, Function { counts, service, punctual }) in functions {
        result.counts.insert(f.to_owned(), counts);
        result.service.extend(service.map(|latencies| (f.to_owned(), latencies.percentiles())));
        result.punctual.extend(punctual.map(|latencies| (f.to_owned(), latencies.percentiles())));
    }
    if let Some(response) = response {
        result.response = response.percentiles();
    }
}

#[derive(Default)]
struct Function {
    counts: Counts,
    service: Option<Latencies>,
    punctual: Option<Latencies>,
}

pub(crate) fn faults(history: &History, phase: usize) -> Vec<FaultResult> {
    let results = history.faults().iter().map(|fault| FaultResult {
        phase,
        number: fault.number,
        f: fault.f.clone(),
        value: fault.value.clone(),
        start_s: seconds(fault.start.t),
        end_s: fault.end.map(|end| seconds(end.t)),
        proof: fault.proof.clone(),
        errors: fault.errors.clone(),
        impact: None,
    });
    results.collect()
}

/// Counts an operation, and returns the kind of its error.
fn count<'a>(operation: &'a Operation, counts: &mut Counts) -> Option<&'a str> {
    match &operation.outcome {
        Outcome::Ok { .. } => {
            counts.ok += 1;
            None
        }
        Outcome::Fail { error, .. } => {
            counts.fail += 1;
            Some(error.kind.as_str())
        }
        Outcome::Info { error, .. } => {
            counts.info += 1;
            Some(error.as_ref().map_or("never completed", |error| error.kind.as_str()))
        }
    }
}

#[expect(clippy::cast_precision_loss, reason = "a run is far shorter than 2^52 ns")]
fn seconds(ns: u64) -> f64 {
    ns as f64 / 1e9
}

/// Counts and latencies over time, all workloads together.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Timeline {
    pub bucket_s: f64,
    /// Operations that ended in each bucket, from the start of the run.
    pub buckets: Vec<Bucket>,
}

impl Timeline {
    /// A value of each bucket, at the time of its middle.
    pub(super) fn points(&self, value: impl Fn(&Bucket) -> Option<f64>) -> Vec<(f64, Option<f64>)> {
        let middles = (0..).map(|index| (f64::from(index) + 0.5) * self.bucket_s);
        middles.zip(self.buckets.iter().map(value)).collect()
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Bucket {
    pub counts: Counts,
    /// Whether a load lasted through the whole bucket. The rate of any other bucket would look like a fall.
    pub is_under_load: bool,
    /// Median, 99th percentile and maximum service time of operations that ended in `ok`, in ms; `None` if there were
    /// none.
    pub latency_ms: Option<[f64; 3]>,
}

/// Possible bucket widths, in ms. The narrowest one that gives at most [`BUCKETS_MAX`] buckets is used.
const WIDTHS_MS: [u64; 9] = [250, 500, 1000, 2000, 5000, 10_000, 30_000, 60_000, 600_000];
const BUCKETS_MAX: u64 = 160;

/// The combined series of all histories, which share one clock.
pub(super) fn series(histories: &[&History]) -> Timeline {
    let operations = || histories.iter().flat_map(|history| history.operations());
    let end_ns = operations().filter_map(Operation::ended).map(|at| at.t).max().unwrap_or(0);
    let end_ms = end_ns / 1_000_000;
    let narrowest = WIDTHS_MS.iter().find(|width| end_ms / **width < BUCKETS_MAX);
    let width_ms = *narrowest.unwrap_or(&WIDTHS_MS[WIDTHS_MS.len() - 1]);
    let bucket_of = |ns: u64| usize::try_from(ns / 1_000_000 / width_ms).unwrap_or(usize::MAX);
    let mut counts = vec![Counts::default(); bucket_of(end_ns) + 1];
    let mut latencies: Vec<Vec<u64>> = vec![Vec::new(); counts.len()];
    for operation in operations() {
        let Some(ended) = operation.ended() else { continue };
        let bucket = bucket_of(ended.t);
        count(operation, &mut counts[bucket]);
        if operation.is_ok() {
            latencies[bucket].push(ended.t.saturating_sub(operation.invoked.t));
        }
    }
    let mut buckets: Vec<Bucket> = counts
        .into_iter()
        .zip(latencies)
        .map(|(counts, mut of)| Bucket { counts, is_under_load: false, latency_ms: quantiles(&mut of) })
        .collect();
    for history in histories {
        let (from, to) = load_span(history);
        let invoked = history.operations().iter().map(|op| op.invoked.t).filter(|t| (from..to).contains(t));
        if let Some((first, last)) = invoked.clone().min().zip(invoked.max()) {
            let whole = buckets.iter_mut().take(bucket_of(last)).skip(bucket_of(first) + 1);
            whole.for_each(|bucket| bucket.is_under_load = true);
        }
    }
    #[expect(clippy::cast_precision_loss, reason = "one of a few small constants")]
    let bucket_s = width_ms as f64 / 1000.0;
    Timeline { bucket_s, buckets }
}

/// Exact median, 99th percentile and maximum: a bucket has few values.
fn quantiles(ns: &mut [u64]) -> Option<[f64; 3]> {
    ns.shared_sort();
    let last = ns.len().checked_sub(1)?;
    let at = |per_cent: usize| seconds(ns[(last * per_cent).div_ceil(100)]) * 1000.0;
    Some([at(50), at(99), at(100)])
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::history::event::{Event, Header, OpError, What};
    use serde_json::Value;

    const MS: u64 = 1_000_000;

    fn history(events: Vec<(u64, What)>) -> History {
        let header = Header { nodes: 3, ..Header::new("register", "assay") };
        History::new(header, events.into_iter().zip(0..).map(|((t, what), i)| Event { i, t: t * MS, what }))
    }

    fn invoke(p: u64) -> What {
        What::Invoke { p, node: None, f: "read".into(), key: None, value: Value::Null.into() }
    }

    fn ok(p: u64) -> What {
        What::Ok { p, f: "read".into(), key: None, value: Value::Null.into(), rev: None }
    }

    fn fail(p: u64) -> What {
        let error = OpError { kind: "refused".into(), text: String::new() };
        What::Fail { p, f: "read".into(), key: None, error }
    }

    fn sample() -> History {
        history(vec![
            (100, What::Phase { f: "load".into() }),
            (100, invoke(0)),
            (110, ok(0)),
            // Due at 200 ms (rate 10/s), invoked 300 ms late.
            (500, invoke(0)),
            (520, ok(0)),
            (521, invoke(0)),
            (522, fail(0)),
            (600, What::Phase { f: "final".into() }),
            (601, invoke(1)),
            (901, ok(1)),
            (902, invoke(2)),
        ])
    }

    #[test]
    fn response_times_count_from_when_an_operation_was_due() {
        let mut result = WorkloadResult { rate_per_s: 10, ..WorkloadResult::default() };
        measure(&sample(), &mut result);
        let service = result.service["read"];
        assert_eq!((service.count, service.max_ms.round()), (2, 20.0), "final reads do not count");
        let punctual = result.punctual["read"];
        assert_eq!((punctual.count, punctual.max_ms.round()), (1, 10.0), "the late one does not count");
        assert_eq!(result.response.max_ms.round(), 320.0);
        assert_eq!(result.counts["read"], Counts { ok: 3, fail: 1, info: 1 });
        assert_eq!(result.errors["never completed"], 1);
        assert_eq!(result.errors["refused"], 1);
    }

    #[test]
    fn a_series_counts_what_ended_in_each_bucket() {
        let series = series(&[&sample(), &sample()]);
        assert_eq!((series.bucket_s, series.buckets.len()), (0.25, 4));
        assert_eq!(series.buckets[0].counts, Counts { ok: 2, fail: 0, info: 0 });
        assert_eq!(series.buckets[0].latency_ms, Some([10.0, 10.0, 10.0]));
        assert_eq!(series.buckets[1], Bucket { is_under_load: true, ..Bucket::default() });
        assert_eq!(series.buckets.iter().filter(|bucket| bucket.is_under_load).count(), 1);
        assert_eq!(series.buckets[2].counts, Counts { ok: 2, fail: 2, info: 0 });
    }

    #[test]
    fn long_runs_have_wider_buckets() {
        let hour = history(vec![(0, invoke(0)), (3_600_000, ok(0))]);
        let series = series(&[&hour]);
        assert_eq!((series.bucket_s, series.buckets.len()), (30.0, 121));
    }
}
