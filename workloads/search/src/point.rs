//! The events at which a round can stop a node.

use cluster::events::DiskCall;
use cluster::testbed::gate;
use harness::scenario::Await;
use run::runner::DISK_CALLS;
use std::path::Path;
use std::{fmt, fs};

/// A moment between two steps of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
            Point::Send(name) => write!(f, "send {}", name.as_deref().unwrap_or("*")),
        }
    }
}

impl Point {
    /// The calls to the disk that the steps of a run have watched.
    pub(super) fn of_calls(run: &Path) -> Vec<Point> {
        let point = |line: &str| {
            let (call, file) = line.split_once(' ')?;
            let call = DiskCall::ALL.into_iter().find(|known| known.name == call)?;
            let is_pattern = !file.starts_with('(') && !file.contains(['[', ']']) && !file.contains("**");
            is_pattern.then(|| Point::Disk { call, file: file.to_owned() })
        };
        fs::read_to_string(run.join(DISK_CALLS)).unwrap_or_default().lines().filter_map(point).collect()
    }

    pub(super) fn is_call(&self, name: &str) -> bool {
        matches!(self, Point::Disk { call, .. } if call.name == name)
    }

    pub(super) fn is_of_disk(&self) -> bool {
        matches!(self, Point::Disk { .. })
    }

    pub(super) fn event(&self, is_after: bool) -> Await {
        let send = if is_after { gate::Point::AfterSend } else { gate::Point::BeforeSend };
        match self {
            Point::Disk { call, file } => Await::disk(is_after, *call, file),
            Point::Send(Some(name)) => Await::message(send, Some(name)).nth(1..=2),
            Point::Send(None) => Await::message(send, None).nth(1..=12),
        }
    }
}
