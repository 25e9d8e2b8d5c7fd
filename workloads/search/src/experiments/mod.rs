//! Decides whether an accepted bug explains an anomaly that had more than the bug needs: further or harsher faults, or other settings.
//!
//! A search varies these, so one bug shows in ever new circumstances. But another bug may need them. So the steps around the anomaly are
//! played again in two ways:
//!
//! ```text
//! only the entry's faults and settings  -> must show the accepted anomaly, or else the rest is needed
//! only the further faults               -> must show no anomaly, or else they have a bug of their own
//! ```
//!
//! The first question is about the steps of a run, so its answer holds for all anomalies of that run. The run may have given it itself.
//!
//! No fault is ever made harsher, and no setting leaves its default. That would show a bug which needs less than the entry, and hide it.

mod arms;
#[cfg(test)]
mod tests;

use crate::Search;
use crate::announce::{announce, next_aloud};
use crate::doubt::{NoVerdict, only_crashed};
use crate::finding::{Finding, Novelty};
use crate::outcome::Outcome;
use crate::shrink::{Draft, FailingRun};
use cluster::faults::Fault;
use judge::words::counted;
use judge::{Acceptance, Results, Signature};
use run::setup::rounds::Choice;
use run::trial::{self, Order, Pool};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// The most runs of each arm, and the plays of its steps in each. The accepted bug may need luck.
const TRIES: u32 = 6;
const PLAYS: u32 = 3;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Arm {
    Entry,
    Control,
}

#[derive(Clone, Debug, Default)]
struct Progress {
    /// The runs take them in turn.
    drafts: Vec<Draft>,
    ended: u32,
    is_running: bool,
    /// Whether the arm speaks for the entry; `None` until a run has decided that.
    agrees: Option<bool>,
}

/// It answers for all anomalies that its item may explain, and that have the faults of `seen`.
#[derive(Clone)]
struct Experiment {
    entry: Acceptance,
    item: Signature,
    seen: Signature,
    /// The folders of the runs that its drafts come from.
    sources: BTreeSet<PathBuf>,
    /// In the order of [`Arm`].
    arms: [Progress; 2],
}

impl Experiment {
    fn is_about(&self, seen: &Signature) -> bool {
        self.seen.faults == seen.faults && self.item.may_explain(seen)
    }

    fn agreements(&self) -> [Option<bool>; 2] {
        let [entry, control] = &self.arms;
        [entry.agrees, if control.drafts.is_empty() { Some(true) } else { control.agrees }]
    }

    fn explains(&self, seen: &Signature) -> bool {
        self.is_about(seen) && self.objection().is_none()
    }

    fn due_arm(&self) -> Option<Arm> {
        let agreements = self.agreements();
        [Arm::Entry, Arm::Control].into_iter().find(|arm| {
            let Progress { ended, is_running, .. } = self.arms[*arm as usize];
            agreements[*arm as usize].is_none()
                && !is_running
                && ended < TRIES
                && !agreements.contains(&Some(false))
        })
    }

    /// `results` are `None` for a run without a verdict.
    fn add(&mut self, arm: Arm, results: Option<&Results>) {
        let progress = &mut self.arms[arm as usize];
        progress.is_running = false;
        progress.ended += 1;
        let Some(results) = results else { return };
        progress.agrees = progress.agrees.or(match arm {
            Arm::Entry if shows_bug(results, &self.entry, &self.item) => Some(true),
            Arm::Entry => (progress.ended == TRIES).then_some(false),
            Arm::Control => Some(results.anomalies().all(|(.., anomaly)| anomaly.accepted.is_some())),
        });
    }

    /// Takes over that the accepted bug has returned in the steps of the same run.
    fn learn_from(&mut self, other: &Experiment) {
        if other.agreements()[Arm::Entry as usize] == Some(true)
            && other.item == self.item
            && !other.sources.is_disjoint(&self.sources)
        {
            self.arms[Arm::Entry as usize].agrees = Some(true);
        }
    }

    /// Why the entry does not explain the anomaly; `None` if it does.
    fn objection(&self) -> Option<String> {
        let name = &self.entry.name;
        match self.agreements() {
            [_, Some(false)] => Some(format!("its steps also fail without the faults of {name}")),
            [Some(false), _] => Some(format!(
                "with only the faults and settings of {name}, its steps did not show that in {TRIES} runs"
            )),
            [Some(true), Some(true)] => None,
            _ => Some(format!("no run has decided whether it is {name}, or needs more; raise --shrink-time")),
        }
    }
}

/// Whether the entry has accepted an anomaly of the run that has the harm of this item.
fn shows_bug(results: &Results, entry: &Acceptance, item: &Signature) -> bool {
    let mut anomalies = results.anomalies().zip(results.signatures());
    anomalies.any(|((.., anomaly), seen)| anomaly.accepted.as_ref() == Some(entry) && item.has_harm_of(&seen))
}

impl Search {
    /// Accepts the findings that an entry explains, and returns their signatures.
    pub(super) fn explain_findings(&self, outcome: &mut Outcome, budget: Duration) -> Vec<Signature> {
        let mut experiments = self.plan_experiments(outcome);
        if !experiments.is_empty() && !budget.is_zero() {
            announce(&format!(
                "testing whether accepted findings explain {}",
                counted(experiments.len(), "further case")
            ));
            self.play(&mut experiments, outcome, budget);
        }
        conclude(&experiments, outcome)
    }

