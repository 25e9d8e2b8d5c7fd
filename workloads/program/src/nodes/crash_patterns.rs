//! Finds crashes that only a log shows, such as those of a worker that its server replaces.

use crate::system_file::system_keys::Pattern;
use checker::render::without_colours;
use cluster::{Crash, Node};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::ops::Range;

/// The first line of a node's log that matches a pattern. `excused` are the bytes from times when a fault was meant to end
/// the server.
pub(crate) fn find(patterns: &[Pattern], node: &Node, excused: &[Range<u64>]) -> Option<Crash> {
    let log = File::open(&node.log).ok().filter(|_| !patterns.is_empty())?;
    let mut offset = 0;
    for (number, line) in (1..).zip(BufReader::new(log).split(b'\n').map_while(Result::ok)) {
        let (at, text) = (offset, String::from_utf8_lossy(&line));
        offset += line.len() as u64 + 1;
        // The harness writes the script into the log at each start.
        if !text.starts_with("--- start ")
            && !excused.iter().any(|range| range.contains(&at))
            && let Some(Pattern(pattern)) = patterns.iter().find(|pattern| pattern.0.is_match(&text))
        {
            let status = format!("line {number} of its log matches `{pattern}`");
            return Some(Crash {
                node: node.name.clone(),
                status,
                log_tail: without_colours(&text).into_owned(),
            });
        }
    }
    None
}
