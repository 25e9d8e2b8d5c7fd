//! Decides whether an accepted bug explains an anomaly that has the faults of its entry, and further ones.
//!
//! A search mixes faults, so one bug shows among ever new sets of them. But another bug may need the further faults. So the steps around the
//! anomaly are played again in two ways:
//!
//! ```text
//! only the entry's faults  -> must show the accepted anomaly, or else the further faults are needed
//! only the further faults  -> must show no anomaly, or else they have a bug of their own
//! ```

#[cfg(test)]
mod tests;

use crate::Search;
use crate::announce::{announce, next_aloud};
use crate::doubt::{NoVerdict, only_crashed};
use crate::finding::{Finding, Novelty};
use crate::outcome::Outcome;
use crate::shrink::Excerpt;
use cluster::faults::Fault;
use judge::words::counted;
use judge::{Acceptance, Results, Signature, fault_label};
use run::trial::{self, Order, Pool};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// The most runs of each arm. The accepted bug may need luck.
const TRIES: u32 = 6;
/// A node may crash at this fault.
const FULL_DISK: &str = "disk-full";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Arm {
    Entry,
    Control,
}

#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    ended: u32,
    is_running: bool,
    /// Whether the arm speaks for the entry; `None` until a run has decided that.
    agrees: Option<bool>,
}

struct Experiment {
    /// The mistake that no entry accepts among these faults.
    mistake: String,
    entry: Acceptance,
    /// The faults of the entry's case, and the others around the anomaly.
    own: BTreeSet<String>,
    further: BTreeSet<String>,
    /// In the order of [`Arm`].
    arms: [Progress; 2],
}

impl Experiment {
    /// Takes the entry that leaves the fewest faults unexplained. `None` if no entry has a part of the faults.
    fn of(seen: &Signature, accepted: &[(Acceptance, Signature)]) -> Option<Experiment> {
        // The runs of the first arm must have the entry's settings to be accepted.
        let parts = accepted
            .iter()
            .filter(|(_, item)| item.covers(&Signature { settings: item.settings.clone(), ..seen.clone() }));
        let (entry, item) = parts.min_by_key(|(_, item)| item.further_faults(seen).count())?;
        let further: BTreeSet<String> = item.further_faults(seen).cloned().collect();
        (!further.is_empty()).then(|| Experiment {
            mistake: item.mistake(),
            entry: entry.clone(),
            own: item.faults.clone(),
            further,
            arms: Default::default(),
        })
    }

    fn asks_the_same(&self, other: &Experiment) -> bool {
        (&self.mistake, &self.entry, &self.own, &self.further)
            == (&other.mistake, &other.entry, &other.own, &other.further)
    }

    fn is_refuted(&self) -> bool {
        self.arms.iter().any(|arm| arm.agrees == Some(false))
    }

    fn due_arm(&self) -> Option<Arm> {
        [Arm::Entry, Arm::Control].into_iter().find(|arm| {
            let Progress { ended, is_running, agrees } = self.arms[*arm as usize];
            agrees.is_none() && !is_running && ended < TRIES && !self.is_refuted()
        })
    }

    /// `results` are `None` for a run without a verdict.
    fn add(&mut self, arm: Arm, results: Option<&Results>) {
        let progress = &mut self.arms[arm as usize];
        progress.is_running = false;
        progress.ended += 1;
        let Some(results) = results else { return };
        let mut acceptances = results.anomalies().map(|(.., anomaly)| anomaly.accepted.as_ref());
        progress.agrees = match arm {
            Arm::Entry if acceptances.any(|entry| entry == Some(&self.entry)) => Some(true),
            Arm::Entry => (progress.ended == TRIES).then_some(false),
            Arm::Control => Some(acceptances.all(|entry| entry.is_some())),
        };
    }

    /// Why the entry does not explain the anomaly; `None` if it does.
    fn objection(&self) -> Option<String> {
        let name = &self.entry.name;
        let further = self.further.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        match self.arms.map(|arm| arm.agrees) {
            [_, Some(false)] => Some(format!("its steps also fail without the faults of {name}")),
            [Some(false), _] => {
                Some(format!("without {further}, its steps did not show {name} in {TRIES} runs"))
            }
            [Some(true), Some(true)] => None,
            _ => Some(format!(
                "no run has decided whether it is {name}, or needs {further}; raise --shrink-time"
            )),
        }
    }
}

