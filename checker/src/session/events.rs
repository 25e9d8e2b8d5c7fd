//! Compares the events that a watch received with the changes of its session.

use super::json;
use super::record::{Event, WatchLog};
use crate::spec::kv::covers;
use crate::verdict::AnomalyKind;

/// Returns the first violation. A watch may end at any time, so it must have received a prefix of its events.
pub(super) fn judge(log: &WatchLog, changes: &[Event]) -> Option<(AnomalyKind, String)> {
    let WatchLog { watch, from, batches, complete_to, canceled_at } = log;
    let wrong = |kind, why: String| Some((kind, format!("watch {} from revision {from} {why}", json(watch))));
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
            // A compaction may have removed the previous pair.
            let is_same = |right: &&Event| {
                (right.deleted, &right.pair) == (event.deleted, &event.pair)
                    && (event.prev.is_none() || watch.prev_kv && event.prev == right.prev)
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
