//! The rules that add to the checks of one history, or weaken them.

use super::findings::Findings;
use super::{Anomaly, Check, Checked, Conclusion, Counts, Part, WorkloadResult};

/// The only workload whose transactions may put a key that they have deleted.
const REWRITING: &str = "kv";

/// The check during the load cannot improve the verdict of the complete check.
pub(super) fn online_check_counts(Checked { part, workload, .. }: &mut Checked<'_>, findings: &mut Findings) {
    if let Some(check) = &part.online {
        workload.verdict = workload.verdict.max(check.verdict);
        workload.checks.push(check.clone());
    }
    let note = |why| format!("{}: checked after the load and not beside it: {why}", part.name);
    findings.notes.extend(part.online_lack.as_ref().map(note));
}

/// The check during the load needs no file, so its anomaly stands even if a full disk has spoilt the history.
pub(super) fn keep_online_anomaly(part: &Part, workload: &mut WorkloadResult) {
    if let Some(check) = part.online.as_ref().filter(|check| check.verdict == Conclusion::Anomaly) {
        workload.verdict = check.verdict;
        workload.checks.push(check.clone());
    }
}

/// `--availability`: the share of a workload's operations that succeeded.
pub(super) fn availability_was_met(Checked { observed, workload, .. }: &mut Checked<'_>, _: &mut Findings) {
    let Some(least) = observed.terms.availability else { return };
    let all = workload.counts.values().copied().fold(Counts::default(), Counts::plus);
    let ok = all.ok;
    let total = all.total();
    let counts = [("ok".to_owned(), ok), ("operations".to_owned(), total)].into();
    let mut check =
        Check { name: "availability".into(), decided_by: "counting".into(), counts, ..Check::default() };
    if total > 0 && (ok as f64 / total as f64) < least {
        let commonest = workload.errors.iter().max_by_key(|(_, count)| **count);
        let error = commonest.map_or(String::new(), |(kind, _)| format!("; the commonest error was {kind}"));
        let sentence = format!(
            "{} of {total} operations did not succeed, but --availability requires that {} % do{error}",
            total - ok,
            (least * 1e6).round() / 1e4
        );
        check.anomalies.push(Anomaly { kind: "unavailable".into(), sentence, ..Anomaly::default() });
        (check.verdict, workload.verdict) = (Conclusion::Anomaly, Conclusion::Anomaly);
    }
    workload.checks.push(check);
}

/// Turns anomalies into doubts. The checks of `kv` assume that a created key was absent at the revision before. So if a transaction
/// puts a key that it has just deleted, they may blame another write.
pub(super) fn rewrites_are_distrusted(
    Checked { observed, workload, .. }: &mut Checked<'_>,
    _: &mut Findings,
) {
    if !observed.terms.store.has_txn_rewrites || workload.name != REWRITING {
        return;
    }
    for check in &mut workload.checks {
        // Convergence compares members, and makes no such assumption.
        if check.verdict == Conclusion::Anomaly && check.name != "convergence" {
            check.verdict = Conclusion::Unknown;
            let doubts = check.anomalies.drain(..).map(|anomaly| {
                format!("perhaps {}, or a key that was put again: {}", anomaly.kind, anomaly.sentence)
            });
            check.reasons.extend(doubts);
        }
    }
    if workload.verdict == Conclusion::Anomaly {
        workload.verdict = workload.checks.iter().map(|check| check.verdict).max().unwrap_or_default();
    }
}
