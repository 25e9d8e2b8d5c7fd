//! The file with the messages of a run: a [`Header`], and then a [`Journaled`] message on each line.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

/// Name of the file in the folder of the nodes.
pub const FILE: &str = "messages.jsonl";
pub const VERSION: u32 = 1;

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
pub struct Header {
    pub v: u32,
    /// Number of messages that are missing between the start and the end.
    pub left_out: u64,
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
