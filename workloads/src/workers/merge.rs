//! Adds up the intervals of all workers.

use load::Interval;
use std::collections::VecDeque;

/// Holds each interval until every running worker has reported it.
pub(super) struct Merge {
    /// Index of the next interval of each worker; `None` after its end.
    next: Vec<Option<u64>>,
    /// The sums that are not passed on yet, without gaps.
    sums: VecDeque<Interval>,
    /// Number of sums that are passed on.
    passed: u64,
    /// Number of kinds of operations.
    ops: usize,
}

impl Merge {
    pub(super) fn new(workers: usize, ops: usize) -> Merge {
        Merge { next: vec![Some(0); workers], sums: VecDeque::new(), passed: 0, ops }
    }

    /// Adds a worker's next interval.
    pub(super) fn add(&mut self, worker: usize, interval: &Interval) {
        let Some(index) = &mut self.next[worker] else { return };
        let at = (*index - self.passed) as usize;
        if at == self.sums.len() {
            self.sums.push_back(Interval::new(*index, self.ops));
        }
        self.sums[at].add_part(interval);
        *index += 1;
    }

    /// The worker sends no more intervals.
    pub(super) fn end(&mut self, worker: usize) {
        self.next[worker] = None;
    }

    /// The next sum, if it is complete.
    pub(super) fn pop(&mut self) -> Option<Interval> {
        if self.next.contains(&Some(self.passed)) {
            return None;
        }
        self.sums.pop_front().inspect(|_| self.passed += 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use load::Quantiles;
    use rand::{RngExt, SeedableRng};

    /// The interval as it arrives from a worker.
    fn sent(samples_ns: &[u64]) -> Interval {
        let mut interval = Interval::new(0, 1);
        interval.tallies[0].ok = samples_ns.len() as u64;
        samples_ns.iter().for_each(|ns| interval.tallies[0].response.saturating_record(*ns));
        serde_json::from_str(&serde_json::to_string(&interval).unwrap()).unwrap()
    }

    #[test]
    fn percentiles_are_those_of_all_samples() {
        let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(1);
        let (mut merge, mut all) = (Merge::new(4, 1), Vec::new());
        for (worker, (count, slowest_ms)) in
            [(9000, 1), (900, 10), (90, 100), (20, 5000)].into_iter().enumerate()
        {
            let samples: Vec<u64> = (0..count).map(|_| rng.random_range(0..slowest_ms * 1_000_000)).collect();
            merge.add(worker, &sent(&samples));
            all.extend(samples);
        }
        all.sort_unstable();
        let merged = Quantiles::of(&merge.pop().unwrap().all().response);
        for (share, got_ms) in [(0.5, merged.p50_ms), (0.99, merged.p99_ms), (0.999, merged.p999_ms)] {
            let want_ms = all[(share * all.len() as f64).ceil() as usize - 1] as f64 / 1e6;
            assert!((got_ms / want_ms - 1.0).abs() < 0.002, "{share}: {got_ms} ms, not {want_ms} ms");
        }
    }

    #[test]
    fn interval_waits_for_running_workers_only() {
        let mut merge = Merge::new(2, 1);
        let complete = |merge: &mut Merge| {
            Vec::from_iter(std::iter::from_fn(|| merge.pop()).map(|sum| (sum.index, sum.ok())))
        };
        (0..3).for_each(|_| merge.add(0, &sent(&[1])));
        assert_eq!(complete(&mut merge), []);
        merge.add(1, &sent(&[1]));
        assert_eq!(complete(&mut merge), [(0, 2)]);
        merge.end(1);
        assert_eq!(complete(&mut merge), [(1, 1), (2, 1)]);
    }
}
