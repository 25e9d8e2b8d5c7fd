//! Counts the seeds of a simulation that reached each rare situation.

use raft::rare::Situation;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// Number of seeds by the name of the situation. Empty without a seed, and in the files of earlier versions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct RareCounts(BTreeMap<String, u64>);

impl RareCounts {
    pub(super) fn of_seed(reached: &[Situation]) -> RareCounts {
        let count = |situation: &Situation| (situation.name().to_owned(), reached.contains(situation).into());
        RareCounts(Situation::ALL.iter().map(count).collect())
    }

    pub(super) fn add(&mut self, other: &RareCounts) {
        for (name, seeds) in &other.0 {
            *self.0.entry(name.clone()).or_default() += seeds;
        }
    }

    /// Lists the situations that no seed reached.
    pub(super) fn text(&self) -> String {
        let is_missed = |situation: &&Situation| self.0.get(situation.name()) == Some(&0);
        let missed: Vec<&Situation> = Situation::ALL.iter().filter(is_missed).collect();
        let mut text = match (missed.len(), self.0.len()) {
            (_, 0) => String::new(),
            (0, all) => format!("all {all} rare situations were reached\n"),
            (missed, all) => format!("no seed reached {missed} of {all} rare situations:\n"),
        };
        let width = missed.iter().map(|situation| situation.name().len()).max().unwrap_or(0);
        for situation in missed {
            let _ = writeln!(text, "  {:width$}  {}", situation.name(), situation.about());
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_situations_that_no_seed_reached_are_listed() {
        let (last, others) = Situation::ALL.split_last().unwrap();
        let mut counts = RareCounts::default();
        assert_eq!(counts.text(), "");
        counts.add(&RareCounts::of_seed(&others[1..]));
        counts.add(&RareCounts::of_seed(&others[..1]));
        let all = Situation::ALL.len();
        let name = last.name();
        let about = last.about();
        let want = format!("no seed reached 1 of {all} rare situations:\n  {name}  {about}\n");
        assert_eq!(counts.text(), want);
        counts.add(&RareCounts::of_seed(&[*last]));
        assert_eq!(counts.text(), format!("all {all} rare situations were reached\n"));
    }
}
