//! An event must match the write that caused it, and be the same on every member.

use super::{EventKind, Log, Watch, WatchViolation};
use crate::anomaly_kind::AnomalyKind;

pub(super) fn check(watch: &Watch<'_>, log: &Log<'_>) -> Option<WatchViolation> {
    watch.events().find_map(|event| {
        let here = format!("{} = {:?} at {}", event.key, event.value, event.mod_revision);
        let entry = log.find(event.mod_revision, &event.key).map(|at| log.entries()[at]);
        if let Some(entry) = entry.filter(|entry| (entry.kind, entry.value) != (event.kind, event.value)) {
            let text = format!(
                "wrong event: {:?} {here} was {:?} {:?} for {}",
                event.kind, entry.kind, entry.value, entry.told_by
            );
            return Some(WatchViolation::new(AnomalyKind::WatchWrongEvent, watch, Some(entry.told_by), text));
        }
        if event.kind == EventKind::Delete && event.value.is_none() {
            return None;
        }
        let value = if event.kind == EventKind::Put { event.value } else { None };
        match value.and_then(|value| log.writer(&event.key, value)) {
            Some((_, false)) => None,
            Some((writer, true)) => {
                let text = format!("a failed operation took effect: {here} of {writer} came");
                Some(WatchViolation::new(AnomalyKind::FailedOpObserved, watch, Some(writer), text))
            }
            None => {
                let text = format!("phantom event: no client wrote {here}");
                Some(WatchViolation::new(AnomalyKind::WatchWrongEvent, watch, None, text))
            }
        }
    })
}
