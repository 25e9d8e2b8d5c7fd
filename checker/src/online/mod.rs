//! Checks a run while it is in progress, event by event, up to the first anomaly. The memory depends on the number of
//! open operations and not on the length of the run.
//!
//! Every anomaly found here is real. The absence of anomalies proves less than the check of the whole history; each
//! module lists the cases that it does not cover.
mod held;
mod intervals;
mod key_values;
mod lists;
mod pairing;
mod registers;
mod sets;

use std::collections::BTreeSet;

pub use key_values::KeyValues;
pub use lists::Lists;
pub use registers::Registers;
pub use sets::Sets;

use crate::history::event::Event;

/// A check that runs while the history is recorded.
pub trait Check: Send {
    /// Processes the next event of the history. Returns a sentence if it reveals an anomaly.
    fn event(&mut self, event: &Event) -> Option<String>;

    /// Returns the progress so far.
    fn seen(&self) -> OnlineProgress;
}

/// The progress of a check that runs while the history is recorded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OnlineProgress {
    /// Number of operations decided.
    pub decided: u64,
    /// Maximum number of operations that were held in memory at once.
    pub held_max: usize,
    /// Parts that only the check of the whole history covers.
    pub given_up: BTreeSet<String>,
}
