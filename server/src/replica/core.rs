//! The Raft node, and the requests that wait for it.

use super::log_window::LogWindow;
use super::peer::{Outgoing, PeerMessage, Refusal, Tag};
use super::reads::{Decided, Reads, Resolved};
use super::traced::{Recorder, Traced};
use crate::error::ApiError;
use bytes::Bytes;
use raft::message::Message;
use raft::ready::{Mark, Ready};
use raft::types::{LogIndex, NodeId, ReadId, Term};
use raft::{MembershipChange, Raft, StepError, rare};
use std::collections::VecDeque;

/// Maximum number of concurrent read confirmation rounds. With one, all reads that arrive during a round share the next
/// one. With two, rounds were half as large, and a read cost more than twice the CPU time, mostly for thread switches.
const ROUNDS_MAX: usize = 1;
/// Maximum number of committed but unapplied entries; above it, requests are refused. As in etcd.
const UNAPPLIED_MAX: u64 = 5000;

/// The parameters of a replica, in addition to Raft's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Settings {
    /// Random for each start. Distinguishes the requests of this process from earlier ones.
    pub epoch: u64,
    /// Ticks after which a request is refused if there is no leader.
    pub leader_wait_ticks: u64,
    /// Ticks after which a round of reads is abandoned if the leader does not answer.
    pub read_retry_ticks: u64,
    /// Maximum number of requests that wait for a leader.
    pub parked_max: usize,
    /// Ticks for which a proposal is remembered: as long as a caller may wait for it.
    pub remember_ticks: u64,
}

/// The input of one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// One tick of time has passed.
    Tick,
    /// Replicate an encoded `internal::Command`, which must have this replica's origin and epoch, and this number.
    Propose {
        /// The caller's number; must not be reused.
        number: u64,
        command: Bytes,
    },
    /// Request a linearizable read.
    Read {
        /// The caller's number; must not be reused.
        number: u64,
    },
    /// A message arrived.
    Receive {
        /// The sender.
        from: NodeId,
        message: PeerMessage,
    },
    /// A message of [`Turn::outgoing`] was certainly not sent.
    Undelivered(Outgoing),
    /// Everything up to this turn is durable.
    Persisted(Mark),
    /// Everything up to this entry is applied.
    Applied(LogIndex),
    /// A state image is durable: see `raft::Input::SnapshotTaken`.
    SnapshotTaken {
        /// Last entry in the image.
        index: LogIndex,
        /// Entries to keep before it.
        keep: u64,
    },
    /// The outcome of sending an image to a peer.
    SnapshotReport {
        /// The peer.
        to: NodeId,
        /// Whether it has stored the image.
        ok: bool,
    },
    /// Messages to this peer were lost.
    Unreachable(NodeId),
    /// Transfer leadership to this member.
    Transfer(NodeId),
    /// Start an election now.
    Campaign,
    /// Change the membership, if this member leads.
    Change(MembershipChange),
}

impl Input {
    /// Whether it is a proposal of this member or of a peer.
    pub(crate) fn is_proposal(&self) -> bool {
        matches!(self, Input::Propose { .. } | Input::Receive { message: PeerMessage::Propose { .. }, .. })
    }
}

/// The output of a turn.
#[derive(Debug)]
#[must_use]
pub struct Turn {
    /// Raft's output: to be sent, saved, sent and applied, in this order.
    pub ready: Ready,
    /// Requests and answers for peers; may be sent at once.
    pub outgoing: Vec<Outgoing>,
    /// Requests that certainly had no effect, and the reasons.
    pub refused: Vec<(u64, ApiError)>,
    /// Reads that may be served once their index is applied.
    pub reads: Vec<Decided>,
    /// Proposals that will never be committed, except for those that are answered by `ready.committed` or by an entry
    /// committed before.
    pub lost: Vec<u64>,
}

/// A proposal that was appended on this member or forwarded to the leader. Once an entry with a later term than `term`
/// is committed, the proposal is either in the log before that entry or will never be: terms never decrease along a
/// log, and a leader of another term refuses the proposal.
#[derive(Debug)]
struct PendingProposal {
    number: u64,
    term: Term,
    /// Tick at which the proposal was appended or forwarded.
    at: u64,
}

