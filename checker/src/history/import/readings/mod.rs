//! Other readings of an imported history. Its file does not say everything: whether a call that failed took effect, whether
//! `push` and `pop` are those of a stack or of a queue, or which field names the object.
//!
//! - A user's own file accuses a store only under its [`mildest`] reading, which grants all doubts together.
//! - If another meaning of the calls explains every answer, the recorder probably meant that one.
//! - If the usual reading is valid only since it leaves out what was not understood, that is no proof.
//!
//! The outcomes in a file of Assay, Jepsen or Maelstrom are never doubted, since these tools define them.

mod absences;
mod answers;
mod cut;
pub(crate) mod failures;
mod finals;
mod objects;
mod outcomes;
mod reading;
mod scans;
mod spelling;
mod start;

pub(crate) use self::absences::{is_checked_as_absence, suspect_reads};
pub(crate) use self::reading::Reading;
pub(crate) use self::scans::scans;
pub(crate) use self::spelling::spellings;
pub(super) use self::start::with_elements;
pub(crate) use self::start::{flag_for_start, likely_starts};
use super::hints::{Author, Hints};
use crate::history::History;

/// Maximum number of operations for [`possible`], since each reading is a copy of the history.
const OPERATIONS_MAX: usize = 1_000_000;

type Doubt = fn(&History) -> Option<Reading>;

/// Each only allows more, so they can be granted together.
fn doubts(history: &History) -> &'static [Doubt] {
    if is_of_user(history) {
        &[failures::as_open, finals::as_polls, start::as_filled, cut::as_open]
    } else {
        &[cut::as_open]
    }
}

/// Returns whether the user has ruled out all other readings.
pub(crate) fn are_ruled_out(history: &History) -> bool {
    Hints::of(history).has_no_doubts
}

/// Returns whether `assay check` has read the history from a file whose tool defines the outcomes.
pub(crate) fn is_of_tool(history: &History) -> bool {
    Hints::of(history).author == Author::Tool
}

/// Returns whether only the file can show that its writes were read back. A run of Assay has phases, and its judge sees to that.
pub(crate) fn must_show_receipts(history: &History) -> bool {
    is_of_user(history)
        || is_of_tool(history) && (history.origin().is_foreign() || history.phases().is_empty())
}

fn is_of_user(history: &History) -> bool {
    Hints::of(history).author == Author::User
}

/// Returns the readings that each grant one doubt.
pub(crate) fn mild(history: &History) -> impl Iterator<Item = Reading> {
    doubts(history).iter().filter_map(|doubt| doubt(history))
}

/// Returns the reading that grants all doubts, and their number.
pub(crate) fn mildest(history: &History) -> Option<(Reading, usize)> {
    doubts(history).iter().fold(None, |granted, doubt| match granted {
        None => doubt(history).map(|reading| (reading, 1)),
        Some((reading, count)) => Some(match doubt(&reading.history) {
            Some(further) => (reading.and(further), count + 1),
            None => (reading, count),
        }),
    })
}

/// Returns the readings with other starts of a counter. These are no mere doubts, since each also forbids totals that were right before.
pub(crate) fn with_counter_starts(history: &History) -> impl Iterator<Item = Reading> {
    is_of_user(history).then(|| start::as_counted(history)).into_iter().flatten()
}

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
    let of_outcomes = || outcomes::as_error_replies(history).into_iter().chain(answers::as_refusals(history));
    let all = move || {
        objects::all(history)
            .chain(outcomes::as_reentrant(history))
            .chain(answers::all(history))
            .chain(is_of_user(history).then(of_outcomes).into_iter().flatten())
            .chain(spelling::as_registers(history))
            .chain(start::of_texts(history))
            .chain(is_of_tool(history).then(|| finals::as_polls(history)).flatten())
            .chain(is_of_tool(history).then(|| start::of_tool(history)).into_iter().flatten())
    };
    is_open.then(all).into_iter().flatten()
}

/// Returns the readings that take in what the usual one leaves out. They must be valid too.
pub(crate) fn stricter(history: &History) -> impl Iterator<Item = Reading> {
    let of_outcomes = || {
        outcomes::as_success(history)
            .into_iter()
            .chain(outcomes::as_mismatches(history))
            .chain(outcomes::as_comparisons(history))
    };
    let of_outcomes = is_of_user(history).then(of_outcomes).into_iter().flatten();
    of_outcomes.chain(absences::all(history)).chain(objects::by_container(history))
}
