//! A simulated member: its disk, and the server's node while it runs.

mod backup;
mod digest;
mod reads;
mod steps;

pub(super) use digest::StateDigest;

use super::disk::SimFiles;
use super::plan::Plan;
use super::port::MemberApi;
use super::time::{Micros, SimTime, TICK_US};
use backup::Backup;
use bytes::Bytes;
use digest::Digester;
use raft::{Entry, LogIndex, Membership, NodeId, Payload, Raft};
use server::api::Limits;
use server::backend::Backend as _;
use server::cluster::{Member as Known, Roster};
use server::disk::{Birth, DataDir, Identity, Images, OpenError, Opened, Wal};
use server::error::ApiError;
use server::node::stepped::{Directory, Packet, Setup, Stepped, Tuning};
use server::node::{Options, StartError, load_image};
use server::proto::internal::command::Request;
use server::replica::Input;
use server::state_machine::StateMachine;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Deref;
use std::path::Path;
use std::time::Duration;
use steps::Steps;

const CLUSTER: u64 = 0xa55a;
const ADMINISTER_TRIES: usize = 50;
/// The lowest cost that bcrypt allows.
const BCRYPT_COST: u32 = 4;
/// Ticks between two audits of a member, which take time in proportion to its state.
const AUDIT_TICKS: u64 = 64;

#[derive(Debug, Default)]
pub(super) struct Effects {
    pub(super) packets: Vec<(NodeId, Packet)>,
    pub(super) committed: Vec<Entry>,
    /// The digests of its state after the entries that it has applied.
    pub(super) digests: Vec<(LogIndex, StateDigest)>,
    pub(super) has_new_image: bool,
    /// The last entry of a snapshot and the digest of its state, if it was read back.
    pub(super) reread: Option<(LogIndex, StateDigest)>,
    /// The last entry of a backup, and the digest of the state that was restored from it.
    pub(super) restored: Option<(u64, StateDigest)>,
    /// The member had to stop, for this reason.
    pub(super) stopped: Option<String>,
    /// The member itself noticed a violated invariant.
    pub(super) violation: Option<String>,
}

#[derive(Debug)]
pub(super) enum StartFailure {
    /// The data on its disk is inconsistent.
    Disk(OpenError),
    /// The node rejects that data.
    Node(StartError),
}

impl fmt::Display for StartFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StartFailure::Disk(error) => error.fmt(f),
            StartFailure::Node(error) => error.fmt(f),
        }
    }
}

/// The parts of a member for whose next step the world has queued an event.
#[derive(Default)]
pub(super) struct Scheduled {
    pub(super) tasks: bool,
    pub(super) write: bool,
    pub(super) apply: bool,
}

/// One start of a member.
pub(super) struct Running {
    pub(super) node: Stepped<SimFiles>,
    pub(super) scheduled: Scheduled,
    pub(super) connected: BTreeSet<NodeId>,
    pub(super) ticks: u64,
    steps: Steps,
    images: Images<SimFiles>,
    backup: Option<Backup>,
}

pub(super) struct Member {
    pub(super) id: NodeId,
    pub(super) files: SimFiles,
    /// Entry point for clients.
    pub(super) api: MemberApi,
    /// Number of starts. Events for an earlier incarnation are ignored.
    pub(super) incarnation: u64,
    pub(super) running: Option<Running>,
    /// The members that it was told of when it joined.
    pub(super) contacts: Roster,
    /// The URL at which it listens for peers from its next start on.
    pub(super) peer_url: String,
    /// The initial members of the cluster.
    roster: Roster,
    directory: Directory,
    time: SimTime,
    plan: Plan,
}

/// The first URL at which peers reach a member.
pub(super) fn peer_url(id: NodeId) -> String {
    format!("http://{id}:2380")
}

impl Member {
    pub(super) fn new(id: NodeId, plan: &Plan, time: &SimTime, directory: &Directory) -> Member {
        let known = |id: NodeId| {
            (id, Known { name: id.to_string(), peer_urls: vec![peer_url(id)], ..Known::default() })
        };
        Member {
            id,
            files: SimFiles::default(),
            api: MemberApi::new(plan),
            incarnation: 0,
            running: None,
            contacts: Roster::default(),
            peer_url: peer_url(id),
            roster: Roster {
                members: (1..=plan.nodes).map(NodeId).map(known).collect(),
                ..Roster::default()
            },
            directory: directory.clone(),
            time: time.clone(),
            plan: plan.clone(),
        }
    }

    fn identity(&self) -> Identity {
        Identity { cluster: CLUSTER, node: self.id }
    }

    pub(super) fn is_founder(&self) -> bool {
        self.roster.members.contains_key(&self.id)
    }

    pub(super) fn is_up(&self) -> bool {
        self.running.is_some()
    }

    pub(super) fn node(&self) -> Option<&Stepped<SimFiles>> {
        self.running.as_ref().map(|running| &running.node)
    }

