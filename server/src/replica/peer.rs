//! Messages between members in addition to Raft's own, with which followers forward proposals and reads to the leader.
//!
//! Raft's messages may be lost, duplicated and reordered. These may be lost and reordered, but the transport must not
//! duplicate a [`PeerMessage::Propose`], because it would be applied twice.

use bytes::Bytes;
use raft::message::Message;
use raft::types::{LogIndex, NodeId, Term};

/// A message from one member to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerMessage {
    Raft(Message),
    /// Asks the receiver to propose this command if it leads this term. There is no answer unless the command is
    /// refused: the sender sees it in the log, or sees an entry of a later term there and knows that it will never be
    /// committed.
    Propose {
        /// Identifies the request.
        tag: Tag,
        /// The term that the receiver is assumed to lead.
        term: Term,
        /// An encoded `internal::Command`.
        command: Bytes,
    },
    /// The command was not proposed, and never will be.
    ProposeRefused {
        /// Identifies the request.
        tag: Tag,
        /// The reason.
        refusal: Refusal,
    },
    /// Asks for the index at which a read is linearizable.
    ReadIndex {
        /// Identifies the read.
        tag: Tag,
    },
    /// The answer to `ReadIndex`.
    ReadIndexed {
        /// Identifies the read.
        tag: Tag,
        /// `None` if the index could not be determined; retry with a new tag.
        index: Option<LogIndex>,
    },
    /// Asks the leader for the remaining time of leases. Handled by the transport's owner, not by the replica.
    LeaseQuery {
        /// Identifies the question.
        tag: Tag,
        /// An encoded `internal::LeaseQuery`.
        query: Bytes,
    },
    /// The answer to `LeaseQuery`.
    LeaseAnswer {
        /// Identifies the question.
        tag: Tag,
        /// An encoded `internal::LeaseAnswer`.
        answer: Bytes,
    },
}

/// Identifies a request of one member since its last start, so that an answer to a request from before a restart is
/// never accepted for a new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tag {
    /// Random for each start of the member.
    pub epoch: u64,
    /// Never reused within the epoch.
    pub number: u64,
}

/// Why a command was not proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The receiver does not lead, or is transferring leadership.
    NotLeader,
    /// The leader is overloaded.
    Busy,
}

/// A message with its receiver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outgoing {
    /// The receiver.
    pub to: NodeId,
    pub message: PeerMessage,
}
