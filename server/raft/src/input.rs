//! The inputs of a node.

use crate::membership::{MembershipChange, MembershipError};
use crate::message::Message;
use crate::ready::Mark;
use crate::types::{LogIndex, NodeId, ReadId, Term};
use bytes::Bytes;
use std::fmt;

/// The input of one step.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Input {
    /// One tick of time has passed.
    Tick,
    /// Replicate a command. After `Ok` its entry is at `last_index()` with `term()`. The outcome is known once an entry
    /// with that index commits: if it has the same term, the command is committed, otherwise it never will be.
    Propose(Bytes),
    /// Change the membership. `context` travels in the entry that begins the change. The entry that ends the change has
    /// none, and is appended by the leader at that time.
    ProposeMembership {
        /// The change.
        change: MembershipChange,
        /// Opaque to raft.
        context: Bytes,
    },
    /// Request the index at which a read is linearizable.
    Read(ReadId),
    /// A message arrived.
    Receive(Message),
    /// Everything up to this turn is durable.
    Persisted(Mark),
    /// Transfer leadership to this voter. Raft thesis, section 3.10.
    Transfer(NodeId),
    /// Start an election now.
    Campaign,
    /// A state image that ends at `index` or later can be sent to followers, so the log before it may leave the memory.
    SnapshotTaken {
        /// Last entry that the image contains; `Ready::committed` has already delivered it.
        index: LogIndex,
        /// Entries to keep before `index`, for slow followers.
        keep: u64,
    },
    /// The outcome of an `InstallSnapshot` message. Every such message must be reported.
    SnapshotReport {
        /// The receiver.
        to: NodeId,
        /// Whether image and message were delivered.
        ok: bool,
    },
    /// A message to this peer could not be delivered.
    Unreachable(NodeId),
}

/// Why a step had no effect. Only a newer term in a message may have changed the node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepError {
    /// Only a leader can do this.
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// Leadership is being transferred; try again at the new leader.
    Transferring {
        /// The target of the transfer.
        to: NodeId,
    },
    /// The proposal would exceed `max_uncommitted_bytes`; try again later.
    TooManyUncommitted,
    /// No entry of the current term is committed yet, so the commit index may be out of date. Raft thesis,
    /// section 6.4.
    ReadTooEarly,
    /// No entry of the current term is committed yet.
    ChangeTooEarly,
    /// The previous membership change is not complete.
    ChangeInProgress,
    /// The change is invalid for the current membership.
    BadChange(MembershipError),
    /// Only a voter can become leader.
    NotVoter(NodeId),
    /// The image ends after the last entry that was delivered for applying.
    SnapshotAhead {
        /// Last entry of the image.
        index: LogIndex,
        /// Last entry delivered for applying.
        applied: LogIndex,
    },
    /// This node has not issued the mark since it started.
    UnknownMark,
    /// The message is inconsistent or violates the protocol; it was dropped.
    Malformed {
        /// The sender.
        from: NodeId,
        /// The reason.
        why: &'static str,
    },
    /// A second node claims to lead this term, so some node broke a promise. The message was dropped.
    TwoLeaders {
        /// The term.
        term: Term,
        /// The known leader.
        leader: NodeId,
        /// The second one.
        other: NodeId,
    },
    /// The leader knows that this node held entries that are now missing: its disk was lost or replaced.
    LogLost {
        /// Commit index that the leader sent, up to which this node had acknowledged the log.
        commit: LogIndex,
        /// The last entry present.
        last: LogIndex,
    },
}

impl StepError {
    /// Whether a node has broken a promise. This never happens in normal operation.
    pub fn is_violation(&self) -> bool {
        match self {
            StepError::TwoLeaders { .. }
            | StepError::LogLost { .. }
            | StepError::Malformed { .. }
            | StepError::UnknownMark
            | StepError::SnapshotAhead { .. } => true,
            StepError::NotLeader { .. }
            | StepError::Transferring { .. }
            | StepError::TooManyUncommitted
            | StepError::ReadTooEarly
            | StepError::ChangeTooEarly
            | StepError::ChangeInProgress
            | StepError::BadChange(_)
            | StepError::NotVoter(_) => false,
        }
    }
}

impl fmt::Display for StepError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StepError::NotLeader { leader: Some(leader) } => write!(f, "not the leader; {leader} is"),
            StepError::NotLeader { leader: None } => write!(f, "not the leader; no leader is known"),
            StepError::Transferring { to } => write!(f, "leadership is being handed to {to}"),
            StepError::TooManyUncommitted => write!(f, "too many bytes wait to be committed"),
            StepError::ReadTooEarly | StepError::ChangeTooEarly => {
                write!(f, "no entry of the current term is committed yet")
            }
            StepError::ChangeInProgress => write!(f, "a change of membership is in progress"),
            StepError::BadChange(error) => error.fmt(f),
            StepError::NotVoter(id) => write!(f, "{id} is not a voter"),
            StepError::SnapshotAhead { index, applied } => {
                write!(f, "snapshot at {index} is ahead of what was handed out, {applied}")
            }
            StepError::UnknownMark => write!(f, "mark of another node or an earlier start"),
            StepError::Malformed { from, why } => write!(f, "malformed message from {from}: {why}"),
            StepError::TwoLeaders { term, leader, other } => {
                write!(f, "both {leader} and {other} claim to lead term {term}")
            }
            StepError::LogLost { commit, last } => {
                write!(f, "{commit} is committed here, says the leader, but the log ends at {last}")
            }
        }
    }
}

impl std::error::Error for StepError {}
