//! Chooses the few faults of a witness that a reader should look at first.

use super::{took_effect, wrong_answer};
use crate::history::{Fault, Operation};
use crate::verdict::Witness;

const SUSPECTS_MAX: usize = 3;

/// Returns them in their order. A witness that spans a whole run has all faults of that run.
pub(crate) fn suspects(witness: &Witness) -> Vec<&Fault> {
    let wrong = wrong_answer(witness);
    let is_earlier = |operation: &&Operation| {
        operation.is_ok() && wrong.is_some_and(|wrong| operation.ended() < Some(wrong.invoked))
    };
    let earlier = witness.operations.iter().filter(is_earlier).max_by_key(|operation| operation.ended());
    // A write is mostly lost in the fault that is active at its answer, or in the next one.
    let answered = earlier.and_then(Operation::ended);
    let next = witness.faults.iter().position(|fault| {
        took_effect(fault) && answered.is_some_and(|answered| fault.end.is_none_or(|end| end > answered))
    });
    let mut ranked: Vec<(usize, &Fault)> = witness.faults.iter().enumerate().collect();
    // Of the others, the latest are nearest to the wrong answer.
    ranked.sort_by_key(|(at, fault)| (Some(*at) == next, took_effect(fault), *at));
    ranked.drain(..ranked.len().saturating_sub(SUSPECTS_MAX));
    ranked.sort_by_key(|(at, _)| *at);
    ranked.into_iter().map(|(_, fault)| fault).collect()
}
