//! Anomalies that the user's `findings.toml` accepts. They change the exit status, and never the verdict.

use super::entry::{Acceptance, Proposal};
use super::fact::Fact;
use super::run::{Conclusion, Results};
use std::collections::BTreeSet;

impl Results {
    /// The entries that explain the run. Empty unless every anomaly is accepted.
    pub fn acceptances(&self) -> BTreeSet<&Acceptance> {
        let all: Option<_> = self.anomalies().map(|(.., anomaly)| anomaly.accepted.as_ref()).collect();
        all.unwrap_or_default()
    }

    /// The verdict without the accepted anomalies. It gives the exit status.
    pub fn verdict_for_gate(&self) -> Conclusion {
        if self.acceptances().is_empty() {
            return self.verdict;
        }
        let checks = self.workloads.iter().flat_map(|workload| &workload.checks).chain(&self.checks);
        let of_checks = checks.map(|check| match check.verdict {
            Conclusion::Anomaly if check.anomalies.is_empty() => Conclusion::Anomaly,
            Conclusion::Anomaly if check.reasons.is_empty() => Conclusion::Valid,
            Conclusion::Anomaly | Conclusion::Unknown => Conclusion::Unknown,
            Conclusion::Valid => Conclusion::Valid,
        });
        let of_workloads = self.workloads.iter().map(|workload| workload.verdict);
        of_checks
            .chain(of_workloads.filter(|verdict| *verdict == Conclusion::Unknown))
            .chain(self.doubts.iter().map(|_| Conclusion::Unknown))
            .max()
            .unwrap_or(self.verdict)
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
        let mut checks = self.workloads.iter().flat_map(|workload| &workload.checks).chain(&self.checks);
        let of_run = self.doubts.first().map(|doubt| doubt.sentence.clone());
        of_run
            .or_else(|| checks.find_map(|check| Some(format!("{}: {}", check.name, check.reasons.first()?))))
    }

    /// The main reason for the exit status, in one sentence.
    pub fn sentence_for_gate(&self) -> String {
        let entries: Vec<String> = self.acceptances().iter().map(ToString::to_string).collect();
        if entries.is_empty() {
            return self.sentence();
        }
        let doubt = self.first_doubt().map(|doubt| doubt + "; ").unwrap_or_default();
        format!("{doubt}every anomaly is accepted as {}: {}", entries.join(" and "), self.sentence())
    }

    pub fn proposal(&self) -> Option<&Proposal> {
        self.facts.iter().find_map(|fact| if let Fact::Proposal(entry) = fact { Some(entry) } else { None })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Anomaly, Check, Doubt, DoubtKind};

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
    fn accepted_anomaly_never_stands_for_another() {
        assert_eq!(run(&[true, false]).clearest_anomaly().unwrap().2.sentence, "false");
        assert!(!run(&[true]).shares_anomaly(&run(&[true, false])));
        assert!(run(&[true]).shares_anomaly(&run(&[true])));
    }
}
