//! What the rules have found, and the order of the reasons for a verdict.

use super::{Check, Conclusion, Doubt, DoubtKind, Fact, Results};

/// A reason can follow from those of earlier ranks, so these come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    Interrupted,
    Harness,
    /// A process did not start, ended, or broke the protocol.
    Process,
    /// Requests failed before any fault.
    Requests,
    NotUndone,
    /// A node has not served since some moment.
    Outage,
    NotSettled,
    /// Some nodes refused requests before any fault, as followers may by design.
    Refusals,
    TooLittle,
    Miss,
    /// A check could not decide.
    Symptom,
}

#[derive(Default)]
pub(super) struct Findings {
    pub doubts: Vec<(Rank, Doubt)>,
    /// Checks of the run as a whole.
    pub checks: Vec<Check>,
    /// The same for those that concern processes. Their reasons explain others.
    pub process_checks: Vec<Check>,
    /// Explanations of failed requests. They are told only if the run lacks service.
    pub diagnoses: Vec<(Rank, String)>,
    /// Notes that come before all others, since the screen shows only the first ones.
    pub advice: Vec<String>,
    pub notes: Vec<String>,
    /// Things that a reader could take for tested.
    pub untested: Vec<String>,
    /// Parts that the verdict does not cover.
    pub left_out: Vec<String>,
    pub facts: Vec<Fact>,
}

impl Findings {
    pub(super) fn doubt(&mut self, rank: Rank, kind: DoubtKind, sentence: impl Into<String>) {
        self.doubts.push((rank, Doubt::new(kind, sentence)));
    }

    pub(super) fn has(&self, rank: Rank) -> bool {
        self.doubts.iter().any(|(other, _)| *other == rank)
    }

    pub(super) fn all_checks(&self) -> impl Iterator<Item = &Check> {
        self.checks.iter().chain(&self.process_checks)
    }

    /// Sets the verdict and its reasons. The first reason becomes its sentence: an anomaly, or else the cause of the others.
    pub(super) fn conclude(mut self, results: &mut Results) {
        self.doubts.sort_by_key(|(rank, _)| *rank);
        let of_workloads = results.workloads.iter().flat_map(|workload| {
            workload
                .checks
                .iter()
                .map(|check| (format!("{}: {}", workload.name, check.name), Rank::Symptom, check))
        });
        let others = self.checks.iter().map(|check| (check.name.clone(), Rank::Symptom, check));
        let of_processes = self.process_checks.iter().map(|check| (check.name.clone(), Rank::Process, check));
        let mut anomalies = Vec::new();
        let mut reasons: Vec<_> =
            self.doubts.iter().map(|(rank, doubt)| (*rank, doubt.sentence.clone())).collect();
        for (name, rank, check) in of_workloads.chain(others).chain(of_processes) {
            let found = check.anomalies.iter();
            anomalies.extend(found.map(|anomaly| format!("{name} ({}): {}", anomaly.kind, anomaly.sentence)));
            reasons.extend(check.reasons.iter().map(|reason| (rank, format!("{name}: {reason}"))));
        }
        results.doubts = self.doubts.into_iter().map(|(_, doubt)| doubt).collect();
        results.checks = [self.checks, self.process_checks].concat();
        results.weigh();
        let is_anomaly = results.verdict == Conclusion::Anomaly;
        // Beside an anomaly, the reasons of checks are remarks on it.
        reasons.sort_by_key(|(rank, _)| (is_anomaly && *rank != Rank::Symptom, *rank));
        results.reasons =
            anomalies.into_iter().chain(reasons.into_iter().map(|(_, reason)| reason)).collect();
        self.advice.dedup();
        results.notes.splice(..0, self.advice);
        results.notes.extend(self.notes);
        self.untested.iter().for_each(|what| results.note_untested(what));
        results.left_out.extend(self.left_out);
    }
}