    pub(super) fn raft(&self) -> Option<&Raft> {
        self.node().map(Stepped::raft)
    }

    pub(super) fn state(&self) -> Option<impl Deref<Target = StateMachine>> {
        self.node().map(Stepped::state)
    }

    /// Whether enough peers have this member's data directory on record.
    pub(super) fn takes_part(&self) -> bool {
        self.node().is_some_and(Stepped::takes_part)
    }

    /// Starts the member with the data on its disk.
    ///
    /// # Errors
    /// Why the member cannot start.
    pub(super) fn start(&mut self) -> Result<(), StartFailure> {
        self.incarnation += 1;
        // A member that joins later has no membership until a leader contacts it.
        let membership = if self.is_founder() { self.roster.membership() } else { Membership::default() };
        let mut opened = DataDir::new(self.files.clone(), Path::new("/data"))
            .with_directory(self.id.0 << 32 | self.incarnation)
            .open(self.identity(), Birth { membership, roster: Bytes::new() })
            .map_err(StartFailure::Disk)?;
        opened.wal.set_segment_bytes(self.plan.segment_bytes);
        let stored = last_membership(&opened);
        let images = opened.images.clone();
        let steps = Steps::default();
        let node = Stepped::start(self.setup(&steps), opened).map_err(StartFailure::Node)?;
        assert_eq!(
            *node.raft().membership(),
            stored,
            "{} starts without the last membership on its disk",
            self.id
        );
        let (scheduled, connected) = (Scheduled::default(), BTreeSet::new());
        self.running = Some(Running { node, scheduled, connected, ticks: 0, steps, images, backup: None });
        Ok(())
    }

    fn setup(&self, steps: &Steps) -> Setup {
        let plan = &self.plan;
        let shell = self.plan.shell();
        let time = self.time.clone();
        let tick = Duration::from_micros(TICK_US);
        let options = Options {
            id: self.id,
            cluster_id: CLUSTER,
            roster: self.roster.clone(),
            contacts: self.contacts.clone(),
            heartbeat: tick * plan.core.heartbeat_ticks,
            election: tick * plan.core.election_ticks,
            election_head_start: shell.has_head_start,
            snapshot_count: plan.snapshot_count,
            catch_up_entries: plan.entries_kept,
            max_request_bytes: usize::MAX,
            request_timeout: Duration::from_micros(shell.request_us),
            seed: plan.seed.wrapping_add(self.id.0 << 48).wrapping_add(self.incarnation << 32),
            peer_tls: None,
            trace: None,
            #[cfg(feature = "plant")]
            plant: plan.plant,
        };
        let mut tuning = Tuning::of(&options);
        tuning.tick = tick;
        // Simulated batches are small, and must reach the apply thread too.
        tuning.quick_entries = 4;
        tuning.advertised_urls = vec![self.peer_url.clone()];
        tuning.raft =
            raft::Config { id: self.id, seed: plan.seed.wrapping_add(self.incarnation), ..plan.core.clone() };
        (tuning.parked_max, tuning.unapplied_max) = (plan.parked_max, shell.unapplied_max);
        (tuning.batch_entries, tuning.scrub_budget) = (shell.batch_entries, plan.scrub);
        (tuning.chunk_bytes, tuning.weighs_images) = (plan.chunk_bytes, shell.weighs_images);
        (tuning.log_window_bytes, tuning.absence_elections) = (plan.log_window_bytes, 1);
        (tuning.expire_max, tuning.watches) = (plan.expire_max, plan.watches);
        let progress_interval = Duration::from_micros(plan.progress_us);
        let quota_bytes =
            Some(shell.quota_bytes).filter(|bytes| *bytes > 0).or(Limits::default().quota_bytes);
        Setup {
            options,
            tuning,
            limits: Limits { progress_interval, bcrypt_cost: BCRYPT_COST, quota_bytes, ..Limits::default() },
            client_url: format!("http://{}:2379", self.id),
            compare_every: shell.compares.then_some(Duration::from_secs(1)),
            clock: Box::new(move || Duration::from_micros(time.us())),
            preemption: plan.image_ticks.min(50) as f64 / 60.0,
            directory: self.directory.clone(),
            observer: steps.observer(self.id, self.time.clone()),
        }
    }

    /// Stops the member at once. Waiting requests never learn their outcome.
    pub(super) fn stop(&mut self) {
        self.api.close();
        // The output of an unfinished turn is partly on the disk: appended, but not flushed.
        if let Some(mut running) = self.running.take().filter(|running| running.node.is_writing()) {
            self.files.fail_sync();
            running.node.interrupt_write();
        }
    }

    pub(super) fn tick(&mut self, effects: &mut Effects) {
        let Some(running) = &mut self.running else { return };
        running.ticks += 1;
        if running.ticks.is_multiple_of(AUDIT_TICKS) {
            running.node.audit(true);
        }
        running.node.tick();
        if running.node.has_scrub() && !running.node.has_work() {
            running.node.apply();
        }
        if let Some((index, oldest)) = running.steps.take_written_image().filter(|_| self.plan.rereads_images)
        {
            self.reread(index, oldest, effects);
        }
    }

