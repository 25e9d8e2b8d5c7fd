//! What the operations of a history mean, where recorders differ. The checks ask this, and never which tool wrote the
//! file.

use super::codes::whole;
use super::operation::Operation;

/// Stands for the creation revision or the version of a key in a response whose recorder left it out.
pub(crate) const UNTOLD: i64 = i64::MIN;

/// What a recorder promises about its history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Conventions {
    /// Whether the answer to a read of a register is the value itself, and not an object that also has its revisions.
    pub(crate) bare_reads: bool,
    /// Whether the load ends with reads that are meant to show every acknowledged write.
    pub(crate) reads_back: bool,
    /// Whether a history without faults proves that none was active.
    pub(crate) records_faults: bool,
    /// Whether registers that no read finds absent began at 0, as in Knossos's histories of several registers.
    pub(crate) may_start_at_zero: bool,
    /// Whether the revision of a compaction is that of its answer, and not only an upper bound.
    pub(crate) compaction_revisions: bool,
    /// Whether a history without real time lacks the transactions that wrote the initial values, as those of AWDIT do.
    pub(crate) omits_first_writes: bool,
    /// Whether the load draws the amounts of additions at random.
    pub(crate) draws_amounts: bool,
    pub(crate) totals: Totals,
}

impl Conventions {
    /// Those of `history.jsonl`.
    pub(super) const RUN: Conventions = Conventions {
        bare_reads: false,
        reads_back: true,
        records_faults: true,
        may_start_at_zero: false,
        compaction_revisions: true,
        omits_first_writes: true,
        draws_amounts: true,
        totals: Totals::OfSpec,
    };
    /// Those of Jepsen's events.
    pub(super) const EVENTS: Conventions = Conventions {
        bare_reads: true,
        reads_back: false,
        records_faults: false,
        may_start_at_zero: false,
        compaction_revisions: false,
        omits_first_writes: true,
        draws_amounts: false,
        totals: Totals::Unknown,
    };
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Totals {
    Unknown,
    /// The new total in a `linearizable-counter`, unless all answers repeat their argument.
    OfSpec,
    /// The total before the addition, as `fetch-and-add` does.
    Previous,
    /// The total after it, as Redis's `INCR` does.
    New,
}

impl Totals {
    /// Returns the total after an addition, if it returned one.
    pub(crate) fn after(self, addition: &Operation) -> Option<i64> {
        let (amount, answer) = answered(addition)?;
        match self {
            Totals::Unknown | Totals::OfSpec => None,
            Totals::Previous => answer.checked_add(amount),
            Totals::New => Some(answer),
        }
    }
}

/// Returns the amount and the answer of an addition that was answered with a number.
pub(crate) fn answered(operation: &Operation) -> Option<(i64, i64)> {
    let answer = operation.answer().filter(|_| operation.f == "add")?;
    Some((whole(&operation.value.read())?, whole(&answer.read())?))
}
