//! Derives the plan of a run from its seed: its options, which differ for every seed (swarm testing), and its faults.

mod calm;
mod display;
mod extras;
mod shell;

pub(super) use shell::Shell;

use super::faults::{Fault, FaultKind, LeaderFault, Moment};
use super::time::{Micros, SECOND, TICK_US};
use etcd::scenario::WorkloadName;
use raft::NodeId;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use server::watch::Limits;

const JOINS_MAX: usize = 3;

/// All parameters of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    pub seed: u64,
    /// Number of initial members.
    pub nodes: u64,
    /// Workload of the clients.
    pub workload: WorkloadName,
    /// Number of clients.
    pub clients: u64,
    /// Operations per second, all clients together.
    pub rate: u64,
    /// Length of the safety phase.
    pub safety_us: Micros,
    /// Mean message delay.
    pub delay_us: Micros,
    /// Percentage of messages that are lost.
    pub loss_percent: u32,
    /// Percentage of Raft messages that arrive twice.
    pub duplicate_percent: u32,
    /// Percentage of messages that arrive very late.
    pub late_percent: u32,
    /// Mean duration of a flush.
    pub flush_us: Micros,
    /// Number of entries between snapshots.
    pub snapshot_count: u64,
    /// Number of log entries kept before a snapshot.
    pub entries_kept: u64,
    /// Size in bytes of the applied entries that stay in memory.
    pub log_window_bytes: usize,
    /// Size of a log segment in bytes.
    pub segment_bytes: u64,
    /// Size of a snapshot chunk in bytes.
    pub chunk_bytes: usize,
    /// Number of superseded versions that a member frees at once.
    pub scrub: usize,
    /// Maximum number of requests of a member that wait for a leader.
    pub parked_max: usize,
    /// Maximum number of leases that one command revokes.
    pub expire_max: usize,
    /// Interval of progress notifications for idle watches.
    pub progress_us: Micros,
    /// Mean number of ticks for which the writer of a snapshot pauses in 60 chunks, while entries are applied.
    pub image_ticks: u64,
    /// Whether a member notices at once that a peer is down, as after a reset connection.
    pub notices_disconnects: bool,
    /// Whether a member is unreachable for a while after the healing.
    pub absence: bool,
    /// Whether each member makes linearizable reads of its own, several times per second.
    pub probes_reads: bool,
    /// Whether a member reads each snapshot and the remaining log back after it has written the snapshot.
    pub rereads_images: bool,
    /// Whether a leader is isolated, or asked to hand over, whenever a joint membership begins or ends.
    pub interrupts_changes: bool,
    /// Number of entries that a leader appends just after it was isolated.
    pub isolated_entries: usize,
    /// Length of the periods in which the distribution of events, or the streams of watches, stand still; 0 for none.
    pub stall_us: Micros,
    /// Whether members often lose power between storing a peer's snapshot and installing it, and again soon after.
    pub interrupts_installs: bool,
    /// Time after which a member gives a request up, unless that is too short for its elections or for the checks.
    pub request_us: Micros,
    /// Limits of watches.
    pub watches: Limits,
    /// Whether a crash may leave parts of unflushed writes on the disk.
    pub torn: bool,
    /// Whether the ticks of all members are simultaneous.
    pub simultaneous_ticks: bool,
    /// Timeout of client operations during the safety phase. It is short, because a client that waits for an impossible
    /// write cannot read stale data.
    pub deadline_us: Micros,
    /// Configuration of the Raft core. Each member adds its id and a seed.
    pub core: raft::Config,
    /// The faults, ordered by start time.
    pub faults: Vec<Fault>,
    /// A bug that is deliberately activated in the server.
    #[cfg(feature = "plant")]
    pub plant: Option<server::plant::Plant>,
}

/// The workloads that are simulated.
pub const WORKLOADS: [WorkloadName; 9] = [
    WorkloadName::Kv,
    WorkloadName::Register,
    WorkloadName::Append,
    WorkloadName::Set,
    WorkloadName::Watch,
    WorkloadName::Lease,
    WorkloadName::Txn,
    WorkloadName::Roles,
    WorkloadName::Api,
];
/// Number of these that the main random stream draws from; others draw the rest.
const DRAWN_FIRST: usize = 6;

