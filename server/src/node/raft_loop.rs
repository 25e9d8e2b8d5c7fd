//! The thread that runs the replica.

use super::apply_loop::{ApplyWorker, Work};
use super::group_commit::{GroupCommit, Tail};
use super::images::LiveImage;
use super::members::Members;
use super::outside::{Step, Transport};
use super::queue::{Patience, Queue};
use super::shared::{Event, Shared};
use crate::clock::{Due, Ticker};
use crate::disk::{Files, SaveError, Wal};
use crate::error::ApiError;
use crate::replica::{Decided, Host, Input, Outgoing, PeerMessage, Replica, Unsaved};
use crate::runtime::{self, Thread};
use crate::state_machine::Image;
use parking_lot::Mutex;
use raft::input::StepError;
use raft::message::{Body, Message};
use raft::ready::{Ready, Saved};
use raft::types::{Entry, LogIndex, NodeId, Role, SnapshotMeta};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

pub(super) struct RaftLoop<F: Files> {
    pub(super) shared: Arc<Shared>,
    pub(super) replica: Replica,
    pub(super) wal: Wal<F>,
    pub(super) network: Box<dyn Transport>,
    pub(super) apply: Arc<Queue<Work>>,
    pub(super) worker: Arc<Mutex<ApplyWorker<F>>>,
    pub(super) ticker: Ticker,
    pub(super) members: Members,
    pub(super) group: GroupCommit,
    /// The events that wait until this member may take part; `None` once it does.
    pub(super) deferred: Option<Vec<Event>>,
}

/// The Raft thread's next action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// Take turns, at least one: reads may wait even if Raft has no output.
    Turn,
    Wait,
    Stop,
}

impl<F: Files> RaftLoop<F> {
    /// Runs until the node stops.
    ///
    /// # Errors
    /// An error of the disk; then the node must stop.
    pub(super) fn run(mut self) -> Result<(), SaveError> {
        let mut events = Vec::new();
        loop {
            let tick = self.deferred.is_none().then(|| self.ticker.next());
            let deadline = tick.into_iter().chain(self.group.deadline()).min();
            self.shared.events.take(&mut events, deadline, self.patience());
            let mut next = self.handle(&mut events, Instant::now)?;
            while next == Next::Turn {
                let unsaved = self.begin_turn();
                next = self.finish_turn(unsaved)?;
            }
            if next == Next::Stop {
                return Ok(());
            }
        }
    }

    /// A round of reads in progress is certain to end soon, by its result or by a tick that abandons it. Reads that
    /// arrive meanwhile must wait for that anyway, so they need not wake this thread. The first proposal of a group
    /// must, since it sets the group's deadline.
    pub(super) fn patience(&self) -> Patience {
        let group = if self.group.deadline().is_some() { self.group.missing() } else { 1 };
        Patience { expects_urgent: self.replica.has_reads_under_way(), group }
    }

    /// Handles the events, and the ticks that are due by `clock`.
    pub(super) fn handle(
        &mut self,
        events: &mut Vec<Event>,
        clock: impl Fn() -> Instant,
    ) -> Result<Next, SaveError> {
        for event in events.drain(..) {
            // A new member stays passive until enough other members have recorded its data directory. Before that, its
            // messages could contradict promises that it has forgotten.
            match (event, &mut self.deferred) {
                (Event::Stop { graceful: true }, None) => return self.wal.flush().map(|()| Next::Stop),
                (Event::Stop { .. }, _) => return Ok(Next::Stop),
                (Event::Announced(peer, urls), _) => {
                    self.members.add_announced(peer, &urls, self.replica.raft(), self.network.as_mut());
                }
                (Event::TakesPart, _) => self.take_part(clock()),
                // Peers repeat important messages.
                (Event::Input(Input::Receive { .. }), Some(_)) => {}
                (event, Some(deferred)) => deferred.push(event),
                (Event::Input(input), None) if input.is_proposal() => self.group.add(input),
                (Event::Input(input), None) => self.step(input),
                (Event::Send(outgoing), None) => self.send_outgoing(vec![outgoing]),
                (Event::Roster(roster), None) => {
                    self.members.set_roster(roster, self.replica.raft(), self.network.as_mut());
                }
                (Event::ImageWritten { index, oldest }, None) => self.on_image_written(index, oldest),
                (Event::Pinned { message, meta, image }, None) => self.send_image(*message, *meta, *image),
            }
        }
        if self.deferred.is_some() {
            return Ok(Next::Wait);
        }
        self.process_ticks(clock());
        self.step(Input::Applied(self.shared.status.applied()));
        Ok(Next::Turn)
    }

