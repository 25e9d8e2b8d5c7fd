//! Reliable: "a sequence of events will never drop any subsequence of events within the available history
//! window; if there are events ordered in time as a < b < c, then if the watch receives a and c, it is guaranteed
//! to receive b".

use super::{Log, Watch, WatchViolation};
use crate::anomaly_kind::AnomalyKind;

pub(super) fn check(watch: &Watch<'_>, log: &Log<'_>) -> Option<WatchViolation> {
    let first = watch.events().next()?.mod_revision;
    let (missing, last) = first_missing(watch, log, first, watch.last())?;
    let text = format!(
        "missed event: {:?} of {} at {} did not come, though all up to {last} had to",
        missing.kind, missing.key, missing.rev
    );
    Some(WatchViolation::new(AnomalyKind::WatchMissed, watch, Some(missing.told_by), text))
}

/// Returns the first known event in a range of revisions that the watch requested but did not receive.
pub(super) fn first_missing<'a>(
    watch: &Watch<'_>,
    log: &Log<'a>,
    from: i64,
    to: i64,
) -> Option<(super::Entry<'a>, i64)> {
    let mut events: Vec<(i64, &str)> =
        watch.events().map(|event| (event.mod_revision, event.key.as_str())).collect();
    // The order of events is checked by another guarantee.
    if !events.is_sorted() {
        events.sort();
    }
    let mut next = events.partition_point(|(rev, _)| *rev < from);
    for entry in log.between(from, to) {
        if !watch.asked.wants(entry.key, entry.kind) {
            continue;
        }
        while events.get(next).is_some_and(|event| *event < (entry.rev, entry.key)) {
            next += 1;
        }
        if events.get(next) != Some(&(entry.rev, entry.key)) {
            return Some((*entry, to));
        }
    }
    None
}
