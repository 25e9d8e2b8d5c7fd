//! The events at which a round can stop a node.

use crate::cluster::events::DiskCall;
use crate::cluster::testbed::gate;
use harness::scenario::Await;

/// A moment between two steps of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Point {
    /// A call and the pattern of its file, such as `sync` and `wal.*`.
    Disk { call: DiskCall, file: String },
    /// The type of a message. The sends of a server have none.
    Send(Option<String>),
}

impl Point {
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
