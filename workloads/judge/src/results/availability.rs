//! Availability of the store over the whole load and around each fault.
//!
//! An operation counts as *served* if the store responded with success or with a meaningful refusal (a failed guard, a
//! compacted revision). Connection errors, timeouts, and errors of a store that cannot act (no leader, stopped,
//! overloaded) do not count. Clients are spread evenly over all members and keep their member, so an isolated member
//! costs its share of the service for the whole isolation.

use super::run::FaultResult;
use checker::History;
use checker::history::{Operation, Outcome};
use evidence::gap::is_answer;
use evidence::timeline::{Demand, Outage, Timeline};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const SECOND_NS: u64 = 1_000_000_000;

/// Number of due and of served operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Availability {
    /// Operations that were due.
    pub due: u64,
    /// Operations that the store answered.
    pub served: u64,
}

impl Availability {
    /// The served share, from 0 to 1; `None` if no operation was due.
    #[expect(clippy::cast_precision_loss, reason = "operations of a run")]
    pub fn share(self) -> Option<f64> {
        (self.due > 0).then(|| self.served as f64 / self.due as f64)
    }

    /// The sum over these faults.
    pub fn during<'a>(faults: impl IntoIterator<Item = &'a FaultResult>) -> Availability {
        let all = faults.into_iter().filter_map(|fault| fault.impact).map(|impact| impact.during);
        all.fold(Availability::default(), Availability::plus)
    }

    /// The sum of both.
    #[must_use]
    pub fn plus(self, other: Availability) -> Availability {
        Availability { due: self.due + other.due, served: self.served + other.served }
    }
}

/// Effect of a fault on the service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Impact {
    /// Operations that were due while the fault was active, and responses in that time.
    pub during: Availability,
    /// Longest time without a response to any client between the fault's effect and the next fault, in s.
    pub outage_s: f64,
    /// Time from the end of the fault until at least 90 % of the operations of a whole second were served, in s;
    /// missing if that was not reached before the next fault, or if the fault was not undone.
    #[serde(default)]
    pub recovery_s: Option<f64>,
}

/// The service that clients saw in one phase, all workloads together.
#[derive(Debug, Default)]
pub(crate) struct Service {
    /// Has a demand for each invocation.
    timeline: Timeline,
    /// Start and end of the phase's load, in ns.
    load: Option<(u64, u64)>,
    /// Operations per second that are due during the load.
    rate_per_s: u64,
}

impl Service {
    /// Adds a history of the phase. `rate_per_s` is the rate at which its operations were due.
    pub(crate) fn add(&mut self, history: &History, rate_per_s: u64) {
        self.rate_per_s += rate_per_s;
        let (from, to) = load_span(history);
        let begun = history.operations().iter().filter(|op| (from..to).contains(&op.invoked.t));
        self.load = Some((from, to));
        self.extend(begun.map(|op| (op.invoked.t, served_at(op))));
    }

    /// Adds operations, each with the time of its invocation, and that of its response if it was served.
    fn extend(&mut self, calls: impl IntoIterator<Item = (u64, Option<u64>)>) {
        let Timeline { demands, answers, end_ns } = &mut self.timeline;
        for (at_ns, served) in calls {
            demands.push(Demand { at_ns, due: 1.0, served: f64::from(served.is_some()) });
            answers.extend(served);
            *end_ns = served.unwrap_or(at_ns).max(*end_ns);
        }
        demands.sort_by_key(|demand| demand.at_ns);
        answers.sort();
        *end_ns = self.load.map_or(0, |(_, to)| to).min(*end_ns);
    }

    /// Availability over the whole load. `not_begun` operations were due but never got a free process.
    pub(crate) fn availability(&self, not_begun: u64) -> Availability {
        let due = self.timeline.demands.len() as u64 + not_begun;
        Availability { due, served: self.timeline.answers.len() as u64 }
    }