#[derive(Debug)]
struct Parked {
    number: u64,
    command: Bytes,
    /// Tick at which the request arrived.
    since: u64,
}

/// The logic of a member, without I/O, clock and threads.
#[derive(Debug)]
pub(crate) struct Replica {
    raft: Traced,
    settings: Settings,
    now: u64,
    applied: LogIndex,
    leader: Option<NodeId>,
    /// Proposals that wait for a leader. None of them has been appended or forwarded yet.
    parked: VecDeque<Parked>,
    /// Previously parked proposals in `outgoing`, with their ticks of arrival.
    unparking: Vec<(u64, u64)>,
    /// The same for the last turn.
    unparked: Vec<(u64, u64)>,
    /// Proposals with an unknown outcome, ordered by term. Answered ones may remain for a while.
    pending_proposals: VecDeque<PendingProposal>,
    reads: Reads,
    /// The commit index at the last turn. If it has changed, Raft may accept reads that it refused before.
    committed: LogIndex,
    outgoing: Vec<Outgoing>,
    refused: Vec<(u64, ApiError)>,
    decided: Vec<Decided>,
    /// Whether the last turn ended a round of reads while others were waiting for the next one.
    next_round: bool,
    log_window: Option<LogWindow>,
}

impl Replica {
    /// Creates a replica from a Raft node and a state machine that has applied everything up to `applied`.
    pub(crate) fn new(raft: Raft, settings: Settings, applied: LogIndex) -> Replica {
        Replica {
            leader: raft.leader(),
            committed: raft.commit(),
            raft: Traced::new(raft),
            settings,
            now: 0,
            applied,
            parked: VecDeque::new(),
            unparking: Vec::new(),
            unparked: Vec::new(),
            pending_proposals: VecDeque::new(),
            reads: Reads::default(),
            outgoing: Vec::new(),
            refused: Vec::new(),
            decided: Vec::new(),
            next_round: false,
            log_window: None,
        }
    }

    /// Records all further inputs and outputs of Raft.
    pub(crate) fn record(&mut self, recorder: Box<dyn Recorder>) {
        self.raft.record(recorder);
    }

    /// Releases applied entries without waiting for an image on disk. The host must then answer `InstallSnapshot` with
    /// an image of its current state.
    pub(crate) fn set_log_window(&mut self, window: LogWindow) {
        self.log_window = Some(window);
    }

    /// The Raft node, for inspection.
    pub(crate) fn raft(&self) -> &Raft {
        &self.raft
    }

    /// Handles one input. The next [`turn`](Self::turn) reports refused requests. Other inputs return Raft's error.
    ///
    /// # Errors
    /// Raft's error.
    ///
    /// # Panics
    /// If an invariant of Raft is broken; then the node must stop.
    pub(crate) fn step(&mut self, input: Input) -> Result<(), StepError> {
        match input {
            Input::Tick => self.tick(),
            Input::Propose { number, command } => {
                self.propose(number, command, self.now);
                Ok(())
            }
            Input::Read { number } => {
                planted!(LocalRead => { self.read_locally(number); return Ok(()) });
                self.reads.add_read(number, self.now);
                Ok(())
            }
            Input::Receive { from, message } => self.receive(from, message),
            Input::Undelivered(outgoing) => {
                self.undelivered(outgoing);
                Ok(())
            }
            Input::Persisted(mark) => self.raft.step(raft::Input::Persisted(mark)),
            Input::Applied(index) => {
                self.applied = index;
                Ok(())
            }
            Input::SnapshotTaken { index, keep } => {
                self.raft.step(raft::Input::SnapshotTaken { index, keep })
            }
            Input::SnapshotReport { to, ok } => self.raft.step(raft::Input::SnapshotReport { to, ok }),
            Input::Unreachable(peer) => {
                if self.leader == Some(peer) {
                    self.reads.abandon(None, self.now);
                }
                self.raft.step(raft::Input::Unreachable(peer))
            }
            Input::Transfer(to) => self.raft.step(raft::Input::Transfer(to)),
            Input::Campaign => self.raft.step(raft::Input::Campaign),
            Input::Change(change) => {
                self.raft.step(raft::Input::ProposeMembership { change, context: Bytes::new() })
            }
        }
    }

    /// Whether a round of reads is in progress; new reads wait for its end.
    pub(crate) fn has_reads_under_way(&self) -> bool {
        self.reads.rounds() >= ROUNDS_MAX
    }

