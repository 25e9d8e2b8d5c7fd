//! The state that a node keeps in every role: term and vote, log, memberships, timers and pending output.

use crate::config::{Config, Durable, StartError};
use crate::input::StepError;
use crate::log::Log;
use crate::membership::Memberships;
use crate::message::{Body, Message};
use crate::ready::{Mark, ReadState, Ready, SoftState, Write};
use crate::rename::Rename;
use crate::rng::Rng;
use crate::types::{Entry, HardState, LogIndex, Membership, NodeId, Role, SnapshotMeta, Term};
use std::collections::VecDeque;

/// The part of a node's state that is independent of its role.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Node {
    pub(crate) config: Config,
    pub(crate) rng: Rng,
    pub(crate) term: Term,
    pub(crate) vote: Option<NodeId>,
    pub(crate) leader: Option<NodeId>,
    pub(crate) log: Log,
    pub(crate) commit: LogIndex,
    pub(crate) delivered: LogIndex,
    pub(crate) snapshot: SnapshotMeta,
    pub(crate) memberships: Memberships,
    /// Ticks since the timer was last reset.
    pub(crate) election_elapsed: u32,
    /// Ticks after which a follower campaigns.
    pub(crate) election_timeout: u32,
    pub(crate) outbox: Outbox,
    pub(crate) writes: WriteTracker,
    reported: SoftState,
    #[cfg(feature = "plant")]
    pub(crate) planted: crate::mutation::Planted,
}

/// The content of the next `Ready`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Outbox {
    /// Messages that promise nothing about this node's disk; sent at once.
    pub(crate) messages: Vec<Message>,
    /// Messages that promise durability; sent only after the turn is saved.
    pub(crate) after_save: Vec<Message>,
    pub(crate) reads: Vec<ReadState>,
    /// An image that replaces state and log.
    pub(crate) install: Option<SnapshotMeta>,
}

/// Tracks the data that was handed out for writing, and which part of it is known to be durable.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct WriteTracker {
    /// Last entry that was handed out for writing in its present form.
    written: LogIndex,
    /// Last entry that is durable in its present form.
    persisted: LogIndex,
    /// The last hard state handed out for writing.
    hard_state: HardState,
    /// The vote that is known to be durable, with its term.
    durable_vote: (Term, Option<NodeId>),
    /// The newest mark issued, and the newest one handed back.
    mark: Mark,
    persisted_mark: Mark,
    /// Turns that are not known to be durable, oldest first.
    unsaved: VecDeque<Unsaved>,
}

/// A turn that was handed out for writing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Unsaved {
    mark: Mark,
    /// Once the turn is durable, the log is durable up to here in its present form. A truncation lowers this value, so
    /// that a turn never counts for entries that were rewritten after it, even if a later entry has the same index and
    /// term as a truncated one.
    durable_up_to: LogIndex,
    vote: (Term, Option<NodeId>),
}

impl WriteTracker {
    fn new(hard_state: HardState, last: LogIndex) -> WriteTracker {
        WriteTracker {
            written: last,
            persisted: last,
            hard_state,
            durable_vote: (hard_state.term, hard_state.vote),
            mark: Mark::default(),
            persisted_mark: Mark::default(),
            unsaved: VecDeque::new(),
        }
    }

    /// Last entry that is durable in its present form.
    pub(crate) fn persisted(&self) -> LogIndex {
        self.persisted
    }

    pub(crate) fn written(&self) -> LogIndex {
        self.written
    }

    pub(crate) fn holds_vote(&self, term: Term, id: NodeId) -> bool {
        self.durable_vote == (term, Some(id))
    }

    fn truncated(&mut self, last: LogIndex) {
        self.written = self.written.min(last);
        self.persisted = self.persisted.min(last);
        for turn in &mut self.unsaved {
            turn.durable_up_to = turn.durable_up_to.min(last);
        }
    }

    /// Records that an image replaced the log: nothing of the new log is durable before the image is.
    fn replaced(&mut self, last: LogIndex) {
        self.truncated(LogIndex::ZERO);
        self.written = last;
    }

    /// Restarts the numbering of turns, unless a turn still waits to be saved.
    pub(crate) fn renumber(&mut self) {
        if self.unsaved.is_empty() {
            self.mark = Mark::default();
            self.persisted_mark = Mark::default();
        }
    }

