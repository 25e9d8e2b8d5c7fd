//! Shortens the lists in the answers of a witness, so that the elements that matter stay.

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::describe::{CHARS_MAX, LEFT_OUT, answer, listed_briefly, plain};
use crate::history::accesses::{Access, accesses, elements, reads};
use crate::history::{Operation, Outcome};

/// Number of elements that are shown of a longer list.
const SHOWN: usize = 6;

/// Copies of the operations in which each long list or set that was read is a short text. The text shows how the answer differs
/// from the other reads of its key and from the writes among the operations.
pub(super) fn abridged(operations: &[Operation]) -> Vec<Operation> {
    let all: Vec<_> = operations.iter().flat_map(accesses).collect();
    let mut copies = operations.to_vec();
    for copy in &mut copies {
        let Outcome::Ok { value, .. } = &mut copy.outcome else { continue };
        let shorten = |found: &mut Value, key: &str, show: fn(&[String], &Others) -> String| {
            if let Some(list) = found.as_array().filter(|list| list.len() > SHOWN + 2) {
                *found = show(&texts(list), &Others::of(&all, key)).into();
            }
        };
        match copy.f.as_str() {
            "txn" => value.edit(|steps| {
                for step in steps.as_array_mut().into_iter().flatten().filter_map(Value::as_array_mut) {
                    if let [f, key, found] = step.as_mut_slice()
                        && *f == "r"
                    {
                        shorten(found, &plain(key), of_list);
                    }
                }
            }),
            // A register that holds lists is not a set.
            "read" if !all.iter().any(|(_, access)| matches!(access, Access::Write(Value::Array(_)))) => {
                value.edit(|found| shorten(found, copy.key.as_deref().unwrap_or_default(), of_set));
            }
            _ => {}
        }
    }
    for (copy, whole) in copies.iter_mut().zip(operations) {
        if copy.f == "txn" && answer(copy).chars().count() >= CHARS_MAX {
            leave_out_other_keys(copy, whole, operations);
        }
    }
    copies
}

/// Keeps only the reads that prove something, since the end of a long answer is cut off: those with a repeated element, or else those of
/// keys that the other operations have, or else all.
fn leave_out_other_keys(copy: &mut Operation, whole: &Operation, witness: &[Operation]) {
    let own = reads(whole);
    let with_repeats = own.iter().filter(|(_, found)| repeated(&texts(elements(found))).is_some());
    let mut telling: FxHashSet<String> = with_repeats.map(|(key, _)| key.clone()).collect();
    if telling.is_empty() {
        telling.extend(
            witness.iter().filter(|other| other.id != whole.id).flat_map(accesses).map(|(key, _)| key),
        );
    }
    let Outcome::Ok { value, .. } = &mut copy.outcome else { return };
    if own.iter().all(|(key, _)| !telling.contains(key)) {
        return;
    }
    value.edit(|steps| {
        for step in steps.as_array_mut().into_iter().flatten().filter_map(Value::as_array_mut) {
            if let [f, key, found] = step.as_mut_slice()
                && *f == "r"
                && !telling.contains(&plain(key))
            {
                *found = LEFT_OUT.into();
            }
        }
    });
}

/// What the operations of a witness read and wrote in one key.
#[derive(Default)]
struct Others {
    reads: Vec<Vec<String>>,
    written: Vec<String>,
}

impl Others {
    fn of(all: &[(String, Access)], key: &str) -> Others {
        let mut others = Others::default();
        for (_, access) in all.iter().filter(|(other, _)| other == key) {
            match access {
                Access::Read(found) => others.reads.push(texts(elements(found))),
                Access::Write(value) => others.written.push(plain(value)),
            }
        }
        others
    }
}

fn texts(list: &[Value]) -> Vec<String> {
    list.iter().map(plain).collect()
}

/// Returns the place of the first element that repeats an earlier one.
fn repeated(list: &[String]) -> Option<usize> {
    let mut seen = FxHashSet::default();
    list.iter().position(|element| !seen.insert(element))
}

/// Shows the first difference from another read, or else a repeated element, a written one, or the end of a shorter read.
fn of_list(list: &[String], others: &Others) -> String {
    let differs = |other: &Vec<String>| list.iter().zip(other).position(|(one, other)| one != other);
    let place = (others.reads.iter().filter_map(differs).min())
        .or_else(|| repeated(list))
        .or_else(|| list.iter().rposition(|element| others.written.contains(element)))
        .or_else(|| others.reads.iter().map(Vec::len).min());
    excerpt(list, place.unwrap_or(list.len()))
}

/// Shows the elements that were written, or else those that not all reads have: `[301, 200 more] without 302`.
fn of_set(set: &[String], others: &Others) -> String {
    let reads: Vec<_> = others.reads.iter().map(FxHashSet::from_iter).collect();
    let disputed =
        others.reads.iter().flatten().filter(|element| !reads.iter().all(|read| read.contains(element)));
    let disputed = disputed.filter(|_| others.written.is_empty());
    let twice = repeated(set).map(|at| &set[at]);
    let own = FxHashSet::from_iter(set);
    let mut seen = FxHashSet::default();
    let marked =
        twice.into_iter().chain(&others.written).chain(disputed).filter(|element| seen.insert(*element));
    let (has, lacks): (Vec<&String>, Vec<&String>) = marked.partition(|element| own.contains(element));
    if has.is_empty() && lacks.is_empty() {
        return excerpt(set, set.len());
    }
    let shown: Vec<_> = twice.into_iter().chain(has).take(SHOWN).map(String::as_str).collect();
    let mut text = match shown.len() {
        0 => format!("[{} elements]", set.len()),
        count => format!("[{}, {} more]", shown.join(", "), set.len() - count),
    };
    if !lacks.is_empty() {
        text += &format!(" without {}", listed_briefly(lacks));
    }
    text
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