impl Search {
    /// Accepts the findings that an entry explains, and returns their signatures.
    pub(super) fn explain_findings(&self, outcome: &mut Outcome, budget: Duration) -> Vec<Signature> {
        let mut planned = self.plan_experiments(outcome);
        if !planned.is_empty() && !budget.is_zero() {
            announce(&format!(
                "testing whether accepted findings explain {}",
                counted(planned.len(), "further case")
            ));
            self.play(&mut planned, outcome, budget);
        }
        let experiments: Vec<Experiment> = planned.into_iter().map(|(experiment, _)| experiment).collect();
        conclude(&experiments, outcome)
    }

    /// One for each entry and set of further faults.
    fn plan_experiments(&self, outcome: &Outcome) -> Vec<(Experiment, Excerpt)> {
        let mut planned: Vec<(Experiment, Excerpt)> = Vec::new();
        for finding in outcome.findings.iter().filter(|finding| finding.novelty() == Novelty::NearAccepted) {
            for seen in &finding.seen {
                if let Some(experiment) = Experiment::of(seen, &outcome.accepted.cases)
                    && !planned.iter().any(|(other, _)| other.asks_the_same(&experiment))
                    && let Some(excerpt) = Excerpt::of(&self.out.join(&finding.first), seen)
                {
                    planned.push((experiment, excerpt));
                }
            }
        }
        planned
    }

    fn play(&self, planned: &mut [(Experiment, Excerpt)], outcome: &mut Outcome, budget: Duration) {
        let mut pool = Pool::new(self.width, &self.stop);
        pool.end_at(Instant::now() + budget);
        while let Some((Order { request, out, tag: (at, arm), .. }, trial)) =
            next_aloud(&mut pool, "testing these cases", || self.next_experiment(planned, budget))
        {
            let experiment = &mut planned[at].0;
            let results = trial.ok().map(|trial| trial.results).filter(|results| {
                let may_crash = results.faults.iter().any(|fault| fault.value["fault"] == FULL_DISK);
                NoVerdict::of(&request, results, pool.is_overloaded()).is_none()
                    && !(may_crash && only_crashed(results))
            });
            experiment.add(arm, results.as_ref());
            if !results
                .is_some_and(|results| outcome.add_finding_at(&results, &out, Some(outcome.duration_s)))
            {
                trial::remove(&out);
            }
        }
    }

    fn next_experiment(
        &self,
        planned: &mut [(Experiment, Excerpt)],
        limit: Duration,
    ) -> Option<Order<(usize, Arm)>> {
        planned.iter_mut().enumerate().find_map(|(at, (experiment, excerpt))| {
            let arm = experiment.due_arm()?;
            let progress = &mut experiment.arms[arm as usize];
            let is_removed = |fault: Fault| {
                experiment.own.contains(fault_label(&fault.to_string())) == (arm == Arm::Control)
            };
            let request = excerpt.without(&is_removed, progress.ended.into())?;
            progress.is_running = true;
            let name = if arm == Arm::Control { "control" } else { "experiment" };
            let out = self.out.join(format!("{name}-{}-{}", at + 1, progress.ended + 1));
            Some(Order { request, out, limit, is_alone: false, tag: (at, arm) })
        })
    }
}

fn conclude(experiments: &[Experiment], outcome: &mut Outcome) -> Vec<Signature> {
    let is_explained = |finding: &mut Finding| {
        let played = |seen: &Signature| {
            let wanted = Experiment::of(seen, &outcome.accepted.cases)?;
            experiments.iter().find(|one| one.asks_the_same(&wanted))
        };
        let own: Vec<&Experiment> = finding.seen.iter().filter_map(played).collect();
        if own.is_empty() || finding.novelty() != Novelty::NearAccepted {
            return false;
        }
        finding.objection = own.iter().find_map(|one| one.objection());
        let is_explained = own.len() == finding.seen.len() && finding.objection.is_none();
        if is_explained {
            finding.accepted = own.iter().map(|one| one.entry.clone()).collect();
            finding.entry = None;
        }
        is_explained
    };
    let explained: Vec<Finding> = outcome.findings.extract_if(.., is_explained).collect();
    let mut signatures = Vec::new();
    for finding in explained {
        let names: Vec<&str> = finding.accepted.iter().map(|entry| entry.name.as_str()).collect();
        announce(&format!(
            "{} is accepted as {}: it needs no further fault",
            finding.first.display(),
            names.join(" and ")
        ));
        signatures.push(finding.identity());
        outcome.group(finding);
    }
    signatures
}