    /// Returns whether this made any turn durable.
    fn persisted_up_to(&mut self, mark: Mark) -> Result<bool, StepError> {
        if mark > self.mark {
            return Err(StepError::UnknownMark);
        }
        self.persisted_mark = self.persisted_mark.max(mark);
        let before = self.unsaved.len();
        while self.unsaved.front().is_some_and(|turn| turn.mark <= mark) {
            if let Some(turn) = self.unsaved.pop_front() {
                self.persisted = self.persisted.max(turn.durable_up_to);
                self.durable_vote = turn.vote;
            }
        }
        Ok(self.unsaved.len() < before)
    }
}

impl Node {
    pub(crate) fn new(config: Config, durable: Durable) -> Result<Node, StartError> {
        config.validate().map_err(StartError::Config)?;
        let (hard_state, snapshot, log) = durable.recover().map_err(StartError::Durable)?;
        let mut memberships = Memberships::new(snapshot.index, snapshot.membership.clone());
        for entry in log.entries().filter(|entry| entry.index > snapshot.index) {
            memberships.appended(entry.index, &entry.payload);
        }
        let mut node = Node {
            rng: Rng::new(config.seed ^ config.id.0.rotate_left(32)),
            term: hard_state.term,
            vote: hard_state.vote,
            leader: None,
            commit: hard_state.commit,
            delivered: snapshot.index,
            writes: WriteTracker::new(hard_state, log.last_index()),
            log,
            snapshot,
            memberships,
            election_elapsed: 0,
            election_timeout: 0,
            outbox: Outbox::default(),
            reported: SoftState { role: Role::Follower, term: hard_state.term, leader: None },
            #[cfg(feature = "plant")]
            planted: crate::mutation::Planted::default(),
            config,
        };
        node.reset_election_timeout();
        Ok(node)
    }

    pub(crate) fn id(&self) -> NodeId {
        self.config.id
    }

    pub(crate) fn membership(&self) -> &Membership {
        self.memberships.current()
    }

    /// Whether an entry of the current term is committed, so that the commit index is up to date.
    pub(crate) fn has_committed_in_term(&self) -> bool {
        self.log.term_at(self.commit) == Some(self.term)
    }

    /// Whether this node may campaign: it is a voter of the current or of the committed membership. The latter lets a
    /// node complete its own removal if no other node holds the entry that removes it. Raft thesis, section 4.2.2.
    pub(crate) fn may_campaign(&self) -> bool {
        self.membership().is_voter(self.id()) || self.memberships.at(self.commit).is_voter(self.id())
    }

    /// Whether a leader was heard from within the election timeout, so that votes are refused.
    pub(crate) fn has_recent_leader(&self) -> bool {
        self.leader.is_some() && self.election_elapsed < self.config.election_ticks
    }

    /// Whether a log with this last entry is at least as up to date as this node's. Raft paper, section 5.4.1.
    pub(crate) fn is_up_to_date(&self, last_index: LogIndex, last_term: Term) -> bool {
        (last_term, last_index) >= (self.log.last_term(), self.log.last_index())
    }

    /// Random timeouts keep split votes from repeating. Raft paper, section 5.2.
    pub(crate) fn reset_election_timeout(&mut self) {
        let ticks = self.config.election_ticks;
        self.election_elapsed = 0;
        self.election_timeout = ticks + self.rng.below(ticks);
        planted!(self, TimeoutsNotRandom => self.election_timeout = ticks);
    }

    /// Moves to a newer term, in which this node has not voted.
    pub(crate) fn enter_term(&mut self, term: Term) {
        assert!(term > self.term, "term went from {} to {term}", self.term);
        (self.term, self.leader) = (term, None);
        planted!(self, VoteKept => return);
        self.vote = None;
    }

    pub(crate) fn append(&mut self, entry: Entry) {
        self.memberships.appended(entry.index, &entry.payload);
        self.log.append(entry);
    }

    /// Drops uncommitted entries beginning with `first`.
    pub(crate) fn truncate(&mut self, first: LogIndex) {
        assert!(first > self.commit, "truncation from {first} would undo the commit of {}", self.commit);
        self.log.truncate(first);
        self.writes.truncated(LogIndex(first.0 - 1));
        planted!(self, MembershipNotRolledBack => return);
        self.memberships.truncated(first);
    }

