//! Checks watches against etcd's guarantees, with one file per guarantee.
//!
//! The checks need no data from the server: the [`Log`] of events is reconstructed from the responses to writers and
//! all watchers. Revisions are assigned by the store, so an event has the same place in the log for every observer.
//!
//! Source: <https://etcd.io/docs/v3.5/learning/api_guarantees/#watch-apis>, and etcd's `api_guarantees` for `prev_kv`
//! and creations.
mod atomic;
mod bookmarkable;
mod content;
mod filter;
mod is_create;
mod log;
mod observed;
mod ordered;
mod prev_kv;
mod reliable;
mod replay;
mod resumable;
mod unique;
mod violation;
mod within;

pub use log::{Entry, Log, Write};
pub use observed::{
    Change, Event, EventKind, PreviousState, Response, StopReason, Watch, WatchOutcome, WatchRequest,
};
pub(crate) use replay::replay;
pub(crate) use violation::WatchViolation;

/// Returns the violated guarantees of a watch, each with its first violation only, because further ones follow from it.
pub fn judge(watch: &Watch<'_>, log: &Log<'_>) -> Vec<WatchViolation> {
    // Nothing is promised to a watch from an invalid revision.
    if watch.asked.from < 0 {
        return Vec::new();
    }
    let guarantees: [fn(&Watch<'_>, &Log<'_>) -> Option<WatchViolation>; 11] = [
        filter::check,
        ordered::check,
        within::check,
        unique::check,
        atomic::check,
        bookmarkable::check,
        content::check,
        resumable::check,
        reliable::check,
        is_create::check,
        prev_kv::check,
    ];
    guarantees.iter().filter_map(|check| check(watch, log)).collect()
}