    /// Whether [`turn`](Self::turn) would return any output.
    pub(crate) fn has_turn(&self) -> bool {
        self.raft.has_ready()
            || !self.outgoing.is_empty()
            || !self.refused.is_empty()
            || !self.decided.is_empty()
            || self.next_round
    }

    /// Returns the output of all steps since the last call.
    pub(crate) fn turn(&mut self) -> Turn {
        self.update_leader();
        self.begin_reads();
        assert!(self.reads.rounds() <= ROUNDS_MAX, "{} rounds of reads are in flight", self.reads.rounds());
        self.unparked = std::mem::take(&mut self.unparking);
        let mut ready = self.raft.ready();
        let decided = std::mem::take(&mut ready.reads);
        let any_decided = !decided.is_empty();
        for state in decided {
            self.resolve(state.id, state.index);
        }
        self.next_round = any_decided && (self.reads.is_waiting() || self.reads.has_peer_requests());
        let lost = self.lost(&ready);
        Turn {
            ready,
            lost,
            outgoing: std::mem::take(&mut self.outgoing),
            refused: std::mem::take(&mut self.refused),
            reads: std::mem::take(&mut self.decided),
        }
    }

    fn tick(&mut self) -> Result<(), StepError> {
        self.now += 1;
        let result = self.raft.step(raft::Input::Tick);
        let oldest_allowed = self.now.saturating_sub(self.settings.leader_wait_ticks);
        let refused = &mut self.refused;
        self.parked.retain(|parked| {
            let keep = parked.since >= oldest_allowed;
            if !keep {
                rare!(ProposalWithoutLeader);
                refused.push((parked.number, ApiError::NoLeader));
            }
            keep
        });
        let oldest_remembered = self.now.saturating_sub(self.settings.remember_ticks);
        while self.pending_proposals.front().is_some_and(|proposal| proposal.at < oldest_remembered) {
            self.pending_proposals.pop_front();
        }
        if self.leader.is_none() {
            let expired = self.reads.expire(oldest_allowed);
            self.refused.extend(expired.into_iter().map(|number| (number, ApiError::NoLeader)));
        }
        self.reads.abandon(Some(self.now.saturating_sub(self.settings.read_retry_ticks)), self.now);
        self.unpark();
        result?;
        match self.log_window.as_mut().and_then(|window| window.tick(&self.raft, self.applied)) {
            Some(index) => self.raft.step(raft::Input::SnapshotTaken { index, keep: 0 }),
            None => Ok(()),
        }
    }

    /// Appends, forwards, parks or refuses a request that arrived at tick `since`.
    fn propose(&mut self, number: u64, command: Bytes, since: u64) {
        if self.is_busy() {
            self.refused.push((number, ApiError::TooManyRequests));
            return;
        }
        let term = self.raft.term();
        let Err(error) = self.raft.step(raft::Input::Propose(command.clone())) else {
            self.remember(number, term);
            return;
        };
        match ProposeRefusal::of(&error) {
            ProposeRefusal::Leader(to) => {
                if since < self.now {
                    self.unparking.push((number, since));
                }
                self.remember(number, term);
                let tag = Tag { epoch: self.settings.epoch, number };
                let outgoing = Outgoing { to, message: PeerMessage::Propose { tag, term, command } };
                planted!(ProposalSentTwice if number.is_multiple_of(5) => self.outgoing.push(outgoing.clone()));
                self.outgoing.push(outgoing);
            }
            ProposeRefusal::NoLeader => self.park(number, command, since),
            ProposeRefusal::Busy => self.refused.push((number, ApiError::TooManyRequests)),
        }
    }

    fn remember(&mut self, number: u64, term: Term) {
        let before = self.pending_proposals.back().map(|proposal| proposal.term);
        assert!(before <= Some(term), "a proposal of term {term} follows one of term {before:?}");
        self.pending_proposals.push_back(PendingProposal { number, term, at: self.now });
    }

    fn park(&mut self, number: u64, command: Bytes, since: u64) {
        if self.parked.len() >= self.settings.parked_max {
            self.refused.push((number, ApiError::TooManyRequests));
        } else {
            self.parked.push_back(Parked { number, command, since });
        }
    }

