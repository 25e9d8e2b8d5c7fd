//! Data shared by the threads of a node.

use super::options::Options;
use super::outside::{Ask, Observer, Step};
use super::queue::{Queue, Wake};
use super::shared_leases::SharedLeases;
use super::tuning::Tuning;
use super::waiters::Waiters;
use crate::backend::NodeStatus;
use crate::cluster::Roster;
use crate::error::ApiError;
use crate::metrics::Metrics;
use crate::net::Address;
use crate::replica::{Answers, Input, Outgoing, PeerMessage};
use crate::state_machine::{Image, StateMachine};
use crate::watch::Hub;
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use raft::{LogIndex, Membership, Message, NodeId, Role, SnapshotMeta, Term};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Instant;
use tokio::sync::watch;

/// An event for the Raft thread.
#[derive(Debug)]
pub(super) enum Event {
    /// An input for the replica.
    Input(Input),
    /// A message for a peer, which may be lost.
    Send(Outgoing),
    /// The roster changed.
    Roster(Arc<Roster>),
    /// A peer has told its URLs.
    Announced(NodeId, Vec<String>),
    /// An image is durable; images older than `oldest` were removed.
    ImageWritten {
        /// Last entry of the image.
        index: LogIndex,
        /// Last entry of the oldest image kept; the log before it may be dropped.
        oldest: LogIndex,
    },
    /// The state is pinned for an `InstallSnapshot` message.
    Pinned { message: Box<Message>, meta: Box<SnapshotMeta>, image: Box<Image> },
    /// Enough other members have recorded this one's data directory: it may vote, acknowledge entries and lead.
    TakesPart,
    /// Stop the node. A graceful stop flushes the log first; a simulated crash does not.
    Stop {
        /// Whether to flush.
        graceful: bool,
    },
}

/// Data shared by the threads of a node.
pub(super) struct Shared {
    pub(super) options: Options,
    pub(super) tuning: Tuning,
    pub(super) ask: Ask,
    pub(super) observer: Option<Observer>,
    pub(super) epoch: u64,
    pub(super) next_number: AtomicU64,
    pub(super) events: Queue<Event>,
    pub(super) waiters: Waiters,
    pub(super) state: RwLock<StateMachine>,
    pub(super) status: StatusCell,
    pub(super) membership: watch::Sender<Membership>,
    pub(super) committed_membership: Mutex<Membership>,
    /// The roster as applied on this member.
    pub(super) roster: RwLock<Arc<Roster>>,
    /// Whether authentication is enabled, as applied on this member.
    pub(super) auth_enabled: AtomicBool,
    /// Size of the store in bytes, as applied on this member.
    pub(super) size_bytes: AtomicU64,
    /// On the leader: the learners that hold nearly the whole log.
    pub(super) caught_up: Mutex<BTreeSet<NodeId>>,
    pub(super) leader: watch::Sender<Option<NodeId>>,
    pub(super) metrics: Arc<Metrics>,
    /// Set first when the node stops; from then on, no long operation is begun.
    pub(super) stopping: AtomicBool,
    /// The reason why the node had to stop.
    pub(super) failure: watch::Sender<Option<String>>,
    /// Sends applied changes to watchers.
    pub(super) hub: Arc<Hub>,
    /// The time of leases, and questions about them.
    pub(super) leases: SharedLeases,
    /// The addresses at which each peer may be, the most likely first.
    pub(super) addresses: Mutex<BTreeMap<NodeId, Vec<Address>>>,
    /// Connected peers, with the time since which they have been connected.
    pub(super) reachable: Mutex<BTreeMap<NodeId, Instant>>,
}

/// The queue is full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Full;

impl Shared {
    /// Queues an input for the Raft thread, unless the queue's weight would exceed `max`. Reads do not wake the thread
    /// while it expects the end of a read round: that would cost more than the read itself.
    pub(super) fn offer(&self, input: Input, weight: usize, max: usize) -> Result<(), Full> {
        let wake = match &input {
            Input::Read { .. } | Input::Receive { message: PeerMessage::ReadIndex { .. }, .. } => {
                Wake::UnlessExpected
            }
            _ if input.is_proposal() => Wake::InGroup,
            _ => Wake::Now,
        };
        self.events.offer(Event::Input(input), weight, max, wake).map_err(|_| Full)
    }

