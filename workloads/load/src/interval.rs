//! Measurements: histograms and counters of one interval, or of a whole run.

use super::http2::{Answer, Failure};
use super::node_times::NodeTimes;
use super::resources::CpuUse;
use hdrhistogram::Histogram;
use std::collections::BTreeMap;

/// The name of the tally of the watches.
pub(crate) const EVENT: &str = "watch-event";
/// Upper limit of the histograms, in ns. Longer times count as this.
pub(crate) const LATENCY_NS_MAX: u64 = 600_000_000_000;
pub(super) const DIGITS: u8 = 3;

/// A histogram of times in ns, with three significant digits.
pub(crate) fn histogram() -> Histogram<u64> {
    Histogram::new_with_bounds(1, LATENCY_NS_MAX, DIGITS).expect("constant bounds that hdrhistogram takes")
}

/// The answer to a read.
#[derive(Clone, Copy, Debug)]
pub struct Lookup {
    pub is_hit: bool,
    /// Whether the store had acknowledged a write of the key when the read began.
    pub must_exist: bool,
}

/// Results of the operations of one kind.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Tally {
    /// Number of successful operations.
    pub ok: u64,
    /// Number of failed operations, by error.
    #[serde(with = "crate::coded::failures")]
    pub errors: BTreeMap<Failure, u64>,
    /// Time from the due time to a success or a timeout.
    #[serde(with = "crate::coded::histogram")]
    pub response: Histogram<u64>,
    /// The same from sending the first call. Operations that were never sent are not included.
    #[serde(with = "crate::coded::histogram")]
    pub service: Histogram<u64>,
    /// Total size of the response messages, in bytes.
    pub answer_bytes: u64,
    /// Number of reads that found their key, and that did not.
    pub hits: u64,
    pub misses: u64,
    /// Time from the due time to any other failure. Most tallies have none, and a histogram is large.
    refused: Option<FailureTimes>,
}

impl Tally {
    /// An empty tally.
    pub fn new() -> Tally {
        Tally {
            ok: 0,
            errors: BTreeMap::new(),
            response: histogram(),
            service: histogram(),
            answer_bytes: 0,
            hits: 0,
            misses: 0,
            refused: None,
        }
    }

    pub(super) fn refused(&self) -> Option<&Histogram<u64>> {
        self.refused.as_ref().map(|FailureTimes(times)| times)
    }

    fn refused_mut(&mut self) -> &mut Histogram<u64> {
        &mut self.refused.get_or_insert_with(|| FailureTimes(histogram())).0
    }

    /// Number of failed operations.
    pub fn failed(&self) -> u64 {
        self.errors.values().sum()
    }

    /// Adds the values of another tally.
    pub fn add(&mut self, other: &Tally) {
        self.ok += other.ok;
        for (failure, count) in &other.errors {
            *self.errors.entry(*failure).or_default() += count;
        }
        add(&mut self.response, &other.response);
        add(&mut self.service, &other.service);
        if let Some(refused) = other.refused() {
            add(self.refused_mut(), refused);
        }
        self.answer_bytes += other.answer_bytes;
        self.hits += other.hits;
        self.misses += other.misses;
    }
}

impl Default for Tally {
    fn default() -> Tally {
        Tally::new()
    }
}

/// Adds a histogram with the same bounds.
pub(crate) fn add(to: &mut Histogram<u64>, from: &Histogram<u64>) {
    if !from.is_empty() {
        to.add(from).expect("all histograms of times have the same bounds");
    }
}

