//! Puts a node together from the data on its disk. Threads run the parts in a server, single steps in a simulation.

use super::apply_loop::{ApplyWorker, Snapshots, Work};
use super::group_commit::GroupCommit;
use super::images;
use super::members::Members;
use super::options::Options;
use super::outside::{Ask, Observer, Transport};
use super::peers::Peers;
use super::queue::Queue;
use super::raft_loop::RaftLoop;
use super::shared::{Event, Shared, StatusCell};
use super::shared_leases::{LeaseQuestion, SharedLeases};
use super::tuning::Tuning;
use super::waiters::Waiters;
use crate::clock::Ticker;
use crate::disk::{Files, Opened};
use crate::metrics::Metrics;
use crate::net::Receiver;
use crate::replica::{self, Applier, ImagePolicy, LogWindow, Replica};
use crate::state_machine::StateMachine;
use crate::watch::Hub;
use crate::{runtime, trace};
use parking_lot::{Mutex, RwLock};
use raft::types::{Membership, NodeId};
use raft::{Durable, Raft};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use tokio::sync::{mpsc, watch};

/// Why a node could not be started.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Raft refused its parameters or the data on disk.
    #[error("{0}")]
    Raft(raft::StartError),
    /// The newest image could not be loaded.
    #[error("{0}")]
    Image(images::LoadError),
    /// An error of the operating system.
    #[error("{0}")]
    Io(io::Error),
    /// The trace cannot be written.
    #[error("--trace: {0}; name another file")]
    Trace(io::Error),
}

/// The settings of a node, and its connections to the rest of the process.
pub(super) struct Setting {
    pub(super) options: Options,
    pub(super) tuning: Tuning,
    pub(super) metrics: Arc<Metrics>,
    pub(super) ask: Ask,
    pub(super) observer: Option<Observer>,
}

pub(super) struct Parts<F: Files> {
    pub(super) shared: Arc<Shared>,
    pub(super) raft_loop: RaftLoop<F>,
    pub(super) worker: Arc<Mutex<ApplyWorker<F>>>,
    pub(super) work: Arc<Queue<Work>>,
    pub(super) lease_questions: mpsc::Receiver<LeaseQuestion>,
    /// Handles the data from peers.
    pub(super) receiver: Arc<dyn Receiver>,
}

impl<F: Files> Parts<F> {
    /// `connect` opens the connections to the peers.
    pub(super) fn assemble(
        setting: Setting,
        opened: Opened<F>,
        connect: impl FnOnce(Arc<dyn Receiver>) -> io::Result<Box<dyn Transport>>,
    ) -> Result<Parts<F>, StartError> {
        let Opened { wal, images, image, hard_state, entries, roster: _, restarted, mut peers } = opened;
        let options = &setting.options;
        let epoch = epoch(options.seed);
        let state = images::load(&images, image.index, &options.roster).map_err(StartError::Image)?;
        let applier = Applier::new(options.id, epoch, image.clone());
        #[cfg(feature = "plant")]
        let (state, applier) = plant::set(options, state, applier, &entries, hard_state.commit);
        let last = entries.last().map_or(image.index, |entry| entry.index);
        tracing::info!(
            node = options.id.0,
            cluster = options.cluster_id,
            restarted,
            image = image.index.0,
            last = last.0,
            commit = hard_state.commit.0,
            term = hard_state.term.0,
            "starting from disk"
        );
        let durable = Durable { hard_state, snapshot: Some(image.clone()), entries };
        let config = setting.tuning.raft.clone();
        let trace = options.trace.as_ref().map(|path| trace::Writer::open(path, &config, &durable));
        let trace = trace.transpose().map_err(StartError::Trace)?;
        let raft = Raft::new(config, durable).map_err(StartError::Raft)?;
        let (leases, lease_questions) = SharedLeases::new();
        let shared = Arc::new(new_shared(setting, epoch, state, leases));
        shared.status.set(&raft);
        shared.status.set_applied(image.index);
        shared.membership.send_replace(raft.membership().clone());
        shared.committed_membership.lock().clone_from(raft.committed_membership());

        let (options, tuning) = (&shared.options, &shared.tuning);
        if peers.count_on(other_voters(options)).map_err(StartError::Io)? {
            shared.events.push(Event::TakesPart);
        } else {
            tracing::info!(
                node = options.id.0,
                "a new member: it takes part once enough other members have its data directory on record"
            );
        }
        let receiver: Arc<dyn Receiver> =
            Arc::new(Peers { shared: shared.clone(), images: images.clone(), known: Mutex::new(peers) });
        let mut network = connect(receiver.clone()).map_err(StartError::Io)?;
        let mut members = Members::new(&shared);
        members.connect(&shared.membership.borrow(), network.as_mut());

        let mut replica = new_replica(&shared, raft);
        if let Some(trace) = trace {
            replica.record(Box::new(trace));
        }
        let worker = Arc::new(Mutex::new(ApplyWorker {
            shared: shared.clone(),
            applier,
            images,
            snapshots: Snapshots::new(ImagePolicy::new(options.snapshot_count, image.index)),
            roster_version: shared.state.read().roster_version(),
            recovered: last,
        }));
        let work = Arc::new(Queue::new());
        let raft_loop = RaftLoop {
            group: GroupCommit::default(),
            shared: shared.clone(),
            replica,
            wal,
            network,
            apply: work.clone(),
            worker: worker.clone(),
            ticker: Ticker::new(tuning.tick, tuning.raft.heartbeat_ticks, runtime::now()),
            members,
            deferred: Some(Vec::new()),
        };
        Ok(Parts { shared, raft_loop, worker, work, lease_questions, receiver })
    }
}