    fn take_part(&mut self, now: Instant) {
        if let Some(deferred) = self.deferred.take() {
            deferred.into_iter().for_each(|event| self.shared.events.push(event));
            self.ticker.restart(now);
            self.apply_head_start();
        }
    }

    /// Shortens the wait after a start: a member that is the only possible leader campaigns at once, and a member that
    /// hears from no leader within two heartbeats does not wait for the rest of the election timeout. As in etcd. A
    /// premature request for votes is harmless, because members that hear from a leader refuse it.
    fn apply_head_start(&mut self) {
        let membership = self.replica.raft().membership();
        let is_only_voter = membership.outgoing.is_empty()
            && membership.voters.len() == 1
            && membership.voters.contains(&self.shared.options.id);
        if is_only_voter {
            self.step(Input::Campaign);
        } else if self.shared.options.election_head_start {
            let config = &self.shared.tuning.raft;
            let ticks = config.election_ticks.saturating_sub(2 * config.heartbeat_ticks);
            (0..ticks).for_each(|_| self.step(Input::Tick));
        }
    }

    fn process_ticks(&mut self, now: Instant) {
        let Due { ticks, missed } = self.ticker.due(now);
        if !missed.is_zero() {
            let missed_ms = missed.as_millis() as u64;
            tracing::warn!(missed_ms, "was paused, or starved; raft does not count that time");
        }
        for _ in 0..ticks {
            self.step(Input::Tick);
        }
        if ticks > 0 {
            self.follow_roster();
        }
    }

    /// Adapts Raft's membership to the roster, if this member leads. Stops this member if it was removed.
    fn follow_roster(&mut self) {
        self.members.disconnect_removed(runtime::now(), self.replica.raft(), self.network.as_mut());
        if let Some(change) = self.members.next_change(self.replica.raft()) {
            let (node, term) = (self.shared.options.id, self.replica.raft().term().0);
            tracing::info!(%node, term, ?change, "changing the membership");
            self.step(Input::Change(change));
        }
        if self.members.should_stop(self.replica.raft()) {
            self.shared.leave();
        }
    }

    fn step(&mut self, input: Input) {
        self.shared.observe(Step::Input(&input));
        let Err(error) = self.replica.step(input) else { return };
        self.shared.observe(Step::Rejected(&error));
        let (node, term) = (self.shared.options.id, self.replica.raft().term().0);
        if matches!(error, StepError::LogLost { .. }) {
            // The leader never sends acknowledged entries again, so every request to this member would hang.
            if !self.shared.stopping.load(Relaxed) {
                self.shared.fail(format!(
                    "the log has lost acknowledged entries: {error}. It was cut off or replaced by an older copy. Remove the \
                     member from the cluster, and add it again with an empty directory"
                ));
            }
        } else if error.is_violation() {
            tracing::error!(%node, term, %error, "raft refused an input");
        } else {
            tracing::debug!(%node, term, %error, "raft refused an input");
        }
    }

    /// Does the part of a turn that need not wait for the disk.
    pub(super) fn begin_turn(&mut self) -> Unsaved {
        let raft = self.replica.raft();
        let tail =
            (raft.role() == Role::Leader).then(|| Tail { commit: raft.commit(), last: raft.last_index() });
        for proposal in self.group.take(tail, runtime::now()) {
            self.step(proposal);
        }
        let turn = self.replica.turn();
        self.publish();
        turn.begin(self)
    }

    pub(super) fn finish_turn(&mut self, unsaved: Unsaved) -> Result<Next, SaveError> {
        let mark = unsaved.finish(self)?;
        self.step(Input::Persisted(mark));
        Ok(if self.replica.has_turn() { Next::Turn } else { Next::Wait })
    }

