//! The reading that a client polled until the store had converged, and marked each attempt as final.

use rustc_hash::FxHashSet;

use super::reading::Reading;
use crate::history::{History, Operation};

/// This is not the usual reading, since the client may have asked another node each time.
pub(super) fn as_polls(history: &History) -> Option<Reading> {
    let marked = history.operations().iter().filter(|read| history.finals.contains(&read.id));
    let mut requests = FxHashSet::default();
    // A line with a whole call has the answer in the place of the argument.
    let argument = |read: &Operation| (read.answer() != Some(&read.value)).then(|| read.value.to_string());
    let repeated =
        marked.rev().filter(|read| !requests.insert((read.process, &read.f, &read.key, argument(read))));
    let repeated: FxHashSet<_> = repeated.map(|read| read.id).collect();
    (!repeated.is_empty()).then(|| {
        let mut other = history.clone();
        other.finals.retain(|read| !repeated.contains(read));
        Reading {
            history: other,
            assumes: "a client repeated its final read until the store had converged".to_owned(),
            remedy: "mark only its last attempt as final".to_owned(),
        }
    })
}
