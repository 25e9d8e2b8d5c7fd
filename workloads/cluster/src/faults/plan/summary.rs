//! The results of a plan.

use crate::faults::{Family, Fault, Planned, Reach, Takeover};
use crate::{Crash, NodeIndex};
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// The result of one fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "result", rename_all = "snake_case")]
pub enum Result {
    /// The fault took effect and was undone, both with proof.
    Proved {
        /// When the fault had taken effect, in milliseconds from the start of the plan.
        start_ms: u64,
        /// When the fault had been undone, in milliseconds from the start of the plan.
        end_ms: u64,
    },
    /// The fault did not take effect, was not undone, or there is no proof of either.
    Failed {
        /// The error.
        error: String,
    },
    /// Other faults had reserved all possible processes, or there was no suitable moment.
    Skipped,
    /// The plan ended, or the run was stopped, before the fault's start.
    NotReached,
}

/// A fault of the plan with its result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FaultRecord {
    /// The fault.
    #[serde(flatten)]
    pub planned: Planned,
    /// Its result.
    #[serde(flatten)]
    pub result: Result,
}

impl FaultRecord {
    /// A sentence about the fault, if it has failed.
    pub fn failure(&self) -> Option<String> {
        let Result::Failed { error } = &self.result else { return None };
        Some(format!("fault {}, {}: {error}", self.planned.number, self.planned.fault))
    }
}

/// The results of a plan.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Summary {
    /// Every fault, ordered by number.
    pub outcomes: Vec<FaultRecord>,
    /// Whether the run was stopped before the plan's end.
    pub stopped: bool,
    /// Errors while undoing the faults at the end. If empty, the cluster is in the same state as before the first
    /// fault.
    pub heal_errors: Vec<String>,
    /// Processes that ended by themselves during the plan.
    pub crashes: Vec<Crash>,
    /// By the number of the fault, for those that can take effect without touching the store.
    #[serde(skip)]
    pub reaches: BTreeMap<u64, Reach>,
    /// By the number of the fault, the time from its proof until its undoing began.
    #[serde(skip)]
    pub in_force: BTreeMap<u64, Duration>,
    /// By the number of the fault, the nodes whose processes ended when it started them again.
    #[serde(skip)]
    pub ended_at_start: BTreeMap<u64, Vec<NodeIndex>>,
    /// By the number of the fault, for those that may have hit the leader.
    #[serde(skip)]
    pub takeovers: BTreeMap<u64, Takeover>,
    /// The faults that the test of failovers still lacks.
    #[serde(skip)]
    pub spared: Vec<Fault>,
}

impl Summary {
    /// Adds the results of other faults of the same phase.
    pub fn merge(&mut self, mut other: Summary) {
        self.outcomes.append(&mut other.outcomes);
        self.heal_errors.append(&mut other.heal_errors);
        self.crashes.append(&mut other.crashes);
        self.reaches.append(&mut other.reaches);
        self.in_force.append(&mut other.in_force);
        self.ended_at_start.append(&mut other.ended_at_start);
        self.takeovers.append(&mut other.takeovers);
        self.spared.append(&mut other.spared);
    }

    /// Number of proved faults per family.
    pub fn proved(&self) -> BTreeMap<Family, usize> {
        let mut counts = BTreeMap::new();
        for outcome in &self.outcomes {
            if matches!(outcome.result, Result::Proved { .. }) {
                *counts.entry(outcome.planned.fault.family()).or_insert(0) += 1;
            }
        }
        counts
    }

    /// Reasons why the run proves less than requested; empty if there are none. With doubts, a run cannot be plainly
    /// valid, even if its history is.
    pub fn doubts(&self) -> Vec<String> {
        let mut doubts = self.heal_errors.clone();
        doubts.extend(self.outcomes.iter().filter_map(FaultRecord::failure));
        if self.stopped {
            doubts.push("the run was stopped before its end".to_owned());
        }
        doubts
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::{Fault, Shape, Target};

    #[test]
    fn a_fault_without_proof_leaves_a_doubt() {
        let planned = |number, fault| Planned { number, ..Planned::new(fault, 0, 1, 0) };
        let kill = planned(0, Fault::Kill(Target::One));
        let cut = planned(1, Fault::Partition(Shape::One));
        let summary = |cut_result| Summary {
            outcomes: vec![
                FaultRecord { planned: kill.clone(), result: Result::Proved { start_ms: 0, end_ms: 1 } },
                FaultRecord { planned: cut.clone(), result: cut_result },
            ],
            ..Summary::default()
        };
        let proved = Result::Proved { start_ms: 2, end_ms: 3 };
        assert_eq!(summary(proved).doubts(), Vec::<String>::new());
        let doubts = summary(Result::NotReached).doubts();
        assert_eq!(doubts, Vec::<String>::new(), "the run as a whole sees to that");
        let failed = summary(Result::Failed { error: "counters do not move".to_owned() });
        assert_eq!(failed.doubts().len(), 1, "{:?}", failed.doubts());
        assert_eq!(failed.proved(), BTreeMap::from([(Family::Kill, 1)]));
    }
}
