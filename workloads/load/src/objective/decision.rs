//! The input of the judge, and its decision on one objective.

use super::overload::overload;
use crate::flaw::{Flaw, FlawKind};
use crate::summary::BenchResults;
use evidence::timeline::Timeline;
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// All that the judge knows of a load, apart from the single times.
#[derive(Clone, Copy, Debug)]
pub struct Measurement<'a> {
    /// Only the start and the end of each fault count.
    pub results: &'a BenchResults,
    /// By the number of a fault, the time in s from its cause to its start, which is that of its proof.
    pub proofs_s: &'a BTreeMap<u64, f64>,
    /// The operations that were due and served over time.
    pub timeline: &'a Timeline,
    pub flaws: &'a [Flaw],
    /// A request without an answer ends after at least this time.
    pub deadline: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Met,
    Undecided,
    Missed,
}

impl Outcome {
    /// For a figure that lies between `least` and `most`, and must stay below the limit.
    pub(super) fn below(least: f64, most: f64, limit: f64) -> Outcome {
        if most < limit {
            Outcome::Met
        } else if least < limit {
            Outcome::Undecided
        } else {
            Outcome::Missed
        }
    }
}

/// The flaws of a measurement in spite of which a miss holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Despite {
    Lag,
    Queue,
    Overhead,
    Anything,
}

pub(super) struct Decision {
    pub(super) outcome: Outcome,
    /// The measured figure, or why there is none.
    pub(super) figure: String,
    /// Doubts about the figure, and remedies.
    pub(super) remarks: Vec<String>,
    pub(super) despite: Despite,
}

impl Decision {
    pub(super) fn new(outcome: Outcome, figure: impl Into<String>) -> Decision {
        Decision { outcome, figure: figure.into(), remarks: Vec::new(), despite: Despite::Lag }
    }

    /// For a miss that the generator's limit of calls in flight can explain.
    pub(super) fn blame_in_flight(mut self) -> Decision {
        if self.outcome == Outcome::Missed {
            self.outcome = Outcome::Undecided;
            self.remarks =
                vec!["but operations waited for --in-flight, so raise it or leave it out".to_owned()];
        }
        self
    }

    /// For a miss that other programs can explain, because they took the CPU from the store.
    pub(super) fn blame_machine(mut self, results: &BenchResults) -> Decision {
        if self.outcome == Outcome::Missed
            && self.despite < Despite::Overhead
            && let Some(cause) = overload(results)
        {
            self.outcome = Outcome::Undecided;
            self.remarks =
                vec![format!("but the machine was overloaded: {cause}; free it, and measure again")];
        }
        self
    }

    /// A flawed measurement meets no objective, and misses only those whose miss the flaws cannot explain.
    pub(super) fn weigh(mut self, flaws: &[Flaw]) -> Decision {
        let worst = flaws.iter().map(|flaw| match flaw.kind {
            FlawKind::Lag => Despite::Lag,
            FlawKind::Queue(_) => Despite::Queue,
            FlawKind::Overhead => Despite::Overhead,
            FlawKind::Other => Despite::Anything,
        });
        let tolerated = if self.outcome == Outcome::Missed { self.despite } else { Despite::Lag };
        if worst.max().is_some_and(|worst| worst > tolerated) {
            self.outcome = Outcome::Undecided;
            self.remarks.push("but the measurement is invalid".to_owned());
        }
        self
    }
}
