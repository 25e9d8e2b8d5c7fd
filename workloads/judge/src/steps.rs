//! The rule about a scenario or a test: every step was reached, and every `assert` held.

use super::findings::Findings;
use super::{Anomaly, Case, Check, Conclusion, FaultResult};
use evidence::steps::Played;
use std::collections::BTreeMap;

pub const CHECK: &str = "scenario";
/// The keys of [`Played::situations`] and [`Played::reached_situations`] in the counts of the check.
pub const SITUATIONS: [&str; 2] = ["situations", "reached situations"];

/// Accounts for the faults that have missed the store.
pub fn with_misses(played: &Played, faults: &[FaultResult]) -> Played {
    let misses: BTreeMap<u64, &str> =
        faults.iter().filter_map(|fault| Some((fault.number, fault.miss()?))).collect();
    played.clone().with_misses(|number| misses.get(&number).copied())
}

pub(super) fn each_was_reached(Case { observed, faults, .. }: &Case<'_>, findings: &mut Findings) {
    for (number, phase) in (1..).zip(&observed.phases) {
        let Some(played) = &phase.played else { continue };
        let own: Vec<_> = faults.iter().filter(|fault| fault.phase == number).cloned().collect();
        let played = with_misses(played, &own);
        findings.left_out.extend(played.skipped.clone());
        findings.process_checks.push(check(played));
    }
}

fn check(played: Played) -> Check {
    let verdict = match &played {
        Played { violations, .. } if !violations.is_empty() => Conclusion::Anomaly,
        Played { doubts, .. } if !doubts.is_empty() => Conclusion::Unknown,
        Played { .. } => Conclusion::Valid,
    };
    let mut counts = BTreeMap::from([("steps".to_owned(), played.steps)]);
    if played.situations > 0 {
        counts.extend(
            SITUATIONS.map(str::to_owned).into_iter().zip([played.situations, played.reached_situations]),
        );
    }
    let anomaly = |sentence| Anomaly { kind: "failed-assert".into(), sentence, ..Anomaly::default() };
    let anomalies = played.violations.into_iter().map(anomaly).collect();
    Check { name: CHECK.into(), verdict, reasons: played.doubts, anomalies, counts, ..Check::default() }
}
