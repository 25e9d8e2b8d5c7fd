//! The settings of a store that the rounds of cells try. Extreme values suppress each other, so a round changes one group of them.

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use run::request::Request;
use run::setup::rounds::{Choice, Space};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The variable that stands for the settings of etcd and Assay's server.
const FLAG: &str = "--settings";

/// The variables that have another value than their first.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Settings(BTreeMap<String, String>);

/// Each variable with its further values.
fn variables(space: &Space) -> BTreeMap<&str, Vec<&str>> {
    let mut all: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for values in &space.choices {
        for (at, choice) in values.iter().enumerate() {
            match choice {
                Choice::Variable(name, value) if at > 0 => all.entry(name).or_default().push(value),
                Choice::Settings(settings) => all.entry(FLAG).or_default().push(settings.as_str()),
                _ => {}
            }
        }
    }
    all
}

impl Settings {
    fn of<'a>(values: impl IntoIterator<Item = (&'a str, &'a str)>) -> Settings {
        Settings(values.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    /// The defaults; the last values of the variables whose names share a word, since such settings often work only together; the last
    /// values of all; and each value alone.
    pub(super) fn groups(space: &Space) -> Vec<Settings> {
        let variables = variables(space);
        let last_of = |is_chosen: &dyn Fn(&str) -> bool| {
            let chosen = variables.iter().filter(|(name, _)| is_chosen(name));
            Settings::of(chosen.filter_map(|(name, values)| Some((*name, *values.last()?))))
        };
        let words: BTreeSet<&str> = variables.keys().flat_map(|name| name.split('_')).collect();
        let of_words = words.iter().map(|word| last_of(&|name| name.split('_').any(|part| part == *word)));
        let singles = variables
            .iter()
            .flat_map(|(name, values)| values.iter().rev().map(|value| Settings::of([(*name, *value)])));
        let mut groups = vec![Settings::default()];
        for group in of_words.filter(|group| group.len() > 1).chain([last_of(&|_| true)]).chain(singles) {
            if !groups.contains(&group) {
                groups.push(group);
            }
        }
        groups
    }

    /// Each variable keeps its default with a chance of one half.
    pub(super) fn draw(space: &Space, rng: &mut ChaCha8Rng) -> Settings {
        let mut drawn = Vec::new();
        for (name, values) in variables(space) {
            if rng.random() {
                drawn.extend(values.choose(rng).map(|value| (name, *value)));
            }
        }
        Settings::of(drawn)
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn is_default(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether it has all changes of the other, and so should show its events.
    pub(super) fn includes(&self, other: &Settings) -> bool {
        other.0.iter().all(|(name, value)| self.0.get(name) == Some(value))
    }

    pub(super) fn apply(&self, space: &Space, user: &Request, round: &mut Request) {
        for values in &space.choices {
            match values.first() {
                Some(Choice::Variable(name, default)) => {
                    let value = self.0.get(name).unwrap_or(default);
                    Choice::Variable(name.clone(), value.clone()).apply(user, round);
                }
                Some(Choice::Settings(_)) => {
                    if let Some(settings) = self.0.get(FLAG).and_then(|text| text.parse().ok()) {
                        Choice::Settings(settings).apply(user, round);
                    }
                }
                _ => {}
            }
        }
    }
}

impl fmt::Display for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values: Vec<String> = self.0.iter().map(|(name, value)| format!("{name}={value}")).collect();
        if values.is_empty() { f.write_str("default settings") } else { f.write_str(&values.join(" ")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_that_share_a_word_change_together_and_each_value_comes_alone() {
        let variable = |name: &str, values: &[&str]| {
            values.iter().map(|value| Choice::Variable(name.into(), (*value).into())).collect()
        };
        let choices = vec![
            variable("BUSY_MS", &["500", "0"]),
            variable("SNAPSHOT_EVERY", &["1024", "64", "8"]),
            variable("SNAPSHOT_KEEP", &["8192", "8"]),
        ];
        let groups = Settings::groups(&Space { choices, ..Space::default() });
        assert_eq!(
            groups.iter().map(ToString::to_string).collect::<Vec<_>>(),
            [
                "default settings",
                "SNAPSHOT_EVERY=8 SNAPSHOT_KEEP=8",
                "BUSY_MS=0 SNAPSHOT_EVERY=8 SNAPSHOT_KEEP=8",
                "BUSY_MS=0",
                "SNAPSHOT_EVERY=8",
                "SNAPSHOT_EVERY=64",
                "SNAPSHOT_KEEP=8",
            ]
        );
    }
}
