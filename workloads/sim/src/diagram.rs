//! The last events of a simulation, as text.

use super::time::Micros;
use raft::{Body, Entry, Payload};
use server::node::stepped::Packet;
use server::proto::internal::Command;
use server::replica::PeerMessage;
use std::collections::VecDeque;
use std::fmt;

const CHARS_MAX: usize = 200;

/// The last events, one per line.
pub(super) struct Diagram {
    lines: VecDeque<String>,
    lines_max: usize,
}

impl Diagram {
    pub(super) fn new(lines_max: usize) -> Diagram {
        Diagram { lines: VecDeque::new(), lines_max }
    }

    pub(super) fn add(&mut self, now: Micros, line: impl FnOnce() -> String) {
        if self.lines_max == 0 {
            return;
        }
        if self.lines.len() >= self.lines_max {
            self.lines.pop_front();
        }
        self.lines.push_back(format!("{:>10.6}  {}", now as f64 / 1e6, line()));
    }
}

impl fmt::Display for Diagram {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lines.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}

/// Formats a log entry: its index, its term, and its command.
pub(super) fn entry(entry: &Entry) -> String {
    use prost::Message as _;
    let content = match &entry.payload {
        Payload::Command(bytes) => match Command::decode(&**bytes).map(|command| command.request) {
            Ok(Some(request)) => short(&format!("{request:?}")),
            Ok(None) | Err(_) => "no request".to_owned(),
        },
        other => format!("{other:?}"),
    };
    format!("{}@{} {content}", entry.index, entry.term)
}

/// Formats a message as an arrow between the columns of the members, with n1 on the left.
pub(super) fn arrow(from: usize, to: usize, packet: &Packet) -> String {
    let what = match (packet.message(), packet.image_bytes()) {
        (PeerMessage::Raft(message), None) => format!("term {} {}", message.term, body(&message.body)),
        (PeerMessage::Raft(message), Some(bytes)) => format!("image of {bytes} bytes, {:?}", message.body),
        (other, _) => format!("{other:?}"),
    };
    let (left, right) = (from.min(to), from.max(to));
    let mut lanes = String::new();
    for lane in 0..=right.max(2) {
        let inside = (left..right).contains(&lane);
        lanes.push(if lane == to {
            if from < to { '>' } else { '<' }
        } else if lane == from {
            'o'
        } else {
            '|'
        });
        lanes.push_str(if inside { "---" } else { "   " });
    }
    format!("{lanes} n{} -> n{} {}", from + 1, to + 1, short(&what))
}

/// Formats the content of a message. The commands of entries are shown where they are applied.
fn body(body: &Body) -> String {
    match body {
        Body::Append { prev_index, prev_term, entries, commit } => {
            let entries: Vec<String> =
                entries.iter().map(|entry| format!("{}@{}", entry.index, entry.term)).collect();
            format!("Append after {prev_index}@{prev_term}: [{}], commit {commit}", entries.join(" "))
        }
        other => format!("{other:?}"),
    }
}

fn short(text: &str) -> String {
    text.chars().take(CHARS_MAX).collect()
}
