//! The results of steps.

use super::fields::Mistake;
use super::trail;
use crate::Impossible;
use cluster::ClusterError;
use cluster::events::Kinds;
use cluster::faults::ordered::NoEffect;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

/// The part that the verdict of an optional scenario does not cover.
pub const SOME_SKIPPED: &str = "the steps that steps.txt lists as skipped";

/// Why the steps cannot go on, as a sentence.
#[derive(Debug)]
pub(super) enum Miss {
    Unreached(String),
    /// An `expect` or an `until` does not hold.
    Unexpected(String),
    /// An `assert` does not hold.
    Violated(String),
}

impl From<Mistake> for Miss {
    fn from(Mistake(why): Mistake) -> Miss {
        Miss::Unreached(why)
    }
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

/// The results of all steps of a scenario.
#[derive(Clone, Debug, Default)]
pub struct Played {
    /// Number of steps that were completed.
    pub steps: u64,
    /// Numbers of the situations that have ended with a wait for `recovery` after `heal = "all"`, and of those among them in which no
    /// required step was skipped.
    pub situations: u64,
    pub reached_situations: u64,
    /// Why the scenario proves less than it should, one sentence each.
    pub doubts: Vec<String>,
    /// The sentence of each `assert` that did not hold.
    pub violations: Vec<String>,
    /// The optional steps whose events did not come, and the demands that relied on them.
    pub skipped: BTreeSet<String>,
    /// The steps that have begun faults, by their place. Only the history shows whether some faults have touched the store.
    pub(super) fault_steps: BTreeMap<String, FaultStep>,
    /// A line for each step, with its time and its result.
    pub trail: Vec<String>,
    /// The calls to the disk that `watch` steps have seen.
    pub disk_calls: Kinds,
}

#[derive(Clone, Debug)]
pub(super) struct FaultStep {
    /// The numbers of its faults, in all repetitions.
    faults: Vec<u64>,
    /// The number of violations before it. The later ones may rely on it.
    violations_before: usize,
    need: Necessity,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Necessity {
    Required,
    OptionalStep,
    OptionalFile,
}

impl Played {
    /// `place` names the step.
    pub(super) fn add_miss(&mut self, place: &str, miss: Miss) {
        match miss {
            Miss::Unreached(why) | Miss::Unexpected(why) => {
                self.doubts.push(format!("{place} was not reached: {why}"))
            }
            Miss::Violated(why) => self.violations.push(format!("{place} does not hold: {why}")),
        }
    }

    pub(super) fn add_faults(&mut self, place: &str, numbers: &[u64], need: Necessity) {
        let new = FaultStep { faults: Vec::new(), violations_before: self.violations.len(), need };
        self.fault_steps.entry(place.to_owned()).or_insert(new).faults.extend(numbers);
    }

    pub(crate) fn doubted(why: &str) -> Played {
        Played { doubts: vec![why.to_owned()], ..Played::default() }
    }

    /// Accounts for the steps none of whose faults has touched the store. `miss` tells how a fault has missed it, if it has.
    #[must_use]
    pub fn with_misses<'a>(mut self, miss: impl Fn(u64) -> Option<&'a str>) -> Played {
        let mut founded = self.violations.len();
        for (place, step) in std::mem::take(&mut self.fault_steps) {
            let misses: Option<Vec<&str>> = step.faults.iter().map(|number| miss(*number)).collect();
            let Some(why) = misses.and_then(|mut all| all.pop()) else { continue };
            // That flag has no effect on steps.
            let why = &why
                .replace("raise --fault-time", "give the fault more time")
                .replace("time or --rate", "time and requests");
            founded = founded.min(step.violations_before);
            self.trail.push(trail::of_missed_fault(&place, matches!(step.need, Necessity::Required), why));
            match step.need {
                Necessity::Required => self.doubts.push(format!(
                    "{place} was not reached: it missed the store: {why}. If that may happen, add `optional = true` to the step"
                )),
                Necessity::OptionalStep => _ = self.skipped.insert(format!("{place} which missed the store")),
                Necessity::OptionalFile => _ = self.skipped.insert(SOME_SKIPPED.to_owned()),
            }
        }
        // Such a violation accuses no store, but it has ended the steps.
        let unfounded = self.violations.split_off(founded).into_iter();
        self.doubts.splice(..0, unfounded.map(|violation| {
            format!("{violation}. That may be no mistake, since a fault before it has missed the store; see steps.txt")
        }));
        self
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.doubts.is_empty() && self.violations.is_empty()
    }
}
