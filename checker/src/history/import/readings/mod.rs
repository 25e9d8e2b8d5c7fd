//! Other readings of an imported history. Its file does not say everything: whether `push` and `pop` are those of a stack
//! or of a queue, or which field names the object. If the usual reading shows an anomaly and another one explains every
//! answer, the recorder probably meant the other, and the store is not to blame. If the usual reading is valid only since it
//! leaves out what was not understood, that is no proof.

mod absences;
mod answers;
mod finals;
mod metadata;
mod objects;
mod outcomes;
mod reading;
mod scans;
mod start;

pub(crate) use self::absences::is_checked_as_absence;
pub(crate) use self::reading::Reading;
pub(crate) use self::scans::scans;
use crate::history::History;

/// Maximum number of operations for [`possible`], since each reading is a copy of the history.
const OPERATIONS_MAX: usize = 1_000_000;

/// Returns the readings that are as likely as the usual one. It is enough that one of them shows no anomaly.
pub(crate) fn likely(history: &History) -> impl Iterator<Item = Reading> {
    answers::as_row_counts(history)
        .into_iter()
        .chain(objects::as_lock_names(history))
        .chain(scans::without_scans(history))
}

/// Returns the readings that count only if they explain every answer, and hold enough for a verdict.
pub(crate) fn possible(history: &History) -> impl Iterator<Item = Reading> {
    let is_open = history.origin().is_foreign() && history.operations().len() <= OPERATIONS_MAX;
    let all = || {
        objects::all(history)
            .chain(outcomes::all(history))
            .chain(answers::all(history))
            .chain(metadata::all(history))
            .chain(start::of_texts(history))
            .chain(finals::as_polls(history))
    };
    is_open.then(all).into_iter().flatten()
}

/// Returns the readings that take in what the usual one leaves out. They must be valid too.
pub(crate) fn stricter(history: &History) -> impl Iterator<Item = Reading> {
    outcomes::as_success(history)
        .into_iter()
        .chain(outcomes::as_mismatches(history))
        .chain(outcomes::as_comparisons(history))
        .chain(absences::all(history))
        .chain(objects::by_container(history))
}
