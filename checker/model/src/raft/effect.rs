//! The effects of an event that other nodes or clients can observe.

use super::PropertyViolation;
use raft::{Entry, LogIndex, Payload, Term};

/// An effect of an act that the observer must know.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Effect {
    Leads(Term),
    /// A node in `term` released an entry to be applied.
    Applied {
        entry: Entry,
        term: Term,
    },
    /// A snapshot replaced a node's state.
    Installed,
    AskedPut {
        client: u8,
        value: u8,
    },
    AskedRead {
        client: u8,
    },
    /// A client got the response to its write.
    PutDone {
        client: u8,
    },
    /// A client got the response to its read from a node in `term`, with the state after entry `applied`.
    ReadDone {
        client: u8,
        applied: LogIndex,
        term: Term,
    },
    /// The node itself detected a violation.
    Broke(PropertyViolation),
}

pub(super) fn command_value(entry: &Entry) -> Option<u8> {
    match &entry.payload {
        Payload::Command(bytes) => std::str::from_utf8(bytes).ok()?.parse().ok(),
        Payload::Empty | Payload::Membership { .. } => None,
    }
}

/// Returns the value of the register after these log entries.
pub(super) fn value_of<'a>(entries: impl DoubleEndedIterator<Item = &'a Entry>) -> u8 {
    entries.rev().find_map(command_value).unwrap_or(0)
}
