//! Leaves out a known bug of etcd: a leader that was paused, and has been replaced, can still revoke leases that clients
//! have renewed since (etcd-io/etcd#16822).

use super::findings::Findings;
use super::{Checked, Conclusion, FaultResult, WorkloadResult};

/// The kind of anomaly that the bug causes.
const ANOMALY: &str = "lease-expired-early";
/// The kind of fault that brings it about.
const FAULT: &str = "pause";

/// The text for the verdict.
const LEFT_OUT: &str = "leases whose leader was paused and replaced: it can still revoke them although they \
     were renewed (etcd-io/etcd#16822); `--faults kill,pause,partition` tests them";

pub(super) fn known_bug_is_left_out(
    Checked { observed, faults, workload, .. }: &mut Checked<'_>,
    findings: &mut Findings,
) {
    if observed.terms.store.is_etcd && !observed.terms.faults_named && leave_out(workload, faults) {
        findings.left_out.push(LEFT_OUT.to_owned());
    }
}

fn pauses_leader(fault: &FaultResult) -> bool {
    let nodes = fault.value["nodes"].as_array();
    fault.f == FAULT && nodes.is_some_and(|nodes| nodes.contains(&fault.value["leader"]))
}

/// Removes leases that ended early after a leader was paused. Returns whether there were any.
fn leave_out(workload: &mut WorkloadResult, faults: &[FaultResult]) -> bool {
    let begins = faults.iter().filter(|fault| pauses_leader(fault)).map(|fault| fault.start_s);
    let Some(first) = begins.min_by(f64::total_cmp) else { return false };
    let mut found = false;
    for check in &mut workload.checks {
        let before = check.anomalies.len();
        check
            .anomalies
            .retain(|anomaly| anomaly.kind != ANOMALY || anomaly.span_s.is_none_or(|[_, ends]| ends < first));
        if check.anomalies.len() < before {
            found = true;
            if check.anomalies.is_empty() {
                check.verdict = Conclusion::Valid;
            }
        }
    }
    if found {
        workload.verdict =
            workload.checks.iter().map(|check| check.verdict).max().unwrap_or(Conclusion::Unknown);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::{Anomaly, Check};
    use serde_json::json;

    #[test]
    fn only_early_ends_after_a_paused_leader_are_left_out() {
        let judged = |kind: &str, f: &str, node: &str| {
            let anomaly = Anomaly { kind: kind.into(), span_s: Some([1.0, 5.0]), ..Anomaly::default() };
            let (verdict, anomalies) = (Conclusion::Anomaly, vec![anomaly]);
            let mut workload = WorkloadResult {
                verdict,
                checks: vec![Check { verdict, anomalies, ..Check::default() }],
                ..WorkloadResult::default()
            };
            let value = json!({"leader": "n1", "nodes": [node]});
            let fault = FaultResult { f: f.into(), value, start_s: 4.0, ..FaultResult::default() };
            (leave_out(&mut workload, &[fault]), workload.verdict)
        };
        assert_eq!(judged(ANOMALY, FAULT, "n1"), (true, Conclusion::Valid));
        assert_eq!(judged(ANOMALY, FAULT, "n2"), (false, Conclusion::Anomaly));
        assert_eq!(judged(ANOMALY, "kill", "n1"), (false, Conclusion::Anomaly));
        assert_eq!(judged("lease-outlived", FAULT, "n1"), (false, Conclusion::Anomaly));
    }
}
