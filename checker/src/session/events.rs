//! Compares the events that a watch received with the changes of its session.

use super::json;
use super::record::{Event, WatchLog};
use crate::spec::kv::covers;
use crate::verdict::AnomalyKind;

/// Returns the first violation. A watch may end at any time, so it must have received a prefix of its events.
pub(super) fn judge(
    log: &WatchLog,
    changes: &[Event],
    compacted: Option<i64>,
) -> Option<(AnomalyKind, String)> {
    let WatchLog { watch, from, batches, complete_to, canceled_at, refused, cancellation_skipped } = log;
    let wrong = |kind, why: String| Some((kind, format!("watch {} from revision {from} {why}", json(watch))));
    if let Some(reason) = refused.as_ref().filter(|reason| is_groundless(reason)) {
        return wrong(
            AnomalyKind::WrongAnswer,
            format!("is valid, but was ended with the reason {reason:?}"),
        );
    }
    if *cancellation_skipped {
        return wrong(
            AnomalyKind::WrongAnswer,
            "got no answer to its cancellation, but a later request did".into(),
        );
    }
    let is_wanted = |event: &&Event| {
        let is_excluded = if event.deleted { watch.no_delete } else { watch.no_put };
        !is_excluded && event.pair.mod_revision >= *from && covers(&watch.keys, &event.pair.key)
    };
    let mut expected = changes.iter().filter(is_wanted).peekable();
    for batch in batches {
        for event in batch {
            if let Some(rev) = canceled_at.filter(|rev| event.pair.mod_revision > *rev) {
                let why = format!("had ended at revision {rev}, but received {}", json(event));
                return wrong(AnomalyKind::WatchNotAskedFor, why);
            }
            let may_lack_prev = compacted.is_none_or(|compacted| compacted >= event.pair.mod_revision);
            let is_same = |right: &&Event| {
                let prev = if watch.prev_kv { right.prev.as_ref() } else { None };
                (right.deleted, &right.pair) == (event.deleted, &event.pair)
                    && (event.prev.as_ref() == prev || event.prev.is_none() && may_lack_prev)
            };
            if expected.next_if(is_same).is_none() {
                let why =
                    format!("received {}, but its next event is {}", json(event), json(&expected.peek()));
                return wrong(AnomalyKind::WatchWrongEvent, why);
            }
        }
        if let (Some(last), Some(next)) = (batch.last(), expected.peek())
            && last.pair.mod_revision == next.pair.mod_revision
        {
            return wrong(AnomalyKind::WatchSplit, format!("received a revision without {}", json(next)));
        }
    }
    let missed = expected.next_if(|event| event.pair.mod_revision <= *complete_to)?;
    wrong(
        AnomalyKind::WatchMissed,
        format!("was complete to revision {complete_to} without {}", json(missed)),
    )
}

/// Returns whether the reason for the end of a watch is missing, or blames the request. Others may concern its user.
fn is_groundless(reason: &str) -> bool {
    reason.is_empty()
        || ["watcher range is empty", "duplicate watch ID"].iter().any(|text| reason.contains(text))
}
