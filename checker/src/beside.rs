//! Runs two independent passes over a history at once.

use std::panic::resume_unwind;
use std::thread;

use crate::history::History;
use crate::options::Options;

/// Number of operations that pay for another thread.
const OPERATIONS_MIN: usize = 50_000;

/// Returns the result of `main`, and that of `other` if the history is long enough to compute it meanwhile.
pub(crate) fn beside<M, O: Send>(
    history: &History,
    options: &Options,
    other: impl FnOnce() -> O + Send,
    main: impl FnOnce() -> M,
) -> (M, Option<O>) {
    if options.threads < 2 || history.operations().len() < OPERATIONS_MIN {
        return (main(), None);
    }
    thread::scope(|scope| {
        let other = scope.spawn(other);
        (main(), Some(other.join().unwrap_or_else(|panic| resume_unwind(panic))))
    })
}
