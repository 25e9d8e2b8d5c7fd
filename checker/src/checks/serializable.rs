//! Serializable reads of registers without revisions. They may be stale, but each value read must have been written by
//! an operation that had begun and did not fail.

use rustc_hash::FxHashMap;

use super::context::{Context, ResultBuilder, conclude, exchange};
use super::register::written;
use crate::decode::Decoded;
use crate::history::OpId;
use crate::linearizability::Call;
use crate::spec::register::{Action, RegisterOp};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult};
use crate::witness::{circumstances, witness};

pub(super) fn by_value(context: Context<'_>, decoded: &Decoded<RegisterOp>) -> CheckResult {
    let mut builder = ResultBuilder::new("serializable");
    builder.count("operations", decoded.serializable.len());
    // For each key and value, when the first write of it began.
    let mut began: FxHashMap<(&str, i64), u64> = FxHashMap::default();
    for call in &decoded.calls {
        if let Some(value) = written(&call.op) {
            let first = began.entry((&call.op.key, value)).or_insert(call.invoked);
            *first = call.invoked.min(*first);
        }
    }
    let unwritten = |call: &&Call<RegisterOp>| match (&call.op.action, call.returned) {
        (Action::Read(Some(found)), Some(returned)) => {
            began.get(&(&*call.op.key, found.value)).is_none_or(|began| *began > returned)
        }
        (Action::Read(_) | Action::Write { .. } | Action::Cas { .. }, _) => false,
    };
    let found: Vec<&Call<RegisterOp>> = decoded.serializable.iter().filter(unwritten).collect();
    let verdict = conclude(&found, |call| explain(context, decoded, call));
    builder.end("who wrote each value", verdict)
}

fn explain(context: Context<'_>, decoded: &Decoded<RegisterOp>, call: &Call<RegisterOp>) -> Anomaly {
    let Action::Read(Some(found)) = call.op.action else {
        unreachable!("only reads that found something are explained: {call:?}")
    };
    let wrote =
        |other: &&Call<RegisterOp>| other.op.key == call.op.key && written(&other.op) == Some(found.value);
    let failed: Vec<OpId> = decoded.failed.iter().filter(wrote).map(|other| other.id).take(1).collect();
    let kind = if failed.is_empty() { AnomalyKind::PhantomValue } else { AnomalyKind::FailedOpObserved };
    let reader = context.operation(call.id);
    let sentence = format!(
        "impossible serializable read: {} {}, which no operation \
         that had begun and did not fail had written",
        exchange(reader),
        circumstances(context.history, reader)
    );
    Anomaly { kind, sentence, witness: witness(context.history, &failed, &[call.id], Vec::new()) }
}
