//! Checks that everything a node promised to others survives a restart. Source: Raft paper, figure 2 ("updated on
//! stable storage before responding to RPCs").

use super::Violation;
use raft::{Body, LogIndex, Message, NodeId, NodeView, Term};
use std::collections::BTreeMap;
use std::fmt;

/// The information that a node had lost after a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Forgotten {
    /// The term that it had been in.
    Term,
    /// The candidate that it had voted for in this term.
    Vote(NodeId),
    /// The last entry that it had acknowledged in this term.
    Entry(LogIndex),
}

impl fmt::Display for Forgotten {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Forgotten::Term => write!(f, "the term"),
            Forgotten::Vote(candidate) => write!(f, "its vote for {candidate}"),
            Forgotten::Entry(index) => write!(f, "entry {index}, which it had acknowledged"),
        }
    }
}

/// The promises of one node, in the newest term in which it made any.
#[derive(Clone, Copy, Debug, Default)]
struct Promise {
    term: Term,
    vote: Option<NodeId>,
    acknowledged: LogIndex,
}

#[derive(Debug, Default)]
pub(super) struct Promises(BTreeMap<NodeId, Promise>);

impl Promises {
    /// Records a message when its sender releases it.
    ///
    /// # Errors
    /// A second vote in a term.
    pub(super) fn sent(&mut self, message: &Message) -> Result<(), Violation> {
        let (node, term) = (message.from, message.term);
        let (vote, acknowledged) = match &message.body {
            Body::VoteReply { granted: true } => (Some(message.to), LogIndex::ZERO),
            // A candidate votes for itself, and every leader was a candidate.
            Body::Vote { .. }
            | Body::Append { .. }
            | Body::Heartbeat { .. }
            | Body::InstallSnapshot { .. }
            | Body::TimeoutNow => (Some(node), LogIndex::ZERO),
            Body::Appended { matched } => (None, *matched),
            Body::VoteReply { granted: false }
            | Body::PreVote { .. }
            | Body::PreVoteReply { .. }
            | Body::AppendRejected { .. }
            | Body::HeartbeatReply { .. } => return Ok(()),
        };
        let known = self.0.entry(node).or_default();
        if term > known.term {
            *known = Promise { term, ..Promise::default() };
        } else if term < known.term {
            return Ok(());
        }
        known.acknowledged = known.acknowledged.max(acknowledged);
        match (known.vote, vote) {
            (Some(one), Some(other)) if one != other => {
                Err(Violation::TwoVotes { voter: node, term, candidates: [one, other] })
            }
            (_, Some(_)) => {
                known.vote = vote;
                Ok(())
            }
            (_, None) => Ok(()),
        }
    }

    /// Checks a node that has started from its disk.
    ///
    /// # Errors
    /// The first missing information.
    pub(super) fn started(&self, node: &NodeView<'_>) -> Result<(), Violation> {
        let Some(known) = self.0.get(&node.id) else { return Ok(()) };
        let forgotten = if node.term < known.term {
            Forgotten::Term
        } else if node.term > known.term {
            // A leader of a newer term may have replaced the acknowledged entries.
            return Ok(());
        } else if let Some(vote) = known.vote.filter(|vote| node.vote != Some(*vote)) {
            Forgotten::Vote(vote)
        } else if node.log.last_index() < known.acknowledged {
            Forgotten::Entry(known.acknowledged)
        } else {
            return Ok(());
        };
        Err(Violation::Forgot { node: node.id, term: known.term, forgotten })
    }
}
