//! Counts events by their kind, so that a user can choose among them.

use std::collections::BTreeMap;

const KINDS_MAX: usize = 200;
/// Maximum length of an example, in characters.
const EXAMPLE_CHARS: usize = 160;

/// The first example of each kind, and the number of its events.
#[derive(Clone, Debug, Default)]
pub struct Kinds(BTreeMap<String, (String, u64)>);

impl Kinds {
    /// Lines are alike if they differ only in words with digits, such as times, indexes and ids.
    pub fn of_line(line: &str) -> String {
        let words = line.split(|letter: char| !letter.is_alphanumeric());
        words
            .filter(|word| !word.is_empty() && !word.contains(char::is_numeric))
            .collect::<Vec<_>>()
            .join(" ")
    }

    pub fn add_line(&mut self, line: &str) {
        self.add_example(Kinds::of_line(line), line, 1);
    }

    pub fn add(&mut self, kind: &str, count: u64) {
        self.add_example(kind.to_owned(), kind, count);
    }

    pub fn merge(&mut self, other: Kinds) {
        for (kind, (example, count)) in other.0 {
            self.add_example(kind, &example, count);
        }
    }

    pub fn add_example(&mut self, kind: String, example: &str, count: u64) {
        if self.0.len() < KINDS_MAX || self.0.contains_key(&kind) {
            self.0.entry(kind).or_insert_with(|| (example.chars().take(EXAMPLE_CHARS).collect(), 0)).1 +=
                count;
        }
    }

    /// The examples with their counts, the rare ones first.
    pub fn examples(&self) -> Vec<(&str, u64)> {
        let by_count: BTreeMap<_, _> =
            self.0.iter().map(|(kind, (example, count))| ((*count, kind), example)).collect();
        by_count.into_iter().map(|((count, _), example)| (example.as_str(), count)).collect()
    }
}
