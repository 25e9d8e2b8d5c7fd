//! Recognises a write in the messages of a program, without any knowledge of the store's fields.
//!
//! A message *carries* a write if it has its value near its key. A single digit is often near its key by chance. It counts only in
//! fields where most messages have a key with a value that was written to it.

use super::focus::values;
use checker::history::Operation;
use evidence::journal::Journaled;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// A key and its value are at most so many words apart, with the names of their fields.
const WORDS_APART: usize = 8;

/// A key, if the workload has keys, and a value.
type Write = (Option<String>, String);

/// The last name before a word, and the count of numbers since that name or since the start of a list.
type Field<Name> = (Name, usize);

struct Word<'a> {
    text: &'a str,
    field: Field<&'a str>,
}

/// The fields of a key and of its value, and the number of words from the value to the key.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Layout {
    key: Field<String>,
    value: Field<String>,
    distance: isize,
}

/// The writes of one operation.
pub(super) struct Carried {
    writes: Vec<Write>,
    /// Those in which a single digit is a value.
    layouts: BTreeSet<Layout>,
}

impl Carried {
    /// `all` are the operations of the history.
    pub(super) fn new(operation: &Operation, all: &[Operation], messages: &[&Journaled]) -> Carried {
        let mut carried = Carried { writes: writes(operation), layouts: BTreeSet::new() };
        if carried.writes.iter().any(|(_, value)| value.len() == 1) {
            carried.layouts = carried.learn_layouts(all, messages);
        }
        carried
    }

    pub(super) fn is_in(&self, entry: &Journaled) -> bool {
        let text = body(entry);
        let words = words(&text);
        let is_bare = |value: &String| value.len() > 1 && words.iter().any(|word| word.text == value);
        self.writes.iter().any(|(key, value)| key.is_none() && is_bare(value))
            || self.pairs(&words).any(|(key, value)| {
                words[value].text.len() > 1 || self.layouts.contains(&Layout::of(&words, key, value))
            })
    }

    /// The positions of each key and value that are near each other.
    fn pairs<'a>(&'a self, words: &'a [Word<'_>]) -> impl Iterator<Item = (usize, usize)> + 'a {
        self.writes.iter().flat_map(move |(key, value)| {
            (0..words.len()).filter(move |at| words[*at].text == value).flat_map(move |at| {
                let near = at.saturating_sub(WORDS_APART)..words.len().min(at + WORDS_APART + 1);
                near.filter(move |other| *other != at && key.as_deref() == Some(words[*other].text))
                    .map(move |other| (other, at))
            })
        })
    }

    fn learn_layouts(&self, all: &[Operation], messages: &[&Journaled]) -> BTreeSet<Layout> {
        let mut seen: BTreeMap<Layout, BTreeSet<Write>> = BTreeMap::new();
        for text in messages.iter().map(|entry| body(entry)) {
            let words = words(&text);
            seen.extend(
                self.pairs(&words).map(|(key, value)| (Layout::of(&words, key, value), BTreeSet::new())),
            );
        }
        for text in messages.iter().map(|entry| body(entry)) {
            let words = words(&text);
            for (layout, pairs) in &mut seen {
                pairs.extend((0..words.len()).filter_map(|at| layout.read(&words, at)));
            }
        }
        let written: BTreeSet<Write> = all.iter().flat_map(writes).collect();
        seen.retain(|_, pairs| {
            let hits = pairs.intersection(&written).count();
            // The pair that has led to a layout proves nothing, unless the history has no other.
            hits >= written.len().min(2) && 2 * hits > pairs.len()
        });
        seen.into_keys().collect()
    }
}

