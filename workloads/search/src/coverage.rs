//! The faults, workloads, messages and assertions that the rounds of a search have tested.

use super::attempts::Failed;
use super::growth::{Growth, Step};
use super::required::Counts;
use evidence::steps::SOME_SKIPPED;
use judge::{Fact, Results};
use report::figures;
use run::runner::ASSERTIONS;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of names in each table of the coverage.
const NAMES_MAX: usize = 10_000;

/// Sums over the rounds that had a verdict.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Coverage {
    pub(super) rounds: u64,
    pub operations: u64,
    /// The situations that were played, and those among them that arose.
    #[serde(default)]
    pub(super) situations: u64,
    #[serde(default)]
    pub(super) reached_situations: u64,
    /// Only those that show from the start of one fault to the next.
    pub(super) leader_changes: u64,
    /// Rounds.
    pub workloads: Counts,
    /// Rounds, by their kind.
    #[serde(default)]
    pub(super) kinds: Counts,
    /// Proved faults.
    pub faults: Counts,
    /// The faults that cells have played, and that `faults` counts under the names of their steps. Release 0.1.0 wrote the alias.
    #[serde(default, alias = "toured")]
    pub(super) stood_for: BTreeSet<String>,
    /// For each family with a fault that missed the store, the first such observation.
    #[serde(default)]
    pub(super) misses: BTreeMap<String, String>,
    /// The faults that have failed in a round, with or without a verdict.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) failed: BTreeMap<String, Failed>,
    /// The workloads that have had a round without a verdict.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) unjudged: BTreeSet<String>,
    pub(super) message_types: Counts,
    /// How often each held.
    pub(super) assertions: Counts,
    /// Rounds, by the parts that their verdicts do not cover.
    #[serde(default)]
    pub(super) left_out: Counts,
    /// The promised faults and families that the hosts cannot inject.
    #[serde(default)]
    pub impossible_faults: BTreeSet<String>,
    /// The old and the new version of each upgrade.
    #[serde(default)]
    pub(super) versions: BTreeSet<[String; 2]>,
    /// The assertions that a round has violated.
    #[serde(default)]
    pub(super) broken: BTreeSet<String>,
    #[serde(default)]
    pub(super) growth: Growth,
}

impl Coverage {
    pub(super) fn has(&self, name: &str) -> bool {
        self.faults.contains_key(name) || self.stood_for.contains(name) || self.workloads.contains_key(name)
    }

    pub(super) fn add_failure(&mut self, fault: String, Failed { tries, sentence }: Failed) {
        self.failed.entry(fault).or_insert(Failed { tries: 0, sentence }).tries += tries;
    }

    /// Those of the failed faults that have succeeded in no round.
    pub(super) fn only_failed(&self) -> impl Iterator<Item = (&String, &Failed)> {
        self.failed.iter().filter(|(name, _)| !self.has(name))
    }

    pub(super) fn add_round(&mut self, results: &Results, at_s: f64) {
        self.rounds += 1;
        self.operations += results.total().total();
        add(&mut self.workloads, results.workloads.iter().map(|workload| (workload.name.clone(), 1)));
        add(&mut self.faults, proved_faults(results).map(|name| (name, 1)));
        for fault in &results.faults {
            let family = fault.value["fault"].as_str().and_then(|name| name.split('-').next());
            if let Some((family, seen)) = family.zip(fault.miss()) {
                self.misses.entry(family.to_owned()).or_insert_with(|| seen.to_owned());
            }
        }
        // Drawn steps promise no particular situation.
        add(
            &mut self.left_out,
            results.left_out.iter().filter(|part| *part != SOME_SKIPPED).map(|part| (part.clone(), 1)),
        );
        self.impossible_faults.extend(results.impossible_faults().into_iter().map(str::to_owned));
        for fact in &results.facts {
            if let Fact::Versions(versions) = fact {
                self.versions.insert([versions.old.clone(), versions.new.clone()]);
            }
        }
        add(&mut self.message_types, figures::message_types(results));
        let assertions = results.checks.iter().filter(|check| check.name == ASSERTIONS);
        for (name, count) in assertions.flat_map(|check| &check.counts) {
            match name.strip_prefix(figures::BROKEN) {
                Some(label) => _ = self.broken.insert(label.to_owned()),
                None => add(&mut self.assertions, [(name.clone(), *count)]),
            }
        }
        self.growth.add_steps([Step { at_s, rounds: 1, faults: proved_faults(results).count() as u64 }]);
        for (counts, firsts) in [
            (&self.workloads, &mut self.growth.workloads),
            (&self.faults, &mut self.growth.faults),
            (&self.message_types, &mut self.growth.message_types),
            (&self.assertions, &mut self.growth.assertions),
        ] {
            for (name, _) in counts.iter().filter(|(_, count)| **count > 0) {
                firsts.entry(name.clone()).or_insert(at_s);
            }
        }
    }

    pub(super) fn add(&mut self, other: Coverage) {
        self.rounds += other.rounds;
        self.situations += other.situations;
        self.reached_situations += other.reached_situations;
        self.misses.extend(other.misses);
        other.failed.into_iter().for_each(|(fault, failed)| self.add_failure(fault, failed));
        self.unjudged.extend(other.unjudged);
        self.stood_for.extend(other.stood_for);
        self.operations += other.operations;
        self.leader_changes += other.leader_changes;
        add(&mut self.workloads, other.workloads);
        add(&mut self.kinds, other.kinds);
        add(&mut self.faults, other.faults);
        add(&mut self.message_types, other.message_types);
        add(&mut self.left_out, other.left_out);
        add(&mut self.assertions, other.assertions);
        self.impossible_faults.extend(other.impossible_faults);
        self.versions.extend(other.versions);
        self.broken.extend(other.broken);
        self.growth.add(other.growth);
    }
}

pub(super) fn add(sum: &mut Counts, more: impl IntoIterator<Item = (String, u64)>) {
    for (name, count) in more {
        if sum.len() < NAMES_MAX || sum.contains_key(&name) {
            *sum.entry(name).or_default() += count;
        }
    }
}

pub(super) fn proved_faults(results: &Results) -> impl Iterator<Item = String> {
    let proved = results.faults.iter().filter(|fault| fault.is_proved());
    proved.map(|fault| fault.value["fault"].as_str().unwrap_or(&fault.f).to_owned())
}
