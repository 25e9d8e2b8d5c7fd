//! The messages of a run. They are kept in memory, and written to [their file](evidence::journal) at the end.

use super::abridge::abridged;
use evidence::journal::{FILE, Fate, Header, VERSION};
use serde_json::Value;
use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// A longer message is abridged. If that fails, only its start is kept.
const MESSAGE_BYTES_MAX: usize = 1024;
const CHUNK_BYTES: usize = 1 << 20;
/// The journal keeps so many chunks from the start of a run, and as many from its end.
const CHUNKS_KEPT: usize = 16;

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

#[cfg(test)]
mod tests {
    use super::*;
    use evidence::journal::read_journal;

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