    /// Raises the commit index. Raft paper, section 5.3.
    pub(crate) fn commit_to(&mut self, index: LogIndex) {
        let last = self.log.last_index();
        assert!(index <= last, "commit of {index} is past the end of the log, {last}");
        assert!(index >= self.commit, "commit went back from {} to {index}", self.commit);
        self.commit = index;
    }

    /// Replaces the state and the log by an image.
    pub(crate) fn install(&mut self, meta: SnapshotMeta) {
        assert!(meta.index > self.commit, "image at {} is behind commit, {}", meta.index, self.commit);
        self.log = Log::after(&meta);
        self.memberships = Memberships::new(meta.index, meta.membership.clone());
        self.writes.replaced(meta.index);
        (self.commit, self.delivered) = (meta.index, meta.index);
        self.snapshot = meta.clone();
        self.outbox.install = Some(meta);
    }

    /// Records that this node's own state image is available, and drops the log before it.
    pub(crate) fn snapshot_taken(&mut self, index: LogIndex, keep: u64) -> Result<(), StepError> {
        let applied = self.delivered.min(self.commit);
        if index > applied {
            return Err(StepError::SnapshotAhead { index, applied });
        }
        if index <= self.snapshot.index {
            return Ok(());
        }
        let Some(term) = self.log.term_at(index) else {
            panic!("entry {index} was handed out, but is not in the log after {}", self.log.base_index());
        };
        let membership = self.memberships.at(index).clone();
        planted!(self, ImageForgetsMembership => let membership = self.snapshot.membership.clone());
        self.snapshot = SnapshotMeta { index, term, membership };
        self.memberships.forget_before(index);
        // The log on disk must have no gap, so entries that are not yet handed out for writing stay in memory.
        let last = LogIndex(index.0.saturating_sub(keep)).min(self.writes.written);
        self.log.drop_prefix(last);
        Ok(())
    }

    /// Returns whether this made any turn durable.
    pub(crate) fn persisted(&mut self, mark: Mark) -> Result<bool, StepError> {
        self.writes.persisted_up_to(mark)
    }

    /// Sends at once.
    pub(crate) fn send(&mut self, to: NodeId, body: Body) {
        self.send_in(self.term, to, body);
    }

    /// Sends at once, with another term than the current one.
    pub(crate) fn send_in(&mut self, term: Term, to: NodeId, body: Body) {
        self.outbox.messages.push(Message { from: self.id(), to, term, body });
    }

    /// Sends once everything up to now is durable.
    pub(crate) fn send_after_save(&mut self, to: NodeId, body: Body) {
        let message = Message { from: self.id(), to, term: self.term, body };
        planted!(self, AckBeforeDurable => return self.outbox.messages.push(message));
        self.outbox.after_save.push(message);
    }

    /// Last entry that may be applied.
    pub(crate) fn appliable(&self) -> LogIndex {
        planted!(self, AckBeforeCommit if self.leader == Some(self.id()) => return self.log.last_index());
        self.commit.max(self.delivered)
    }

    fn hard_state(&self) -> HardState {
        HardState { term: self.term, vote: self.vote, commit: self.commit }
    }

    fn soft_state(&self, role: Role) -> SoftState {
        SoftState { role, term: self.term, leader: self.leader }
    }

    pub(crate) fn has_output(&self, role: Role) -> bool {
        let Outbox { messages, after_save, reads, install } = &self.outbox;
        !messages.is_empty()
            || !after_save.is_empty()
            || !reads.is_empty()
            || install.is_some()
            || self.log.last_index() > self.writes.written
            || self.hard_state() != self.writes.hard_state
            || self.appliable() > self.delivered
            || self.soft_state(role) != self.reported
    }

    pub(crate) fn take_ready(&mut self, role: Role) -> Ready {
        let write = self.take_write();
        let appliable = self.appliable();
        let committed = self.take_committed(appliable);
        let soft_state = self.soft_state(role);
        let reported = std::mem::replace(&mut self.reported, soft_state);
        let Outbox { messages, after_save, reads, install: _ } = std::mem::take(&mut self.outbox);
        Ready {
            messages,
            committed,
            reads,
            soft_state: (soft_state != reported).then_some(soft_state),
            write,
            after_save,
            mark: self.writes.mark,
        }
    }

