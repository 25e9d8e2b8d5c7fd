//! The parts of a plan that are drawn after its cluster and its random faults: rare workloads, small limits, probes and
//! scenarios.
//!
//! The searches for planted bugs try only the first seeds. So a new choice takes a new stream, which leaves the rest of
//! those plans as they are.

use super::{Plan, stream};
use crate::faults::{Fault, FaultKind, LeaderFault};
use crate::time::{Micros, SECOND, TICK_US};
use etcd::scenario::WorkloadName;
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// The weights of the rare workloads: each is drawn in one run of so many, from that stream. Of several, the last wins.
const RARE_WORKLOADS: [(WorkloadName, u32, u64); 3] =
    [(WorkloadName::Txn, 10, 43), (WorkloadName::Roles, 25, 45), (WorkloadName::Api, 8, 46)];

/// The random streams of a seed, by number.
struct Streams {
    seed: u64,
    begun: BTreeMap<u64, ChaCha8Rng>,
}

impl Streams {
    fn get(&mut self, number: u64) -> &mut ChaCha8Rng {
        self.begun.entry(number).or_insert_with(|| stream(self.seed, number))
    }

    /// One of the values, all equally likely.
    fn pick<T: Copy, const N: usize>(&mut self, number: u64, values: [T; N]) -> T {
        values[self.get(number).random_range(0..N)]
    }

    fn one_in(&mut self, number: u64, runs: u32) -> bool {
        self.get(number).random_ratio(1, runs)
    }
}

impl Plan {
    pub(super) fn draw_extras(&mut self) {
        let streams = &mut Streams { seed: self.seed, begun: BTreeMap::new() };
        self.draw_batch_sizes(streams);
        self.absence = streams.one_in(43, 3);
        self.draw_rare_workload(streams);
        self.draw_member_settings(streams);
        self.draw_probes(streams);
        self.draw_watches(streams);
        self.draw_lost_disk(streams.get(42));
        self.draw_transfers(streams.get(43));
        self.log_window_bytes = streams.pick(43, [1, 2_000, 8 << 20, 8 << 20]);
        self.draw_promotions(streams.get(46));
        self.draw_slow_joins(streams.get(47));
        self.draw_operator(streams.get(47));
        self.draw_scenario(streams.get(47));
        self.faults.sort_by_key(|fault| fault.at_us);
    }

    fn draw_rare_workload(&mut self, streams: &mut Streams) {
        for (workload, runs, stream) in RARE_WORKLOADS {
            if streams.one_in(stream, runs) {
                self.workload = workload;
            }
        }
    }

    // Settings.

    /// Draws how much a member sends, frees and holds back at once.
    fn draw_batch_sizes(&mut self, streams: &mut Streams) {
        self.chunk_bytes = streams.pick(43, [1, 300, 1 << 14]);
        self.scrub = streams.pick(43, [1, 10, 100]);
        self.parked_max = streams.pick(43, [2, 100, 100]);
    }

    fn draw_member_settings(&mut self, streams: &mut Streams) {
        self.expire_max = streams.pick(46, [1, 512]);
        self.progress_us = streams.pick(46, [TICK_US, SECOND / 2, 600 * SECOND]);
        self.image_ticks = streams.pick(46, [0, 3, 30]);
        self.notices_disconnects = streams.get(46).random();
        if streams.one_in(46, 5) {
            self.core.max_uncommitted_bytes = streams.pick(46, [200, 2_000]);
        }
    }

    /// Draws the further checks that members make, and the moments at which they are interrupted.
    fn draw_probes(&mut self, streams: &mut Streams) {
        self.probes_reads = streams.one_in(47, 4);
        self.rereads_images = streams.one_in(47, 4);
        self.interrupts_changes = streams.get(47).random();
        self.interrupts_installs = streams.one_in(47, 4);
        if streams.one_in(47, 3) {
            self.request_us = SECOND / 8;
        }
    }

    /// Draws stalls and limits: in half of the runs, every few events make a watch fall behind or divide a response.
    fn draw_watches(&mut self, streams: &mut Streams) {
        let limits = &mut self.watches;
        let has_usual_limits: bool = streams.get(44).random();
        for (limit, small) in [
            (&mut limits.retained_bytes, 200),
            (&mut limits.inbox_bytes, 100),
            (&mut limits.queued_items, 1),
            (&mut limits.queued_bytes, 100),
            (&mut limits.merged_bytes, 1),
            (&mut limits.history_bytes, 1),
        ] {
            if !has_usual_limits && streams.get(44).random() {
                *limit = small;
            }
        }
        if streams.get(46).random() {
            limits.fragment_bytes = 150;
        }
        self.stall_us = streams.pick(47, [0, 2 * TICK_US, SECOND / 4]);
        if streams.one_in(47, 3) {
            limits.inbox_bytes = streams.get(47).random_range(100..1_000);
            limits.merged_bytes = streams.get(47).random_range(1..500);
        }
    }