    /// Retries the parked requests.
    fn unpark(&mut self) {
        if self.parked.is_empty() || self.raft.leader().is_none() {
            return;
        }
        for Parked { number, command, since } in std::mem::take(&mut self.parked) {
            planted!(RefusedAndProposed => self.refused.push((number, ApiError::NoLeader)));
            planted!(ParkedRefused => { self.refused.push((number, ApiError::NoLeader)); continue });
            self.propose(number, command, since);
        }
    }

    fn is_busy(&self) -> bool {
        self.raft.commit().0.saturating_sub(self.applied.0) > UNAPPLIED_MAX
    }

    fn receive(&mut self, from: NodeId, message: PeerMessage) -> Result<(), StepError> {
        match message {
            PeerMessage::Raft(message) => return self.raft.step(raft::Input::Receive(message)),
            PeerMessage::Propose { tag, term, command } => self.propose_for(from, tag, term, command),
            PeerMessage::ProposeRefused { tag, refusal } => {
                if tag.epoch == self.settings.epoch {
                    let why = match refusal {
                        Refusal::NotLeader => ApiError::NoLeader,
                        Refusal::Busy => ApiError::TooManyRequests,
                    };
                    self.refused.push((tag.number, why));
                }
            }
            PeerMessage::ReadIndex { tag } => {
                planted!(FollowerReadUnconfirmed => { self.confirm_alone(from, tag); return Ok(()) });
                self.reads.add_peer_request(from, tag);
            }
            PeerMessage::ReadIndexed { tag, index } => {
                let mine = tag.epoch == self.settings.epoch;
                rare!(ReadIndexOfEarlierStart if !mine);
                planted!(ReadOfEarlierLife => let mine = true);
                if mine {
                    self.resolve(ReadId(tag.number), index);
                }
            }
            PeerMessage::LeaseQuery { .. } | PeerMessage::LeaseAnswer { .. } => {}
        }
        Ok(())
    }

    fn propose_for(&mut self, from: NodeId, tag: Tag, term: Term, command: Bytes) {
        let outdated = self.raft.term() != term;
        rare!(ProposalOfOtherTerm if outdated);
        planted!(ForwardedTermIgnored => let outdated = false);
        let refusal = if self.is_busy() {
            Refusal::Busy
        } else if outdated {
            Refusal::NotLeader
        } else {
            let Err(error) = self.raft.step(raft::Input::Propose(command)) else { return };
            match ProposeRefusal::of(&error) {
                ProposeRefusal::Busy => Refusal::Busy,
                ProposeRefusal::Leader(_) | ProposeRefusal::NoLeader => Refusal::NotLeader,
            }
        };
        self.outgoing.push(Outgoing { to: from, message: PeerMessage::ProposeRefused { tag, refusal } });
    }

    fn undelivered(&mut self, outgoing: Outgoing) {
        match outgoing.message {
            // It was certainly not sent, so it can be retried at the next tick.
            PeerMessage::Propose { tag, command, .. } => {
                rare!(ProposalUndelivered);
                let at = self.pending_proposals.iter().rposition(|proposal| proposal.number == tag.number);
                planted!(UndeliveredStaysPending => let at = None);
                if let Some(at) = at {
                    self.pending_proposals.remove(at);
                }
                let parked = self.unparked.iter().find(|(number, _)| *number == tag.number);
                let since = parked.map_or(self.now, |(_, since)| *since);
                self.park(tag.number, command, since);
            }
            PeerMessage::ReadIndex { tag } => self.resolve(ReadId(tag.number), None),
            PeerMessage::Raft(Message { to, .. }) => {
                // This only affects the next messages to the peer.
                let _ = self.raft.step(raft::Input::Unreachable(to));
            }
            // The waiting member has its own timeout.
            PeerMessage::ProposeRefused { .. }
            | PeerMessage::ReadIndexed { .. }
            | PeerMessage::LeaseQuery { .. }
            | PeerMessage::LeaseAnswer { .. } => {}
        }
    }

