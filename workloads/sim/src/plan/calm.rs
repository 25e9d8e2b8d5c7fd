//! Calm runs: nothing fails in them, so a request that hangs is a finding.

use super::{Plan, stream};
use crate::time::{Micros, SECOND};
use etcd::WorkloadName;
use rand::RngExt as _;

/// The timeout of requests in a calm run. No other run has it.
const CALM_DEADLINE_US: Micros = 5 * SECOND;

impl Plan {
    /// In one run of twelve, removes every reason for which a request may time out.
    pub(super) fn draw_calm(&mut self) {
        let rng = &mut stream(self.seed, 48);
        if !rng.random_ratio(1, 12) {
            return;
        }
        self.faults.clear();
        (self.loss_percent, self.late_percent, self.stall_us, self.absence) = (0, 0, 0, false);
        (self.deadline_us, self.request_us) = (CALM_DEADLINE_US, CALM_DEADLINE_US);
        // A physical compaction waits for the scrub, and that for the writer of an image.
        (self.scrub, self.image_ticks, self.parked_max) = (100, 0, 100);
        // An image would hide the outcome of a follower's proposals.
        (self.entries_kept, self.log_window_bytes) = (5_000, 8 << 20);
        let usual = raft::Config::new(self.core.id, 0);
        (self.core.election_ticks, self.core.max_uncommitted_bytes) = (50, usual.max_uncommitted_bytes);
        if rng.random() {
            self.workload = WorkloadName::Api;
        }
    }

    /// A short plan without faults, with quick elections, disks and links. Timeouts are no finding in it.
    #[cfg(test)]
    pub(crate) fn for_script(nodes: u64) -> Plan {
        let is_plain = |plan: &Plan| {
            let shell = Plan { deadline_us: SECOND, ..plan.clone() }.shell();
            plan.is_calm() && !shell.weighs_images && shell.unapplied_max == 5_000
        };
        let calm = (1..).map(Plan::of).find(is_plain).expect("the seeds do not end");
        Plan {
            nodes,
            workload: WorkloadName::Set,
            rate: 5,
            safety_us: 2 * SECOND,
            deadline_us: SECOND,
            delay_us: 1_000,
            flush_us: 1_000,
            snapshot_count: 100_000,
            interrupts_changes: false,
            interrupts_installs: false,
            core: raft::Config {
                election_ticks: 10,
                heartbeat_ticks: 2,
                ..raft::Config::new(calm.core.id, 0)
            },
            ..calm
        }
    }

    /// Whether every request must be answered.
    pub(crate) fn is_calm(&self) -> bool {
        let has_faults = !self.faults.is_empty() || self.loss_percent > 0 || self.late_percent > 0;
        self.deadline_us == CALM_DEADLINE_US && !has_faults
    }
}