impl Layout {
    fn of(words: &[Word<'_>], key: usize, value: usize) -> Layout {
        let field = |at: usize| (words[at].field.0.to_owned(), words[at].field.1);
        Layout { key: field(key), value: field(value), distance: key as isize - value as isize }
    }

    /// The pair that has its value at this position, if the words have this layout there.
    fn read(&self, words: &[Word<'_>], at: usize) -> Option<Write> {
        let (key, value) = (words.get(at.checked_add_signed(self.distance)?)?, &words[at]);
        let is_in = |word: &Word<'_>, (name, numbers): &Field<String>| word.field == (name, *numbers);
        (is_number(value.text) && is_in(key, &self.key) && is_in(value, &self.value))
            .then(|| (Some(key.text.to_owned()), value.text.to_owned()))
    }
}

fn body(entry: &Journaled) -> String {
    entry.message.get("body").unwrap_or(&entry.message).to_string()
}

fn is_number(word: &str) -> bool {
    word.parse::<i128>().is_ok()
}

/// Splits text and not JSON, since the journal keeps a long message as a string.
fn words(text: &str) -> Vec<Word<'_>> {
    let is_separator = |letter: char| !letter.is_alphanumeric() && letter != '-' && letter != '_';
    let mut words = Vec::new();
    let mut field = ("", 0);
    for piece in text.split_inclusive(is_separator) {
        let text = piece.trim_end_matches(is_separator);
        if !text.is_empty() {
            words.push(Word { text, field });
            field = if is_number(text) { (field.0, field.1 + 1) } else { (text, 0) };
        }
        if piece.ends_with(['[', '{']) {
            field.1 = 0;
        }
    }
    words
}

fn writes(operation: &Operation) -> Vec<Write> {
    let asked = operation.value.read();
    let first_word = |value: &Value| words(&value.to_string()).first().map(|word| word.text.to_owned());
    let key_of = |value: &String| match &*asked {
        Value::Array(steps) if operation.f == "txn" => {
            first_word(&steps.iter().find(|step| first_word(&step[2]).as_ref() == Some(value))?[1])
        }
        _ => operation.key.clone(),
    };
    values(operation).into_iter().map(|value| (key_of(&value), value)).collect()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use checker::history::{Moment, OpId, Outcome};
    use serde_json::json;

    pub(in crate::page) fn write(id: u32, key: u64, value: u64) -> Operation {
        let at = Moment { i: 0, t: 0 };
        Operation {
            id: OpId(id),
            process: 0,
            node: Some("n1".into()),
            f: "write".into(),
            key: Some(key.to_string()),
            value: json!(value).into(),
            invoked: at,
            outcome: Outcome::Ok { at, value: Value::Null.into(), rev: None },
        }
    }

    #[test]
    fn single_digit_counts_only_in_the_fields_that_carry_writes() {
        let all = [write(0, 7, 3), write(1, 8, 4)];
        let (bodies, expected): (Vec<Value>, Vec<bool>) = [
            (json!({"type": "accept", "slot": 4, "op": {"key": 7, "value": 3}}), false),
            (json!({"type": "accept", "slot": 5, "op": {"key": 8, "value": 4}}), true),
            (json!({"type": "accept", "slot": 4, "op": {"key": 8, "value": null}}), false),
            (json!({"type": "promise", "log": [[1, 7, 3], [1, 8, 4]]}), true),
            (json!({"type": "vote", "term": 8, "index": 4}), false),
            (json!({"type": "heartbeat", "round": 8, "commit": 4}), false),
            (json!({"type": "heartbeat", "round": 9, "commit": 4}), false),
        ]
        .into_iter()
        .unzip();
        let entry = |body: Value| {
            let entry = json!({"sent": 0, "ended": 0, "from": "n1", "to": "n2", "fate": "delivered", "message": {"body": body}});
            serde_json::from_value(entry).unwrap()
        };
        let journal: Vec<Journaled> = bodies.into_iter().map(entry).collect();
        let carried = Carried::new(&all[1], &all, &journal.iter().collect::<Vec<_>>());
        assert_eq!(journal.iter().map(|entry| carried.is_in(entry)).collect::<Vec<_>>(), expected);
    }
}