impl Plan {
    /// Derives the plan from a seed.
    pub fn of(seed: u64) -> Plan {
        let mut rng = stream(seed, 40);
        let nodes = [1, 2, 3, 3, 3, 3, 3, 3, 5, 5, 5, 7][rng.random_range(0..12)];
        let mut plan = Plan {
            seed,
            nodes,
            workload: WORKLOADS[rng.random_range(0..DRAWN_FIRST)],
            clients: rng.random_range(3..=8),
            rate: rng.random_range(10..=60),
            safety_us: rng.random_range(10..=30) * SECOND,
            delay_us: rng.random_range(200..=8_000),
            loss_percent: if rng.random_bool(0.5) { rng.random_range(1..=15) } else { 0 },
            duplicate_percent: if rng.random_bool(0.5) { rng.random_range(1..=10) } else { 0 },
            late_percent: if rng.random_bool(0.3) { rng.random_range(1..=5) } else { 0 },
            flush_us: rng.random_range(100..=8_000),
            snapshot_count: [20, 60, 200, 100_000][rng.random_range(0..4)],
            entries_kept: [0, 5, 50][rng.random_range(0..3)],
            segment_bytes: [1, 500, 2_000, 20_000, 1 << 20][rng.random_range(0..5)],
            log_window_bytes: usize::MAX,
            chunk_bytes: 1 << 14,
            scrub: 100,
            parked_max: 100,
            expire_max: 512,
            progress_us: 600 * SECOND,
            image_ticks: 0,
            notices_disconnects: false,
            watches: Limits::default(),
            absence: false,
            probes_reads: false,
            rereads_images: false,
            interrupts_changes: false,
            isolated_entries: 0,
            stall_us: 0,
            interrupts_installs: false,
            // As `server::config::Config::request_timeout` with default flags.
            request_us: 7 * SECOND,
            torn: rng.random_bool(0.8),
            simultaneous_ticks: rng.random_bool(0.2),
            deadline_us: [SECOND * 3 / 10, SECOND, 3 * SECOND][rng.random_range(0..3)],
            core: draw_core(&mut rng),
            faults: Vec::new(),
            #[cfg(feature = "plant")]
            plant: None,
        };
        plan.draw_faults(&mut rng);
        if rng.random_bool(0.1) {
            plan.raise_load(&mut rng);
        }
        // With fewer than three members, any crash costs the majority, and nearly every outcome would be unknown.
        if rng.random_bool(0.15) && nodes >= 3 {
            plan.shorten_leaderships(&mut rng);
        }
        // Ten times the duration of a request and its response. Otherwise no election would ever succeed.
        let least_us = 10 * (plan.delay_us + plan.flush_us);
        let least = u32::try_from(least_us.div_ceil(TICK_US)).unwrap_or(u32::MAX);
        plan.core.election_ticks = plan.core.election_ticks.max(least);
        plan.draw_end(&mut rng);
        plan.draw_extras();
        plan.set_workload(plan.workload);
        plan.draw_calm();
        plan
    }

    /// Adds a fault at the end of the safety phase in some runs, from which the cluster must recover.
    fn draw_end(&mut self, rng: &mut ChaCha8Rng) {
        match rng.random_range(0..10) {
            // Members that all start at the same time must not campaign at the same time forever.
            0 => {
                let (at_us, for_us) = (self.safety_us - 1, 1);
                self.faults.push(Fault { at_us, for_us, kind: FaultKind::Blackout });
                self.simultaneous_ticks = rng.random_bool(0.5);
            }
            // A member that was isolated for a long time must be able to return, even if it has a high term.
            1 | 2 => {
                let for_us = (rng.random_range(1..=4) * self.election_timeout_us()).min(self.safety_us / 2);
                let kind = FaultKind::Partition(vec![rng.random_range(0..self.nodes as usize)]);
                self.faults.push(Fault { at_us: self.safety_us - for_us, for_us, kind });
                self.faults.sort_by_key(|fault| fault.at_us);
            }
            _ => {}
        }
    }

    /// Sets the workload. With many unknown outcomes, the checks of `kv` and `register` cannot decide. So these
    /// workloads get a longer timeout and fewer lost messages.
    pub fn set_workload(&mut self, workload: WorkloadName) {
        self.workload = workload;
        if matches!(workload, WorkloadName::Kv | WorkloadName::Register) {
            self.deadline_us = self.deadline_us.max(3 * SECOND);
            self.loss_percent = self.loss_percent.min(15);
            self.faults.retain(|fault| fault.kind != FaultKind::Alarm);
        }
        // It raises alarms and changes users itself, and must know of all such changes.
        if workload == WorkloadName::Api {
            self.faults.retain(|fault| !matches!(fault.kind, FaultKind::Alarm | FaultKind::Administration));
        }
    }

    /// Restarts one member after the other repeatedly, and delays many messages, so that messages from one incarnation
    /// arrive in the next.
    #[cfg(feature = "plant")]
    pub fn restart_often(&mut self) {
        self.late_percent = 30;
        let each_us = self.safety_us / self.nodes;
        let flaps = (0..self.nodes).map(|at| Fault {
            at_us: at * each_us,
            for_us: each_us,
            kind: FaultKind::RepeatedRestarts(at as usize),
        });
        self.faults = flaps.collect();
    }