    /// Number of operations that the store could have served if every second had been like its best one. This is less
    /// than the number of due operations if the rate exceeds the store's throughput.
    pub(crate) fn possible(&self, not_begun: u64) -> u64 {
        let due = self.availability(not_begun).due;
        let Some((from, to)) = self.load else { return due };
        let to = to.min(self.timeline.demands.last().map_or(from, |call| call.at_ns));
        let (mut first, mut best) = (0, 0);
        for (last, &at) in self.timeline.answers.iter().enumerate() {
            while self.timeline.answers[first] + SECOND_NS <= at {
                first += 1;
            }
            best = best.max(last + 1 - first);
        }
        let seconds = to.saturating_sub(from).div_ceil(SECOND_NS);
        due.min(best as u64 * seconds)
    }

    /// Sets the impact of each of the phase's `faults`.
    pub(crate) fn impacts(&self, faults: &mut [FaultResult]) {
        if self.load.is_some() {
            set_impacts(&self.timeline, faults, |from, to| self.during(from, to));
        }
    }

    /// Due operations and responses in this time span. Due operations are computed from the rate, because clients that
    /// wait for a response invoke nothing.
    fn during(&self, from: u64, to: u64) -> Availability {
        let due = u128::from(self.rate_per_s) * u128::from(to.saturating_sub(from)) / 1_000_000_000;
        let due = u64::try_from(due).unwrap_or(u64::MAX);
        let before = |at: u64| self.timeline.answers.partition_point(|&answer| answer < at);
        let answered = before(to).saturating_sub(before(from)) as u64;
        // A backlog from before the span is due in it too. So its responses hide no failure, and its failures no response.
        let invoked = self.timeline.between(from, to);
        Availability { due: due.max(answered + (invoked.due - invoked.served) as u64), served: answered }
    }
}

/// Sets the impact of each proved fault, and returns its outage. `during` counts the operations of a time span in ns.
pub fn set_impacts(
    timeline: &Timeline,
    faults: &mut [FaultResult],
    during: impl Fn(u64, u64) -> Availability,
) -> Vec<Outage> {
    let starts_s: Vec<f64> = faults.iter().map(|fault| fault.start_s).collect();
    let measure = |fault: &mut FaultResult| {
        let outage = timeline.outage(fault.start_s, fault.end_s, &starts_s);
        let next_s = starts_s.iter().copied().filter(|other| *other > fault.start_s).reduce(f64::min);
        // A span excludes its end, and the last request of a scenario may be the one that failed.
        let end = fault.end_s.or(next_s).map_or(u64::MAX, ns).min(timeline.end_ns.saturating_add(1));
        let during = during(ns(fault.start_s), end);
        fault.impact = Some(Impact { during, outage_s: outage.silence_s, recovery_s: outage.recovery_s });
        Outage { fault: fault.f.clone(), number: fault.number, what: fault.value.to_string(), ..outage }
    };
    faults.iter_mut().filter(|fault| fault.is_proved()).map(measure).collect()
}

fn served_at(operation: &Operation) -> Option<u64> {
    match &operation.outcome {
        Outcome::Ok { at, .. } => Some(at.t),
        Outcome::Fail { at, error } => is_answer(&error.kind).then_some(at.t),
        Outcome::Info { .. } => None,
    }
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "times of a run, not negative")]
fn ns(s: f64) -> u64 {
    (s * 1e9).round() as u64
}

