//! Checks that revisions never go back: within a process, and from a response to any operation that begins later.

use super::context::{Context, ResultBuilder, call_of, conclude, exchange};
use crate::history::{Fault, Operation};
use crate::render::{invocation, who};
use crate::revision::{self, DuplicateRevision, OrderViolation, Stamp};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult};
use crate::witness::{circumstances, witness};

/// Checks that the revisions in the responses to a process never decrease, because a process talks to one member.
pub(super) fn sessions(context: Context<'_>, stamps: &[Stamp]) -> CheckResult {
    let mut builder = ResultBuilder::new("session");
    builder.count("answers", stamps.len());
    let mut found = revision::sessions(stamps);
    found.retain(|backwards| !restarted_between(context, backwards));
    let verdict = conclude(&found, |OrderViolation { first, then }| {
        let before = context.operation(first.id);
        let after = context.operation(then.id);
        let sentence = format!(
            "revision went back: {} was answered with \
             revision {} and then, to `{}`, with revision {} {}",
            who(after),
            first.rev,
            invocation(after),
            then.rev,
            circumstances(context.history, after),
        );
        let ids = [first.id, then.id];
        let because =
            vec![format!("{} saw revision {}, {} revision {}", before.id, first.rev, after.id, then.rev)];
        Anomaly {
            kind: AnomalyKind::RevisionWentBack,
            sentence,
            witness: witness(context.history, &ids, &ids, because),
        }
    });
    builder.end("revisions within each process", verdict)
}

/// Faults that leave all processes running. A fault with any other name may have ended some.
const ENDS_NO_PROCESS: [&str; 5] = ["pause", "partition", "client", "packet", "cpu"];

/// Returns whether the member may have been restarted in between. It may then serve stale reads from an older state,
/// which is a gap in the session and not an anomaly.
fn restarted_between(context: Context<'_>, backwards: &OrderViolation) -> bool {
    let first = context.operation(backwards.first.id);
    let then = context.operation(backwards.then.id);
    if !backwards.then.stale_allowed {
        return false;
    }
    let until = then.ended().unwrap_or(then.invoked).t;
    may_have_ended(context, then.node.as_deref(), first.invoked.t, until)
}

/// Returns whether a fault between these times may have ended the process of `node`, or of any member if it is unknown.
pub(super) fn may_have_ended(context: Context<'_>, node: Option<&str>, from_t: u64, until_t: u64) -> bool {
    // A restart may be part of the proof.
    let overlaps = |fault: &&Fault| fault.overlaps(from_t, until_t.saturating_add(fault.proving_ns()));
    context.history.faults().iter().filter(overlaps).any(|fault| {
        let names_node =
            |node: &str| fault.value.is_null() || fault.value.to_string().contains(&format!("\"{node}\""));
        let may_end = !ENDS_NO_PROCESS.iter().any(|kind| fault.f.starts_with(kind));
        may_end && node.is_none_or(names_node)
    })
}

/// Checks that every operation reports a revision at least as new as all responses that arrived before it began, and
/// that no two writes report the same revision.
pub(super) fn real_time(context: Context<'_>, stamps: &[Stamp]) -> CheckResult {
    let mut builder = ResultBuilder::new("real-time");
    builder.count("answers", stamps.len());
    let doubled = revision::twice(stamps);
    let backwards = revision::backwards(stamps);
    builder.count("backwards", backwards.len());
    let verdict = conclude(&doubled, |twice| claimed_twice(context, twice))
        .merge(conclude(&backwards, |backwards| went_back(context, backwards)));
    builder.end("sweep over revisions", verdict)
}

fn claimed_twice(context: Context<'_>, DuplicateRevision { first, then }: &DuplicateRevision) -> Anomaly {
    let one = context.operation(first.id);
    let other = context.operation(then.id);
    let sentence = format!(
        "duplicate revision: {} and {} were both acknowledged with revision {} {}",
        call_of(one),
        call_of(other),
        then.rev,
        circumstances(context.history, other)
    );
    context.anomaly(AnomalyKind::DuplicateRevision, sentence, &[first.id, then.id])
}

fn went_back(context: Context<'_>, OrderViolation { first, then }: &OrderViolation) -> Anomaly {
    let before = context.operation(first.id);
    let after = context.operation(then.id);
    let place = |stamp: &Stamp| {
        if stamp.write {
            format!("made revision {}", stamp.rev)
        } else {
            format!("saw revision {}", stamp.rev)
        }
    };
    let sentence = format!(
        "stale revision: {} {}, although {} had been answered at revision {} before that began",
        exchange(after),
        circumstances(context.history, after),
        call_of(before),
        first.rev
    );
    let because = vec![
        format!("{} {} and had returned (event {})", before.id, place(first), first.returned),
        format!("{} began after that (event {}) and {}", after.id, then.invoked, place(then)),
        format!("so {} comes before {} by revision and after it in real time", after.id, before.id),
    ];
    let ids = [first.id, then.id];
    let kind = if then.write { AnomalyKind::RevisionWentBack } else { AnomalyKind::StaleRead };
    Anomaly { kind, sentence, witness: witness(context.history, &ids, &ids, because) }
}

/// Returns the operation with the newest revision in its response. This works for every workload, because it does not
/// use the content.
pub(super) fn newest_acknowledged<'a>(context: &Context<'a>) -> Option<(&'a Operation, i64)> {
    let answered =
        context.history.operations().iter().filter_map(|operation| Some((operation, operation.rev()?)));
    answered.max_by_key(|(_, rev)| *rev)
}
