//! Refusals in `kv` must have a reason. A refused request has no effect, so the other checks would accept a store that
//! refuses whatever it likes.

use super::context::{Context, REPORTED_MAX, ResultBuilder, call_of};
use crate::decode::is_serializable;
use crate::history::{OpId, Operation, Outcome};
use crate::spec::kv_types::Request;
use crate::verdict::{AnomalyKind, CheckResult, Verdict};
use crate::witness::circumstances;

/// The ends of etcd's error texts that depend on the request alone. `kv` sends no request that deserves one.
const MALFORMED: [&str; 6] = [
    "key is not provided",
    "key not found",
    "value is provided",
    "lease is provided",
    "duplicate key given in txn request",
    "invalid sort option",
];
const COMPACTED: &str = "required revision has been compacted";
const FUTURE: &str = "required revision is a future revision";

/// The highest of some revisions up to each position of the history.
struct Highest(Vec<(u64, i64)>);

impl Highest {
    fn new(revisions: impl Iterator<Item = (u64, i64)>) -> Highest {
        let mut revisions: Vec<(u64, i64)> = revisions.collect();
        revisions.sort();
        let mut highest = 0;
        for (_, revision) in &mut revisions {
            highest = highest.max(*revision);
            *revision = highest;
        }
        Highest(revisions)
    }

    fn before(&self, position: u64) -> i64 {
        self.0[..self.0.partition_point(|(at, _)| *at < position)].last().map_or(0, |(_, revision)| *revision)
    }
}

/// `failed` has the requests that certainly had no effect. Returns `None` if none of their errors can be judged.
pub(super) fn check(context: Context<'_>, failed: &[(OpId, Request)]) -> Option<CheckResult> {
    let history = context.history;
    let mut builder = ResultBuilder::new("refusals");
    let operations = || history.operations().iter();
    let base = history.base_revision().map(|base| (0, base));
    let acknowledged =
        Highest::new(operations().filter_map(|op| Some((op.returned()?.i, op.rev()?))).chain(base));
    let compaction = |op: &Operation| match op.value.parse() {
        Ok(Request::Compact { revision }) => Some((op.invoked.i, revision)),
        Ok(_) | Err(_) => None,
    };
    let requested = operations().filter(|op| op.f == "compact" && !op.is_fail()).filter_map(compaction);
    // Earlier users of the store may have compacted all their revisions.
    let compacted = Highest::new(requested.chain(base));
    let (mut judged, mut anomalies) = (0, Vec::new());
    for (id, request) in failed {
        let operation = context.operation(*id);
        let Outcome::Fail { at, error } = &operation.outcome else { continue };
        let objection = if error.text.ends_with(COMPACTED) && !context.options.shared_store {
            // A range at the compacted revision is valid; another compaction at it is not.
            let limit = compacted.before(at.i);
            let oldest = limit + i64::from(matches!(request, Request::Compact { .. }));
            // The driver gives this kind to a stream that failed after its first chunk. All chunks have the revision of the first.
            let is_overtaken = error.kind == "unavailable"
                && matches!(request, Request::Range(_))
                && (is_serializable(request) || acknowledged.before(operation.invoked.i) < limit);
            (!is_overtaken && !names(request, &|revision| revision < oldest))
                .then(|| format!("no compaction beyond revision {limit} had been requested"))
        } else if error.text.ends_with(FUTURE) && !is_serializable(request) {
            let newest = acknowledged.before(operation.invoked.i);
            (!names(request, &|revision| revision > newest))
                .then(|| format!("revision {newest} had been acknowledged before"))
        } else if MALFORMED.iter().any(|text| error.text.ends_with(text)) {
            Some("the request is valid".to_owned())
        } else {
            continue;
        };
        judged += 1;
        if let Some(objection) = objection
            && anomalies.len() < REPORTED_MAX
        {
            let sentence = format!(
                "{} was refused with {:?}, but {objection} ({})",
                call_of(operation),
                error.text,
                circumstances(history, operation)
            );
            anomalies.push(context.anomaly(AnomalyKind::WrongAnswer, sentence, &[*id]));
        }
    }
    builder.count("refusals", judged);
    (judged > 0).then(|| builder.end("bounds of revisions", Verdict::of(anomalies)))
}

/// Returns whether any part of a request, in any branch, names a revision that is `selected`.
fn names(request: &Request, selected: &dyn Fn(i64) -> bool) -> bool {
    match request {
        Request::Range(range) => range.revision != 0 && selected(range.revision),
        Request::Compact { revision } => selected(*revision),
        Request::Txn(txn) => txn.success.iter().chain(&txn.failure).any(|part| names(part, selected)),
        Request::Put(_) | Request::Delete(_) => false,
    }
}
