//! Basic types of the protocol: ids, terms, indexes, entries, memberships.

use bytes::Bytes;
use std::collections::BTreeSet;
use std::fmt;

/// Id of a Raft node; never 0 and never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u64);

/// A leadership term: 0 before any election; never decreases. Raft paper, figure 2.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Term(pub u64);

/// A position in the log. The first entry has index 1; 0 means "before the log".
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogIndex(pub u64);

/// The caller's id of one linearizable read; ids must not be reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReadId(pub u64);

impl Term {
    /// The term before any election.
    pub const ZERO: Term = Term(0);

    /// The following term, in which a candidate campaigns.
    pub fn next(self) -> Term {
        Term(self.0.checked_add(1).expect("fewer than 2^64 elections"))
    }
}

impl LogIndex {
    /// The position before the first entry.
    pub const ZERO: LogIndex = LogIndex(0);

    /// The position after this one.
    pub fn next(self) -> LogIndex {
        LogIndex(self.0.checked_add(1).expect("fewer than 2^64 entries"))
    }

    /// The position before this one; `None` for 0.
    pub(crate) fn previous(self) -> Option<LogIndex> {
        self.0.checked_sub(1).map(LogIndex)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{:x}", self.0)
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for LogIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Role::Follower => "follower",
            Role::PreCandidate => "pre-candidate",
            Role::Candidate => "candidate",
            Role::Leader => "leader",
        })
    }
}

/// One entry of the replicated log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    /// Term of the leader that created the entry.
    pub term: Term,
    /// Position in the log.
    pub index: LogIndex,
    /// The content of the entry.
    pub payload: Payload,
}

/// The content of an entry.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Payload {
    /// A new leader's first entry. Raft thesis, section 6.4.
    Empty,
    /// A command for the state machine, opaque to this crate.
    Command(Bytes),
    /// A membership, which applies as soon as it is in a log. Raft thesis, section 4.1. The first entry of every log is
    /// a membership, so the log alone determines the membership at each index.
    Membership {
        /// The whole new membership.
        membership: Membership,
        /// Data of the layers above (addresses, the request that caused the change); opaque to this crate.
        context: Bytes,
    },
}

/// The voters and learners of a cluster. A change of voters needs both majorities (joint consensus, Raft thesis,
/// section 4.3).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Membership {
    /// The voters of the new (or only) configuration.
    pub voters: BTreeSet<NodeId>,
    /// The voters of the old configuration while a change is in progress; empty otherwise.
    pub outgoing: BTreeSet<NodeId>,
    /// Nodes that receive the log but have no vote.
    pub learners: BTreeSet<NodeId>,
}

/// The state that must survive a crash, beside the log. Raft paper, figure 2.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct HardState {
    /// The newest term seen.
    pub term: Term,
    /// The node that this node voted for in `term`.
    pub vote: Option<NodeId>,
    /// The last known commit index. Losing it is safe; keeping it speeds up a restart.
    pub commit: LogIndex,
}

/// Identifies a snapshot: the state after applying everything up to `index`. The image itself never passes through this
/// crate; the caller stores and transfers images.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SnapshotMeta {
    /// Last entry that the image contains.
    pub index: LogIndex,
    /// Term of that entry.
    pub term: Term,
    /// The membership that applies at that entry.
    pub membership: Membership,
}

/// A node's role in the current term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    /// Accepts entries from the leader.
    Follower,
    /// Asks whether it could win an election, without raising its term. Raft thesis, section 9.6.
    PreCandidate,
    /// Requests votes.
    Candidate,
    /// Has won the election of its term.
    Leader,
}
