//! Completes a witness until it gives its anomaly when it is checked alone.
//!
//! A check names the operations of its argument. The argument may rest on others too, such as the read that shows the order of two
//! appends, or the additions that make up the bound of a counter.

use std::time::Duration;

use super::{end, witness, wrong_answer};
use crate::budget::Budget;
use crate::history::{History, OpId, Operation};
use crate::verdict::{Anomaly, Witness};

/// For all anomalies of one history.
pub(crate) const PREMISES_TIME: Duration = Duration::from_secs(1);
/// The number of operations around a witness among which its premises are sought.
const CANDIDATES_MAX: usize = 512;
/// More premises would hide the argument.
const PREMISES_MAX: usize = 12;

/// `judge` returns the anomalies of a history. The witness stays as it is if it needs too many premises, or if the budget ends.
pub(crate) fn add_premises(
    history: &History,
    anomaly: &mut Anomaly,
    budget: &Budget,
    judge: impl Fn(&History) -> Vec<Anomaly>,
) {
    let own: Vec<OpId> = anomaly.witness.operations.iter().map(|operation| operation.id).collect();
    if own.is_empty() || own.len() > CANDIDATES_MAX {
        return;
    }
    let suffice = |premises: &[OpId]| {
        budget.go_on().ok()?;
        let mut ids = [&own, premises].concat();
        ids.sort_unstable();
        // Without their writes, the premises may be anomalies of this kind themselves.
        let is_same = |other: &Anomaly| {
            let culprits = &other.witness.culprits;
            other.kind == anomaly.kind
                && (culprits.is_empty() || culprits.iter().any(|id| own.contains(&ids[id.index()])))
        };
        Some(judge(&history.excerpt(&ids)).iter().any(is_same))
    };
    if suffice(&[]) != Some(false) {
        return;
    }
    let Some(premises) = choose(&nearest(history, &anomaly.witness), suffice) else { return };
    let whole = witness(history, &[own, premises].concat(), &[], Vec::new());
    anomaly.witness.operations = whole.operations;
    for name in whole.because {
        if !anomaly.witness.because.contains(&name) {
            anomaly.witness.because.push(name);
        }
    }
}

/// The other operations: first those on the keys of the witness, and then by their distance from its wrong answer.
fn nearest(history: &History, witness: &Witness) -> Vec<OpId> {
    let own = &witness.operations;
    let centre = wrong_answer(witness).or(own.last()).map_or(0, end);
    let rank = |other: &Operation| {
        (own.iter().all(|operation| operation.key != other.key), other.invoked.i.abs_diff(centre), other.id)
    };
    let mut ranks: Vec<_> = history.operations().iter().map(rank).collect();
    if ranks.len() > CANDIDATES_MAX {
        ranks.select_nth_unstable(CANDIDATES_MAX);
        ranks.truncate(CANDIDATES_MAX);
    }
    ranks.sort_unstable();
    ranks
        .into_iter()
        .map(|(_, _, id)| id)
        .filter(|id| own.iter().all(|operation| operation.id != *id))
        .collect()
}

/// Returns a few candidates that suffice, preferably early ones. Each bisection finds the last candidate of a shortest sufficient prefix.
fn choose(mut candidates: &[OpId], suffice: impl Fn(&[OpId]) -> Option<bool>) -> Option<Vec<OpId>> {
    let mut length = candidates.len().min(1);
    while !suffice(&candidates[..length])? {
        if length == candidates.len() {
            return None;
        }
        length = candidates.len().min(length * 2);
    }
    candidates = &candidates[..length];
    let mut chosen = Vec::new();
    // The chosen ones suffice together with all candidates, but not alone.
    while chosen.len() < PREMISES_MAX {
        let mut too_few = 0;
        while too_few + 1 < candidates.len() {
            let middle = usize::midpoint(too_few, candidates.len());
            if suffice(&[&chosen, &candidates[..middle]].concat())? {
                candidates = &candidates[..middle];
            } else {
                too_few = middle;
            }
        }
        chosen.push(*candidates.split_off_last()?);
        if suffice(&chosen)? {
            return Some(chosen);
        }
    }
    None
}