    /// Sends a question to a peer, and blocks until its answer.
    pub(super) fn ask_peer(&self, peer: NodeId, question: &Bytes) -> io::Result<Bytes> {
        let addresses = self.addresses.lock().get(&peer).cloned().unwrap_or_default();
        Address::try_each(&addresses, |address| (self.ask)(address, peer, question.clone()))
    }

    pub(super) fn observe(&self, step: Step<'_>) {
        if let Some(observer) = &self.observer {
            observer(step);
        }
    }

    /// Delivers all answers and clears `answers`.
    pub(super) fn answer(&self, answers: &mut Answers) {
        self.waiters.answer(&mut answers.outcomes);
        self.serve_reads(std::mem::take(&mut answers.reads));
    }

    pub(super) fn serve_reads(&self, numbers: Vec<u64>) {
        if !numbers.is_empty() {
            self.observe(Step::Served(&numbers, self.status.applied()));
            self.waiters.serve_reads(numbers);
        }
    }

    pub(super) fn refuse(&self, refused: Vec<(u64, ApiError)>) {
        if !refused.is_empty() {
            refused.iter().for_each(|(number, _)| self.observe(Step::Refused(*number)));
            self.waiters.refuse(refused);
        }
    }

    /// Stops this member after its removal from the cluster.
    pub(super) fn leave(&self) {
        self.fail(REMOVED.to_owned());
    }

    /// Stops the node because of an error.
    pub(super) fn fail(&self, why: String) {
        tracing::error!(error = why, "the node stops");
        self.stopping.store(true, Relaxed);
        self.failure.send_replace(Some(why));
        self.events.push(Event::Stop { graceful: false });
    }
}

/// The reason why a member stops after its removal.
pub const REMOVED: &str = "this member was removed from the cluster, for good. To let this machine take part again, \
                           delete the data directory and add it as a new member";

/// Raft's state, readable without waiting for the Raft thread.
#[derive(Debug, Default)]
pub(super) struct StatusCell {
    term: AtomicU64,
    leader: AtomicU64,
    role: AtomicU64,
    /// The term that this member leads, or 0. A single value, so that role and term are always consistent.
    leading: AtomicU64,
    committed: AtomicU64,
    applied: AtomicU64,
}

const ROLES: [Role; 4] = [Role::Follower, Role::PreCandidate, Role::Candidate, Role::Leader];

impl StatusCell {
    pub(super) fn set(&self, raft: &raft::Raft) {
        self.term.store(raft.term().0, Relaxed);
        self.leader.store(raft.leader().map_or(0, |id| id.0), Relaxed);
        self.role.store(ROLES.iter().position(|role| *role == raft.role()).unwrap_or(0) as u64, Relaxed);
        let leading = if raft.role() == Role::Leader { raft.term().0 } else { 0 };
        self.leading.store(leading, Relaxed);
        self.committed.store(raft.commit().0, Relaxed);
    }

    pub(super) fn set_applied(&self, index: LogIndex) {
        self.applied.store(index.0, std::sync::atomic::Ordering::Release);
    }

    /// The term that this member leads, as far as it knows.
    pub(super) fn leading(&self) -> Option<Term> {
        let term = self.leading.load(Relaxed);
        (term != 0).then_some(Term(term))
    }

    pub(super) fn applied(&self) -> LogIndex {
        LogIndex(self.applied.load(std::sync::atomic::Ordering::Acquire))
    }

    /// The Raft state. [`NodeStatus::is_learner`] depends on the roster and is left `false`.
    pub(super) fn get(&self, options: &Options) -> NodeStatus {
        let leader = self.leader.load(Relaxed);
        NodeStatus {
            id: options.id,
            cluster_id: options.cluster_id,
            role: ROLES[self.role.load(Relaxed) as usize],
            term: Term(self.term.load(Relaxed)),
            leader: (leader != 0).then_some(NodeId(leader)),
            committed: LogIndex(self.committed.load(Relaxed)),
            applied: self.applied(),
            is_learner: false,
        }
    }
}
