//! Infers which total the additions to a counter return.

use super::super::History;
use super::super::codes::whole;
use super::super::conventions::{Totals, answered};
use super::hints::{AdditionAnswers, Hints};

/// Infers the totals from the answers. Other tools record the argument, a total, or the number of changed rows.
pub(super) fn infer(history: &History) -> Totals {
    let answered: Vec<(i64, i64)> = history.operations().iter().filter_map(answered).collect();
    let repeats = || answered.iter().all(|(amount, answer)| amount == answer);
    // The number of changed rows, or a status.
    let tells_success = || {
        let first = answered.first().map(|(_, answer)| *answer);
        let is_same = answered.iter().all(|(_, answer)| Some(*answer) == first);
        first == Some(1) && is_same
            || answered.len() > 1 && is_same && matches!(first, Some(0 | 200 | 201 | 204))
    };
    let first = history.initial().and_then(whole).unwrap_or(0);
    let has_first = || {
        let positive = answered.iter().all(|(amount, _)| *amount > 0);
        positive && answered.iter().any(|(_, answer)| *answer == first)
    };
    match Hints::of(history).addition_answers {
        _ if answered.is_empty() => Totals::Unknown,
        AdditionAnswers::Previous => Totals::Previous,
        AdditionAnswers::New => Totals::New,
        AdditionAnswers::MayRepeat | AdditionAnswers::MayReplace if repeats() => Totals::Unknown,
        _ if tells_success() && !repeats() => Totals::Unknown,
        _ if has_first() => Totals::Previous,
        _ => Totals::New,
    }
}