    /// Proposals that are lost according to the newly committed entries.
    fn lost(&mut self, ready: &Ready) -> Vec<u64> {
        if let Some(meta) = &ready.write().install {
            // The image may include these proposals, so their outcome is unknown.
            while self.pending_proposals.front().is_some_and(|proposal| proposal.term <= meta.term) {
                rare!(ProposalBehindImage);
                self.pending_proposals.pop_front();
            }
        }
        let Some(newest) = ready.committed.last().map(|entry| entry.term) else { return Vec::new() };
        planted!(LostTooEarly => let newest = newest.next());
        let count = self.pending_proposals.iter().take_while(|proposal| proposal.term < newest).count();
        rare!(ProposalLost if count > 0);
        self.pending_proposals.drain(..count).map(|proposal| proposal.number).collect()
    }

    fn update_leader(&mut self) {
        let leader = self.raft.leader();
        if leader != self.leader {
            self.leader = leader;
            self.reads.abandon(None, self.now);
            self.unpark();
        }
    }

    /// Begins a round for the waiting reads of this member and its peers, and retries rounds that Raft refused because
    /// they came too early.
    fn begin_reads(&mut self) {
        if self.committed != self.raft.commit() || self.raft.role() != raft::Role::Leader {
            self.committed = self.raft.commit();
            for id in self.reads.take_deferred() {
                self.ask_raft(id);
            }
        }
        if self.raft.role() != raft::Role::Leader {
            for (to, tag) in self.reads.take_peer_requests() {
                self.outgoing.push(Outgoing { to, message: PeerMessage::ReadIndexed { tag, index: None } });
            }
        }
        let waits = self.reads.is_waiting() || self.reads.has_peer_requests();
        if !waits || self.reads.rounds() >= ROUNDS_MAX {
            return;
        }
        match self.leader {
            None => {}
            Some(leader) if leader == self.raft.id() => {
                let id = self.reads.begin(self.now, None);
                self.ask_raft(id);
            }
            Some(leader) => {
                let id = self.reads.begin(self.now, Some(leader));
                let tag = Tag { epoch: self.settings.epoch, number: id.0 };
                self.outgoing.push(Outgoing { to: leader, message: PeerMessage::ReadIndex { tag } });
            }
        }
    }

    fn ask_raft(&mut self, id: ReadId) {
        match self.raft.step(raft::Input::Read(id)) {
            Ok(()) => {}
            Err(StepError::ReadTooEarly) => self.reads.defer_round(id),
            Err(_) => self.resolve(id, None),
        }
    }

    fn resolve(&mut self, id: ReadId, index: Option<LogIndex>) {
        let Resolved { own, foreign } = self.reads.resolve(id, index, self.now);
        self.decided.extend(own);
        for (to, tag) in foreign {
            self.outgoing.push(Outgoing { to, message: PeerMessage::ReadIndexed { tag, index } });
        }
    }
}

/// Why Raft refused a proposal, as far as that determines the next step.
enum ProposeRefusal {
    /// Another member leads.
    Leader(NodeId),
    /// There is no leader, or leadership is being transferred.
    NoLeader,
    /// The leader is overloaded.
    Busy,
}

impl ProposeRefusal {
    fn of(error: &StepError) -> ProposeRefusal {
        match error {
            StepError::NotLeader { leader: Some(leader) } => ProposeRefusal::Leader(*leader),
            StepError::NotLeader { leader: None } | StepError::Transferring { .. } => {
                ProposeRefusal::NoLeader
            }
            StepError::TooManyUncommitted => ProposeRefusal::Busy,
            StepError::ReadTooEarly
            | StepError::ChangeTooEarly
            | StepError::ChangeInProgress
            | StepError::BadChange(_)
            | StepError::NotVoter(_)
            | StepError::SnapshotAhead { .. }
            | StepError::UnknownMark
            | StepError::Malformed { .. }
            | StepError::TwoLeaders { .. }
            | StepError::LogLost { .. } => unreachable!("no answer to a proposal: {error}"),
        }
    }
}

/// The longer parts of planted bugs.
#[cfg(feature = "plant")]
mod plant {
    use super::*;

    impl Replica {
        pub(super) fn read_locally(&mut self, number: u64) {
            self.decided.push(Decided { index: LogIndex::ZERO, numbers: vec![number] });
        }

        pub(super) fn confirm_alone(&mut self, to: NodeId, tag: Tag) {
            let message = PeerMessage::ReadIndexed { tag, index: Some(self.raft.commit()) };
            self.outgoing.push(Outgoing { to, message });
        }
    }
}
