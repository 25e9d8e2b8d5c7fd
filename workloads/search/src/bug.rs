//! Groups the findings of a search that look like one bug, so that a reader sees it once.
//!
//! Each finding keeps its folder and its place in `results.json` and in the ledger. So if the group has a second bug, the next search shows
//! that once the first is fixed or accepted.

use crate::finding::Finding;
use crate::outcome::Outcome;
use judge::{Proposal, Signature};
use std::cmp::Reverse;

pub(super) struct Bug<'a> {
    /// The finding with the fewest faults.
    pub(super) finding: &'a Finding,
    /// These have the same anomalies among the same faults, or among further or harsher ones.
    pub(super) alike: Vec<&'a Finding>,
    /// The cases of `finding` that are no extension of another.
    cases: Vec<Signature>,
}

impl<'a> Bug<'a> {
    fn of(finding: &'a Finding) -> Bug<'a> {
        Bug { finding, alike: Vec::new(), cases: Signature::fewest(finding.cases(), Signature::may_explain) }
    }

    fn stands_for(&self, other: &Bug<'_>) -> bool {
        !other.cases.is_empty()
            && !self.finding.is_accepted()
            && self.finding.novelty() == other.finding.novelty()
            && self.finding.known == other.finding.known
            && self.finding.similar == other.finding.similar
            && other.cases.iter().all(|case| self.cases.iter().any(|own| own.may_explain(case)))
    }

    /// The entry of `findings.toml` with which a search accepts it.
    pub(super) fn entry(&self) -> Option<Proposal> {
        Some(Proposal {
            name: self.cases.first()?.name(),
            cases: self.cases.iter().map(Signature::to_string).collect(),
            ..self.finding.entry.clone()?
        })
    }
}

impl Outcome {
    /// Those that fail the gate come first.
    pub(super) fn bugs(&self) -> Vec<Bug<'_>> {
        let mut singles: Vec<Bug<'_>> = self.findings.iter().map(Bug::of).collect();
        singles.sort_by_key(|Bug { finding, cases, .. }| {
            let fewest = cases.iter().map(Signature::harshness).min();
            let harm = cases.iter().map(|case| (case.symptom, case.lost)).max();
            (finding.novelty(), fewest, Reverse((cases.len(), harm)), finding.scenario.is_none())
        });
        let mut bugs: Vec<Bug<'_>> = Vec::new();
        for single in singles {
            match bugs.iter_mut().find(|bug| bug.stands_for(&single)) {
                Some(bug) => bug.alike.push(single.finding),
                None => bugs.push(single),
            }
        }
        bugs.sort_by_key(|bug| {
            let is_own = |finding: &Finding| {
                bug.alike.iter().chain([&bug.finding]).any(|own| std::ptr::eq(*own, finding))
            };
            self.findings.iter().position(is_own)
        });
        bugs
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Anomaly, Check, Fact, Results};
    use std::path::Path;

    #[test]
    fn difference_of_states_stands_for_no_loss_and_no_other_activity() {
        let mut outcome = Outcome::new(String::new(), 1);
        for (activity, lines_lost) in [("purge", 0), ("purge", 0), ("purge", 30), ("erase", 0)] {
            let activities = vec![activity.to_owned()];
            let anomalies =
                vec![Anomaly { kind: "changed-by-restart".into(), activities, ..Anomaly::default() }];
            let counts = [("lines_lost".to_owned(), lines_lost)].into();
            let mut results = Results::default();
            results.add_check(Check {
                verdict: judge::Conclusion::Anomaly,
                anomalies,
                counts,
                ..Check::default()
            });
            outcome.add_round(&results, Path::new("round"), "cell");
        }
        let rounds: Vec<_> = outcome.findings.iter().map(|finding| finding.rounds).collect();
        assert_eq!(rounds, [2, 1, 1]);
    }

    /// Each round has its own cell, and a list of faults for each of its cases.
    fn search(rounds: &[(&str, &[&[&str]])]) -> Outcome {
        let mut outcome = Outcome::new(String::new(), 1);
        for (number, (kind, cases)) in (1..).zip(rounds) {
            let cases = cases.iter().map(|faults| format!("{{ anomaly = {kind:?}, faults = {faults:?} }}"));
            let proposal = Proposal { name: "long".into(), cases: cases.collect(), ..Proposal::default() };
            let anomalies = vec![Anomaly { kind: (*kind).into(), ..Anomaly::default() }];
            let checks = vec![Check { anomalies, ..Check::default() }];
            let results = Results { facts: vec![Fact::Proposal(proposal)], checks, ..Results::default() };
            let name = format!("round-{number}");
            outcome.add_round_of_cells(&results, Path::new(&name), Some(name.clone()), false);
        }
        outcome.conclude();
        outcome
    }

    #[test]
    fn one_bug_in_many_cells_has_one_failure_and_one_entry() {
        let outcome = search(&[
            ("x", &[&["kill", "pause"]]),
            ("x", &[&["cpu", "kill", "pause"], &["kill"]]),
            ("x", &[&["kill"]]),
            ("x", &[&["cpu", "disk-power-loss"]]),
        ]);
        assert_eq!([outcome.findings.len(), outcome.reasons.len()], [4, 1]);
        assert_eq!(report::junit(&outcome.as_checks()).unwrap().matches("<failure").count(), 1);
        let out = Path::new("out");
        let summary = outcome.summary(out, "assay");
        assert_eq!(summary.matches("anomaly = ").count(), 1, "{summary}");
        assert!(summary.contains(r#"name = "x-under-kill""#) && summary.contains(r#"faults = ["kill"] }"#));
        for text in [outcome.page(out, "assay"), outcome.screen(out, "assay", false).text(false)] {
            assert!((1..=4).all(|number| text.contains(&format!("round-{number}"))), "{text}");
        }
    }

    #[test]
    fn other_kinds_and_other_faults_are_other_bugs() {
        let outcome = search(&[
            ("x", &[&["kill", "vanish"]]),
            ("x", &[&["partition"]]),
            ("y", &[&["partition"]]),
            ("x", &[&["cpu", "partition"], &["cpu", "stop"]]),
            ("x", &[&[]]),
        ]);
        let firsts: Vec<_> = outcome.bugs().iter().map(|bug| &bug.finding.first).collect();
        assert_eq!(firsts, outcome.findings.iter().map(|finding| &finding.first).collect::<Vec<_>>());
    }
}
