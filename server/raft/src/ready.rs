//! The output of one turn. Its types enforce the order "durable before sent".
//!
//! A [`Ready`] is the output of one or more steps. Its `messages` may be sent at once (a leader may send entries while
//! its own write is still in progress: Raft thesis, section 10.2.1). All messages that promise something about this
//! node's disk (votes, acknowledgements of appends and snapshots) are private to the `Ready` until [`Ready::save`] has
//! made the turn durable.

use crate::message::Message;
use crate::types::{Entry, HardState, LogIndex, NodeId, ReadId, Role, SnapshotMeta, Term};

/// The data that a turn must make durable, in this order: image, entries, hard state.
///
/// The write is atomic: after a crash the node must find all of it or none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Write {
    /// Replace the state and the whole log by this image, which was delivered before.
    pub install: Option<SnapshotMeta>,
    /// Append these consecutive entries. They replace all entries of the log from the first one's index on.
    pub entries: Vec<Entry>,
    /// The new hard state, if it changed.
    pub hard_state: Option<HardState>,
    /// Whether the write must be flushed to disk before the turn counts as saved. Not needed if only the commit index
    /// advances.
    pub must_sync: bool,
}

impl Write {
    /// Whether the turn leaves the disk alone.
    pub fn is_empty(&self) -> bool {
        let Write { install, entries, hard_state, must_sync } = self;
        install.is_none() && entries.is_empty() && hard_state.is_none() && !must_sync
    }
}

/// Identifies a turn for `Input::Persisted`: everything up to it is durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Mark(pub(crate) u64);

impl Mark {
    /// Number of turns since the node's start, for traces.
    pub fn number(self) -> u64 {
        self.0
    }
}

/// The outcome of a read request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ReadState {
    /// The caller's id of the read.
    pub id: ReadId,
    /// `Some(index)`: serve the read once that index is applied. `None`: leadership was lost and the read is undecided;
    /// retry with a new id.
    pub index: Option<LogIndex>,
}

/// The volatile state at the end of the turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SoftState {
    /// This node's role.
    pub role: Role,
    /// The current term.
    pub term: Term,
    /// The leader of the current term, if known.
    pub leader: Option<NodeId>,
}

/// The output of a turn.
///
/// Readies may be made faster than they are saved, but must be saved one after the other in the order in which they
/// were made, even those with nothing to write: the messages that they hold back may depend on an earlier write. If
/// [`Write::install`] is set, the image replaces the state before `committed` is applied.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Ready {
    /// Messages that may be sent at once.
    pub messages: Vec<Message>,
    /// Newly committed entries, to be applied in this order. They may be ahead of this node's own disk, because a
    /// majority holds them.
    pub committed: Vec<Entry>,
    /// Decided reads.
    pub reads: Vec<ReadState>,
    /// Role, term and leader, if they changed.
    pub soft_state: Option<SoftState>,
    pub(crate) write: Write,
    pub(crate) after_save: Vec<Message>,
    pub(crate) mark: Mark,
}

/// A durable turn.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[must_use = "send the messages and hand the mark back with Input::Persisted"]
pub struct Saved {
    /// Messages that may be sent now.
    pub messages: Vec<Message>,
    /// To be handed back with `Input::Persisted`.
    pub mark: Mark,
}

/// Stores turns durably.
pub trait Storage {
    /// The error of a failed write.
    type Error;

    /// Writes one turn, and flushes it if `write.must_sync` is set. After an error the node must stop, because it is
    /// unknown which part reached the disk.
    fn save(&mut self, write: &Write) -> Result<(), Self::Error>;
}

impl Ready {
    /// The turn's mark; equal to that of the previous turn if there is nothing to write.
    pub fn mark(&self) -> Mark {
        self.mark
    }

    /// The data that this turn must make durable.
    pub fn write(&self) -> &Write {
        &self.write
    }

    /// Whether the turn has no output at all.
    pub fn is_empty(&self) -> bool {
        let Ready { messages, committed, reads, soft_state, write, after_save, mark: _ } = self;
        messages.is_empty()
            && committed.is_empty()
            && reads.is_empty()
            && soft_state.is_none()
            && write.is_empty()
            && after_save.is_empty()
    }

    /// Makes the turn durable and releases its messages.
    ///
    /// # Errors
    /// The storage's error. Then no message may be sent, and the node must stop.
    pub fn save<S: Storage>(self, storage: &mut S) -> Result<Saved, S::Error> {
        if !self.write.is_empty() {
            storage.save(&self.write)?;
        }
        Ok(Saved { messages: self.after_save, mark: self.mark })
    }
}
