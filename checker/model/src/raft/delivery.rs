//! Tells which messages can still have an effect at their receivers.

use super::action::Act;
use super::bounds::position;
use super::local::Node;
use raft::{Body, Message, Role, Term};

/// The part of a node's state that decides which messages to it are dead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ReceiverState {
    pub(super) role: Role,
    pub(super) term: u8,
    /// The term on its disk.
    durable: u8,
}

fn short(term: Term) -> u8 {
    u8::try_from(term.0).expect("few terms")
}

impl ReceiverState {
    pub(super) fn of(node: &Node) -> ReceiverState {
        let (role, term) = (node.raft.role(), short(node.raft.term()));
        ReceiverState { role, term, durable: short(node.durable.hard_state.term) }
    }

    /// Returns the lowest term that the node may still be in after a crash.
    pub(super) fn lowest_term(self) -> Term {
        Term(u64::from(self.term.min(self.durable)))
    }
}

/// The role in which a receiver handles a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HandledBy {
    Always,
    ByCandidate,
    ByLeader,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct MessageHeader {
    /// Sort key that is the same in every run, unlike the numbers of messages.
    pub(super) order: u64,
    /// The receiver's index; `u8::MAX` for acts that are not messages.
    pub(super) to: u8,
    /// The sender's index.
    pub(super) from: u8,
    term: u8,
    handled_by: HandledBy,
}

impl MessageHeader {
    pub(super) fn of(act: &Act, order: u64) -> MessageHeader {
        match act {
            Act::Receive(message) => MessageHeader { order, ..MessageHeader::of_message(message) },
            _ => MessageHeader { order, to: u8::MAX, from: u8::MAX, term: 0, handled_by: HandledBy::Always },
        }
    }

    pub(super) fn of_message(message: &Message) -> MessageHeader {
        let handled_by = match &message.body {
            Body::VoteReply { .. } => HandledBy::ByCandidate,
            Body::Appended { .. } | Body::AppendRejected { .. } | Body::HeartbeatReply { .. } => {
                HandledBy::ByLeader
            }
            Body::PreVote { .. }
            | Body::PreVoteReply { .. }
            | Body::Vote { .. }
            | Body::Append { .. }
            | Body::Heartbeat { .. }
            | Body::InstallSnapshot { .. }
            | Body::TimeoutNow => HandledBy::Always,
        };
        let place = |id| u8::try_from(position(id)).expect("few nodes");
        let (to, from) = (place(message.to), place(message.from));
        MessageHeader { order: 0, to, from, term: short(message.term), handled_by }
    }
}

/// Returns whether a message can never have an effect at its receiver again. Dropping such messages loses no behaviour
/// and makes equivalent states equal.
///
/// A response from a term that the receiver has durably left is always ignored. So is a response from the receiver's
/// own term once it is a follower in that term: a node campaigns only once per term, and its vote is durable before any
/// response to it. Requests are different: a node responds even to stale ones, unless the bounds treat such `late`
/// requests as lost.
pub(super) fn has_no_effect(message: MessageHeader, receiver: ReceiverState, late: bool) -> bool {
    let ReceiverState { role, term, durable } = receiver;
    let waits = match message.handled_by {
        HandledBy::Always => return !late && message.term < durable,
        HandledBy::ByCandidate => role == Role::Candidate,
        HandledBy::ByLeader => role == Role::Leader || role == Role::Candidate,
    };
    message.term < durable || (message.term == durable && message.term == term && !waits)
}
