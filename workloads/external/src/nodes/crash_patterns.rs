//! Applies the `crash-patterns` of a system file to the logs. They name the cause of a crash, and find crashes that only a log shows,
//! such as those of a worker that its server replaces.

use crate::system_file::system_keys::Pattern;
use checker::render::without_colours;
use cluster::{Crash, Node};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::ops::Range;
use std::path::Path;

/// Begins the line with the script that the harness writes into the log at each start.
const START: &str = "--- start ";

/// The first line of a node's log that matches a pattern. `excused` are the bytes from times when a fault was meant to end
/// the server.
pub(crate) fn find(patterns: &[Pattern], node: &Node, excused: &[Range<u64>]) -> Option<Crash> {
    (1..).zip(lines(patterns, &node.log)).find_map(|(number, (at, text))| {
        let Pattern(pattern) =
            matching(patterns, &text).filter(|_| !excused.iter().any(|range| range.contains(&at)))?;
        let status = format!("line {number} of its log matches `{pattern}`");
        Some(Crash {
            node: node.name.clone(),
            status,
            log_tail: without_colours(&text).into_owned(),
            cause: None,
        })
    })
}

/// The first line that matches a pattern, among those of the process whose log ended with `log_tail`.
pub(crate) fn cause(patterns: &[Pattern], log: &Path, log_tail: &str) -> Option<String> {
    let last_line = log_tail.lines().rfind(|line| !line.trim().is_empty())?;
    let mut of_this_start = None;
    let mut cause = None;
    for (_, text) in lines(patterns, log) {
        let plain = without_colours(&text);
        if text.starts_with(START) {
            of_this_start = None;
        } else if of_this_start.is_none() && matching(patterns, &text).is_some() {
            of_this_start = Some(plain.trim_end().to_owned());
        }
        if of_this_start.is_some() && plain.trim_end() == last_line.trim_end() {
            cause.clone_from(&of_this_start);
        }
    }
    cause
}

fn matching<'a>(patterns: &'a [Pattern], line: &str) -> Option<&'a Pattern> {
    patterns.iter().find(|pattern| !line.starts_with(START) && pattern.0.is_match(line))
}

/// Each line with its offset in bytes. Without patterns, the log is not read.
fn lines(patterns: &[Pattern], log: &Path) -> impl Iterator<Item = (u64, String)> {
    let file = if patterns.is_empty() { None } else { File::open(log).ok() };
    let lines = file.into_iter().flat_map(|file| BufReader::new(file).split(b'\n').map_while(Result::ok));
    lines.scan(0, |offset, line| {
        let at = std::mem::replace(offset, *offset + line.len() as u64 + 1);
        Some((at, String::from_utf8_lossy(&line).into_owned()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cause_is_the_first_match_of_the_process_that_crashed() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let text = "--- start 1 of n1\nE1 old\n--- start 2 of n1: echo E0\nE2 no slot\nE3 later\nGoodbye\n--- start 3 of n1\nup\n";
        std::fs::write(&log, text).unwrap();
        let patterns = [Pattern("E[0-9]".parse().unwrap())];
        assert_eq!(cause(&patterns, log.path(), "E3 later\nGoodbye").as_deref(), Some("E2 no slot"));
        assert_eq!(cause(&patterns, log.path(), "up"), None);
    }
}