    fn take_committed(&mut self, last: LogIndex) -> Vec<Entry> {
        planted!(self, AckBeforeCommit if self.delivered > self.log.last_index() => return Vec::new());
        let committed = self.log.copy(self.delivered, last);
        self.delivered = last;
        committed
    }

    fn take_write(&mut self) -> Write {
        let last = self.log.last_index();
        let hard_state = self.hard_state();
        let install = self.outbox.install.take();
        let entries = self.log.copy(self.writes.written, last);
        let before = self.writes.hard_state;
        let voted = (hard_state.term, hard_state.vote) != (before.term, before.vote);
        let must_sync = install.is_some() || !entries.is_empty() || voted;
        if must_sync || hard_state != before {
            self.writes.mark = Mark(self.writes.mark.0 + 1);
            self.writes.unsaved.push_back(Unsaved {
                mark: self.writes.mark,
                durable_up_to: last,
                vote: (self.term, self.vote),
            });
        }
        self.writes.written = last;
        self.writes.hard_state = hard_state;
        let changed = hard_state != before;
        planted!(self, TermNotPersisted => let hard_state = HardState { term: self.log.last_term(), ..hard_state });
        planted!(self, VoteNotPersisted => let hard_state = HardState::default());
        planted!(self, EntriesNotPersisted if entries.len() > 1 => let entries = entries[..entries.len() - 1].to_vec());
        Write { install, entries, hard_state: changed.then_some(hard_state), must_sync }
    }
}

impl Rename for Node {
    fn rename(&mut self, name: &dyn Fn(NodeId) -> NodeId) {
        self.config.id.rename(name);
        self.vote.rename(name);
        self.leader.rename(name);
        self.log.entries_mut().for_each(|entry| entry.rename(name));
        self.snapshot.rename(name);
        self.memberships.rename(name);
        self.reported.leader.rename(name);
        let Outbox { messages, after_save, reads: _, install } = &mut self.outbox;
        messages.rename(name);
        after_save.rename(name);
        install.rename(name);
        let disk = &mut self.writes;
        disk.hard_state.rename(name);
        disk.durable_vote.1.rename(name);
        disk.unsaved.iter_mut().for_each(|turn| turn.vote.1.rename(name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn turn(disk: &mut WriteTracker, last: u64) -> Mark {
        disk.mark = Mark(disk.mark.0 + 1);
        let (mark, covers) = (disk.mark, LogIndex(last));
        disk.unsaved.push_back(Unsaved { mark, durable_up_to: covers, vote: (Term(1), None) });
        disk.written = covers;
        mark
    }

    /// Entry 8 of term 5 is written, replaced by one of term 6, then by the one of term 5 again. Only the third write
    /// makes it durable, since after the second the disk holds the entry of term 6.
    #[test]
    fn write_does_not_count_for_entries_replaced_later() {
        let mut disk = WriteTracker::new(HardState::default(), LogIndex(7));
        let of_term_5 = turn(&mut disk, 8);
        disk.truncated(LogIndex(7));
        let of_term_6 = turn(&mut disk, 8);
        disk.truncated(LogIndex(7));
        let of_term_5_again = turn(&mut disk, 8);
        for (mark, persisted) in [(of_term_5, 7), (of_term_6, 7), (of_term_5_again, 8)] {
            assert_eq!(disk.persisted_up_to(mark), Ok(true));
            assert_eq!(disk.persisted_up_to(mark), Ok(false), "once");
            assert_eq!(disk.persisted(), LogIndex(persisted), "after {mark:?}");
        }
    }

    #[test]
    fn replaced_log_is_not_durable_before_its_image() {
        let mut disk = WriteTracker::new(HardState::default(), LogIndex(7));
        let before = turn(&mut disk, 9);
        disk.replaced(LogIndex(20));
        let install = turn(&mut disk, 20);
        assert_eq!(disk.persisted_up_to(before), Ok(true));
        assert_eq!(disk.persisted(), LogIndex::ZERO);
        assert_eq!(disk.persisted_up_to(install), Ok(true));
        assert_eq!(disk.persisted(), LogIndex(20));
        assert_eq!(disk.persisted_up_to(Mark(9)), Err(StepError::UnknownMark));
    }
}
