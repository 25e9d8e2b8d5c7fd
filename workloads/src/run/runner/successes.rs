//! The check of `--availability`: the share of a workload's operations that succeeded.

use crate::report::{Anomaly, Check, Conclusion, Counts, WorkloadResult};

/// Adds the check to a workload whose operations are counted.
pub(super) fn check(least: f64, workload: &mut WorkloadResult) {
    let all = workload.counts.values().copied().fold(Counts::default(), Counts::plus);
    let (ok, total) = (all.ok, all.total());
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_and_unanswered_operations_count_against_it() {
        for (least, want) in
            [(0.7, Conclusion::Valid), (0.71, Conclusion::Anomaly), (1.0, Conclusion::Anomaly)]
        {
            let counts = [("add".to_owned(), Counts { ok: 7, fail: 2, info: 1 })].into();
            let mut workload = WorkloadResult { counts, ..WorkloadResult::default() };
            check(least, &mut workload);
            assert_eq!((workload.verdict, workload.checks[0].verdict), (want, want), "{least}");
        }
    }
}