/// Measurements of one interval, from one worker or from all.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Interval {
    /// Number of the interval, from 0. It starts this many interval lengths after the start.
    pub index: u64,
    /// One tally per operation of the mix, followed by those of watches.
    pub tallies: Vec<Tally>,
    /// Number of tallies at the end that are not operations of the mix.
    pub extra_tallies: usize,
    /// Delay of the generator itself: time from an operation's due time until the generator noticed it.
    #[serde(with = "crate::coded::histogram")]
    pub lag: Histogram<u64>,
    /// Maximum number of operations that were due but not sent.
    pub backlog_max: u64,
    /// Maximum number of in-flight calls.
    pub in_flight_max: u64,
    /// Number of connections that were lost or could not be established.
    pub disconnects: u64,
    /// CPU time of the workers, in ns.
    pub cpu_ns: u64,
    /// Text of an error, if any.
    pub error: Option<String>,
    /// Whether operations waited in the backlog because [`Plan::in_flight_max`](crate::Plan::in_flight_max) was reached.
    pub(super) is_throttled: bool,
    /// The response times of the failures, by the kind of operation, up to the last kind that has failed.
    failures: Vec<FailureTimes>,
    /// Only for a closed loop, and only for one interval.
    pub(super) nodes: Vec<NodeTimes>,
    /// The names of the tallies, if the load learns them only while it runs.
    #[serde(skip)]
    pub(super) names: Option<Vec<&'static str>>,
    #[serde(skip)]
    pub(super) cpu: Option<CpuUse>,
}