    /// Runs the member until it waits for its disk, its apply thread, or the world. `committed` is the last entry that
    /// any member has found committed.
    pub(super) fn run(&mut self, committed: LogIndex, effects: &mut Effects) {
        let Some(Running { node, steps, backup, .. }) = &mut self.running else { return };
        steps.set_committed(committed);
        self.api.take_sockets().into_iter().for_each(|socket| node.accept(socket));
        node.run(!self.api.is_stalled(self.id.0, self.time.us()));
        if !self.api.is_open() && node.is_ready() {
            self.api.open();
        }
        effects.packets = node.take_sent();
        effects.stopped = node.failure();
        steps.report(effects, || (!node.has_work()).then(|| node.applied()));
        if let Some(outcome) = backup.as_mut().and_then(|backup| backup.poll(effects.has_new_image)) {
            (*backup, effects.restored) = (None, outcome);
        }
    }

    pub(super) fn audit(&self, effects: &Effects) {
        if let Some(node) = self.node().filter(|_| effects.stopped.is_none()) {
            node.audit(!effects.digests.is_empty() || node.has_scrub());
        }
    }

    /// Asks for a backup, unless one is under way.
    pub(super) fn back_up(&mut self) {
        if let Some(running) = self.running.as_mut().filter(|_| self.api.is_open()) {
            let applied = running.node.state().applied().0;
            running.backup.get_or_insert_with(|| Backup::begin(&self.api, &self.time, applied));
        }
    }

    /// Reads the snapshot at `index`, and the log that the `oldest` one needs. A restart would read the older data only
    /// if the newer were damaged. Errors are left to restarts: the run may have damaged the disk.
    fn reread(&self, index: LogIndex, oldest: LogIndex, effects: &mut Effects) {
        let Some(running) = &self.running else { return };
        let state = load_image(&running.images, index, &self.roster).ok();
        effects.reread = state.map(|state| (index, Digester::default().digest(&state)));
        let dir = Path::new("/data/log");
        let Ok((wal, log)) = Wal::open(self.files.copy_of(dir), dir, self.identity()) else {
            return;
        };
        let first = log.entries.first().map_or(wal.next_index(), |entry| entry.index);
        if first > oldest.max(log.installed).next() {
            let gap = format!("{} keeps an image at entry {oldest}, but its log begins at {first}", self.id);
            effects.violation.get_or_insert(gap);
        }
    }

    // Requests that no client sends. They take effect in the next `run`.

    pub(super) fn input(&self, input: Input) {
        self.node().inspect(|node| node.input(input));
    }

    /// Proposes a request, whatever its outcome.
    pub(super) fn propose(&self, request: Request) {
        let Some(stepped) = self.node() else { return };
        let node = stepped.node();
        stepped.spawn(async move { drop(node.propose(request).await) });
    }

    /// Proposes a change of the roster. Retries for a while, as there may be no leader.
    pub(super) fn propose_change(&self, request: Request) {
        let Some(stepped) = self.node() else { return };
        let node = stepped.node();
        stepped.spawn(async move {
            for _ in 0..ADMINISTER_TRIES {
                match node.propose(request.clone()).await {
                    Ok(_) => return assert_took_effect(&request, node.state().roster()),
                    Err(ApiError::NoLeader | ApiError::TooManyRequests) => {}
                    Err(_) => return,
                }
                node.jittered_timer(Duration::from_micros(TICK_US)).await;
            }
        });
    }

    /// Whether a read that began before this time is neither served nor refused.
    pub(super) fn has_read_older_than(&self, time_us: Micros) -> bool {
        self.running.as_ref().is_some_and(|running| running.steps.has_read_older_than(time_us))
    }
}

/// The newest membership in the log, or else that of the image.
fn last_membership(opened: &Opened<SimFiles>) -> Membership {
    let of_log = opened.entries.iter().rev().find_map(|entry| match &entry.payload {
        Payload::Membership { membership, .. } if entry.index > opened.image.index => Some(membership),
        _ => None,
    });
    of_log.unwrap_or(&opened.image.membership).clone()
}

/// Checks an acknowledged change of the roster. A later change may have removed the member.
fn assert_took_effect(change: &Request, roster: &Roster) {
    let (id, has_effect): (u64, fn(&Known) -> bool) = match change {
        Request::MemberAdd(add) => (add.member_id, |_| true),
        Request::MemberPromote(promote) => (promote.member_id, |member| !member.is_learner),
        Request::MemberRemove(remove) => (remove.member_id, |_| false),
        _ => return,
    };
    let took_effect =
        roster.members.get(&NodeId(id)).map_or(roster.removed.contains(&NodeId(id)), has_effect);
    assert!(took_effect, "{change:?} was acknowledged, but the roster is {roster:?}");
}
