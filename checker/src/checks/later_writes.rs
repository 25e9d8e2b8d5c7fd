//! Corrects anomalies that blame a failed write for an answer that came before it. The checks match answers and writes by value.

use super::context::{Context, call_of, exchange};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict};
use crate::witness::when;
use crate::workloads::Spec;

pub(super) fn acquit(context: Context<'_>, results: &mut [CheckResult]) {
    for result in results {
        let Verdict::Anomaly(anomalies) = &mut result.verdict else { continue };
        for anomaly in anomalies.iter_mut().filter(|anomaly| anomaly.kind == AnomalyKind::FailedOpObserved) {
            if let Some(phantom) = as_phantom(context, anomaly) {
                *anomaly = phantom;
            }
        }
    }
}

fn as_phantom(context: Context<'_>, anomaly: &Anomaly) -> Option<Anomaly> {
    let (read, writes) = anomaly.witness.operations.split_first()?;
    let returned = read.returned()?.i;
    if !read.is_ok() || !writes.iter().all(|write| write.is_fail() && write.invoked.i > returned) {
        return None;
    }
    let (kind, noun) = match context.history.spec() {
        Spec::Register | Spec::Kv | Spec::LongFork => (AnomalyKind::PhantomValue, "value"),
        _ => (AnomalyKind::PhantomElement, "element"),
    };
    let sentence = format!(
        "phantom {noun}: {}{}, which no write explains; {} began only afterwards",
        exchange(read),
        when(context.history, read),
        call_of(writes.first()?)
    );
    Some(context.anomaly(kind, sentence, &[read.id]))
}
