//! An interval on its way from the generator to the files, with the response times of its failures.

use super::http2::{Answer, Failure};
use super::interval::{Interval, add, histogram};
use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};
use std::ops::{Deref, DerefMut};

/// Objectives need the times of failures. [`Interval`] cannot get a field for them, since released programs may construct it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Measured {
    #[serde(flatten)]
    pub(super) interval: Interval,
    /// By the kind of operation, up to the last kind that has failed. Workers of earlier releases send none.
    #[serde(default)]
    failures: Vec<Times>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Times(#[serde(with = "crate::coded::histogram")] Histogram<u64>);

impl Measured {
    /// See [`Interval::new`].
    pub fn new(index: u64, ops: usize) -> Measured {
        Measured { interval: Interval::new(index, ops), failures: Vec::new() }
    }

    /// See [`Interval::add_parallel`].
    pub(super) fn add_parallel(&mut self, other: &Measured) {
        self.interval.add_parallel(other);
        self.add_failures(other);
    }

    /// See [`Interval::add_part`].
    pub fn add_part(&mut self, other: &Measured) {
        self.interval.add_part(other);
        self.add_failures(other);
    }

    /// See [`Interval::record`].
    pub(super) fn record(
        &mut self,
        op: u8,
        due_ns: u64,
        sent_ns: Option<u64>,
        now_ns: u64,
        outcome: &Result<Answer, Failure>,
    ) {
        self.interval.record(op, due_ns, sent_ns, now_ns, outcome);
        if outcome.is_err() {
            self.failures_mut(op.into()).saturating_record(now_ns.saturating_sub(due_ns));
        }
    }

    /// The response times of the failed operations of one kind, if there were any.
    pub(super) fn failures(&self, op: usize) -> Option<&Histogram<u64>> {
        self.failures.get(op).map(|Times(times)| times).filter(|times| !times.is_empty())
    }

    fn failures_mut(&mut self, op: usize) -> &mut Histogram<u64> {
        if op >= self.failures.len() {
            self.failures.resize_with(op + 1, || Times(histogram()));
        }
        &mut self.failures[op].0
    }

    fn add_failures(&mut self, other: &Measured) {
        for (op, Times(times)) in other.failures.iter().enumerate() {
            add(self.failures_mut(op), times);
        }
    }
}

impl Deref for Measured {
    type Target = Interval;

    fn deref(&self) -> &Interval {
        &self.interval
    }
}

impl DerefMut for Measured {
    fn deref_mut(&mut self) -> &mut Interval {
        &mut self.interval
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_of_failures_travel_between_workers_and_add_up() {
        let mut part = Measured::new(0, 2);
        part.record(0, 0, Some(0), 100, &Ok(Answer::default()));
        part.record(1, 0, Some(0), 200, &Err(Failure::Deadline));
        let mut sum = Measured::new(0, 2);
        let of_earlier_release = serde_json::to_string(&part.interval).unwrap();
        for sent in [serde_json::to_string(&part).unwrap(), of_earlier_release] {
            sum.add_part(&serde_json::from_str(&sent).unwrap());
        }
        sum.add_parallel(&part);
        assert_eq!((sum.ok(), sum.failed()), (3, 3));
        assert!(sum.failures(0).is_none());
        assert_eq!(sum.failures(1).map(|times| times.count_at(200)), Some(2));
    }
}