    /// Publishes the Raft state for other threads, and logs changes.
    fn publish(&self) {
        let (shared, raft) = (&self.shared, self.replica.raft());
        shared.status.set(raft);
        shared.metrics.proposals_committed.set(raft.commit().0);
        let leader = raft.leader();
        let changed = shared.leader.send_if_modified(|known| std::mem::replace(known, leader) != leader);
        if changed {
            let is_leader = raft.role() == Role::Leader;
            shared.metrics.has_leader.set(leader.is_some().into());
            shared.metrics.is_leader.set(is_leader.into());
            let (node, term) = (shared.options.id, raft.term().0);
            match leader {
                Some(leader) => {
                    shared.metrics.leader_changes_seen.inc();
                    tracing::info!(%node, term, leader = %leader, is_leader, "there is a leader");
                }
                None => tracing::info!(%node, term, role = %raft.role(), "there is no leader"),
            }
        }
        shared.membership.send_if_modified(|known| {
            let changed = known != raft.membership();
            if changed {
                known.clone_from(raft.membership());
            }
            changed
        });
        let mut committed = shared.committed_membership.lock();
        if *committed != *raft.committed_membership() {
            committed.clone_from(raft.committed_membership());
        }
    }

    fn send_messages(&mut self, messages: Vec<Message>) {
        let mut lost: BTreeSet<NodeId> = BTreeSet::new();
        for message in messages {
            let to = message.to;
            if matches!(message.body, Body::InstallSnapshot { .. }) {
                self.apply.push(Work::Pin(message));
            } else if !self.network.queue(to, &PeerMessage::Raft(message)) {
                self.shared.metrics.peer_send_failures.inc();
                self.shared.metrics.peers.of(to).failures.inc();
                lost.insert(to);
            }
        }
        for peer in lost {
            self.step(Input::Unreachable(peer));
        }
    }

    fn send_image(&mut self, message: Message, meta: SnapshotMeta, image: Image) {
        // After another election the state may contain entries of a later term than the message's.
        if message.term != self.replica.raft().term() {
            return;
        }
        tracing::info!(peer = %message.to, index = meta.index.0, "sending a snapshot image");
        let message = Message { body: Body::InstallSnapshot { meta }, ..message };
        self.network.send_image(message, Box::new(LiveImage::new(&self.shared, image)));
    }

    fn send_outgoing(&mut self, outgoing: Vec<Outgoing>) {
        for outgoing in outgoing {
            if !self.network.queue(outgoing.to, &outgoing.message) {
                self.step(Input::Undelivered(outgoing));
            }
        }
    }

    fn on_image_written(&mut self, index: LogIndex, oldest: LogIndex) {
        self.shared.observe(Step::ImageWritten { index, oldest });
        let keep = self.shared.options.catch_up_entries;
        self.step(Input::SnapshotTaken { index, keep });
        let obsolete = self.wal.release(oldest);
        // Unlinking a large file can take a while.
        let removal = Thread::spawn("remove", async move {
            match obsolete.remove() {
                Ok(0) => {}
                Ok(segments) => tracing::debug!(segments, "removed log segments"),
                Err(error) => {
                    tracing::warn!(%error, "cannot remove log segments; tried again at the next start")
                }
            }
        });
        if let Err(error) = removal {
            tracing::warn!(%error, "cannot start a thread");
        }
    }
}

impl<F: Files> Host for RaftLoop<F> {
    type Error = SaveError;

    fn send(&mut self, messages: Vec<Message>, outgoing: Vec<Outgoing>) {
        self.send_messages(messages);
        self.send_outgoing(outgoing);
        self.network.flush();
    }

    fn refuse(&mut self, refused: Vec<(u64, ApiError)>) {
        self.shared.refuse(refused);
    }

    /// Applies entries on this thread if that is quicker than waking the apply thread, which is idle for a single
    /// client.
    fn apply(&mut self, entries: Vec<Entry>) {
        if entries.is_empty() {
            return;
        }
        self.shared.observe(Step::Committed(&entries));
        let idle = self.worker.try_lock().filter(|_| self.apply.is_empty());
        let left = match idle {
            Some(mut worker) => worker.apply_quickly(entries),
            None => Err(entries),
        };
        if let Err(entries) = left {
            self.apply.push(Work::Entries(entries));
        }
    }

    fn serve(&mut self, reads: Vec<Decided>) {
        for decided in reads {
            self.shared.observe(Step::Decided(&decided));
            if decided.index <= self.shared.status.applied() {
                self.shared.serve_reads(decided.numbers);
            } else {
                self.apply.push(Work::Reads(decided));
            }
        }
    }

    fn save(&mut self, ready: Ready) -> Result<Saved, SaveError> {
        ready.save(&mut self.wal)
    }

    fn install(&mut self, image: SnapshotMeta) -> Result<(), SaveError> {
        self.apply.push(Work::Install(image));
        Ok(())
    }

    fn refuse_lost(&mut self, numbers: Vec<u64>) {
        self.apply.push(Work::Lost(numbers));
    }
}
