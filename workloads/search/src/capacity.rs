//! Fits the load of the rounds to what the store has been seen to serve. A backlog would take the time of the faults.

use judge::{Fact, Results};

const RATE_MIN: u64 = 5;
/// The rounds get this share of the store's throughput, since it has to catch up after each fault.
const SHARE: f64 = 0.5;

/// Rates in operations per second.
#[derive(Default)]
pub(super) struct Capacity {
    /// The highest rate that a run has suggested.
    seen: Option<u64>,
    /// Below the lowest rate at which most answers came too late.
    ceiling: Option<u64>,
}

impl Capacity {
    /// By Little's law, clients get at most their number divided by the time of a request. If that time includes a queue, this is the
    /// store's throughput.
    pub(super) fn learn(&mut self, results: &Results) {
        let times = || results.workloads.iter().flat_map(|workload| workload.service.values());
        let count: u64 = times().map(|time| time.count).sum();
        let sum_s: f64 = times().map(|time| time.count as f64 * time.p50_ms / 1e3).sum();
        if sum_s > 0.0 {
            self.seen =
                self.seen.max(Some((SHARE * (results.run.concurrency as u64 * count) as f64 / sum_s) as u64));
        }
        if results.facts.iter().any(|fact| matches!(fact, Fact::MostlyLate { .. }))
            && results.run.rate_per_s > 0
        {
            let lower = (SHARE * results.run.rate_per_s as f64) as u64;
            self.ceiling = Some(self.ceiling.map_or(lower, |ceiling| ceiling.min(lower)));
        }
    }

    pub(super) fn rate_max(&self) -> Option<u64> {
        self.seen.into_iter().chain(self.ceiling).min().map(|rate| rate.max(RATE_MIN))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Percentiles, WorkloadResult};

    #[test]
    fn rate_follows_the_best_run_and_stays_below_a_late_one() {
        let mut capacity = Capacity::default();
        assert_eq!(capacity.rate_max(), None);
        for (p50_ms, is_late, rate_max) in
            [(500.0, false, 10), (50.0, false, 100), (500.0, false, 100), (50.0, true, 40)]
        {
            let mut results = Results::default();
            results.run.concurrency = 10;
            results.run.rate_per_s = 80;
            let service =
                [("read".to_owned(), Percentiles { count: 20, p50_ms, ..Percentiles::default() })].into();
            results.workloads.push(WorkloadResult { service, ..WorkloadResult::default() });
            results.facts.extend(is_late.then(|| Fact::MostlyLate {
                late: 2,
                answers: 3,
                deadline: "1s".into(),
            }));
            capacity.learn(&results);
            assert_eq!(capacity.rate_max(), Some(rate_max), "{p50_ms} ms");
        }
    }
}
