//! Violations of the protocol by a node. They are no anomalies, but no run with them is valid.

use evidence::complaint::ComplaintKind;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;

/// Maximum length of a quoted line, in characters.
const QUOTE_CHARS: usize = 240;

/// All violations of one kind by one node, with the first one as an example.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Complaint {
    /// The node.
    pub node: String,
    /// The kind of violation.
    pub kind: ComplaintKind,
    /// How often it happened.
    pub count: u64,
    /// Number of the line on the node's standard output, from 1 and over all its starts, if it concerns a line.
    pub line: Option<u64>,
    /// The line, or details.
    pub text: String,
}

impl fmt::Display for Complaint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.node, self.kind.sentence())?;
        match (self.count, self.line) {
            (1, None) => {}
            (1, Some(line)) => write!(f, " (line {line} of its output)")?,
            (count, None) => write!(f, " ({count} times)")?,
            (count, Some(line)) => write!(f, " ({count} times, first on line {line} of its output)")?,
        }
        write!(f, ": {}", self.text)?;
        if self.kind == ComplaintKind::NotSupported && self.text.starts_with("`cas`") {
            f.write_str(
                ". If the store has no `cas`, leave it out: write `mix = { read = 1, write = 1 }` under [workloads.lin-kv] in \
                 the system file, or under [lin-kv] in a --workload-file",
            )?;
        }
        Ok(())
    }
}

#[derive(Debug, Default)]
pub(crate) struct Complaints(Mutex<BTreeMap<(String, ComplaintKind), Complaint>>);

impl Complaints {
    pub(crate) fn add(&self, node: &str, kind: ComplaintKind, line: Option<u64>, text: &str) {
        let mut all = self.0.lock();
        let complaint = all.entry((node.to_owned(), kind)).or_insert_with(|| Complaint {
            node: node.to_owned(),
            kind,
            count: 0,
            line,
            text: quote(text),
        });
        complaint.count += 1;
    }

    pub(crate) fn take(&self) -> Vec<Complaint> {
        std::mem::take(&mut *self.0.lock()).into_values().collect()
    }
}

/// Leaves out the middle of a long text, since a log ends with its reason. Makes control characters visible.
fn quote(text: &str) -> String {
    let mut chars: Vec<char> = text.trim_end().chars().collect();
    if chars.len() > QUOTE_CHARS {
        chars.splice(QUOTE_CHARS / 2..chars.len() - QUOTE_CHARS / 2, ['.'; 3]);
    }
    let mut quoted = String::new();
    for char in chars {
        if char.is_control() {
            quoted.extend(char.escape_default());
        } else {
            quoted.push(char);
        }
    }
    quoted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn complaints_count_and_quote_the_first_line() {
        let complaints = Complaints::default();
        complaints.add("n1", ComplaintKind::NoMessage, Some(7), "\u{1b}hello\n");
        complaints.add("n1", ComplaintKind::NoMessage, Some(9), "again");
        let all = complaints.take();
        assert_eq!(all.len(), 1);
        let text = all[0].to_string();
        assert!(
            text.starts_with("n1 printed a line")
                && text.ends_with("(2 times, first on line 7 of its output): \\u{1b}hello"),
            "{text}"
        );
    }
}
