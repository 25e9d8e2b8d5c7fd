//! The events at which a situation can stop a node.

use cluster::events::DiskCall;
use cluster::testbed::gate;
use harness::scenario::Await;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A moment between two steps of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Point {
    /// A call and the pattern of its file, such as `sync` and `wal.*`.
    Disk { call: DiskCall, file: String },
    /// The type of a message. The sends of a server have none.
    Send(Option<String>),
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Point::Disk { call, file } => write!(f, "{} {file}", call.name),
            Point::Send(Some(name)) => write!(f, "send {name}"),
            Point::Send(None) => f.write_str("send"),
        }
    }
}

impl Point {
    pub(super) fn is_call(&self, names: &[&str]) -> bool {
        matches!(self, Point::Disk { call, .. } if names.contains(&call.name))
    }

    pub(super) fn is_of_disk(&self) -> bool {
        matches!(self, Point::Disk { .. })
    }

    pub(super) fn step(&self, is_after: bool) -> Await {
        let send = if is_after { gate::Point::AfterSend } else { gate::Point::BeforeSend };
        match self {
            Point::Disk { call, file } => Await::disk(is_after, *call, file),
            Point::Send(Some(name)) => Await::message(send, Some(name)).nth(1..=2),
            // Heartbeats look like all other sends.
            Point::Send(None) => Await::message(send, None).nth(1..=4),
        }
    }
}

/// The part that a node has in an act.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Role {
    Actor,
    Shared,
    Any,
}

/// A point of one node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Event {
    pub(super) point: Point,
    pub(super) at: Role,
    /// Whether it comes in an election. The actor is then the first candidate.
    pub(super) is_electoral: bool,
}

impl Event {
    pub(super) fn anywhere(point: Point) -> Event {
        Event { point, at: Role::Any, is_electoral: false }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = match self.at {
            Role::Actor if self.is_electoral => " of the candidate",
            Role::Actor => " of the leader",
            Role::Shared => " of the witness",
            Role::Any => "",
        };
        write!(f, "`{}`{node}", self.point)
    }
}
