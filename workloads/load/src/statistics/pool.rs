//! The operations of many intervals together, so that a figure rests on all of them.

use super::metric::Metric;
use super::sample::{IntervalSample, step_ms};

#[derive(Clone, Debug)]
pub(super) struct Pool {
    metric: Metric,
    /// For a percentile, the number of operations at each step of the latency from `least` on.
    counts: Vec<f64>,
    least: usize,
    /// See [`terms`].
    sums: [f64; 2],
}

/// The contribution of an interval to the numerator and the denominator of a figure. A percentile has only the number of operations.
fn terms(metric: Metric, interval: &IntervalSample) -> [f64; 2] {
    match metric {
        Metric::Throughput => [interval.ok, interval.length_s],
        Metric::Percentile(_) => [0.0, interval.count()],
        Metric::Mean => {
            let times = interval
                .latencies
                .iter()
                .map(|(step, count)| step_ms(f64::from(*step) + 0.5) * *count as f64);
            [times.sum(), interval.count()]
        }
        Metric::Cpu => interval.servers_s.map_or([0.0; 2], |cpu_s| [cpu_s * 1000.0, interval.ok]),
    }
}

/// The size of an interval's part in a figure.
pub(super) fn weight(metric: Metric, interval: &IntervalSample) -> f64 {
    terms(metric, interval)[1]
}

impl Pool {
    pub(super) fn of(metric: Metric, intervals: &[&IntervalSample]) -> Pool {
        let mut pool = Pool { metric, counts: Vec::new(), least: 0, sums: [0.0; 2] };
        let least = intervals.iter().filter_map(|one| Some(one.latencies.first()?.0)).min();
        let most = intervals.iter().filter_map(|one| Some(one.latencies.last()?.0)).max();
        if let (Metric::Percentile(_), Some(least), Some(most)) = (metric, least, most) {
            pool.least = least.into();
            pool.counts = vec![0.0; usize::from(most - least) + 1];
        }
        pool.add(intervals, 1.0);
        pool
    }

    /// The same without some of its intervals.
    pub(super) fn without(&self, intervals: &[&IntervalSample]) -> Pool {
        let mut rest = self.clone();
        rest.add(intervals, -1.0);
        rest
    }

    fn add(&mut self, intervals: &[&IntervalSample], sign: f64) {
        for interval in intervals {
            let [above, below] = terms(self.metric, interval);
            self.sums = [self.sums[0] + sign * above, self.sums[1] + sign * below];
            if !self.counts.is_empty() {
                for (step, count) in &interval.latencies {
                    self.counts[usize::from(*step) - self.least] += sign * *count as f64;
                }
            }
        }
    }

    /// For a percentile, the number of operations.
    pub(super) fn weight(&self) -> f64 {
        self.sums[1]
    }

    /// 0 if the pool is empty.
    pub(super) fn value(&self) -> f64 {
        match self.metric.share() {
            _ if self.weight() <= 0.0 => 0.0,
            Some(share) => self.time_ms(share),
            None => self.sums[0] / self.sums[1],
        }
    }

    /// The time below which this share of the operations lies. The times beyond the slowest and the quickest one are unknown.
    pub(super) fn time_ms(&self, share: f64) -> f64 {
        step_ms(self.position(share))
    }

    /// The same in steps. The operations of a step are taken to fill it evenly.
    fn position(&self, share: f64) -> f64 {
        if share <= 0.0 {
            return f64::NEG_INFINITY;
        }
        let mut rest = share * self.weight();
        for (at, count) in self.counts.iter().enumerate() {
            if rest < *count {
                return (self.least + at) as f64 + rest / count;
            }
            rest -= count;
        }
        f64::INFINITY
    }

    /// The growth of the logarithm of a percentile with its share, within the range in which chance moves that share.
    pub(super) fn slope(&self) -> f64 {
        let Some(share) = self.metric.share() else { return 0.0 };
        let reach = (2.0 * (share * (1.0 - share) / self.weight()).sqrt()).min(0.9 * share.min(1.0 - share));
        (self.time_ms(share + reach) / self.time_ms(share - reach)).ln() / (2.0 * reach)
    }

    /// By how much each of its intervals raises the logarithm of the figure. The sum is 0.
    pub(super) fn influences(&self, intervals: &[&IntervalSample]) -> Vec<f64> {
        let Some(share) = self.metric.share() else {
            let of = |[above, below]: [f64; 2]| above / self.sums[0] - below / self.sums[1];
            return intervals.iter().map(|interval| of(terms(self.metric, interval))).collect();
        };
        let position = self.position(share);
        let factor = self.slope() / self.weight();
        let of = |interval: &&IntervalSample| {
            let slowest =
                interval.latencies.iter().rev().take_while(|(step, _)| f64::from(*step) + 1.0 > position);
            let above: f64 = slowest
                .map(|(step, count)| (f64::from(*step) + 1.0 - position).min(1.0) * *count as f64)
                .sum();
            factor * (above - (1.0 - share) * interval.count())
        };
        intervals.iter().map(of).collect()
    }
}
