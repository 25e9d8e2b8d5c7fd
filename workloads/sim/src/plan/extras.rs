//! The parts of a plan that are drawn after its cluster and its random faults: small limits, probes and scenarios.

use super::{Plan, stream};
use crate::{
    faults::{Fault, FaultKind, LeaderFault},
    time::{Micros, SECOND, TICK_US},
};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use server::watch::Limits;
use std::ops::RangeInclusive;
use workload::scenario::WorkloadName;

impl Plan {
    /// In some runs a member loses its disk. One member misses writes, and another is down when these two are back. If
    /// the empty member could vote, the two would be a majority without those writes.
    pub(super) fn draw_lost_disk(&mut self) {
        let mut rng = stream(self.seed, 42);
        let damaged = self.faults.iter().any(|fault| fault.kind.damages_disk_of().is_some());
        if self.nodes >= 3 && !damaged && !self.changes_membership() && rng.random_bool(0.4) {
            self.lose_disk(&mut rng);
        }
    }

    /// Draws small limits, transfers of leadership, whether a member is away at the end, and rarely another workload.
    pub(super) fn draw_limits_and_transfers(&mut self) {
        let mut rng = stream(self.seed, 43);
        self.chunk_bytes = [1, 300, 1 << 14][rng.random_range(0..3)];
        self.scrub = [1, 10, 100][rng.random_range(0..3)];
        self.parked_max = [2, 100, 100][rng.random_range(0..3)];
        self.absence = rng.random_ratio(1, 3);
        self.watches = draw_watch_limits(self.seed);
        if rng.random_ratio(1, 10) {
            self.workload = WorkloadName::Txn;
        }
        if self.nodes >= 2 && rng.random_ratio(2, 5) {
            for _ in 0..rng.random_range(1..=8) {
                let at_us = rng.random_range(SECOND..self.safety_us);
                let kind = FaultKind::Transfer(rng.random_range(0..self.nodes as usize));
                self.faults.push(Fault { at_us, for_us: 0, kind });
            }
            self.faults.sort_by_key(|fault| fault.at_us);
        }
        self.log_window_bytes = [1, 2_000, 8 << 20, 8 << 20][rng.random_range(0..4)];
    }

    /// Uses the workload `roles` in a few runs.
    pub(super) fn draw_roles(&mut self) {
        let mut rng = stream(self.seed, 45);
        if rng.random_ratio(1, 25) {
            self.workload = WorkloadName::Roles;
        }
    }

    /// Draws further small limits, the promotion of learners, and sometimes the workload `api`.
    pub(super) fn draw_thresholds_and_promotions(&mut self) {
        let mut rng = stream(self.seed, 46);
        if rng.random_ratio(1, 8) {
            self.workload = WorkloadName::Api;
        }
        self.expire_max = [1, 512][rng.random_range(0..2)];
        self.progress_us = [TICK_US, SECOND / 2, 600 * SECOND][rng.random_range(0..3)];
        self.image_ticks = [0, 3, 30][rng.random_range(0..3)];
        self.notices_disconnects = rng.random();
        if rng.random_ratio(1, 5) {
            self.core.max_uncommitted_bytes = [200, 2_000][rng.random_range(0..2)];
        }
        if rng.random() {
            self.watches.fragment_bytes = 150;
        }
        for fault in self.faults.clone() {
            if let FaultKind::Join { at, learner: true } = fault.kind
                && rng.random()
            {
                let at_us = rng.random_range(fault.at_us..self.safety_us);
                self.faults.push(Fault { at_us, for_us: 0, kind: FaultKind::Promote(at) });
            }
        }
        self.faults.sort_by_key(|fault| fault.at_us);
    }

