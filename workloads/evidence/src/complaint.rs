//! The ways in which a node can violate the protocol. None is an anomaly, but no run with one is valid.

use serde::{Deserialize, Serialize};

/// The kinds of violations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ComplaintKind {
    /// A line on standard output is no message.
    NoMessage,
    /// A line is longer than the harness reads.
    LongLine,
    /// A message has a source that does not exist.
    WrongSource,
    /// A message has a destination that does not exist.
    UnknownDestination,
    /// A message to a client answers no request.
    AnswersNothing,
    /// A request got two different answers, or two from an adapter.
    AnsweredTwice,
    /// An answer went to another client than the one that sent the request.
    AnsweredAnother,
    /// An answer lacks what the workload asks for.
    WrongAnswer,
    /// The node says that it does not support a request of the workload.
    NotSupported,
    /// The node sends faster than its messages can be carried.
    Flood,
    /// The node did not answer `init`, or no request at all.
    Silent,
    /// The process ended although no fault ended it.
    Ended,
    /// There were values before the first write.
    HasData,
}

impl ComplaintKind {
    /// It follows the name of the node.
    pub fn sentence(self) -> &'static str {
        match self {
            ComplaintKind::NoMessage => {
                "printed a line that is no message; standard output is for messages only"
            }
            ComplaintKind::LongLine => "printed a line that is too long to be a message",
            ComplaintKind::WrongSource => "sent a message whose `src` does not exist",
            ComplaintKind::UnknownDestination => "sent a message to a `dest` that does not exist",
            ComplaintKind::AnswersNothing => "sent a client a message that answers no request",
            ComplaintKind::AnsweredTwice => "gave a request a second answer",
            ComplaintKind::AnsweredAnother => {
                "answered a request of another client; `in_reply_to` or `dest` is wrong"
            }
            ComplaintKind::WrongAnswer => "gave an answer that does not fit the workload",
            ComplaintKind::NotSupported => "does not support a request; was it written for another workload?",
            ComplaintKind::Flood => "sent more messages than can be carried; some were dropped",
            ComplaintKind::Silent => "did not answer",
            ComplaintKind::Ended => "ended by itself",
            ComplaintKind::HasData => "was not empty before the run",
        }
    }
}