    /// Uses a higher load for a shorter time.
    fn raise_load(&mut self, rng: &mut ChaCha8Rng) {
        self.clients = rng.random_range(8..=16);
        self.rate = rng.random_range(100..=250);
        self.end_after(rng.random_range(4..=8));
    }

    /// Makes leaders short-lived: each one is hit soon after its election, so another leader must finish most of its
    /// work. Small messages and short election timeouts allow many intermediate states (Raft paper, figure 8).
    fn shorten_leaderships(&mut self, rng: &mut ChaCha8Rng) {
        let heartbeat_ticks = rng.random_range(1..=2);
        let cautious = self.core.check_quorum && self.changes_membership();
        self.core = raft::Config {
            election_ticks: heartbeat_ticks + rng.random_range(2..=8),
            heartbeat_ticks,
            pre_vote: cautious,
            check_quorum: cautious,
            max_append_bytes: 1,
            max_inflight: 1,
            ..self.core.clone()
        };
        // Most other faults are dropped. Otherwise there would rarely be a majority.
        self.faults.retain(|fault| rng.random_bool(0.3) || fault.kind.changes_membership());
        // Many entries of a leader must reach no other member before it stops.
        self.loss_percent = rng.random_range(10..=60);
        let after_us = rng.random_range(1_000..=120_000);
        let down_us = rng.random_range(10_000..=600_000);
        let kind = FaultKind::PowerLossAt { moment: Moment::Leads, after_us, down_us };
        self.faults.push(Fault { at_us: 0, for_us: self.safety_us, kind });
        self.faults.sort_by_key(|fault| fault.at_us);
    }

    fn draw_faults(&mut self, rng: &mut ChaCha8Rng) {
        const KINDS: usize = 14;
        const ROT: usize = 7;
        const MISDIRECTED: usize = 8;
        const LEADER: usize = 11;
        // Each kind of fault is on or off for the whole run, so some runs have only crashes, or none.
        let on: Vec<bool> = (0..KINDS).map(|_| rng.random_bool(0.5)).collect();
        let gap = rng.random_range(SECOND / 2..=4 * SECOND);
        let nodes = self.nodes as usize;
        // Corrupted disks and membership changes exclude each other. Either may cost a member for good, and Raft only
        // promises to survive that while a quorum of the others remains.
        let changes = rng.random_bool(0.35);
        let few = nodes < 3;
        let mut rotten = None;
        let mut at_us = SECOND + rng.random_range(0..gap);
        while at_us < self.safety_us {
            // Other faults hit random members, but this one hits the leader.
            let which = if on[LEADER] && rng.random_bool(0.3) { LEADER } else { rng.random_range(0..KINDS) };
            let node = rng.random_range(0..nodes);
            // Corruption always hits the same disk, so later corruption may reveal what earlier corruption did not.
            let node = if [ROT, MISDIRECTED].contains(&which) { *rotten.get_or_insert(node) } else { node };
            let other = (node + rng.random_range(1..nodes.max(2))) % nodes;
            let kind = match which {
                0 => FaultKind::Crash(node),
                1 => FaultKind::Pause(node),
                2 => {
                    let size = rng.random_range(1..=(nodes / 2).max(1));
                    FaultKind::Partition((0..size).map(|offset| (node + offset) % nodes).collect())
                }
                3 => FaultKind::OneWay(node, other),
                4 => FaultKind::SlowNetwork(rng.random_range(20_000..=400_000)),
                5 => FaultKind::FlushFails(node),
                6 => FaultKind::DiskFull(node),
                ROT => FaultKind::BitRot(node),
                MISDIRECTED => FaultKind::Misdirected(node),
                9 => FaultKind::SlowFlush(node),
                10 => FaultKind::RepeatedRestarts(node),
                LEADER => FaultKind::Leader(LeaderFault::ALL[rng.random_range(0..LeaderFault::ALL.len())]),
                12 => FaultKind::Blackout,
                _ => FaultKind::PowerLossAt {
                    moment: Moment::ALL[rng.random_range(0..Moment::ALL.len())],
                    after_us: rng.random_range(0..=60_000),
                    down_us: rng.random_range(1_000..=SECOND),
                },
            };
            let for_us = rng.random_range(SECOND / 10..=4 * SECOND);
            if on[which] && !(kind.damages_disk_of().is_some() && (changes || few)) {
                self.faults.push(Fault { at_us, for_us, kind });
            }
            at_us += rng.random_range(1..=2 * gap);
        }
        if changes {
            self.draw_changes(rng);
        }
    }

