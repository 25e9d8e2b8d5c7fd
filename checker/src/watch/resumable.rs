//! Resumable: "a broken watch can be resumed by establishing a new watch starting after the last revision received in a
//! watch event before the break, so long as the revision is in the history window". So a watch from a revision must
//! begin there, and may be refused only if that revision was compacted.

use super::reliable::first_missing;
use super::{Log, StopReason, Watch, WatchViolation};
use crate::anomaly_kind::AnomalyKind;

pub(super) fn check(watch: &Watch<'_>, log: &Log<'_>) -> Option<WatchViolation> {
    let first = watch.first();
    let seen = watch.events().next().map(|event| event.mod_revision);
    let until = seen.map_or(watch.last(), |seen| seen - 1);
    if let Some((missing, _)) = first_missing(watch, log, first, until) {
        let began = seen.map_or("nothing".to_owned(), |seen| format!("revision {seen}"));
        let text = format!(
            "a watch from revision {first} began too late: {:?} of {} at {} did not come; the first was {began}",
            missing.kind, missing.key, missing.rev
        );
        return Some(WatchViolation::new(AnomalyKind::WatchGap, watch, Some(missing.told_by), text));
    }
    let StopReason::Compacted(compacted) = watch.seen.stopped else { return None };
    let next = watch.events().last().map_or(first, |event| event.mod_revision + 1);
    let refused = if next >= compacted {
        format!("revision {next} is not below {compacted}")
    } else if !log.may_be_compacted(compacted) {
        format!("no client requested a compaction at {compacted}")
    } else {
        return None;
    };
    let text = format!("wrong compaction error: {refused}");
    Some(WatchViolation::new(AnomalyKind::WatchGap, watch, None, text))
}
