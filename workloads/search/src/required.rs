//! The faults and workloads that the user named, and the families of the promise. A search proves nothing about one that had no turn.

use run::setup::rounds::Space;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// After the first rounds, one round in so many goes to the missing faults. A fault that never finds its moment must not
/// take the whole search.
const EPISODE_EVERY: u64 = 3;
/// The rounds that go to the families that have had no turn. Most get one by chance before the first of them.
const ROUNDS_OF_FAMILIES: [u64; 4] = [6, 9, 15, 30];

pub(super) type Counts = BTreeMap<String, u64>;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Required {
    /// Each name with its possible faults, of which one must take effect.
    pub(super) faults: BTreeMap<String, BTreeSet<String>>,
    pub(super) workloads: BTreeSet<String>,
    /// The same as `faults` for each family of the store's promise.
    #[serde(default)]
    pub(super) families: BTreeMap<String, BTreeSet<String>>,
    /// Those of the families that the promise does not name. They get their turn, but a reader does not count on them.
    #[serde(default)]
    pub(super) implied: BTreeSet<String>,
}

impl Required {
    pub(super) fn of(space: &Space) -> Required {
        let mut named =
            Required { implied: space.implied_families.iter().cloned().collect(), ..Required::default() };
        for (name, faults) in &space.named_faults {
            // In a run, the name of a family may stand for only one of its faults, and steps use another.
            let possible = space
                .faults
                .iter()
                .filter(|fault| faults.contains(*fault) || fault.family().to_string() == *name);
            named.faults.insert(name.clone(), possible.map(|fault| fault.to_string()).collect());
        }
        for fault in space.faults.iter() {
            named.families.entry(fault.family().to_string()).or_default().insert(fault.to_string());
        }
        if space.names_workloads {
            named.workloads.extend(space.workload_names());
        }
        named
    }

    pub(super) fn add(&mut self, other: Required) {
        for (name, faults) in other.faults {
            self.faults.entry(name).or_default().extend(faults);
        }
        self.families.extend(other.families);
        self.implied.extend(other.implied);
        self.workloads.extend(other.workloads);
    }

    /// The names that the round of this number should give a turn.
    pub(super) fn due(&self, round: u64, is_for_named: bool, proved: &Counts) -> Vec<&str> {
        let mut due = Vec::new();
        if is_for_named || round <= self.faults.len() as u64 || round.is_multiple_of(EPISODE_EVERY) {
            due = self.missing_faults(proved);
        }
        if ROUNDS_OF_FAMILIES.contains(&round) {
            due.extend(self.missing_families(proved));
        }
        due
    }

    /// For each name and each family that has had no turn, the faults that would give it one.
    pub(super) fn without_turn(&self, proved: &Counts) -> Vec<&BTreeSet<String>> {
        let all = self.faults.values().chain(self.families.values());
        all.filter(|faults| !faults.iter().any(|fault| proved.contains_key(fault))).collect()
    }

    pub(super) fn missing_faults(&self, proved: &Counts) -> Vec<&str> {
        missing(&self.faults, proved)
    }

    pub(super) fn missing_families(&self, proved: &Counts) -> Vec<&str> {
        missing(&self.families, proved)
    }

    /// A sentence for each name without a turn.
    pub(super) fn doubts(&self, proved: &Counts, judged: &Counts) -> Vec<String> {
        let of_fault = |name: &str| {
            if self.faults[name].is_empty() {
                format!(
                    "the fault {name} is impossible with these nodes; raise --nodes, or leave it out of --faults"
                )
            } else {
                format!(
                    "the fault {name} took effect in no round; raise --time-limit, or see with \
                     `assay run --faults {name}` whether it can"
                )
            }
        };
        let of_workload = |name| {
            format!(
                "the workload {name} had no round with a verdict; raise --time-limit, or name fewer with --workload"
            )
        };
        let workloads = self.workloads.iter().filter(|name| !judged.contains_key(*name));
        self.missing_faults(proved).into_iter().map(of_fault).chain(workloads.map(of_workload)).collect()
    }
}

/// The names none of whose faults has taken effect.
fn missing<'a>(names: &'a BTreeMap<String, BTreeSet<String>>, proved: &Counts) -> Vec<&'a str> {
    let missing = names.iter().filter(|(_, faults)| !faults.iter().any(|fault| proved.contains_key(fault)));
    missing.map(|(name, _)| name.as_str()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::faults::FaultSet;

    #[test]
    fn any_fault_of_a_family_gives_it_its_turn() {
        let parse = |names| FaultSet::parse(names, &[], |_| None).unwrap();
        let named = Required::of(&Space {
            faults: parse("kill-one,kill-minority,disk-power-loss"),
            named_faults: [("kill".to_owned(), parse("kill-minority"))].into(),
            ..Space::default()
        });
        let proved = Counts::from([("kill-one".to_owned(), 1)]);
        assert!(named.doubts(&proved, &Counts::new()).is_empty());
        assert_eq!(named.missing_families(&proved), ["disk"]);
    }
}