    /// Members join, and after each of them another member leaves, so there are never fewer members than at the start.
    fn draw_changes(&mut self, rng: &mut ChaCha8Rng) {
        // Without these options, a removed member that does not know of its removal would depose every leader (Raft
        // thesis, section 4.2.3).
        (self.core.pre_vote, self.core.check_quorum) = (true, true);
        let nodes = self.nodes as usize;
        let mut gone = Vec::new();
        for joins in 0..rng.random_range(1..=JOINS_MAX) {
            let at = nodes + joins;
            let learner = rng.random_bool(0.2);
            let at_us = rng.random_range(SECOND..self.safety_us);
            self.faults.push(Fault { at_us, for_us: 0, kind: FaultKind::Join { at, learner } });
            let leaves = rng.random_range(0..at);
            if !learner && !gone.contains(&leaves) && rng.random_bool(0.8) {
                gone.push(leaves);
                // A member may leave at the last moment. The cluster must then heal without it.
                let at_us = (at_us + rng.random_range(0..4 * SECOND)).min(self.safety_us - 1);
                self.faults.push(Fault { at_us, for_us: 0, kind: FaultKind::Leave(leaves) });
            }
        }
        self.faults.sort_by_key(|fault| fault.at_us);
    }

    /// Maximum time until a member campaigns.
    pub(super) fn election_timeout_us(&self) -> Micros {
        2 * u64::from(self.core.election_ticks) * TICK_US
    }

    /// Length of the safety phase, in seconds, rounded up.
    pub fn safety_s(&self) -> u64 {
        self.safety_us.div_ceil(SECOND)
    }

    /// Ends the safety phase after this many seconds, and drops faults that would start later.
    pub fn end_after(&mut self, seconds: u64) {
        self.safety_us = seconds * SECOND;
        self.faults.retain(|fault| fault.at_us < self.safety_us);
    }

    pub(super) fn changes_membership(&self) -> bool {
        self.faults.iter().any(|fault| fault.kind.changes_membership())
    }

    pub(super) fn members_max(&self) -> usize {
        let joins = self.faults.iter().filter_map(|fault| match fault.kind {
            FaultKind::Join { at, .. } => Some(at + 1),
            _ => None,
        });
        joins.max().unwrap_or(0).max(self.nodes as usize)
    }
}

/// One of the random streams of a seed. A new part of the plan takes a new one, which keeps all other choices unchanged.
pub(super) fn stream(seed: u64, number: u64) -> ChaCha8Rng {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(number);
    rng
}

/// Draws the configuration of the Raft core: the usual one, shorter timeouts, fewer safety options, or smaller
/// messages.
fn draw_core(rng: &mut ChaCha8Rng) -> raft::Config {
    let (election_ticks, heartbeat_ticks) = [(50, 5), (50, 5), (20, 4), (10, 2)][rng.random_range(0..4)];
    raft::Config {
        election_ticks,
        heartbeat_ticks,
        pre_vote: rng.random_bool(0.7),
        check_quorum: rng.random_bool(0.7),
        max_append_bytes: [1, 500, 1 << 20, 1 << 20][rng.random_range(0..4)],
        max_inflight: [4, 16, 256, 256][rng.random_range(0..4)],
        ..raft::Config::new(NodeId(1), 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn plans_are_valid_and_cover_the_options() {
        let mut churns = 0;
        let mut hurries = 0;
        let mut changes = 0;
        for plan in (1..=2_000).map(Plan::of) {
            assert_eq!(plan.core.validate(), Ok(()), "{plan}");
            assert!(plan.faults.is_sorted_by_key(|fault| fault.at_us), "{plan}");
            assert!(plan.faults.iter().all(|fault| fault.at_us < plan.safety_us), "{plan}");
            // A removed member must not depose leaders.
            assert!(!plan.changes_membership() || plan.core.check_quorum, "{plan}");
            let damaged: BTreeSet<usize> =
                plan.faults.iter().filter_map(|fault| fault.kind.damages_disk_of()).collect();
            assert!(damaged.len() <= 1 && (damaged.is_empty() || !plan.changes_membership()), "{plan}");
            assert!(
                damaged.is_empty() || plan.nodes >= 3,
                "without a majority, nothing can be restored: {plan}"
            );
            changes += usize::from(plan.changes_membership());
            hurries += usize::from(plan.rate >= 100);
            let leads = |fault: &Fault| {
                fault.for_us == plan.safety_us
                    && matches!(fault.kind, FaultKind::PowerLossAt { moment: Moment::Leads, .. })
            };
            churns += usize::from(plan.faults.iter().any(leads));
        }
        assert!(churns > 200 && hurries > 100 && changes > 500, "{churns} {hurries} {changes}");
    }
}
