//! The output of `state` as lines, whose order does not count.

use evidence::activity::Change;
use std::collections::BTreeMap;

/// Maximum number of lines on each side of a witness, and their maximum length in characters.
const LINES_MAX: usize = 20;
const CHARS_MAX: usize = 160;

/// Each line with the number of its occurrences.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Lines(BTreeMap<String, usize>);

impl Lines {
    pub(super) fn of(text: &str) -> Lines {
        let mut lines = Lines::default();
        for line in text.lines().map(str::trim_end).filter(|line| !line.is_empty()) {
            *lines.0.entry(line.to_owned()).or_default() += 1;
        }
        lines
    }

    fn count(&self, line: &str) -> usize {
        self.0.get(line).copied().unwrap_or(0)
    }

    fn beyond<'a>(&'a self, other: &'a Lines) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(|(line, count)| **count > other.count(line)).map(|(line, _)| line.as_str())
    }

    /// Whether `later` still has a part of the change from this state to `after`.
    pub(super) fn still_differs(&self, after: &Lines, later: &Lines) -> bool {
        self.beyond(after).any(|line| later.count(line) < self.count(line))
            || after.beyond(self).any(|line| later.count(line) > self.count(line))
    }

    pub(super) fn change_to(&self, after: &Lines) -> Change {
        let lost: Vec<&str> = self.beyond(after).collect();
        let gained: Vec<&str> = after.beyond(self).collect();
        let shrunk_by = lost.len().saturating_sub(gained.len()) as u64;
        Change { lost: excerpts(&lost, &gained), gained: excerpts(&gained, &lost), shrunk_by }
    }
}

/// A long line is shown around the place at which it departs from the most similar line of the other side.
fn excerpts(lines: &[&str], others: &[&str]) -> Vec<String> {
    let excerpt = |line: &&str| {
        let length = line.chars().count();
        let common =
            |other: &&str| line.chars().zip(other.chars()).take_while(|(own, other)| own == other).count();
        let departure = others.iter().take(LINES_MAX).map(common).max().unwrap_or(0);
        let first = departure.saturating_sub(CHARS_MAX / 2).min(length.saturating_sub(CHARS_MAX));
        let shown: String = line.chars().skip(first).take(CHARS_MAX).collect();
        let [before, after] =
            [first > 0, first + CHARS_MAX < length].map(|is_cut| if is_cut { "..." } else { "" });
        format!("{before}{}{after}", shown.replace(char::is_control, " "))
    };
    let rest = (lines.len() > LINES_MAX).then(|| format!("... and {} more", lines.len() - LINES_MAX));
    lines.iter().take(LINES_MAX).map(excerpt).chain(rest).collect()
}
