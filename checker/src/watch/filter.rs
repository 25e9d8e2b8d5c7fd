//! Filter: a watch delivers only the requested events, from the requested revision on.
//!
//! A watch without a requested revision begins with the member's next event. Since etcd 3.5.8, the revision in the
//! response to its creation is read after the watch has begun, so the first events may be older than that revision.

use super::{Log, Watch, WatchViolation};
use crate::anomaly_kind::AnomalyKind;

pub(super) fn check(watch: &Watch<'_>, _: &Log<'_>) -> Option<WatchViolation> {
    let from = watch.asked.from;
    let odd = watch
        .events()
        .find(|event| !watch.asked.wants(&event.key, event.kind) || event.mod_revision < from)?;
    let text = format!(
        "unrequested event: {:?} of {} at {} came on {:?}",
        odd.kind, odd.key, odd.mod_revision, watch.asked
    );
    Some(WatchViolation::new(AnomalyKind::WatchNotAskedFor, watch, None, text))
}
