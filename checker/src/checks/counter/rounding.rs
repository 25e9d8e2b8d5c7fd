//! Recognises a counter that is a floating-point number of 32 bits. It rounds its total, which looks like lost additions.

use std::collections::BTreeSet;

use super::AMOUNT_MAX;
use crate::checks::context::{Context, not_observed};
use crate::history::Operation;
use crate::verdict::{CheckResult, Verdict};

/// Above this, at most one in four integers is such a number.
const SPARSE_MIN: u64 = 1 << 25;
/// An exact counter passes for a rounded one with a chance below one in a million.
const TOTALS_MIN: usize = 12;

/// Replaces the anomalies of such a counter by a doubt.
pub(in crate::checks) fn excuse(context: Context<'_>, results: &mut [CheckResult]) {
    let is_wrong = |result: &&mut CheckResult| matches!(result.verdict, Verdict::Anomaly(_));
    for result in results.iter_mut().filter(is_wrong).filter(|_| is_rounded(context)) {
        result.verdict = not_observed(
            "whether additions were kept: the counter rounds its total like a floating-point number of 32 bits; use an integer, or \
             --load amount=5",
        );
    }
}

fn is_rounded(context: Context<'_>) -> bool {
    let of = |f: &'static str| context.history.operations().iter().filter(move |operation| operation.f == f);
    let total = |read: &Operation| read.answer()?.as_i64();
    let large: BTreeSet<i64> =
        of("read").filter_map(total).filter(|total| total.unsigned_abs() > SPARSE_MIN).collect();
    let amounts = || of("add").filter_map(|addition| addition.value.as_i64());
    context.history.conventions().draws_amounts
        && amounts().all(|amount| amount.unsigned_abs() <= AMOUNT_MAX)
        && amounts().any(|amount| amount % 2 != 0)
        && large.len() >= TOTALS_MIN
        && large.into_iter().all(is_float)
}

/// A store prints either all digits of such a number, or the fewest that identify it.
fn is_float(total: i64) -> bool {
    let float = total as f32;
    float as i64 == total || float.to_string() == total.to_string()
}
