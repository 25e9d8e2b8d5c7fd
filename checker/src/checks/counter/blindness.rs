//! Recognises a total that proves nothing, since the unanswered additions would explain a wrong one just as well.

use std::collections::BTreeMap;

use super::subset_sum::Effort;
use super::{Read, is_add, reads};
use crate::checks::context::not_observed;
use crate::linearizability::Call;
use crate::spec::counter::Addition;
use crate::verdict::Verdict;

/// Amounts up to this do not try to identify their addition, as in the loads of Jepsen and Maelstrom.
const SMALL_MAX: u64 = 1000;
/// Number of acknowledged additions that are tried. The total proves something if it would show a mistake in more than one.
const SAMPLES: usize = 10;

/// Unknown if the last total of a counter would stay right had almost any acknowledged addition been lost or doubled.
pub(in crate::checks) fn verdict(calls: &[Call<Addition>], first: i64) -> Verdict {
    let is_large = |call: &Call<Addition>| call.op.amount.unsigned_abs() > SMALL_MAX;
    if !calls.iter().any(|call| call.returned.is_none() && is_large(call)) {
        return Verdict::Valid;
    }
    let mut acknowledged: BTreeMap<&str, Vec<i64>> = BTreeMap::new();
    for call in calls.iter().filter(|call| is_add(call) && call.returned.is_some()) {
        acknowledged.entry(&call.op.key).or_default().push(call.op.amount);
    }
    let mut last_reads = reads(calls).into_iter().rev();
    let blind = last_reads.find(|read| {
        acknowledged.remove(&*read.call.op.key).is_some_and(|amounts| hides_nearly_all(read, &amounts, first))
    });
    blind.map_or(Verdict::Valid, |read| {
        not_observed(format!(
            "whether each addition took effect once: the {} unanswered ones would also explain the last total with an addition \
             lost or doubled; raise --deadline, or lower --time-limit",
            read.may.values().sum::<u64>()
        ))
    })
}

fn hides_nearly_all(read: &Read<'_>, amounts: &[i64], first: i64) -> bool {
    let explains = |error: i128| {
        let wrong = Read { found: read.found + error, may: read.may.clone(), ..*read };
        wrong.is_explained(first.into(), Effort::THOROUGH) != Some(false)
    };
    let sample = (0..SAMPLES).map(|at| i128::from(amounts[(2 * at + 1) * amounts.len() / (2 * SAMPLES)]));
    sample.filter(|amount| !explains(*amount) && !explains(-amount)).nth(1).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::OpId;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    /// A hundred acknowledged additions, and unanswered ones of which the first `applied` take effect.
    fn is_blind(unanswered: u32, applied: u32) -> bool {
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        let call = |at: u32, amount, total, is_answered: bool| Call {
            id: OpId(at),
            op: Addition { key: "".into(), amount, total },
            invoked: 2 * u64::from(at),
            returned: is_answered.then_some(2 * u64::from(at) + 1),
        };
        let mut calls: Vec<_> = (0..100 + unanswered)
            .map(|at| call(at, rng.random_range(6..=1_000_000), None, at < 100))
            .collect();
        let total = calls.iter().take(100 + applied as usize).map(|call| call.op.amount).sum();
        calls.push(call(100 + unanswered, 0, Some(total), true));
        !verdict(&calls, 0).is_valid()
    }

    #[test]
    fn only_a_total_amid_many_possible_ones_proves_nothing() {
        assert!(!is_blind(12, 6), "seed 1");
        assert!(!is_blind(30, 0), "seed 1");
        assert!(is_blind(30, 15), "seed 1");
    }
}
