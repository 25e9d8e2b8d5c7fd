//! Checks registers and sets at a [`QuorumLevel`]. No check searches.

mod evidence;
mod registers;
mod sets;
mod write_order;

use super::context::Context;
use crate::budget::Stop;
use crate::history::lint::Problem;
use crate::quorum_levels::QuorumLevel;
use crate::verdict::{CheckResult, Progress, Verdict};
use crate::workloads::Spec;

pub(super) fn check(context: Context<'_>, level: &QuorumLevel) -> Result<CheckResult, Vec<Problem>> {
    if context.history.spec() == Spec::Register {
        registers::check(context, level)
    } else {
        sets::check(context, level)
    }
}

fn undecided(context: Context<'_>, stop: Stop) -> Verdict {
    let of = context.history.operations().len() as u64;
    Verdict::unknown(context.budget.why(stop, Progress { of, ..Progress::default() }))
}
