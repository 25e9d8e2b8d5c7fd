//! Calm runs: nothing fails in them, so a request that hangs is a finding.

use super::{Plan, stream};
use crate::time::{Micros, SECOND};
use rand::RngExt as _;
use workload::WorkloadName;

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

    /// Whether every request must be answered.
    pub(crate) fn is_calm(&self) -> bool {
        let has_faults = !self.faults.is_empty() || self.loss_percent > 0 || self.late_percent > 0;
        self.deadline_us == CALM_DEADLINE_US && !has_faults
    }
}
