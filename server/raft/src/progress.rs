//! A leader's record of one follower.

use crate::types::LogIndex;
use std::collections::VecDeque;

/// A leader's record of one follower. Raft paper, figure 2, with the states of etcd's raft.
///
/// Invariant: `next > matched`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Progress {
    /// The follower's log is known to match, durably, up to here.
    pub matched: LogIndex,
    /// The next entry to send.
    pub next: LogIndex,
    /// How entries are sent.
    pub state: ProgressState,
    /// Whether the follower responded since the last quorum check.
    pub active: bool,
    /// The newest read confirmation round that the follower answered.
    pub round: u64,
    /// The commit index last sent to the follower.
    pub(crate) commit_sent: LogIndex,
    /// Set by every regular heartbeat and cleared by the first reply. This limits repeated appends, since heartbeats
    /// for reads may be far more frequent.
    pub(crate) may_resend: bool,
    /// `matched` at the last regular heartbeat. If it is unchanged when the reply arrives, an append may have been
    /// lost.
    pub(crate) matched_at_heartbeat: LogIndex,
    /// Send an append even if the window is full and there are no new entries, to find out which were lost.
    pub(crate) resend: bool,
    /// The number by which the window is below [`Config::max_inflight`](crate::Config::max_inflight) after a rejection;
    /// see [`Progress::rejected`].
    pub(crate) window_reduction: usize,
}

/// How entries are sent to a follower.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ProgressState {
    /// The point up to which the logs match is unknown: one append at a time.
    Probe {
        /// Whether an append was sent and not answered yet.
        sent: bool,
    },
    /// The logs match up to `next - 1`, unless a message was lost: appends are pipelined.
    Replicate {
        /// Last index of each unacknowledged append.
        inflight: VecDeque<LogIndex>,
    },
    /// An image is being delivered; nothing else is sent until its outcome is reported.
    Snapshot {
        /// Last entry of the image.
        index: LogIndex,
    },
}

impl Progress {
    /// A new follower, of which nothing is known; `next` is a guess.
    pub(crate) fn new(next: LogIndex) -> Progress {
        Progress {
            matched: LogIndex::ZERO,
            next,
            state: ProgressState::Probe { sent: false },
            active: false,
            round: 0,
            commit_sent: LogIndex::ZERO,
            may_resend: false,
            matched_at_heartbeat: LogIndex::ZERO,
            resend: false,
            window_reduction: 0,
        }
    }

    /// Probes for a match at `next - 1`, but never below the index that is known to match.
    pub(crate) fn probe(&mut self, next: LogIndex, sent: bool) {
        self.next = next.max(self.matched.next());
        self.state = ProgressState::Probe { sent };
        self.resend = false;
    }

    /// The follower rejected an append: probes for a match at `next - 1`.
    ///
    /// Other in-flight appends may be rejected too, and each rejection leads back here. If a whole window followed each
    /// time, a network that reorders messages would multiply the traffic. So the window restarts with a single append
    /// and grows by one with each acknowledgement, as in TCP's slow start.
    pub(crate) fn rejected(&mut self, next: LogIndex, max_inflight: usize) {
        if let ProgressState::Replicate { .. } = self.state {
            self.window_reduction = max_inflight - 1;
        }
        self.probe(next, false);
    }

    /// The follower acknowledged `matched`. Returns whether this is more than before.
    pub(crate) fn acknowledged(&mut self, matched: LogIndex) -> bool {
        let news = matched > self.matched;
        if news {
            self.matched = matched;
            self.next = self.next.max(matched.next());
        }
        match &mut self.state {
            ProgressState::Probe { .. } if matched >= self.matched => self.replicate(),
            ProgressState::Snapshot { index } if matched >= *index => self.replicate(),
            ProgressState::Probe { .. } | ProgressState::Snapshot { .. } => {}
            ProgressState::Replicate { inflight } => {
                while inflight.front().is_some_and(|&last| last <= matched) {
                    inflight.pop_front();
                    self.window_reduction = self.window_reduction.saturating_sub(1);
                }
            }
        }
        news
    }

    fn replicate(&mut self) {
        self.next = self.matched.next();
        self.state = ProgressState::Replicate { inflight: VecDeque::new() };
        self.resend = false;
    }

    /// Whether the window allows another append with entries before a reply arrives.
    pub(crate) fn has_room(&self, max_inflight: usize) -> bool {
        match &self.state {
            ProgressState::Replicate { inflight } => inflight.len() + self.window_reduction < max_inflight,
            ProgressState::Probe { .. } | ProgressState::Snapshot { .. } => false,
        }
    }

    pub(crate) fn note_heartbeat(&mut self) {
        self.may_resend = true;
        self.matched_at_heartbeat = self.matched;
    }
}