    /// Whether the rounds draw the value of this `NAME=VALUE`. All runs have the same values of the others.
    fn draws(&self, setting: &str) -> bool {
        let is_named = |name: &String| setting.split('=').next() == Some(name);
        self.space
            .choices
            .iter()
            .flatten()
            .any(|choice| matches!(choice, Choice::Variable(name, _) if is_named(name)))
            && !self.request.store.env.iter().any(|(name, _)| is_named(name))
    }

    fn plan_experiments(&self, outcome: &Outcome) -> Vec<Experiment> {
        let mut planned: Vec<Experiment> = Vec::new();
        let mut items = outcome.accepted.cases.clone();
        items.iter_mut().for_each(|(_, item)| item.settings.retain(|setting| self.draws(setting)));
        let allowed = arms::Allowed { partition: self.space.allows(Fault::PARTITION), user: &self.request };
        for finding in outcome.findings.iter().filter(|finding| finding.novelty() == Novelty::NearAccepted) {
            let Ok(run) = FailingRun::read(&self.out.join(&finding.first)) else { continue };
            for (at, seen) in finding.seen.iter().enumerate() {
                let is_repeat = finding.seen[..at].iter().any(|earlier| earlier.is_same_finding(seen));
                for (entry, item) in items.iter().filter(|(_, item)| !is_repeat && item.may_explain(seen)) {
                    let [of_entry, of_control] = arms::drafts(&run, seen, item, &allowed);
                    let known = planned.iter().position(|other| other.item == *item && other.is_about(seen));
                    let has_shown = shows_bug(&run.results, entry, item);
                    if known.is_none() && of_entry.is_empty() {
                        continue;
                    }
                    let at = known.unwrap_or_else(|| {
                        let arms = Default::default();
                        planned.push(Experiment {
                            entry: entry.clone(),
                            item: item.clone(),
                            seen: seen.clone(),
                            sources: BTreeSet::new(),
                            arms,
                        });
                        planned.len() - 1
                    });
                    let Experiment { sources, arms: [entry_arm, control], .. } = &mut planned[at];
                    sources.insert(finding.first.clone());
                    entry_arm.drafts.extend(of_entry);
                    entry_arm.agrees = entry_arm.agrees.or(has_shown.then_some(true));
                    control.drafts.extend(of_control);
                }
            }
        }
        planned
    }

    fn play(&self, experiments: &mut [Experiment], outcome: &mut Outcome, budget: Duration) {
        let mut pool = Pool::new(self.width, &self.stop);
        pool.end_at(Instant::now() + budget);
        while let Some((Order { request, out, tag: (at, arm), .. }, trial)) =
            next_aloud(&mut pool, "testing these cases", || self.next_experiment(experiments, budget))
        {
            let results = trial.ok().map(|trial| trial.results).filter(|results| {
                // A node may crash while its disk is full.
                let may_crash =
                    results.faults.iter().any(|fault| fault.label() == Fault::FULL_DISK.to_string());
                NoVerdict::of(&request, results, pool.is_overloaded()).is_none()
                    && !(may_crash && only_crashed(results))
            });
            experiments[at].add(arm, results.as_ref());
            let ended = experiments[at].clone();
            experiments.iter_mut().for_each(|other| other.learn_from(&ended));
            if !results
                .is_some_and(|results| outcome.add_finding_at(&results, &out, Some(outcome.duration_s)))
            {
                trial::remove(&out);
            }
        }
    }

    /// The arm with the fewest runs comes first, so that one in vain does not take the time of the others.
    fn next_experiment(
        &self,
        experiments: &mut [Experiment],
        limit: Duration,
    ) -> Option<Order<(usize, Arm)>> {
        let is_open = |one: &Experiment| !experiments.iter().any(|other| other.explains(&one.seen));
        let open = experiments.iter().enumerate().filter(|(_, one)| is_open(one));
        let (at, arm) = open
            .filter_map(|(at, one)| Some((at, one.due_arm()?)))
            .min_by_key(|(at, arm)| experiments[*at].arms[*arm as usize].ended)?;
        let Progress { drafts, ended, is_running, .. } = &mut experiments[at].arms[arm as usize];
        *is_running = true;
        let request = drafts[*ended as usize % drafts.len()].played(PLAYS, u64::from(*ended));
        let name = if arm == Arm::Control { "control" } else { "experiment" };
        let out = self.out.join(format!("{name}-{}-{}", at + 1, *ended + 1));
        Some(Order { request, out, limit, is_alone: false, tag: (at, arm) })
    }
}

fn conclude(experiments: &[Experiment], outcome: &mut Outcome) -> Vec<Signature> {
    let is_explained = |finding: &mut Finding| {
        if finding.seen.is_empty() || finding.novelty() != Novelty::NearAccepted {
            return false;
        }
        let entry_for =
            |seen: &Signature| Some(experiments.iter().find(|one| one.explains(seen))?.entry.clone());
        let Some(entries) = finding.seen.iter().map(entry_for).collect() else {
            let mut open = finding.seen.iter().filter(|seen| entry_for(seen).is_none());
            finding.objection =
                open.find_map(|seen| experiments.iter().find(|one| one.is_about(seen))?.objection());
            return false;
        };
        finding.accepted = entries;
        finding.entry = None;
        true
    };
    let explained: Vec<Finding> = outcome.findings.extract_if(.., is_explained).collect();
    let mut signatures = Vec::new();
    for finding in explained {
        let names: Vec<&str> = finding.accepted.iter().map(|entry| entry.name.as_str()).collect();
        announce(&format!(
            "{} is accepted as {}: it needs no other fault or setting",
            finding.first.display(),
            names.join(" and ")
        ));
        signatures.push(finding.identity());
        outcome.group(finding);
    }
    signatures
}
