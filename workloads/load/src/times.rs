//! A distribution of times that tells the time at each rank.

use std::collections::BTreeMap;

/// The number of operations by their time in ns. The times are those of a histogram's buckets, which bounds the size.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Times(BTreeMap<u64, u64>);

pub(crate) fn to_ms(ns: u64) -> f64 {
    ns as f64 / 1e6
}

/// The first `wanted` of ascending times.
pub(crate) fn shortest(times: &[(u64, u64)], mut wanted: u64) -> impl Iterator<Item = (u64, u64)> {
    times.iter().map(move |(ns, count)| {
        let taken = wanted.min(*count);
        wanted -= taken;
        (*ns, taken)
    })
}

impl Times {
    pub(crate) fn len(&self) -> u64 {
        self.0.values().sum()
    }

    /// The quickest operation has the rank 1, and the rank 0 has no time.
    pub(crate) fn at_ms(&self, rank: u64) -> f64 {
        let mut passed = 0;
        let reached = self.0.iter().take_while(|(_, count)| {
            let before = passed;
            passed += **count;
            before < rank
        });
        reached.last().map_or(0.0, |(ns, _)| to_ms(*ns))
    }

    pub(crate) fn mean_ms(&self) -> f64 {
        let sum: f64 = self.0.iter().map(|(ns, count)| to_ms(*ns) * *count as f64).sum();
        sum / self.len().max(1) as f64
    }

    pub(crate) fn count_from(&self, least_ms: f64) -> u64 {
        self.0.iter().filter(|(ns, _)| to_ms(**ns) >= least_ms).map(|(_, count)| count).sum()
    }

    /// Removes up to `most` operations with this time, and returns their number.
    pub(crate) fn take(&mut self, ns: u64, most: u64) -> u64 {
        let count = self.0.remove(&ns).unwrap_or(0);
        self.extend([(ns, count.saturating_sub(most))]);
        count.min(most)
    }

    pub(crate) fn buckets(&self) -> impl Iterator<Item = (u64, u64)> {
        self.0.iter().map(|(ns, count)| (*ns, *count))
    }
}

impl Extend<(u64, u64)> for Times {
    fn extend<T: IntoIterator<Item = (u64, u64)>>(&mut self, buckets: T) {
        for (ns, count) in buckets.into_iter().filter(|(_, count)| *count > 0) {
            *self.0.entry(ns).or_default() += count;
        }
    }
}

impl FromIterator<(u64, u64)> for Times {
    fn from_iter<T: IntoIterator<Item = (u64, u64)>>(buckets: T) -> Times {
        let mut times = Times::default();
        times.extend(buckets);
        times
    }
}