#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
struct FailureTimes(#[serde(with = "crate::coded::histogram")] Histogram<u64>);

impl Interval {
    /// An empty interval for a mix of `ops` operations.
    pub fn new(index: u64, ops: usize) -> Interval {
        Interval {
            index,
            tallies: vec![Tally::new(); ops],
            extra_tallies: 0,
            lag: histogram(),
            backlog_max: 0,
            in_flight_max: 0,
            disconnects: 0,
            cpu_ns: 0,
            error: None,
            is_throttled: false,
            failures: Vec::new(),
            nodes: Vec::new(),
            names: None,
            cpu: None,
        }
    }

    /// Adds another worker's measurements of the same interval.
    pub(crate) fn add_parallel(&mut self, other: &Interval) {
        // Every worker already sees the total over all workers.
        self.add_serial(other);
        self.nodes.extend_from_slice(&other.nodes);
    }

    /// Adds another process's measurements of the same interval. The maxima become upper bounds, because the processes
    /// may have reached theirs at different moments.
    pub fn add_part(&mut self, other: &Interval) {
        self.add(other);
        self.nodes.extend_from_slice(&other.nodes);
        self.backlog_max += other.backlog_max;
        self.in_flight_max += other.in_flight_max;
    }

    /// Adds the measurements of another interval.
    pub(crate) fn add_serial(&mut self, other: &Interval) {
        self.add(other);
        self.backlog_max = self.backlog_max.max(other.backlog_max);
        self.in_flight_max = self.in_flight_max.max(other.in_flight_max);
    }

    pub(super) fn ensure_tallies(&mut self, count: usize) {
        if count > self.tallies.len() {
            self.tallies.resize_with(count, Tally::new);
        }
    }

    fn add(&mut self, other: &Interval) {
        self.ensure_tallies(other.operations().len());
        for (to, from) in self.tallies.iter_mut().zip(&other.tallies) {
            to.add(from);
        }
        for (op, FailureTimes(times)) in other.failures.iter().enumerate() {
            add(self.failures_mut(op), times);
        }
        self.is_throttled |= other.is_throttled;
        self.extra_tallies = self.extra_tallies.max(other.extra_tallies);
        add(&mut self.lag, &other.lag);
        self.disconnects += other.disconnects;
        self.cpu_ns += other.cpu_ns;
        if self.error.is_none() {
            self.error.clone_from(&other.error);
        }
    }

    /// The response times of the failed operations of one kind, if there were any.
    pub(super) fn failures(&self, op: usize) -> Option<&Histogram<u64>> {
        self.failures.get(op).map(|FailureTimes(times)| times).filter(|times| !times.is_empty())
    }

    fn failures_mut(&mut self, op: usize) -> &mut Histogram<u64> {
        if op >= self.failures.len() {
            self.failures.resize_with(op + 1, || FailureTimes(histogram()));
        }
        &mut self.failures[op].0
    }

    fn operations(&self) -> &[Tally] {
        &self.tallies[..self.tallies.len().saturating_sub(self.extra_tallies)]
    }

    pub(super) fn push_watch_tally(&mut self, tally: Tally) {
        self.tallies.push(tally);
        self.extra_tallies += 1;
    }

    /// Number of successful operations.
    pub fn ok(&self) -> u64 {
        self.operations().iter().map(|tally| tally.ok).sum()
    }

    /// Number of failed operations.
    pub fn failed(&self) -> u64 {
        self.operations().iter().map(Tally::failed).sum()
    }

    /// The sum over all operations.
    pub fn all(&self) -> Tally {
        let mut all = Tally::new();
        self.operations().iter().for_each(|tally| all.add(tally));
        all
    }

    /// Counts a hit or a miss, and fails the miss of a key that must exist.
    pub(super) fn count_read(
        &mut self,
        op: u8,
        Lookup { is_hit, must_exist }: Lookup,
    ) -> Result<(), Failure> {
        self.ensure_tallies(usize::from(op) + 1);
        let tally = &mut self.tallies[usize::from(op)];
        *if is_hit { &mut tally.hits } else { &mut tally.misses } += 1;
        if is_hit || !must_exist {
            return Ok(());
        }
        self.error.get_or_insert_with(|| "a read missed a key that the bench had written".to_owned());
        Err(Failure::Missing)
    }

    /// Records the outcome of an operation that was sent. A success that was due before `first_due_ns` and ends after it is counted
    /// without its times: only the slow operations of a warm-up outlast it, so they would be a biased sample.
    pub(super) fn record_call(
        &mut self,
        op: u8,
        [due_ns, sent_ns]: [u64; 2],
        first_due_ns: u64,
        now_ns: u64,
        outcome: &Result<Answer, Failure>,
    ) {
        if outcome.is_ok() && due_ns < first_due_ns && now_ns >= first_due_ns {
            self.ensure_tallies(usize::from(op) + 1);
            self.tallies[usize::from(op)].ok += 1;
        } else {
            self.record(op, due_ns, Some(sent_ns), now_ns, outcome);
        }
    }

    /// Records the outcome of an operation. `sent_ns` is `None` if it was never sent.
    pub(super) fn record(
        &mut self,
        op: u8,
        due_ns: u64,
        sent_ns: Option<u64>,
        now_ns: u64,
        outcome: &Result<Answer, Failure>,
    ) {
        let op = usize::from(op);
        let response_ns = now_ns.saturating_sub(due_ns);
        self.ensure_tallies(op + 1);
        match outcome {
            Ok(answer) => {
                self.tallies[op].ok += 1;
                self.tallies[op].answer_bytes += answer.bytes as u64;
            }
            Err(failure) => {
                *self.tallies[op].errors.entry(*failure).or_default() += 1;
                self.failures_mut(op).saturating_record(response_ns);
                if !Failure::TIMEOUTS.contains(failure) {
                    return self.tallies[op].refused_mut().saturating_record(response_ns);
                }
            }
        }
        self.tallies[op].response.saturating_record(response_ns);
        if let Some(sent_ns) = sent_ns {
            self.tallies[op].service.saturating_record(now_ns.saturating_sub(sent_ns));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn success_that_outlasts_the_warm_up_has_no_response_time() {
        let mut interval = Interval::new(1, 1);
        for (due_ns, outcome) in
            [(100, Ok(Answer::default())), (1000, Ok(Answer::default())), (900, Err(Failure::Deadline))]
        {
            interval.record_call(0, [due_ns; 2], 1000, 1100, &outcome);
        }
        assert_eq!((interval.ok(), interval.failed()), (2, 1));
        assert_eq!((interval.all().response.len(), interval.all().response.max()), (2, 200));
    }

    #[test]
    fn times_of_failures_travel_between_workers_and_add_up() {
        let mut part = Interval::new(0, 2);
        part.record(0, 0, Some(0), 100, &Ok(Answer::default()));
        part.record(1, 0, Some(0), 200, &Err(Failure::Deadline));
        let mut sum = Interval::new(0, 2);
        sum.add_part(&serde_json::from_str(&serde_json::to_string(&part).unwrap()).unwrap());
        sum.add_parallel(&part);
        assert_eq!((sum.ok(), sum.failed()), (2, 2));
        assert!(sum.failures(0).is_none());
        assert_eq!(sum.failures(1).map(|times| times.count_at(200)), Some(2));
    }
}
