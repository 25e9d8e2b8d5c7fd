//! The simulated world: virtual time, an event queue, and the members.

mod absence;
mod admission;
mod clients;
mod faults;
mod learners;
mod moves;
mod network;
mod operator;
mod steps;
#[cfg(test)]
mod tests;

use super::clients::Process;
use super::diagram::Diagram;
use super::faults::{Fault, LeaderFault, Moment};
use super::member::{Effects, Member, StartFailure, StateDigest};
use super::plan::{Plan, Shell};
use super::time::{Micros, SECOND, SimTime, TICK_US};
use checker::history::event::{Event as Line, What};
use etcd::Operations;
use model::raft_invariants::Observer;
use raft::{Message, NodeId, Role};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use rustc_hash::FxHasher;
use serde_json::{Value, json};
use server::disk::OpenError;
use server::net::Receiver;
use server::node::stepped::{Directory, Packet};
use server::proto::internal::MemberUpdate;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};
use std::fmt::Write as _;
use std::hash::{Hash, Hasher};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

/// Timeout of operations on the healed cluster. Their outcome is unknown after it.
const DEADLINE_US: Micros = 3 * SECOND;
/// Time within which a resumed member processes the events that arrived during its pause.
const RESUME_US: Micros = 1_000;
/// Time after which a joining member asks again whether it was added.
const JOIN_RETRY_US: Micros = SECOND / 10;
/// Maximum number of events per run. Fifteen thousand are usual; an endless exchange of messages would exceed any
/// limit.
const EVENTS_MAX: u64 = 1_000_000;

#[derive(Debug)]
enum Event {
    Tick(usize, u64),
    Packet {
        from: usize,
        to: usize,
        packet: Box<Packet>,
    },
    /// A part of a member takes its next step.
    Step(usize, u64, Part),
    Report {
        of: usize,
        to: usize,
        incarnation: u64,
        ok: bool,
    },
    NextOperation,
    Wake(usize, u64),
    FaultBegins(usize),
    FaultEnds(usize),
    /// A member loses power, unless it has restarted since this was scheduled.
    PowerLoss {
        at: usize,
        incarnation: u64,
        down_us: Micros,
    },
    Recover(usize, LeaderFault),
    /// A joint membership has begun or ended at this leader.
    JointChanged(usize),
}

/// The parts of a member that take their time.
#[derive(Clone, Copy, Debug)]
enum Part {
    /// The tasks that clients have woken.
    Tasks,
    /// The disk, which ends a write of the log.
    Write,
    Apply,
}

struct Queued {
    at: Micros,
    number: u64,
    event: Event,
}

impl PartialEq for Queued {
    fn eq(&self, other: &Queued) -> bool {
        (self.at, self.number) == (other.at, other.number)
    }
}

impl Eq for Queued {}

