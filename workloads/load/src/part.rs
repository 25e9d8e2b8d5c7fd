//! The part of a load that one of several processes generates.

use super::compactor::Compactions;
use super::flaw::Flaw;
use super::summary::{BenchResults, Generator};
use serde::{Deserialize, Serialize};

const NAMES_MAX: usize = 8;

/// One of several equal parts of a load. Together they follow one schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// Number of this part, from 0.
    pub index: usize,
    /// Number of parts.
    pub of: usize,
    /// Each key with a lower number than this is used by one part only, so that one clock times all its operations. If
    /// it is not 0, the load must have at least as many keys as parts.
    pub checked_keys: u64,
}

impl Part {
    /// The undivided load.
    pub(crate) const WHOLE: Part = Part { index: 0, of: 1, checked_keys: 0 };

    /// The key that this part uses for a drawn one. `initial` is the number of keys before any insert.
    pub(super) fn key(self, drawn: u64, initial: u64) -> u64 {
        let (index, of) = (self.index as u64, self.of as u64);
        if drawn >= initial {
            // A part knows only which of its own inserts have succeeded.
            initial + (drawn - initial) * of + index
        } else if drawn < self.checked_keys {
            let own = drawn - drawn % of + index;
            if own < initial { own } else { own.saturating_sub(of) }
        } else {
            drawn
        }
    }

    /// The checked keys that belong to this part.
    pub fn own_keys(self) -> impl Iterator<Item = u64> {
        (self.index as u64..self.checked_keys).step_by(self.of)
    }
}

/// The results of a part that its intervals do not show.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PartResults {
    pub generator: Generator,
    pub(super) compactions: Compactions,
    pub(super) stopped_for_quota: Option<String>,
}

impl BenchResults {
    /// Judges the generator of each named part instead of their sum, in which one slow part could hide. Returns their flaws.
    pub fn judge_parts(&mut self, parts: &[(&str, &PartResults)], is_one_machine: bool) -> Vec<Flaw> {
        let [late, busy, machine] = self.generator.doubts(&self.all);
        let of_sum = [late, busy, machine.filter(|_| !is_one_machine)];
        self.invalid.retain(|reason| !of_sum.iter().flatten().any(|doubt| doubt.sentence == *reason));
        let doubts: Vec<_> =
            parts.iter().map(|(name, part)| (*name, part.generator.doubts(&self.all))).collect();
        let mut flaws = Vec::new();
        for kind in 0..of_sum.len() {
            let mut found = doubts.iter().filter_map(|(name, all)| Some((*name, all[kind].as_ref()?)));
            if let Some((name, doubt)) = found.next() {
                let others: Vec<&str> = found.map(|(name, _)| name).collect();
                flaws.push(Flaw::new(
                    doubt.kind.clone(),
                    format!("{name}: {}{}", doubt.sentence, likewise(&others)),
                ));
            }
        }
        self.invalid.extend(flaws.iter().map(|flaw| flaw.sentence.clone()));
        let largest =
            |of: fn(&Generator) -> f64| parts.iter().map(|(_, part)| of(&part.generator)).fold(0.0, f64::max);
        self.generator.busy_max = largest(|generator| generator.busy_max);
        if !is_one_machine {
            self.generator.machine_share = largest(|generator| generator.machine_share);
        }
        // It would count the other processes of the generator as foreign programs.
        self.others_share = None;
        for (_, part) in parts {
            self.add_compactions(&part.compactions);
            self.stopped_for_quota = self.stopped_for_quota.take().or(part.stopped_for_quota.clone());
            self.partial |= part.stopped_for_quota.is_some();
        }
        flaws
    }
}

fn likewise(names: &[&str]) -> String {
    match names.len() {
        0 => String::new(),
        1..=NAMES_MAX => format!("; likewise {}", names.join(", ")),
        all => format!("; likewise {} and {} more", names[..NAMES_MAX].join(", "), all - NAMES_MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn checked_and_inserted_keys_belong_to_one_part() {
        for (initial, checked_keys, of) in [(100, 10, 4), (10, 10, 4), (5, 2, 5), (50, 50, 1), (7, 6, 3)] {
            let mut owners = BTreeMap::new();
            for index in 0..of {
                let part = Part { index, of, checked_keys };
                for drawn in 0..initial + 20 {
                    let key = part.key(drawn, initial);
                    assert_eq!(key < initial, drawn < initial, "{part:?} uses {key} for {drawn}");
                    if key < checked_keys || key >= initial {
                        assert_eq!(*owners.entry(key).or_insert(index), index, "key {key} of {part:?}");
                    }
                }
                let used = owners.range(..checked_keys).filter(|(_, owner)| **owner == index);
                assert!(used.map(|(key, _)| *key).eq(part.own_keys()), "{part:?}");
            }
        }
    }

    #[test]
    fn one_saturated_part_among_many_is_named() {
        let part = |busy_max| PartResults {
            generator: Generator { busy_max, ..Generator::default() },
            ..PartResults::default()
        };
        let mut results = BenchResults::default();
        results.judge_parts(&[("a", &part(0.1)), ("b", &part(0.99)), ("c", &part(0.1))], false);
        assert!(
            matches!(&results.invalid[..], [only] if only.starts_with("b: the generator's threads were busy 99"))
        );
    }
}
