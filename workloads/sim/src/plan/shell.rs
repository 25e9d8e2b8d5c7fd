//! The settings of a member's threads and of its clients' connections. They follow from the rest of the plan.

use super::{Plan, stream};
use crate::time::{Micros, SECOND};
use etcd::WorkloadName;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use rand_chacha::ChaCha8Rng;

/// Large enough for some hundred writes beside the ballast of the workload `api`.
const QUOTA_BYTES: u64 = 400_000;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Shell {
    /// Whether most of the first election timeout after a start counts as elapsed.
    pub(crate) has_head_start: bool,
    /// Time after which a member gives a request up.
    pub(crate) request_us: Micros,
    /// Mean time until the apply thread takes its work.
    pub(crate) apply_us: Micros,
    pub(crate) batch_entries: usize,
    /// Number of committed but unapplied entries above which a member refuses proposals.
    pub(crate) unapplied_max: u64,
    /// Whether a large image delays the next one.
    pub(crate) weighs_images: bool,
    /// Bytes that a client's socket holds in each direction.
    pub(crate) socket_bytes: usize,
    /// The flow-control window with which a client's streams begin, in bytes.
    pub(crate) window_bytes: u32,
    /// Whether half of the calls go through the JSON gateway.
    pub(crate) uses_gateway: bool,
    /// Whether backups are taken during the faults, and restored.
    pub(crate) backs_up: bool,
    /// Whether members compare their data, at their start and periodically.
    pub(crate) compares: bool,
    /// Whether the pages of metrics and health are read at the end.
    pub(crate) reads_pages: bool,
    /// Whether a member's state is audited after each of its steps, and not only now and then.
    pub(crate) audits_steps: bool,
    /// Whether members get other peer URLs.
    pub(crate) moves_members: bool,
    /// A quota in bytes that the workload fills; 0 for the usual one.
    pub(crate) quota_bytes: u64,
}

impl Plan {
    pub(crate) fn shell(&self) -> Shell {
        fn pick<T: Copy>(rng: &mut ChaCha8Rng, values: &[T]) -> T {
            *values.choose(rng).expect("there are values")
        }
        let rng = &mut stream(self.seed, 60);
        // With many unknown outcomes, the checks of `kv` and `register` cannot decide.
        let is_patient = matches!(self.workload, WorkloadName::Kv | WorkloadName::Register);
        let window_bytes = pick(rng, &[20, 1_000, 65_535, 65_535]);
        let mut shell = Shell {
            has_head_start: pick(rng, &[false, true]),
            request_us: self.request_us.max(if is_patient { 7 * SECOND } else { self.election_timeout_us() }),
            apply_us: pick(rng, &[20, 200, 200, 5_000]),
            batch_entries: pick(rng, &[1, 3, 256]),
            unapplied_max: pick(rng, &[3, 5_000, 5_000, 5_000]),
            weighs_images: pick(rng, &[false, true]),
            socket_bytes: pick(rng, &[200, 1 << 16, 1 << 16, 1 << 16]),
            // The server feels that a stream stands still only once its window is used up.
            window_bytes: if self.stall_us > 0 { 20 } else { window_bytes },
            uses_gateway: rng.random_ratio(1, 5),
            backs_up: rng.random_ratio(1, 6),
            compares: rng.random_ratio(1, 6),
            reads_pages: rng.random_ratio(1, 8),
            audits_steps: rng.random_ratio(1, 50),
            // The workload `api` checks the list of members against its own changes.
            moves_members: self.changes_membership()
                && self.workload != WorkloadName::Api
                && stream(self.seed, 61).random(),
            quota_bytes: 0,
        };
        if self.workload == WorkloadName::Api && rng.random_ratio(1, 6) {
            (shell.quota_bytes, shell.socket_bytes) = (QUOTA_BYTES, 1 << 16);
        }
        if self.is_calm() {
            shell.unapplied_max = 5_000;
        }
        shell
    }
}