impl PartialOrd for Queued {
    fn partial_cmp(&self, other: &Queued) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Queued {
    fn cmp(&self, other: &Queued) -> std::cmp::Ordering {
        (self.at, self.number).cmp(&(other.at, other.number))
    }
}

pub(super) struct World {
    plan: Plan,
    shell: Shell,
    pub(super) now: Micros,
    time: SimTime,
    queue: BinaryHeap<Reverse<Queued>>,
    number: u64,
    rng: ChaCha8Rng,
    pub(super) members: Vec<Member>,
    /// Members whose disks are unusable for good.
    pub(super) unusable_disks: BTreeSet<usize>,
    /// Members whose disks were replaced by empty ones.
    lost_disks: BTreeSet<usize>,
    /// Members that have not joined yet, or have left.
    pub(super) non_members: BTreeSet<usize>,
    /// Events that arrived at paused members.
    paused: BTreeMap<usize, Vec<Event>>,
    blocked_links: BTreeSet<(usize, usize)>,
    extra_delay_us: Micros,
    /// Time until which a member's flushes are stuck.
    flushes_stuck_until: BTreeMap<usize, Micros>,
    /// Active faults that hit members at certain moments.
    armed_faults: BTreeSet<usize>,
    leaders: BTreeMap<usize, raft::Term>,
    /// The commit index with which the leader of each term began.
    inherited_commits: BTreeMap<raft::Term, raft::LogIndex>,
    /// Members that never get a vote.
    learners: Vec<usize>,
    /// Whether the last leader that made a step had a joint membership.
    is_joint: bool,
    /// Whether an active alarm is wanted.
    keeps_alarm: bool,
    /// The change of a peer URL that no member has applied yet.
    pending_move: Option<MemberUpdate>,
    /// The latest messages of elections and transfers.
    campaign_messages: VecDeque<Message>,
    healed: bool,
    observer: Observer,
    pub(super) operations: Box<dyn Operations>,
    processes: Vec<Process>,
    next_process: u64,
    issued: u64,
    last_serial: u64,
    pub(super) history: Vec<Line>,
    pub(super) violation: Option<String>,
    trace: FxHasher,
    pub(super) events: u64,
    /// For each entry, the digest of the first member's state after it.
    digests: BTreeMap<u64, StateDigest>,
    diagram: Diagram,
}

impl World {
    pub(super) fn new(plan: &Plan, operations: Box<dyn Operations>, lines_max: usize) -> World {
        let mut rng = ChaCha8Rng::seed_from_u64(plan.seed);
        rng.set_stream(41);
        let (time, directory) = (SimTime::new(), Directory::default());
        let members: Vec<Member> = (1..=plan.members_max() as u64)
            .map(|id| Member::new(NodeId(id), plan, &time, &directory))
            .collect();
        let deadline = Duration::from_micros(plan.deadline_us);
        let processes = (0..plan.clients).map(|number| {
            let member = (number % plan.nodes) as usize;
            Process::new(number, member, &members[member].api, &time, deadline)
        });
        let processes = processes.collect();
        let mut world = World {
            now: 0,
            time,
            queue: BinaryHeap::new(),
            number: 0,
            rng,
            unusable_disks: BTreeSet::new(),
            lost_disks: BTreeSet::new(),
            non_members: (plan.nodes as usize..members.len()).collect(),
            paused: BTreeMap::new(),
            blocked_links: BTreeSet::new(),
            extra_delay_us: 0,
            flushes_stuck_until: BTreeMap::new(),
            armed_faults: BTreeSet::new(),
            leaders: BTreeMap::new(),
            inherited_commits: BTreeMap::new(),
            learners: learners::lasting(plan),
            is_joint: false,
            keeps_alarm: false,
            pending_move: None,
            campaign_messages: VecDeque::new(),
            healed: false,
            observer: Observer::new(),
            operations,
            processes,
            next_process: plan.clients,
            issued: 0,
            last_serial: 0,
            history: Vec::new(),
            violation: None,
            trace: FxHasher::default(),
            events: 0,
            digests: BTreeMap::new(),
            diagram: Diagram::new(lines_max),
            members,
            plan: plan.clone(),
            shell: plan.shell(),
        };
        world.guarded(|world| (0..plan.nodes as usize).for_each(|at| world.start(at)));
        for (at, fault) in plan.faults.iter().enumerate() {
            world.queue_at(fault.at_us, Event::FaultBegins(at));
            world.queue_at(fault.at_us + fault.for_us, Event::FaultEnds(at));
        }
        world.queue_at(SECOND, Event::NextOperation);
        world
    }

    /// A hash of all events. Equal runs have equal hashes.
    pub(super) fn trace(&self) -> u64 {
        self.trace.finish()
    }

    /// The last events, one per line.
    pub(super) fn diagram(&self) -> String {
        self.diagram.to_string()
    }

    /// Runs until virtual time `until`, or until an invariant is violated.
    pub(super) fn run_until(&mut self, until: Micros) {
        self.guarded(|world| world.handle_until(until));
        if self.violation.is_none() {
            self.now = self.now.max(until);
            self.time.set(self.now);
        }
    }

