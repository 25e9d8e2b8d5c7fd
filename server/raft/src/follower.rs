//! How a follower handles the messages of a leader.

use crate::input::StepError;
use crate::message::Body;
use crate::node::Node;
use crate::types::{Entry, LogIndex, NodeId, SnapshotMeta, Term};

/// The fields of [`Body::Append`].
pub(crate) struct Append {
    pub(crate) from: NodeId,
    pub(crate) prev_index: LogIndex,
    pub(crate) prev_term: Term,
    pub(crate) entries: Vec<Entry>,
    pub(crate) commit: LogIndex,
}

impl Node {
    /// Handles an append. Raft paper, section 5.3 and figure 2.
    pub(crate) fn on_append(&mut self, mut request: Append) {
        self.skip_committed(&mut request);
        let Append { from, prev_index, prev_term, entries, commit } = request;
        if !self.agrees_at(prev_index, prev_term) {
            return self.reject(from, prev_index, prev_term);
        }
        // Not this node's last index: the entries after it may come from another leader.
        let matched = LogIndex(prev_index.0 + entries.len() as u64);
        planted!(self, AckWithoutAppend if plant::drop_append(self, from, matched, &entries) => return);
        self.append_new(entries);
        let committed = commit.min(matched).max(self.commit);
        planted!(self, CommitNotClamped => let committed = commit.min(self.log.last_index()).max(self.commit));
        self.commit_to(committed);
        planted!(self, AckWholeLog => let matched = self.log.last_index());
        self.send_after_save(from, Body::Appended { matched });
    }

    fn agrees_at(&self, index: LogIndex, term: Term) -> bool {
        planted!(self, PrevTermUnchecked => return index <= self.log.last_index());
        self.log.term_at(index) == Some(term)
    }

    /// Committed entries agree with those of every leader (Raft paper, section 5.4.3), so the part of a late or
    /// repeated request up to the commit index can be skipped. The terms of those entries may no longer be in memory.
    fn skip_committed(&self, request: &mut Append) {
        if request.prev_index >= self.commit {
            return;
        }
        let known = request.entries.len().min((self.commit.0 - request.prev_index.0) as usize);
        rare!(LateAppend if known > 0);
        if let Some(entry) = request.entries[..known].last()
            && let Some(term) = self.log.term_at(entry.index)
        {
            let (index, theirs) = (entry.index, entry.term);
            assert!(
                theirs == term,
                "entry {index} of term {term} is committed, but the leader has term {theirs}"
            );
        }
        request.entries.drain(..known);
        request.prev_index = self.commit;
        request.prev_term = self.log.term_at(self.commit).expect("the log holds its commit index");
    }

    /// Appends the entries that are not in the log yet. The log is truncated only if an entry contradicts the leader's:
    /// a late request may be shorter than one that was handled before.
    fn append_new(&mut self, entries: Vec<Entry>) {
        planted!(self, TruncatesAlways => plant::truncate_overlap(self, &entries));
        let known = entries.iter().take_while(|entry| self.log.term_at(entry.index) == Some(entry.term));
        let known = known.count();
        if let Some(first) = entries.get(known)
            && first.index <= self.log.last_index()
        {
            planted!(self, ConflictKept => return);
            rare!(LogTruncated);
            self.truncate(first.index);
        }
        for entry in entries.into_iter().skip(known) {
            self.append(entry);
        }
    }

    /// Rejects an append. The hint lets the leader skip a whole term at once: no entry of this log with a newer term
    /// than `prev_term` can be in the leader's log at or before `prev_index`. Raft paper, section 5.3.
    fn reject(&mut self, from: NodeId, prev_index: LogIndex, prev_term: Term) {
        let hint_index = self.log.last_at_most(prev_index.min(self.log.last_index()), prev_term);
        planted!(self, AckWholeLog => let hint_index = self.commit.min(hint_index));
        let hint_term = self.log.term_at(hint_index).unwrap_or(Term::ZERO);
        self.send(from, Body::AppendRejected { prev_index, hint_index, hint_term });
    }

    /// The leader sends no commit index beyond what this node has acknowledged to it.
    pub(crate) fn on_heartbeat(
        &mut self,
        from: NodeId,
        commit: LogIndex,
        round: u64,
    ) -> Result<(), StepError> {
        self.send(from, Body::HeartbeatReply { round });
        let last = self.log.last_index();
        if commit > last {
            return Err(StepError::LogLost { commit, last });
        }
        self.commit_to(commit.max(self.commit));
        Ok(())
    }

    /// Raft paper, figure 13, but without chunks: the image was delivered before this message.
    pub(crate) fn on_install(&mut self, from: NodeId, meta: SnapshotMeta) {
        let index = meta.index;
        if index <= self.commit {
            rare!(ImageOutdated);
            self.send_after_save(from, Body::Appended { matched: self.commit });
            return;
        }
        if self.log.term_at(index) == Some(meta.term) {
            rare!(ImageMatchesLog);
            self.commit_to(index);
        } else {
            rare!(ImageInstalled);
            rare!(ImageWhileJoint if meta.membership.is_joint());
            self.install(meta);
        }
        planted!(self, ImageAckBeforeDurable => return self.send(from, Body::Appended { matched: index }));
        self.send_after_save(from, Body::Appended { matched: index });
    }
}

/// The longer parts of planted bugs.
#[cfg(feature = "plant")]
mod plant {
    use super::*;

    /// Acknowledges about every eighth entry without appending it. Returns whether it did so.
    pub(super) fn drop_append(node: &mut Node, from: NodeId, matched: LogIndex, entries: &[Entry]) -> bool {
        let drops =
            !entries.is_empty() && matched.0 >= node.planted.dropped.0 + 8 && matched > node.log.last_index();
        if drops {
            node.planted.dropped = matched;
            node.send_after_save(from, Body::Appended { matched });
        }
        drops
    }

    pub(super) fn truncate_overlap(node: &mut Node, entries: &[Entry]) {
        if let Some(first) = entries.first()
            && first.index <= node.log.last_index()
        {
            node.truncate(first.index);
        }
    }
}