    /// Draws probes, slow watchers, requests of an operator, and some scenarios that random faults rarely produce.
    pub(super) fn draw_probes_and_operator(&mut self) {
        let mut rng = stream(self.seed, 47);
        self.probes_reads = rng.random_ratio(1, 4);
        self.rereads_images = rng.random_ratio(1, 4);
        self.interrupts_changes = rng.random();
        self.interrupts_installs = rng.random_ratio(1, 4);
        if rng.random_ratio(1, 3) {
            self.request_us = SECOND / 8;
        }
        self.stall_us = [0, 2 * TICK_US, SECOND / 4][rng.random_range(0..3)];
        if rng.random_ratio(1, 3) {
            self.watches.inbox_bytes = rng.random_range(100..1_000);
            self.watches.merged_bytes = rng.random_range(1..500);
        }
        for fault in &mut self.faults {
            if matches!(fault.kind, FaultKind::Join { .. }) && rng.random_ratio(1, 3) {
                fault.for_us = rng.random_range(SECOND / 2..=3 * SECOND);
            }
        }
        if rng.random_ratio(1, 4) {
            self.add_faults(&mut rng, 3, 0..=0, &FaultKind::Administration);
            self.add_faults(&mut rng, 1, SECOND / 2..=SECOND, &FaultKind::Alarm);
            self.rereads_images = true;
        }
        let damaged = self.faults.iter().any(|fault| fault.kind.damages_disk_of().is_some());
        match rng.random_range(0..10) {
            0 if self.nodes >= 3 && !damaged && !self.changes_membership() => self.add_learner(&mut rng),
            // With one entry per message, the others would need too long for such a log if it were committed.
            1 if self.nodes >= 3 && self.core.max_append_bytes > 1 => {
                // The log of the former leader is longer than the image that replaces it.
                (self.isolated_entries, self.entries_kept, self.log_window_bytes) = (200, 0, 1);
                self.isolate_leaders(&mut rng);
            }
            _ => {}
        }
        self.faults.sort_by_key(|fault| fault.at_us);
    }

    /// Adds a learner that stays one. It is a target of transfers, and may be the only member that a leader reaches.
    fn add_learner(&mut self, rng: &mut ChaCha8Rng) {
        let at = self.nodes as usize;
        self.faults.push(Fault { at_us: SECOND, for_us: 0, kind: FaultKind::Join { at, learner: true } });
        (self.core.pre_vote, self.core.check_quorum) = (true, true);
        (self.probes_reads, self.absence) = (true, true);
        self.add_faults(rng, 1, 0..=0, &FaultKind::Transfer(at));
        self.isolate_leaders(rng);
    }

    /// Isolates the leader twice, for long enough that another one is elected.
    fn isolate_leaders(&mut self, rng: &mut ChaCha8Rng) {
        let for_us = self.election_timeout_us()..=2 * self.election_timeout_us();
        self.add_faults(rng, 2, for_us, &FaultKind::Leader(LeaderFault::Isolation));
    }

    fn add_faults(
        &mut self,
        rng: &mut ChaCha8Rng,
        count: usize,
        for_us: RangeInclusive<Micros>,
        kind: &FaultKind,
    ) {
        for _ in 0..count {
            let (at_us, for_us) =
                (rng.random_range(SECOND..self.safety_us), rng.random_range(for_us.clone()));
            self.faults.push(Fault { at_us, for_us, kind: kind.clone() });
        }
    }

    fn lose_disk(&mut self, rng: &mut ChaCha8Rng) {
        let (nodes, first) = (self.nodes as usize, rng.random_range(0..self.nodes as usize));
        let [misses, loses, leaves] = [0, 1, 2].map(|offset| (first + offset) % nodes);
        let (missing_us, away_us) =
            (rng.random_range(SECOND / 2..=2 * SECOND), rng.random_range(0..=SECOND / 2));
        let at_us = rng.random_range(SECOND..self.safety_us - 2 * SECOND);
        let lost_us = (at_us + missing_us).min(self.safety_us - 1);
        let faults = [
            (at_us, missing_us + away_us, FaultKind::Crash(misses)),
            (lost_us, rng.random_range(0..=SECOND), FaultKind::DiskLost(loses)),
            (lost_us, rng.random_range(SECOND..=4 * SECOND), FaultKind::Crash(leaves)),
        ];
        self.faults.extend(faults.map(|(at_us, for_us, kind)| Fault { at_us, for_us, kind }));
        self.faults.sort_by_key(|fault| fault.at_us);
    }
}

/// Draws the limits of watches: in half of the runs, every few events make a watch fall behind or divide a response.
fn draw_watch_limits(seed: u64) -> Limits {
    let mut rng = stream(seed, 44);
    let usual = Limits::default();
    if rng.random() {
        return usual;
    }
    let mut draw = |small: usize, usual: usize| if rng.random() { small } else { usual };
    Limits {
        retained_bytes: draw(200, usual.retained_bytes),
        inbox_bytes: draw(100, usual.inbox_bytes),
        queued_items: draw(1, usual.queued_items),
        queued_bytes: draw(100, usual.queued_bytes),
        merged_bytes: draw(1, usual.merged_bytes),
        history_bytes: draw(1, usual.history_bytes),
        ..usual
    }
}
