//! The results of steps.

use super::trail::{self, Executed, Reach};
use crate::disk_call::DiskCall;
use crate::kinds::Kinds;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The part that the verdict of an optional scenario does not cover.
pub const SOME_SKIPPED: &str = "the steps that steps.txt lists as skipped";

/// The results of all steps of a scenario.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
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
    fault_steps: BTreeMap<String, FaultStep>,
    /// The types of the messages that the nodes of a program have sent each other, from their start to the end of the phase.
    pub sent_types: BTreeSet<String>,
    /// A line for each step, with its time and its result.
    #[serde(skip)]
    pub trail: Vec<String>,
    /// The same for programs, if the steps are those of a file.
    pub executed: Vec<Executed>,
    /// The crash images that were taken. The first is that of the healthy cluster.
    #[serde(skip)]
    pub images: Vec<Image>,
    /// The calls to the disk that `watch` steps have seen.
    #[serde(skip)]
    pub disk_calls: Kinds,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct FaultStep {
    /// The numbers of its faults, in all repetitions.
    faults: Vec<u64>,
    /// The number of violations before it. The later ones may rely on it.
    violations_before: usize,
    need: Necessity,
    /// Its line, if it is a step of a file.
    line: Option<usize>,
    /// The type of the messages at which it aims, if it names one.
    message_type: Option<String>,
}

/// Whether the faults of a step must touch the store.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Necessity {
    /// The alias is in the observations of stored runs.
    #[serde(alias = "optional-if-sent")]
    Required,
    OptionalStep,
    OptionalFile,
}

/// An image that a run has taken.
#[derive(Clone, Debug)]
pub struct Image {
    pub folder: PathBuf,
    /// `None` for the image of the healthy cluster before the first step.
    pub call: Option<DiskCall>,
    pub label: String,
    /// The names of the nodes that each role had then.
    pub roles: BTreeMap<String, Vec<String>>,
}

impl Played {
    /// Takes note of the faults that the step at this place has begun. `message_type` is that at which it aims, if it names one.
    pub fn add_faults(
        &mut self,
        place: &str,
        line: Option<usize>,
        message_type: Option<String>,
        numbers: &[u64],
        need: Necessity,
    ) {
        let new = FaultStep {
            faults: Vec::new(),
            violations_before: self.violations.len(),
            need,
            line,
            message_type,
        };
        self.fault_steps.entry(place.to_owned()).or_insert(new).faults.extend(numbers);
    }

    pub fn doubted(why: &str) -> Played {
        Played { doubts: vec![why.to_owned()], ..Played::default() }
    }

    /// Accounts for the steps none of whose faults has touched the store. `miss` tells how a fault has missed it, if it has.
    #[must_use]
    pub fn with_misses<'a>(mut self, miss: impl Fn(u64) -> Option<&'a str>) -> Played {
        let mut founded = self.violations.len();
        for (place, step) in std::mem::take(&mut self.fault_steps) {
            let misses: Option<Vec<&str>> = step.faults.iter().map(|number| miss(*number)).collect();
            let Some(why) = misses.and_then(|mut all| all.pop()) else { continue };
            let unsent_type = step.message_type.filter(|name| !self.sent_types.contains(name));
            let why = match &unsent_type {
                Some(name) => {
                    format!("no node sent the type `{name}` in the whole run; `assay events` lists the types")
                }
                // That flag has no effect on steps.
                None => why
                    .replace("raise --fault-time", "give the fault more time")
                    .replace("time or --rate", "time and requests"),
            };
            founded = founded.min(step.violations_before);
            let is_required = matches!(step.need, Necessity::Required);
            self.trail.push(trail::of_missed_fault(&place, is_required, &why));
            let result = if is_required { Reach::Unreached } else { Reach::Skipped };
            self.executed.extend(step.line.map(|line| Executed {
                line,
                ended_s: None,
                result,
                events: Vec::new(),
            }));
            if is_required {
                self.doubts.push(format!(
                    "{place} was not reached: it missed the store: {why}. If that may happen, add `optional = true` to the step"
                ));
            } else if matches!(step.need, Necessity::OptionalFile) {
                self.skipped.insert(SOME_SKIPPED.to_owned());
            } else {
                let cause = if unsent_type.is_some() { format!(": {why}") } else { String::new() };
                self.skipped.insert(format!("{place} which missed the store{cause}"));
            }
        }
        // Such a violation accuses no store, but it has ended the steps.
        let unfounded = self.violations.split_off(founded).into_iter();
        self.doubts.splice(..0, unfounded.map(|violation| {
            format!("{violation}. That may be no mistake, since a fault before it has missed the store; see steps.txt")
        }));
        self
    }

    pub fn is_complete(&self) -> bool {
        self.doubts.is_empty() && self.violations.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A step of a program that sends only votes. Its fault has the number 0.
    fn played(message_type: Option<&str>, is_optional: bool) -> Played {
        let mut played = Played { sent_types: ["vote".to_owned()].into(), ..Played::default() };
        let need = if is_optional { Necessity::OptionalStep } else { Necessity::Required };
        played.add_faults("the step", None, message_type.map(str::to_owned), &[0], need);
        played
    }

    #[test]
    fn only_optional_faults_may_miss() {
        for message_type in [Some("vote"), None] {
            for is_optional in [false, true] {
                let played = played(message_type, is_optional);
                let hit = played.clone().with_misses(|_| None);
                assert!(hit.is_complete() && hit.skipped.is_empty(), "{hit:?}");
                let missed = played.with_misses(|_| Some("it met nothing"));
                assert_eq!(missed.is_complete(), is_optional, "{missed:?}");
                assert_eq!(missed.skipped.len(), usize::from(is_optional), "{missed:?}");
            }
        }
    }

    #[test]
    fn type_that_was_never_sent_is_named() {
        for is_optional in [false, true] {
            let missed = played(Some("veto"), is_optional).with_misses(|_| Some(""));
            let text = missed.doubts.iter().chain(&missed.skipped).next();
            assert!(text.is_some_and(|text| text.contains("no node sent the type `veto`")), "{missed:?}");
        }
    }

    #[test]
    fn failed_assert_after_an_allowed_miss_is_a_doubt() {
        let mut played = played(Some("vote"), true);
        played.violations.push("the next step does not hold".to_owned());
        let missed = played.with_misses(|_| Some("it met nothing"));
        assert!(missed.violations.is_empty() && missed.doubts.len() == 1, "{missed:?}");
    }
}