fn new_replica(shared: &Shared, raft: Raft) -> Replica {
    let (options, tuning) = (&shared.options, &shared.tuning);
    let election_ticks = u64::from(tuning.raft.election_ticks);
    let settings = replica::Settings {
        epoch: shared.epoch,
        leader_wait_ticks: 2 * election_ticks,
        read_retry_ticks: election_ticks / 2 + 1,
        parked_max: tuning.parked_max,
        remember_ticks: (options.request_timeout.as_nanos() / tuning.tick.as_nanos()) as u64 + 1,
    };
    let mut replica = Replica::new(raft, settings, shared.status.applied());
    let absence_ticks = tuning.absence_elections * election_ticks;
    replica.set_log_window(LogWindow::new(tuning.log_window_bytes, options.catch_up_entries, absence_ticks));
    replica
}

fn new_shared(setting: Setting, epoch: u64, state: StateMachine, leases: SharedLeases) -> Shared {
    let Setting { options, tuning, metrics, ask, observer } = setting;
    Shared {
        hub: Arc::new(Hub::with_limits(state.kv().revision(), tuning.watches).counted_in(state.kv().pool())),
        leases,
        roster: RwLock::new(Arc::new(state.roster().clone())),
        auth_enabled: AtomicBool::new(state.auth().enabled),
        size_bytes: AtomicU64::new(state.kv().size_bytes()),
        options,
        tuning,
        ask,
        observer,
        epoch,
        next_number: AtomicU64::new(1),
        events: Queue::new(),
        waiters: Waiters::default(),
        state: RwLock::new(state),
        status: StatusCell::default(),
        membership: watch::Sender::new(Membership::default()),
        committed_membership: Mutex::default(),
        caught_up: Mutex::default(),
        leader: watch::Sender::new(None),
        metrics,
        stopping: AtomicBool::new(false),
        failure: watch::Sender::new(None),
        addresses: Mutex::default(),
        reachable: Mutex::default(),
    }
}

/// The other voters, as known when this member's data directory was created.
fn other_voters(options: &Options) -> BTreeSet<NodeId> {
    let joins = !options.contacts.members.is_empty();
    let roster = if joins { &options.contacts } else { &options.roster };
    roster.voters().map(|(id, _)| id).filter(|id| *id != options.id).collect()
}

/// Derives an epoch from the seed (splitmix64); different seeds give different epochs.
fn epoch(seed: u64) -> u64 {
    let mut z = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

/// Passes a node's planted bug on to its parts.
#[cfg(feature = "plant")]
mod plant {
    use super::*;
    use crate::plant::Plant;
    use raft::{Entry, LogIndex, Payload};

    impl Options {
        pub(in crate::node) fn planted(&self, plant: Plant) -> bool {
            self.plant == Some(plant)
        }
    }

    pub(super) fn set(
        options: &Options,
        mut state: StateMachine,
        mut applier: Applier,
        entries: &[Entry],
        commit: LogIndex,
    ) -> (StateMachine, Applier) {
        state.set_plant(options.plant);
        let is_command =
            |entry: &&Entry| entry.index <= commit && matches!(entry.payload, Payload::Command(_));
        if options.planted(Plant::ApplyTwiceAfterRestart)
            && let Some(last) = entries.iter().rfind(is_command)
        {
            applier.apply_again(last.index);
        }
        (state, applier)
    }
}