    /// Turns a failed assertion, which would end a server, into a finding.
    pub(super) fn guarded<T>(&mut self, act: impl FnOnce(&mut World) -> T) -> Option<T> {
        let outcome = catch_unwind(AssertUnwindSafe(|| act(self))).map_err(|panic| {
            let text = panic.downcast_ref::<String>().cloned();
            let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_string()));
            self.violation.get_or_insert(format!("an invariant is broken: {}", text.unwrap_or_default()));
        });
        outcome.ok()
    }

    fn handle_until(&mut self, until: Micros) {
        while self.violation.is_none()
            && let Some(Reverse(next)) = self.queue.peek()
            && next.at <= until
        {
            let Some(Reverse(Queued { at, event, .. })) = self.queue.pop() else { return };
            self.now = at;
            self.time.set(at);
            self.events += 1;
            if self.events > EVENTS_MAX {
                self.violation = Some(format!("a flood: more than {EVENTS_MAX} events"));
            }
            self.handle(event);
        }
    }

    fn queue_at(&mut self, at: Micros, event: Event) {
        self.number += 1;
        self.queue.push(Reverse(Queued { at, number: self.number, event }));
    }

    fn queue_in(&mut self, after: Micros, event: Event) {
        self.queue_at(self.now + after, event);
    }

    fn log(&mut self, line: impl FnOnce() -> String) {
        self.diagram.add(self.now, line);
    }

    fn hash_event(&mut self, kind: u8, place: usize) {
        (self.now, kind, place).hash(&mut self.trace);
    }

    pub(super) fn record(&mut self, what: What) {
        let i = self.history.len() as u64;
        self.history.push(Line { i, t: self.now * 1000, what });
    }

    fn handle(&mut self, event: Event) {
        let place = match &event {
            Event::Tick(at, _) | Event::Step(at, ..) => Some(*at),
            Event::Packet { to, .. } => Some(*to),
            Event::Report { of, .. } => Some(*of),
            Event::NextOperation
            | Event::Wake(..)
            | Event::FaultBegins(_)
            | Event::FaultEnds(_)
            | Event::PowerLoss { .. }
            | Event::JointChanged(_)
            | Event::Recover(..) => None,
        };
        if let Some(held) = place.and_then(|at| self.paused.get_mut(&at)) {
            held.push(event);
            return;
        }
        match event {
            Event::Tick(at, incarnation) if self.runs(at, incarnation) => self.tick(at),
            Event::Packet { from, to, packet } => self.deliver(from, to, &packet),
            Event::Step(at, incarnation, part) if self.runs(at, incarnation) => self.step_part(at, part),
            Event::Report { of, to, incarnation, ok } if self.runs(of, incarnation) => {
                let report = |receiver: &dyn Receiver| receiver.image_sent(NodeId(to as u64 + 1), ok);
                self.members[of].node().inspect(|node| node.with_receiver(report));
                self.step(of, Effects::default());
            }
            Event::Tick(..) | Event::Step(..) | Event::Report { .. } => {}
            Event::NextOperation => self.start_next_operation(),
            Event::Wake(at, serial) => {
                if self
                    .processes
                    .get(at)
                    .is_some_and(|process| process.serial == serial && !process.is_free())
                {
                    self.poll(at);
                }
            }
            Event::FaultBegins(fault) => self.begin_fault(fault),
            Event::FaultEnds(fault) => self.end_fault(fault),
            Event::PowerLoss { at, incarnation, down_us } => self.lose_power(at, incarnation, down_us),
            Event::Recover(at, leader_fault) => self.recover(at, leader_fault),
            Event::JointChanged(at) => self.interrupt_change(at),
        }
    }

    /// Whether this start of a member has not ended.
    fn runs(&self, at: usize, incarnation: u64) -> bool {
        self.members[at].incarnation == incarnation && self.members[at].is_up()
    }

    fn draw_duration(&mut self, mean: Micros) -> Micros {
        // Usually near the mean, and sometimes far above it.
        let base = self.rng.random_range(mean / 2..=mean * 3 / 2);
        if self.rng.random_bool(0.02) { base * 8 } else { base }
    }

    fn start(&mut self, at: usize) {
        if self.members[at].is_up() || self.unusable_disks.contains(&at) || self.non_members.contains(&at) {
            return;
        }
        if self.members[at].incarnation == 0 && !self.members[at].is_founder() {
            let Some(contacts) = self.contacts_of(self.members[at].id) else {
                return self.queue_in(JOIN_RETRY_US, Event::Recover(at, LeaderFault::PowerLoss));
            };
            self.members[at].contacts = contacts;
        }
        match self.members[at].start() {
            Ok(()) => {
                let incarnation = self.members[at].incarnation;
                let phase = self.rng.random_range(1..=TICK_US);
                let first = if self.plan.simultaneous_ticks { TICK_US - self.now % TICK_US } else { phase };
                self.log(|| format!("n{} starts", at + 1));
                self.record_restart(at);
                self.reset_connections(at);
                self.queue_in(first, Event::Tick(at, incarnation));
            }
            Err(error) => {
                let rotten = |fault: &Fault| fault.kind.damages_disk_of() == Some(at);
                // A corrupted disk excuses any error except a gap in the log: a log entry that an intact snapshot needs
                // must never be deleted.
                let excused = !matches!(error, StartFailure::Disk(OpenError::Gap { .. }));
                if excused && self.plan.faults.iter().any(rotten) {
                    self.log(|| format!("n{} refuses its disk: {error}", at + 1));
                    self.unusable_disks.insert(at);
                } else {
                    self.violation.get_or_insert(format!("n{} cannot start again: {error}", at + 1));
                }
            }
        }
    }

    /// Records a member's restart in the history, because the member may have lost state that clients already saw.
    fn record_restart(&mut self, at: usize) {
        let incarnation = self.members[at].incarnation;
        if incarnation > 1 {
            let (f, fault) = ("restart".to_string(), (at as u64) << 32 | incarnation);
            let value = json!({ "nodes": [format!("n{}", at + 1)] });
            self.record(What::NemesisStart { f: f.clone(), fault, value, proof: Value::Null });
            self.record(What::NemesisEnd { f, fault, proof: Value::Null });
        }
    }

    fn next_at(&self) -> Option<Micros> {
        self.queue.peek().map(|Reverse(next)| next.at)
    }

    fn notice_leader(&mut self, at: usize) {
        let Some(raft) = self.members[at].raft().filter(|raft| raft.role() == Role::Leader) else {
            self.leaders.remove(&at);
            return;
        };
        let (term, is_joint) = (raft.term(), raft.membership().is_joint());
        // Raft paper, section 5.4.2. The harm of figure 8 needs two more elections, so it is rarely seen.
        let commit = raft.commit();
        if raft.log().term_at(commit).is_some_and(|committed| committed < term)
            && *self.inherited_commits.entry(term).or_insert(commit) < commit
        {
            let why = format!("n{} commits entry {commit} of an earlier term without one of its own", at + 1);
            self.violation.get_or_insert(why);
        }
        let was_joint = std::mem::replace(&mut self.is_joint, is_joint);
        if is_joint != was_joint && self.plan.interrupts_changes {
            self.queue_in(0, Event::JointChanged(at));
        }
        if self.leaders.insert(at, term) != Some(term) {
            self.on_moment(at, Moment::Leads);
        }
    }

    fn crash(&mut self, at: usize) {
        for event in self.paused.remove(&at).unwrap_or_default() {
            // The connection breaks, so the sender of an image learns that it did not arrive.
            if let Event::Packet { from, to, packet } = event
                && packet.image_bytes().is_some()
            {
                self.report_image(from, to, false);
            }
        }
        self.leaders.remove(&at);
        if self.members[at].is_up() {
            self.members[at].stop();
            self.reset_connections(at);
            let torn = self.plan.torn;
            self.members[at].files.lose_power(&mut self.rng, torn);
            self.log(|| format!("n{} is down", at + 1));
            self.poll_clients(at);
        }
    }

    fn resume(&mut self, at: usize) {
        for event in self.paused.remove(&at).unwrap_or_default() {
            // The events arrived on different sockets, so their order is random.
            let after = self.rng.random_range(0..=RESUME_US);
            self.queue_in(after, event);
        }
    }

    /// Status of the members, one per line.
    pub(super) fn status(&self) -> String {
        let mut text = String::new();
        for member in &self.members {
            let _ = match member.node() {
                Some(node) => writeln!(text, "{} applied={}", node.raft().view(), node.applied()),
                None => writeln!(text, "{} is down", member.id),
            };
        }
        text
    }
}