    // Faults, and requests of an operator.

    /// In some runs a member loses its disk. One member misses writes, and another is down when these two are back. If
    /// the empty member could vote, the two would be a majority without those writes.
    fn draw_lost_disk(&mut self, rng: &mut ChaCha8Rng) {
        if self.can_spare_member() && rng.random_bool(0.4) {
            self.lose_disk(rng);
        }
    }

    fn draw_transfers(&mut self, rng: &mut ChaCha8Rng) {
        if self.nodes >= 2 && rng.random_ratio(2, 5) {
            for _ in 0..rng.random_range(1..=8) {
                let at_us = rng.random_range(SECOND..self.safety_us);
                let kind = FaultKind::Transfer(rng.random_range(0..self.nodes as usize));
                self.faults.push(Fault { at_us, for_us: 0, kind });
            }
        }
    }

    /// Promotes half of the learners.
    fn draw_promotions(&mut self, rng: &mut ChaCha8Rng) {
        for fault in self.faults.clone() {
            if let FaultKind::Join { at, learner: true } = fault.kind
                && rng.random()
            {
                let at_us = rng.random_range(fault.at_us..self.safety_us);
                self.faults.push(Fault { at_us, for_us: 0, kind: FaultKind::Promote(at) });
            }
        }
    }

    fn draw_slow_joins(&mut self, rng: &mut ChaCha8Rng) {
        for fault in &mut self.faults {
            if matches!(fault.kind, FaultKind::Join { .. }) && rng.random_ratio(1, 3) {
                fault.for_us = rng.random_range(SECOND / 2..=3 * SECOND);
            }
        }
    }

    fn draw_operator(&mut self, rng: &mut ChaCha8Rng) {
        if rng.random_ratio(1, 4) {
            self.add_faults(rng, 3, 0..=0, &FaultKind::Administration);
            self.add_faults(rng, 1, SECOND / 2..=SECOND, &FaultKind::Alarm);
            self.rereads_images = true;
        }
    }

    /// Draws one of the scenarios that random faults rarely produce, or none.
    fn draw_scenario(&mut self, rng: &mut ChaCha8Rng) {
        match rng.random_range(0..10) {
            0 if self.can_spare_member() => self.add_learner(rng),
            // With one entry per message, the others would need too long for such a log if it were committed.
            1 if self.nodes >= 3 && self.core.max_append_bytes > 1 => {
                // The log of the former leader is longer than the image that replaces it.
                (self.isolated_entries, self.entries_kept, self.log_window_bytes) = (200, 0, 1);
                self.isolate_leaders(rng);
            }
            _ => {}
        }
    }

    /// Whether the cluster survives the loss of a member, and no fault so far may cost one for good.
    fn can_spare_member(&self) -> bool {
        let damaged = self.faults.iter().any(|fault| fault.kind.damages_disk_of().is_some());
        self.nodes >= 3 && !damaged && !self.changes_membership()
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
            let at_us = rng.random_range(SECOND..self.safety_us);
            let for_us = rng.random_range(for_us.clone());
            self.faults.push(Fault { at_us, for_us, kind: kind.clone() });
        }
    }

    fn lose_disk(&mut self, rng: &mut ChaCha8Rng) {
        let nodes = self.nodes as usize;
        let first = rng.random_range(0..self.nodes as usize);
        let [misses, loses, leaves] = [0, 1, 2].map(|offset| (first + offset) % nodes);
        let missing_us = rng.random_range(SECOND / 2..=2 * SECOND);
        let away_us = rng.random_range(0..=SECOND / 2);
        let at_us = rng.random_range(SECOND..self.safety_us - 2 * SECOND);
        let lost_us = (at_us + missing_us).min(self.safety_us - 1);
        let faults = [
            (at_us, missing_us + away_us, FaultKind::Crash(misses)),
            (lost_us, rng.random_range(0..=SECOND), FaultKind::DiskLost(loses)),
            (lost_us, rng.random_range(SECOND..=4 * SECOND), FaultKind::Crash(leaves)),
        ];
        self.faults.extend(faults.map(|(at_us, for_us, kind)| Fault { at_us, for_us, kind }));
    }
}
