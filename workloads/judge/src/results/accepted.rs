//! Anomalies that the user's `findings.toml` accepts. They change the exit status, and never the verdict.

use super::doubt::DoubtKind;
use super::entry::{Acceptance, Proposal};
use super::fact::Fact;
use super::run::{Check, Conclusion, Results};
use std::collections::BTreeSet;

/// The check whose anomalies leave a node down: a crash, a failed restart, or a lasting outage.
pub(crate) const MEMBERS: &str = "members";
/// The check of the history's form, which no node can spoil.
const LINT: &str = "lint";

impl DoubtKind {
    /// Whether a node that is down can cause it.
    fn follows_from_outage(self) -> bool {
        match self {
            DoubtKind::NoStore
            | DoubtKind::FaultWithoutEffect
            | DoubtKind::NotHealed
            | DoubtKind::NotSettled
            | DoubtKind::HardlyAnyWrite
            | DoubtKind::HardlyServed => true,
            DoubtKind::FaultUnavailable
            | DoubtKind::MalformedAnswers
            | DoubtKind::Interrupted
            | DoubtKind::StoreFull
            | DoubtKind::HarnessError => false,
        }
    }
}

impl Results {
    /// The entries that explain the run. Empty unless every anomaly is accepted.
    pub fn acceptances(&self) -> BTreeSet<&Acceptance> {
        let all: Option<_> = self.anomalies().map(|(.., anomaly)| anomaly.accepted.as_ref()).collect();
        all.unwrap_or_default()
    }

    fn all_checks(&self) -> impl Iterator<Item = &Check> {
        self.workloads.iter().flat_map(|workload| &workload.checks).chain(&self.checks)
    }

    fn has_node_down(&self) -> bool {
        self.checks.iter().any(|check| check.name == MEMBERS && !check.anomalies.is_empty())
    }

    /// The reasons for `unknown` beside the anomalies. A node that is down cuts the run short, so the evidence that is then missing is a
    /// part of that anomaly.
    fn open_doubts(&self) -> impl Iterator<Item = String> {
        let is_down = self.has_node_down();
        let of_run = self.doubts.iter().filter(move |doubt| !(is_down && doubt.kind.follows_from_outage()));
        let is_open = move |check: &&Check| match check.verdict {
            Conclusion::Valid => false,
            Conclusion::Unknown => !(is_down && check.lacks_evidence() && check.name != LINT),
            Conclusion::Anomaly => !check.reasons.is_empty(),
        };
        let of_check = |check: &Check| {
            format!("{}: {}", check.name, check.reasons.first().map_or("undecided", |why| why))
        };
        let undecided =
            self.workloads.iter().filter(move |one| one.verdict == Conclusion::Unknown && !is_down);
        of_run
            .map(|doubt| doubt.sentence.clone())
            .chain(self.all_checks().filter(is_open).map(of_check))
            .chain(undecided.map(|workload| format!("{} has no verdict", workload.name)))
    }

    /// The verdict without the accepted anomalies. It gives the exit status.
    pub fn verdict_for_gate(&self) -> Conclusion {
        if self.acceptances().is_empty() {
            self.verdict
        } else if self
            .all_checks()
            .any(|check| check.verdict == Conclusion::Anomaly && check.anomalies.is_empty())
        {
            Conclusion::Anomaly
        } else if self.open_doubts().next().is_some() {
            Conclusion::Unknown
        } else {
            Conclusion::Valid
        }
    }

    /// Whether the gate passes only because entries accept the anomalies.
    pub fn is_accepted(&self) -> bool {
        self.verdict == Conclusion::Anomaly && self.verdict_for_gate() == Conclusion::Valid
    }

    /// The word for the exit status: `accepted`, or the verdict without the accepted anomalies.
    pub fn word_for_gate(&self) -> String {
        if self.is_accepted() { "accepted".to_owned() } else { self.verdict_for_gate().to_string() }
    }

    /// Why a run whose anomalies are all accepted still does not pass.
    pub fn first_doubt(&self) -> Option<String> {
        if self.verdict != Conclusion::Anomaly || self.verdict_for_gate() != Conclusion::Unknown {
            return None;
        }
        self.open_doubts().next()
    }

    /// The main reason for the exit status, in one sentence.
    pub fn sentence_for_gate(&self) -> String {
        let entries: Vec<String> = self.acceptances().iter().map(ToString::to_string).collect();
        if entries.is_empty() {
            return self.sentence();
        }
        let doubt = self.first_doubt().map(|doubt| doubt + "; ").unwrap_or_default();
        let cut_short = if self.has_node_down() { "; with a node down, the run has tested less" } else { "" };
        format!(
            "{doubt}every anomaly is accepted as {}: {}{cut_short}",
            entries.join(" and "),
            self.sentence()
        )
    }

    pub fn proposal(&self) -> Option<&Proposal> {
        self.facts.iter().find_map(|fact| if let Fact::Proposal(entry) = fact { Some(entry) } else { None })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Anomaly, Doubt};

    fn run(are_accepted: &[bool]) -> Results {
        let anomaly = |is_accepted: &bool| Anomaly {
            sentence: is_accepted.to_string(),
            accepted: is_accepted.then(|| Acceptance { name: "a".into(), ticket: "t".into() }),
            ..Anomaly::default()
        };
        let anomalies = are_accepted.iter().map(anomaly).collect();
        let mut results = Results::default();
        results.add_check(Check { verdict: Conclusion::Anomaly, anomalies, ..Check::default() });
        results
    }

    #[test]
    fn gate_passes_only_if_every_anomaly_is_accepted_and_nothing_is_in_doubt() {
        let mut accepted = run(&[true, true]);
        assert_eq!([accepted.verdict, accepted.verdict_for_gate()], [Conclusion::Anomaly, Conclusion::Valid]);
        accepted.doubt(Doubt::new(DoubtKind::Interrupted, ""));
        assert_eq!(accepted.verdict_for_gate(), Conclusion::Unknown);
        assert_eq!(run(&[true, false]).verdict_for_gate(), Conclusion::Anomaly);
    }

    #[test]
    fn accepted_crash_excuses_only_the_evidence_that_it_has_cost() {
        use Conclusion::{Unknown, Valid};
        for (found_by, doubt, undecided, elapsed_ms, expected) in [
            (MEMBERS, DoubtKind::NotSettled, "linearizable", 3, Valid),
            (MEMBERS, DoubtKind::MalformedAnswers, "linearizable", 3, Unknown),
            (MEMBERS, DoubtKind::NotSettled, "linearizable", 60_000, Unknown),
            (MEMBERS, DoubtKind::NotSettled, LINT, 3, Unknown),
            ("assertions", DoubtKind::NotSettled, "linearizable", 3, Unknown),
        ] {
            let mut results = run(&[true]);
            results.checks[0].name = found_by.into();
            results.doubt(Doubt::new(doubt, ""));
            results.add_check(Check {
                name: undecided.into(),
                verdict: Unknown,
                elapsed_ms,
                ..Check::default()
            });
            assert_eq!(results.verdict_for_gate(), expected, "{found_by} {doubt} {undecided}");
        }
    }

    #[test]
    fn accepted_anomaly_never_stands_for_another() {
        assert_eq!(run(&[true, false]).clearest_anomaly().unwrap().2.sentence, "false");
        assert!(!run(&[true]).shares_anomaly(&run(&[true, false])));
        assert!(run(&[true]).shares_anomaly(&run(&[true])));
    }
}
