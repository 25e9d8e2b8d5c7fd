//! The cost of a fault for a load: lost operations, outage time and recovery time.

use serde::{Deserialize, Serialize};

/// Service has recovered when this share of the due operations is served...
pub const NORMAL: f64 = 0.9;
/// ...over a window of this length, in ns.
const NORMAL_FOR_NS: u64 = 1_000_000_000;
/// Resolution of the recovery time, in ns.
pub const STEP_NS: u64 = 50_000_000;

/// A fault during a load, and its cost.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Outage {
    /// Name of the fault.
    pub fault: String,
    /// Number of the fault in the plan.
    pub number: u64,
    /// Targets and parameters of the fault.
    pub what: String,
    /// When the fault had taken effect, in s from the start of the load.
    pub start_s: f64,
    /// When the fault had been undone; `None` if it was not.
    pub end_s: Option<f64>,
    /// Due operations that had not succeeded when the load had recovered.
    pub lost: f64,
    /// Longest time without a successful operation, in s.
    pub silence_s: f64,
    /// Time from the end of the fault until the load had recovered, in s; `None` if it did not recover before the next fault.
    pub recovery_s: Option<f64>,
}

/// The operations that became due at one time, and how many of them were served.
#[derive(Clone, Copy, Debug)]
pub struct Demand {
    pub at_ns: u64,
    pub due: f64,
    pub served: f64,
}

/// The service that the clients of a run or a benchmark saw. Times are in ns.
#[derive(Clone, Debug, Default)]
pub struct Timeline {
    /// Ordered by time.
    pub demands: Vec<Demand>,
    /// Times of the responses, ascending.
    pub answers: Vec<u64>,
    pub end_ns: u64,
}

impl Timeline {
    /// Measures the cost of a fault. `starts_s` are the starts of all faults: the next one ends the search for a recovery.
    pub fn outage(&self, start_s: f64, end_s: Option<f64>, starts_s: &[f64]) -> Outage {
        let start = ns(start_s);
        let end = end_s.map(ns);
        let later = starts_s.iter().copied().map(ns).filter(|other| *other > start);
        let horizon = later.fold(self.end_ns, u64::min).max(start);
        let until = horizon.max(end.unwrap_or(0)).min(self.end_ns);
        let is_normal = |at: &u64| {
            let Demand { due, served, .. } = self.between(*at, (at + NORMAL_FOR_NS).min(horizon));
            due > 0.0 && served / due >= NORMAL
        };
        let recovered = end.and_then(|end| (end..horizon).step_by(STEP_NS as usize).find(is_normal));
        let Demand { due, served, .. } = self.between(start, recovered.unwrap_or(until));
        Outage {
            start_s,
            end_s,
            lost: (due - served).max(0.0),
            silence_s: self.longest_silence(start, until) as f64 / 1e9,
            recovery_s: recovered.zip(end).map(|(recovered, end)| (recovered - end) as f64 / 1e9),
            ..Outage::default()
        }
    }

    /// The sum of the demands in this time span.
    pub fn between(&self, from: u64, to: u64) -> Demand {
        let first = self.demands.partition_point(|demand| demand.at_ns < from);
        let mut sum = Demand { at_ns: from, due: 0.0, served: 0.0 };
        for demand in self.demands[first..].iter().take_while(|demand| demand.at_ns < to) {
            sum.due += demand.due;
            sum.served += demand.served;
        }
        sum
    }

    fn longest_silence(&self, from: u64, to: u64) -> u64 {
        let first = self.answers.partition_point(|&at| at < from);
        let mut before = from;
        let mut longest = 0;
        for &at in self.answers[first..].iter().take_while(|&&at| at < to) {
            longest = longest.max(at - before);
            before = at;
        }
        longest.max(to.saturating_sub(before))
    }
}

/// From seconds.
pub fn ns(s: f64) -> u64 {
    (s * 1e9).round() as u64
}
