//! Shortens the lists in the answers of a witness, so that the elements that matter stay.

use serde_json::Value;

use super::describe::plain;
use crate::history::{Operation, Outcome};

/// Number of elements that are shown of a longer list.
const SHOWN: usize = 6;

/// Copies of the operations in which each long list that a transaction read is a short text. It shows the place at which the
/// list first differs from another read of its key, or else its end.
pub(super) fn abridged(operations: &[Operation]) -> Vec<Operation> {
    let answers: Vec<Value> = operations
        .iter()
        .map(|one| one.answer().map(|answer| answer.read().into_owned()).unwrap_or_default())
        .collect();
    let reads = || answers.iter().filter_map(Value::as_array).flatten().filter(|step| step[0] == "r");
    let shorten = |step: &mut Value| {
        let Some(list) = step[2].as_array().filter(|list| step[0] == "r" && list.len() > SHOWN + 2) else {
            return;
        };
        let others = reads().filter(|other| other[1] == step[1]).filter_map(|other| other[2].as_array());
        let difference =
            others.filter_map(|other| list.iter().zip(other).position(|(one, other)| one != other)).min();
        step[2] = excerpt(&Vec::from_iter(list.iter().map(plain)), difference.unwrap_or(list.len())).into();
    };
    let mut copies = operations.to_vec();
    for copy in copies.iter_mut().filter(|copy| copy.f == "txn") {
        if let Outcome::Ok { value, .. } = &mut copy.outcome {
            value.edit(|steps| steps.as_array_mut().into_iter().flatten().for_each(shorten));
        }
    }
    copies
}

/// Formats the elements of a list around one place: `[20 more, 124, 125, 7, 8, 9, 10, 3 more]`.
pub(crate) fn excerpt(list: &[impl ToString], at: usize) -> String {
    let from = at.saturating_sub(2).min(list.len().saturating_sub(SHOWN));
    let to = list.len().min(from + SHOWN);
    let more = |count: usize| (count > 0).then(|| format!("{count} more"));
    let parts = more(from)
        .into_iter()
        .chain(list[from..to].iter().map(ToString::to_string))
        .chain(more(list.len() - to));
    format!("[{}]", Vec::from_iter(parts).join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn excerpt_shows_the_place_and_counts_the_rest() {
        let list = Vec::from_iter(0..20);
        assert_eq!(excerpt(&list, 10), "[8 more, 8, 9, 10, 11, 12, 13, 6 more]");
        assert_eq!(excerpt(&list, 20), "[14 more, 14, 15, 16, 17, 18, 19]");
        assert_eq!(excerpt(&list[..2], 0), "[0, 1]");
    }
}
