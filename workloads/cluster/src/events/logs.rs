//! Follows the logs of the nodes, line by line.

use super::Kinds;
use crate::NodeIndex;
use crate::testbed::Testbed;
use checker::render::without_colours;
use std::collections::VecDeque;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;
use tokio::time::sleep;

const POLL: Duration = Duration::from_millis(4);
/// A longer line comes in parts.
const READ_BYTES: usize = 16 << 10;
/// Bounds the time that a busy log takes from the steps.
const KINDS_READS: usize = 64;

/// A position in the log of each node.
#[derive(Debug)]
pub struct Logs(Vec<(NodeIndex, Log)>);

impl Logs {
    /// Begins at the start of each log.
    pub fn open(testbed: &Testbed) -> Logs {
        for spare in testbed.roster().spares() {
            // Without the file, its lines would not be followed after it has joined.
            let _ = std::fs::File::options().append(true).create(true).open(&testbed.node(spare).log);
        }
        Logs(
            testbed.all_nodes().iter().filter_map(|node| Some((node.index, Log::open(&node.log)?))).collect(),
        )
    }

    /// Passes over all that the logs have now.
    pub fn skip(&mut self) {
        self.0.iter_mut().for_each(|(_, log)| log.skip_but(0));
    }

    /// The same, but returns the last lines of each log.
    pub(crate) fn skip_and_quote(&mut self) -> Vec<(NodeIndex, Vec<String>)> {
        let quote = |(node, log): &mut (NodeIndex, Log)| {
            log.skip_but(READ_BYTES as u64);
            log.read();
            (*node, log.lines.drain(..).collect())
        };
        self.0.iter_mut().map(quote).collect()
    }

    /// Takes the lines that the logs have now, up to [`KINDS_READS`] parts of each.
    pub fn take_kinds(&mut self) -> Kinds {
        let mut kinds = Kinds::default();
        for (_, log) in &mut self.0 {
            for _ in 0..KINDS_READS {
                let before = log.offset;
                log.read();
                log.lines.drain(..).for_each(|line| kinds.add_line(&line));
                if log.offset == before {
                    break;
                }
            }
        }
        self.skip();
        kinds
    }

    /// Waits for the next line that a node writes.
    pub(crate) async fn next_line(&mut self) -> (NodeIndex, String) {
        loop {
            for (node, log) in &mut self.0 {
                if let Some(line) = log.lines.pop_front() {
                    return (*node, line);
                }
            }
            // A busy log must keep neither other logs nor other tasks waiting.
            self.0.iter_mut().for_each(|(_, log)| log.read());
            if self.0.iter().all(|(_, log)| log.lines.is_empty()) {
                sleep(POLL).await;
            } else {
                tokio::task::yield_now().await;
            }
        }
    }
}

#[derive(Debug)]
struct Log {
    file: File,
    offset: u64,
    /// The lines before `offset` that were not taken yet.
    lines: VecDeque<String>,
}

impl Log {
    fn open(path: &Path) -> Option<Log> {
        Some(Log { file: File::open(path).ok()?, offset: 0, lines: VecDeque::new() })
    }

    fn skip_but(&mut self, bytes: u64) {
        self.lines.clear();
        self.offset =
            self.file.metadata().map_or(self.offset, |metadata| metadata.len().saturating_sub(bytes));
    }

    /// Reads the next complete lines, without those that the harness has added.
    fn read(&mut self) {
        let mut bytes = [0; READ_BYTES];
        let read = self.file.read_at(&mut bytes, self.offset).unwrap_or_default();
        let whole = bytes[..read].iter().rposition(|byte| *byte == b'\n').map(|at| at + 1);
        let length = whole.unwrap_or(if read == READ_BYTES { read } else { 0 });
        self.offset += length as u64;
        let text = String::from_utf8_lossy(&bytes[..length]);
        let own = text.lines().filter(|line| !line.starts_with("--- start "));
        self.lines.extend(own.map(|line| without_colours(line).to_string()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_yields_only_complete_lines() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "old\nne").unwrap();
        let mut log = Log::open(file.path()).unwrap();
        log.read();
        assert_eq!(log.lines, ["old"]);
        std::fs::write(&file, "old\nnew\n").unwrap();
        log.read();
        assert_eq!(log.lines, ["old", "new"]);
    }
}
