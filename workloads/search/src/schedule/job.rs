//! What the schedule knows of a run in progress.

use crate::topics::Topic;
use crate::variants::Variant;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Job {
    Probe(Variant),
    Round(Round),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Round {
    /// Counted from 1.
    pub(super) number: u64,
    pub(super) seed: u64,
    pub(super) ease: u32,
    /// Whether an earlier attempt had no fault at all. The same seed would draw the same futile ones first.
    pub(super) met_no_fault: bool,
    pub(super) topic: Topic,
    pub(super) is_virtual: bool,
    /// Whether it repeats an earlier round, with no other beside it.
    pub(super) is_confirmation: bool,
    /// Whether it has the faults or the workload that the verdict still lacked at its start.
    pub(super) gives_turns: bool,
}
