//! The messages of a run. They are kept in memory, and written to `messages.jsonl` at the end: a header with the version, and
//! then a [`Journaled`] message on each line.

use super::abridge::abridged;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::Path;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Name of the file in the folder of the nodes.
const FILE: &str = "messages.jsonl";
const VERSION: u32 = 1;
/// A longer message is abridged. If that fails, only its start is kept.
const MESSAGE_BYTES_MAX: usize = 1024;
const CHUNK_BYTES: usize = 1 << 20;
/// The journal keeps so many chunks from the start of a run, and as many from its end.
const CHUNKS_KEPT: usize = 16;

/// The outcome of sending a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fate {
    Delivered,
    /// A partition dropped it.
    Cut,
    /// `--loss` or the fault `message-drop` dropped it.
    Lost,
    /// Its receiver did not run, or did not read.
    Down,
    /// It waited for its receiver to start.
    Held,
}

/// A line of the journal.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct Journaled {
    /// When it was sent and when it met its fate, in µs after 1970.
    pub sent: u64,
    pub ended: u64,
    pub from: String,
    pub to: String,
    pub fate: Fate,
    /// The message, whose long fields may be abridged to strings; or a string with the start of its text.
    pub message: Value,
}

#[derive(Debug, Serialize, Deserialize)]
struct Header {
    v: u32,
    /// Number of messages that are missing between the start and the end.
    left_out: u64,
}

#[derive(Debug)]
pub(crate) struct Journal {
    /// The same moment by both clocks.
    start: (Instant, Duration),
    first: Vec<Chunk>,
    last: VecDeque<Chunk>,
    left_out: u64,
}

#[derive(Debug, Default)]
struct Chunk {
    entries: Vec<Entry>,
    /// Sender, receiver and text of each entry.
    bytes: Vec<u8>,
}

#[derive(Debug)]
struct Entry {
    sent: Instant,
    ended: Instant,
    lengths: [u16; 3],
    is_whole: bool,
    fate: Fate,
}

impl Journal {
    pub(crate) fn new() -> Journal {
        let start = (Instant::now(), SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default());
        Journal { start, first: Vec::new(), last: VecDeque::from([Chunk::default()]), left_out: 0 }
    }

    /// `sent` is `None` for a message without latency.
    pub(crate) fn add(&mut self, [from, to]: [&str; 2], line: &[u8], sent: Option<Instant>, fate: Fate) {
        let ended = Instant::now();
        let short = if line.len() > MESSAGE_BYTES_MAX { abridged(line, MESSAGE_BYTES_MAX) } else { None };
        let line = short.as_ref().map_or(line, String::as_bytes);
        let chunk = self.last.back_mut().expect("there is a current chunk");
        let lengths = [from.as_bytes(), to.as_bytes(), line].map(|part| {
            let kept = &part[..part.len().min(MESSAGE_BYTES_MAX)];
            chunk.bytes.extend_from_slice(kept);
            kept.len() as u16
        });
        let is_whole = line.len() <= MESSAGE_BYTES_MAX;
        chunk.entries.push(Entry { sent: sent.unwrap_or(ended), ended, lengths, is_whole, fate });
        if chunk.bytes.len() + chunk.entries.len() * size_of::<Entry>() >= CHUNK_BYTES {
            self.begin_chunk();
        }
    }

    fn begin_chunk(&mut self) {
        let mut next = Chunk::default();
        if self.first.len() < CHUNKS_KEPT {
            self.first.extend(self.last.pop_front());
        } else if self.last.len() >= CHUNKS_KEPT {
            next = self.last.pop_front().unwrap_or_default();
            self.left_out += next.entries.len() as u64;
            next.entries.clear();
            next.bytes.clear();
        }
        self.last.push_back(next);
    }

    pub(crate) fn write(&self, folder: &Path) -> io::Result<()> {
        let mut file = BufWriter::new(File::create(folder.join(FILE))?);
        writeln!(file, "{}", serde_json::to_string(&Header { v: VERSION, left_out: self.left_out })?)?;
        let us = |at: Instant| (self.start.1 + at.saturating_duration_since(self.start.0)).as_micros();
        for Chunk { entries, bytes } in self.first.iter().chain(&self.last) {
            let mut rest = &bytes[..];
            for entry in entries {
                let [from, to, text] = entry.lengths.map(|length| {
                    String::from_utf8_lossy(rest.split_off(..usize::from(length)).unwrap_or_default())
                });
                // The names of nodes, clients and services need no escapes.
                write!(
                    file,
                    r#"{{"sent":{},"ended":{},"from":"{from}","to":"{to}","fate":"#,
                    us(entry.sent),
                    us(entry.ended)
                )?;
                serde_json::to_writer(&mut file, &entry.fate)?;
                if entry.is_whole {
                    writeln!(file, r#","message":{}}}"#, text.trim())?
                } else {
                    writeln!(file, r#","message":{}}}"#, Value::from(text))?
                }
            }
        }
        file.flush()?;
        secrets::seal(&folder.join(FILE));
        Ok(())
    }
}

/// Reads those messages from the folder of a run's nodes whose time of sending, in µs after 1970, is `wanted`. Also returns the
/// number of messages that the journal had no room for.
///
/// # Errors
/// If there is no journal, or it has a newer version.
pub fn read_journal(folder: &Path, mut wanted: impl FnMut(u64) -> bool) -> io::Result<(Vec<Journaled>, u64)> {
    read(folder, &mut wanted)
}

/// Not generic, so that it is optimised with this crate.
fn read(folder: &Path, mut wanted: &mut dyn FnMut(u64) -> bool) -> io::Result<(Vec<Journaled>, u64)> {
    let mut lines = BufReader::new(File::open(folder.join(FILE))?).lines();
    let Header { v, left_out } = serde_json::from_str(&lines.next().transpose()?.unwrap_or_default())?;
    if v > VERSION {
        return Err(io::Error::other(format!(
            "{FILE} has version {v}, and this program reads up to {VERSION}"
        )));
    }
    let sent = |line: &str| line.strip_prefix(r#"{"sent":"#)?.split_once(',')?.0.parse().ok();
    let lines = lines.map_while(Result::ok).filter(|line| sent(line).is_some_and(&mut wanted));
    Ok((lines.filter_map(|line| serde_json::from_str(&line).ok()).collect(), left_out))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_run_keeps_its_first_and_last_messages() {
        const MESSAGES: u64 = 40_000;
        let (mut journal, folder) = (Journal::new(), tempfile::tempdir().unwrap());
        journal.add(["n1", "n2"], b"{\"first\":true}\n", None, Fate::Cut);
        let long = format!("\"{}\"", "é".repeat(MESSAGE_BYTES_MAX));
        (2..MESSAGES).for_each(|_| journal.add(["n2", "n1"], long.as_bytes(), None, Fate::Delivered));
        journal.add(["n1", "c1"], b"{\"last\":true}", None, Fate::Delivered);
        journal.write(folder.path()).unwrap();
        let (kept, left_out) = read_journal(folder.path(), |_| true).unwrap();
        assert!(left_out > 0 && kept.len() as u64 + left_out == MESSAGES, "{} and {left_out}", kept.len());
        assert_eq!((kept[0].fate, &kept[0].message["first"]), (Fate::Cut, &true.into()));
        assert!(kept[1].message.as_str().is_some_and(|start| start.starts_with("\"éé")));
        assert_eq!(kept[kept.len() - 1].message["last"], true);
    }
}
