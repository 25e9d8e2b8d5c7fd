//! Advice for a refused write that took effect. A single wrong error code in an adapter is enough for that anomaly.

use crate::report::WorkloadResult;
use checker::AnomalyKind;

const ADVICE: &str = "a refused write took effect, so the adapter may be at fault: a timeout, a redirect or \"not the \
    leader\" after sending needs code 13. To tell, run `assay check-adapter`, and look the write's error up in the store's \
    manual: the store is wrong only if it promises no effect";

/// Puts the advice first, since the screen shows only the first notes.
pub(super) fn advise(workload: &WorkloadResult, notes: &mut Vec<String>) {
    let kinds = [AnomalyKind::FailedOpObserved, AnomalyKind::G1a].map(|kind| kind.to_string());
    let mut anomalies = workload.checks.iter().flat_map(|check| &check.anomalies);
    if anomalies.any(|anomaly| kinds.contains(&anomaly.kind)) && notes.iter().all(|note| note != ADVICE) {
        notes.insert(0, ADVICE.to_owned());
    }
}
