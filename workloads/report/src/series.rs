//! Outcomes and latencies of histories over time.

use checker::History;
use checker::history::Operation;
use judge::{Counts, count_outcome, load_span};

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
        count_outcome(operation, &mut counts[bucket]);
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
    ns.sort();
    let last = ns.len().checked_sub(1)?;
    let at = |per_cent: usize| ns[(last * per_cent).div_ceil(100)] as f64 / 1e6;
    Some([at(50), at(99), at(100)])
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::history::event::{Event, Header, OpError, What};
    use serde_json::Value;

    /// Each read has the times of its invocation and of its end in ms, and whether it succeeded.
    fn history(reads: &[(u64, u64, bool)]) -> History {
        let events = reads.iter().flat_map(|&(invoked, ended, is_ok)| {
            let p = 0;
            let f = || "read".to_owned();
            let end = if is_ok {
                What::Ok { p, f: f(), key: None, value: Value::Null.into(), rev: None }
            } else {
                What::Fail { p, f: f(), key: None, error: OpError::default() }
            };
            [
                (invoked, What::Invoke { p, node: None, f: f(), key: None, value: Value::Null.into() }),
                (ended, end),
            ]
        });
        let events = events.zip(0..).map(|((ms, what), i)| Event { i, t: ms * 1_000_000, what });
        History::new(Header::new("register", "assay"), events)
    }

    #[test]
    fn a_series_counts_what_ended_in_each_bucket() {
        let sample = history(&[(100, 110, true), (500, 520, true), (521, 522, false), (601, 901, true)]);
        let series = series(&[&sample, &sample]);
        assert_eq!((series.bucket_s, series.buckets.len()), (0.25, 4));
        assert_eq!(series.buckets[0].counts, Counts { ok: 2, fail: 0, info: 0 });
        assert_eq!(series.buckets[0].latency_ms, Some([10.0, 10.0, 10.0]));
        assert_eq!(series.buckets[1], Bucket { is_under_load: true, ..Bucket::default() });
        assert_eq!(series.buckets.iter().filter(|bucket| bucket.is_under_load).count(), 1);
        assert_eq!(series.buckets[2].counts, Counts { ok: 2, fail: 2, info: 0 });
    }

    #[test]
    fn long_runs_have_wider_buckets() {
        let hour = history(&[(0, 3_600_000, true)]);
        let series = series(&[&hour]);
        assert_eq!((series.bucket_s, series.buckets.len()), (30.0, 121));
    }
}
