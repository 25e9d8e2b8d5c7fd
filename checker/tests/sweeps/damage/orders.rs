//! The brute-force judge of linearizability: tries every order of the operations on a reference.

use std::collections::HashSet;

use super::operation::{Op, Outcome, by_key};
use super::reference::Reference;

/// Returns whether the operations of each key have an order that respects real time and gives their outcomes.
pub(crate) fn linearizable<R: Reference>(reference: &R, ops: &[Op]) -> bool {
    by_key(ops).iter().all(|ops| has_order(reference, ops, |one, other| ops[one].precedes(&ops[other])))
}

/// Returns whether the operations of one object have an order that gives their outcomes. `precedes` tells by their indexes
/// which must come before which. Operations without an answer may be left out.
pub(crate) fn has_order<R: Reference>(
    reference: &R,
    ops: &[Op],
    precedes: impl Fn(usize, usize) -> bool,
) -> bool {
    let counts = |op: &Op| match op.outcome {
        Outcome::Fail(error) => reference.refusals(op.request.f).contains(&error),
        Outcome::Ok(..) | Outcome::Info => true,
    };
    let all: Vec<usize> = (0..ops.len()).filter(|index| counts(&ops[*index])).collect();
    let mut pending = vec![(all, R::State::default())];
    let mut seen = HashSet::new();
    while let Some((left, state)) = pending.pop() {
        if left.iter().all(|index| ops[*index].outcome == Outcome::Info) {
            return true;
        }
        for &first in left.iter().filter(|first| !left.iter().any(|other| precedes(*other, **first))) {
            let op = &ops[first];
            for (right, next) in reference.outcomes(&state, &op.request) {
                let rest: Vec<usize> = left.iter().copied().filter(|index| *index != first).collect();
                if (op.outcome == Outcome::Info || reference.agrees(op, &right))
                    && seen.insert((rest.clone(), next.clone()))
                {
                    pending.push((rest, next));
                }
            }
        }
    }
    false
}

/// Returns the sum of each selection of the amounts.
pub(crate) fn sums<T: Clone>(
    zero: T,
    amounts: impl IntoIterator<Item = T>,
    add: impl Fn(&T, &T) -> T,
) -> Vec<T> {
    amounts.into_iter().fold(vec![zero], |sums, amount| {
        sums.iter().flat_map(|sum| [sum.clone(), add(sum, &amount)]).collect()
    })
}
