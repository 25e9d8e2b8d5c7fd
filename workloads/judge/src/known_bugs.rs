//! Names the known bugs of etcd that explain all anomalies of a run. The verdict stays `anomaly`.

use super::findings::Findings;
use super::{Anomaly, Case, Check, Fact, FaultResult};
use checker::AnomalyKind;
use etcd::scenario::WorkloadName;

/// etcd's error for a compacted or a future revision.
const REVISION_ERROR: &str = "mvcc: required revision";
/// etcd's panic after a compaction has lost a key.
const LOST_KEY_PANIC: &str = "range failed to find revision pair";

pub(super) fn are_named(Case { observed, workloads, faults, .. }: &Case<'_>, findings: &mut Findings) {
    if !observed.terms.store.is_etcd {
        return;
    }
    let (kv, others): (Vec<_>, Vec<_>) =
        workloads.iter().partition(|one| one.name == WorkloadName::Kv.name());
    let of_kv = anomalies(kv.iter().flat_map(|workload| &workload.checks));
    let of_others = anomalies(others.iter().flat_map(|workload| &workload.checks));
    let of_run = anomalies(findings.all_checks());
    let issue = issue(&of_kv, &of_others, &of_run, faults);
    findings.facts.extend(issue.map(|issue| Fact::Known { name: format!("etcd/{issue}") }));
}

fn anomalies<'a>(checks: impl Iterator<Item = &'a Check>) -> Vec<&'a Anomaly> {
    checks.flat_map(|check| &check.anomalies).collect()
}

/// The number in etcd-io/etcd. The first two bugs damage the keys of `kv`, which explains its further anomalies.
fn issue(
    of_kv: &[&Anomaly],
    of_others: &[&Anomaly],
    of_run: &[&Anomaly],
    faults: &[FaultResult],
) -> Option<u32> {
    match (of_kv, of_others, of_run) {
        (_, [], []) => of_kv.iter().any(|anomaly| shows_failed_transaction(anomaly)).then_some(18667),
        (_, [], _) => of_run.iter().all(|crash| quotes(crash, LOST_KEY_PANIC)).then_some(22376),
        ([], _, []) => of_others.iter().all(|anomaly| shows_deposed_leader(anomaly, faults)).then_some(16822),
        _ => None,
    }
}

fn quotes(anomaly: &Anomaly, text: &str) -> bool {
    anomaly.sentence.contains(text) || anomaly.text.contains(text)
}

/// A transaction has failed at a range, and its writes have taken effect on some members.
fn shows_failed_transaction(anomaly: &Anomaly) -> bool {
    anomaly.kind == AnomalyKind::FailedOpObserved.to_string() && quotes(anomaly, REVISION_ERROR)
}

/// A leader that was paused and replaced can still revoke leases that clients have renewed since.
fn shows_deposed_leader(anomaly: &Anomaly, faults: &[FaultResult]) -> bool {
    let is_cause = |fault: &FaultResult| {
        fault.f == "pause"
            && fault.value["nodes"].as_array().is_some_and(|nodes| nodes.contains(&fault.value["leader"]))
            && anomaly.span_s.is_some_and(|[_, end_s]| fault.start_s <= end_s)
    };
    anomaly.kind == AnomalyKind::LeaseExpiredEarly.to_string() && faults.iter().any(is_cause)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn anomaly(kind: &str, text: &str) -> Anomaly {
        Anomaly { kind: kind.into(), text: text.into(), span_s: Some([1.0, 5.0]), ..Anomaly::default() }
    }

    #[test]
    fn bug_needs_its_own_evidence_and_must_explain_everything() {
        let failed =
            &anomaly("failed-op-observed", "failed: etcdserver: mvcc: required revision has been compacted");
        let other = &anomaly("failed-op-observed", "failed: no leader");
        let crash = &anomaly("crash", LOST_KEY_PANIC);
        assert_eq!(issue(&[], &[], &[], &[]), None);
        assert_eq!(issue(&[failed, other], &[], &[], &[]), Some(18667));
        assert_eq!(issue(&[other], &[], &[], &[]), None);
        assert_eq!(issue(&[failed], &[other], &[], &[]), None);
        assert_eq!(issue(&[other], &[], &[crash], &[]), Some(22376));
        assert_eq!(issue(&[], &[], &[crash, &anomaly("crash", "out of range")], &[]), None);
    }

    #[test]
    fn early_end_of_a_lease_is_known_only_after_a_paused_leader() {
        let known = |kind: &str, f: &str, node: &str, start_s| {
            let value = json!({"leader": "n1", "nodes": [node]});
            let fault = FaultResult { f: f.into(), value, start_s, ..FaultResult::default() };
            issue(&[], &[&anomaly(kind, "")], &[], &[fault])
        };
        assert_eq!(known("lease-expired-early", "pause", "n1", 4.0), Some(16822));
        assert_eq!(known("lease-expired-early", "pause", "n1", 6.0), None);
        assert_eq!(known("lease-expired-early", "pause", "n2", 4.0), None);
        assert_eq!(known("lease-expired-early", "kill", "n1", 4.0), None);
        assert_eq!(known("lease-outlived", "pause", "n1", 4.0), None);
    }
}
