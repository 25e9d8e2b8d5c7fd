//! The results of steps.

use crate::Impossible;
use cluster::ClusterError;
use cluster::events::Kinds;
use cluster::faults::ordered::NoEffect;
use std::collections::BTreeSet;
use std::io;

/// Why the steps cannot go on, as a sentence.
#[derive(Debug)]
pub(super) enum Miss {
    Unreached(String),
    /// An `assert` does not hold.
    Violated(String),
}

impl From<NoEffect> for Miss {
    fn from(error: NoEffect) -> Miss {
        Miss::Unreached(error.to_string())
    }
}

impl From<ClusterError> for Miss {
    fn from(error: ClusterError) -> Miss {
        Miss::Unreached(error.to_string())
    }
}

impl From<Impossible> for Miss {
    fn from(Impossible(why): Impossible) -> Miss {
        Miss::Unreached(why)
    }
}

impl From<io::Error> for Miss {
    fn from(error: io::Error) -> Miss {
        Miss::Unreached(format!("the harness failed: {error}"))
    }
}

/// What became of a scenario.
#[derive(Clone, Debug, Default)]
pub struct Played {
    /// Number of steps that were completed.
    pub steps: u64,
    /// Why the scenario proves less than it should, one sentence each.
    pub doubts: Vec<String>,
    /// The sentence of each `assert` that did not hold.
    pub violations: Vec<String>,
    /// The optional steps whose events did not come.
    pub skipped: BTreeSet<String>,
    /// A line for each step, with its time and its result.
    pub trail: Vec<String>,
    /// The calls to the disk that `watch` steps have seen.
    pub disk_calls: Kinds,
}

impl Played {
    /// `place` names the step.
    pub(super) fn add_miss(&mut self, place: &str, miss: Miss) {
        match miss {
            Miss::Unreached(why) => self.doubts.push(format!("{place} was not reached: {why}")),
            Miss::Violated(why) => self.violations.push(format!("{place} does not hold: {why}")),
        }
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.doubts.is_empty() && self.violations.is_empty()
    }
}
