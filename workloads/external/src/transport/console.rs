//! Prints messages and the logs of nodes on standard error while a run goes on.

use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::PathBuf;
use std::time::Duration;

/// Time between two reads of a log that has no new line.
const POLL: Duration = Duration::from_millis(50);
/// Longer lines of a log are split.
const LINE_BYTES_MAX: u64 = 1 << 16;

/// Prints one line, with control characters made visible.
pub(crate) fn print(label: &str, line: &[u8]) {
    let text = String::from_utf8_lossy(line.trim_ascii_end());
    // There is no way to report a failure to print.
    let _ = writeln!(secrets::stderr(), "{label} {}", checker::render::visible(&text));
}

/// Prints each line of a node's log as soon as it is complete. Never ends.
pub(crate) async fn follow(node: String, log: PathBuf) {
    let (mut reader, mut line) = (None, Vec::new());
    loop {
        reader = reader.or_else(|| File::open(&log).ok().map(BufReader::new));
        let room = LINE_BYTES_MAX - line.len() as u64;
        let read = reader.as_mut().and_then(|reader| reader.take(room).read_until(b'\n', &mut line).ok());
        if line.ends_with(b"\n") || read.is_some_and(|read| read as u64 == room) {
            print(&node, &line);
            line.clear();
            tokio::task::coop::consume_budget().await;
        } else {
            tokio::time::sleep(POLL).await;
        }
    }
}
