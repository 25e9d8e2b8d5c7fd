//! Events at which a fault begins, so that it falls into an election, a snapshot or a recovery.

use crate::NodeIndex;
use crate::testbed::{Testbed, Types};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time limit for an event that the user has named, and for any rare one.
const NAMED_TIMEOUT: Duration = Duration::from_secs(10);
pub(super) const RARE_TIMEOUT: Duration = Duration::from_millis(1200);
const LOG_POLL: Duration = Duration::from_millis(4);
/// A line is rare if the last so many bytes of its log have fewer lines like it than this.
const TAIL_BYTES: usize = 16 << 10;
const RARE_LINES: usize = 10;
/// One in this number of rare events is a line of a log, although the store has messages.
const LOG_LINE_EVERY: u64 = 5;
/// Maximum length of a quoted line, in characters.
const QUOTE_CHARS: usize = 120;

/// An event that a planned fault waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Trigger {
    /// A node sends a message of this type to another.
    Message(String),
    /// A node logs a line that contains this text.
    Log(String),
    /// A rare type of message, or a rare kind of line in a log. Without one, the fault begins anyway.
    Rare,
}

pub(super) struct Event {
    pub(super) node: NodeIndex,
    pub(super) text: String,
}

impl Trigger {
    /// Parses `message:TYPE` or `log:TEXT`.
    pub fn parse(text: &str) -> Option<Trigger> {
        match text.split_once(':').filter(|(_, rest)| !rest.is_empty())? {
            ("message", name) => Some(Trigger::Message(name.to_owned())),
            ("log", part) => Some(Trigger::Log(part.to_owned())),
            _ => None,
        }
    }

    /// Waits for the event; `None` after the time limit.
    pub(super) async fn wait(&self, testbed: &Testbed, seed: u64) -> Option<Event> {
        // The low half of the seed chooses the types.
        let high = seed >> (u64::BITS / 2);
        let prefers_log = high.is_multiple_of(LOG_LINE_EVERY);
        let takes_sender = !high.is_multiple_of(2);
        let event = async {
            match self {
                Trigger::Message(name) => message(testbed, Types::Named(name.clone()), true).await,
                Trigger::Log(part) => log_line(testbed, |line, _| line.contains(part)).await,
                Trigger::Rare if testbed.hosts().traffic().is_some() && !prefers_log => {
                    message(testbed, Types::Some { seed, only_rare: true }, takes_sender).await
                }
                Trigger::Rare => log_line(testbed, is_rare).await,
            }
        };
        timeout(if *self == Trigger::Rare { RARE_TIMEOUT } else { NAMED_TIMEOUT }, event).await.ok()?
    }
}

async fn message(testbed: &Testbed, types: Types, takes_sender: bool) -> Option<Event> {
    let (link, name) = testbed.hosts().traffic()?.watch(types).await.ok()?;
    Some(Event {
        node: if takes_sender { link.from } else { link.to },
        text: format!("message {name} {link}"),
    })
}

/// Waits for a new line in any log. `is_wanted` also gets the end of the log before the wait.
async fn log_line(testbed: &Testbed, is_wanted: impl Fn(&str, &str) -> bool) -> Option<Event> {
    let mut logs: Vec<_> =
        testbed.nodes().iter().filter_map(|node| Some((node.index, Log::open(&node.log)?))).collect();
    loop {
        sleep(LOG_POLL).await;
        for (node, log) in &mut logs {
            while let Some(lines) = log.read() {
                let mut own = lines.lines().filter(|line| !line.starts_with("--- start "));
                if let Some(line) = own.find(|line| is_wanted(line, &log.tail)) {
                    let line: String = line.chars().take(QUOTE_CHARS).collect();
                    return Some(Event { node: *node, text: format!("log of {node}: {line}") });
                }
                tokio::task::yield_now().await;
            }
        }
    }
}

struct Log {
    file: File,
    offset: u64,
    tail: String,
}

impl Log {
    fn open(path: &Path) -> Option<Log> {
        let file = File::open(path).ok()?;
        let offset = file.metadata().ok()?.len().saturating_sub(TAIL_BYTES as u64);
        let mut log = Log { file, offset, tail: String::new() };
        log.tail = log.read().unwrap_or_default();
        Some(log)
    }

    /// The next complete lines, if there are any. A very long line comes in parts.
    fn read(&mut self) -> Option<String> {
        let mut bytes = [0; TAIL_BYTES];
        let read = self.file.read_at(&mut bytes, self.offset).ok()?;
        let whole = bytes[..read].iter().rposition(|byte| *byte == b'\n').map(|at| at + 1);
        let length = whole.or((read == TAIL_BYTES).then_some(read))?;
        self.offset += length as u64;
        Some(String::from_utf8_lossy(&bytes[..length]).into_owned())
    }
}

/// Lines are alike if they differ only in words with digits, such as times, indexes and ids.
fn is_rare(line: &str, earlier: &str) -> bool {
    fn words(line: &str) -> impl Iterator<Item = &str> {
        let all = line.split(|letter: char| !letter.is_alphanumeric());
        all.filter(|word| !word.is_empty() && !word.contains(char::is_numeric))
    }
    earlier.lines().filter(|other| words(other).eq(words(line))).nth(RARE_LINES - 1).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_differ_in_numbers_are_alike() {
        let earlier: String =
            (0..RARE_LINES).map(|index| format!("12:00:{index} applied {index} of n1\n")).collect();
        assert!(!is_rare("12:01:00 applied 4711 of n2", &earlier));
        assert!(is_rare("12:01:00 elected in term 3", &earlier));
    }

    #[test]
    fn log_yields_only_new_and_complete_lines() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "old\nne").unwrap();
        let mut log = Log::open(file.path()).unwrap();
        assert_eq!(log.read(), None);
        std::fs::write(&file, "old\nnew\n").unwrap();
        assert_eq!(log.read().as_deref(), Some("new\n"));
    }
}
