//! The events of one revision come in the order in which the transaction wrote the keys.

use super::{Log, Watch, WatchViolation};
use crate::anomaly_kind::AnomalyKind;

pub(super) fn check(watch: &Watch<'_>, log: &Log<'_>) -> Option<WatchViolation> {
    let events: Vec<_> = watch.events().collect();
    events.array_windows().find_map(|[first, second]| {
        if first.mod_revision != second.mod_revision {
            return None;
        }
        let (writer, acts) = log.several_at(first.mod_revision)?;
        let place = |key: &str| acts.iter().position(|act| act.key() == key);
        // Another guarantee covers events that the transaction did not write, and events that come twice.
        if place(&first.key)? <= place(&second.key)? {
            return None;
        }
        let text = format!(
            "events of a revision out of order: at {} {} came before {}",
            first.mod_revision, first.key, second.key
        );
        Some(WatchViolation::new(AnomalyKind::WatchNotOrdered, watch, Some(writer), text))
    })
}
