//! Unique: "an event will never appear on a watch twice".

use rustc_hash::FxHashSet;

use super::{Log, Watch, WatchViolation};
use crate::anomaly_kind::AnomalyKind;

pub(super) fn check(watch: &Watch<'_>, _: &Log<'_>) -> Option<WatchViolation> {
    let mut seen: FxHashSet<&str> = FxHashSet::default();
    let mut rev = 0;
    let mut older: FxHashSet<(i64, &str)> = FxHashSet::default();
    let mut newest = 0;
    for event in watch.events() {
        // The keys within a revision are distinct. If the revision goes back, compare with all earlier events.
        if event.mod_revision != rev {
            older.extend(seen.drain().map(|key| (rev, key)));
            rev = event.mod_revision;
        }
        newest = newest.max(rev);
        let again = !seen.insert(&event.key) || (rev < newest && older.contains(&(rev, event.key.as_str())));
        if again {
            let text = format!("duplicate event: {} at {rev} came twice", event.key);
            return Some(WatchViolation::new(AnomalyKind::WatchDuplicate, watch, None, text));
        }
    }
    None
}