/// Start of the phase `load` and start of the next phase, in ns.
pub fn load_span(history: &History) -> (u64, u64) {
    let phases = history.phases();
    let Some(index) = phases.iter().position(|phase| phase.f == "load") else { return (0, u64::MAX) };
    (phases[index].at.t, phases.get(index + 1).map_or(u64::MAX, |next| next.at.t))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    /// A call every 10 ms for 10 s. Each is answered after 1 ms, except those for which `lost` (given the time in ms)
    /// is true.
    fn service(lost: impl Fn(u64) -> bool) -> Service {
        let mut service = Service { load: Some((0, 10_000 * MS)), rate_per_s: 100, ..Service::default() };
        service.extend((0..10_000).step_by(10).map(|ms| (ms * MS, (!lost(ms)).then_some((ms + 1) * MS))));
        service
    }

    fn fault(start_s: f64, end_s: f64) -> FaultResult {
        let proof = serde_json::json!("seen");
        FaultResult { start_s, end_s: Some(end_s), proof, ..FaultResult::default() }
    }

    #[test]
    fn only_refusals_about_the_data_are_answers() {
        for kind in ["key_does_not_exist", "key_already_exists", "precondition_failed", "txn_conflict"] {
            assert!(is_answer(kind), "{kind}");
        }
        for kind in ["crash", "abort", "node_not_found", "not_supported", "malformed_request", "code_1000"] {
            assert!(!is_answer(kind), "{kind}");
        }
    }

    #[test]
    fn an_outage_and_its_recovery_are_measured() {
        // No responses from 2.0 s to 3.5 s, while the fault lasts from 2 s to 3 s.
        let service = service(|ms| (2000..3500).contains(&ms));
        let mut faults = [fault(2.0, 3.0), fault(7.0, 8.0)];
        service.impacts(&mut faults);
        let hit = faults[0].impact.expect("a proved fault has an impact");
        assert_eq!(hit.during, Availability { due: 100, served: 0 });
        assert!((1.49..1.52).contains(&hit.outage_s), "{hit:?}");
        // In the second that starts at 3.4 s, 90 % are served.
        assert!((0.35..=0.45).contains(&hit.recovery_s.unwrap()), "{hit:?}");
        let harmless = faults[1].impact.unwrap();
        assert_eq!((harmless.during.share(), harmless.recovery_s), (Some(1.0), Some(0.0)));
        assert!(harmless.outage_s < 0.02, "{harmless:?}");
        assert_eq!(service.availability(50), Availability { due: 1050, served: 850 });
    }

    #[test]
    fn the_last_request_counts_if_it_fails() {
        let mut service = Service { load: Some((0, 10_000 * MS)), ..Service::default() };
        service.extend([(3001 * MS, Some(3003 * MS)), (3005 * MS, None)]);
        let mut faults = [fault(3.0, 8.0)];
        service.impacts(&mut faults);
        assert_eq!(faults[0].impact.unwrap().during, Availability { due: 2, served: 1 });
    }

    #[test]
    fn a_backlog_that_is_served_hides_no_failure() {
        let mut service = service(|ms| (2000..2300).contains(&ms));
        // Answers to calls from before the fault.
        service.timeline.answers.extend((0..50).map(|n| (2900 + n) * MS));
        service.timeline.answers.sort_unstable();
        assert_eq!(service.during(2000 * MS, 3000 * MS), Availability { due: 150, served: 120 });
    }

    #[test]
    fn a_backlog_that_is_refused_hides_no_response() {
        let mut service = service(|ms| ms % 20 == 0);
        service.extend([(2000 * MS, None); 300]);
        assert_eq!(service.during(2000 * MS, 3000 * MS), Availability { due: 400, served: 50 });
    }

    #[test]
    fn a_rate_beyond_the_throughput_is_not_possible() {
        let steady = service(|_| false);
        assert_eq!(steady.possible(9000), 1000);
        let outage = service(|ms| ms >= 2000);
        assert_eq!((outage.possible(0), outage.availability(0).served), (1000, 200));
        assert_eq!(Service::default().possible(7), 7);
    }

    #[test]
    fn no_recovery_before_the_next_fault_is_none() {
        let service = service(|ms| (2000..6000).contains(&ms));
        let mut faults = [fault(2.0, 3.0), fault(5.0, 5.5)];
        service.impacts(&mut faults);
        assert_eq!(faults[0].impact.unwrap().recovery_s, None);
        assert!(faults[1].impact.unwrap().recovery_s.is_some());
    }

    #[test]
    fn a_fault_without_proof_did_nothing_that_is_known() {
        let mut faults = [FaultResult { start_s: 1.0, ..FaultResult::default() }];
        service(|_| false).impacts(&mut faults);
        assert_eq!(faults[0].impact, None);
        Service::default().impacts(&mut faults);
        assert_eq!(Availability::default().share(), None);
    }
}
