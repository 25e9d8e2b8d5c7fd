//! The run that a child process does for a comparison, and its wait for the other system.

use load::{Load, Plan, Slices};
use nix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{env, io, thread};

/// The variable that holds the order.
pub(super) const ORDER: &str = "ASSAY_BENCH_ORDER";
/// A child creates this file in its folder when its store is ready for the load. Then it reads the start time from its input.
pub(super) const READY: &str = "ready";

/// One run in slices. Its times are those of the load's own clock.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Order {
    pub is_second: bool,
    /// The number of pairs of runs before it.
    pub earlier: u64,
    pub dir: PathBuf,
    pub slice: Duration,
    pub warmup: Duration,
    pub length: Duration,
    /// The operations of both systems in earlier runs.
    pub operations: u64,
    /// The bytes that the user's own requests have written in earlier runs. No cleanup removes them.
    pub written_bytes: u64,
}

impl Order {
    /// `None` unless this process is such a child.
    pub(crate) fn of_process() -> Option<Order> {
        serde_json::from_str(&env::var(ORDER).ok()?).ok()
    }

    /// `load` has no warm-up yet.
    pub(super) fn amend(&self, plan: &mut Plan, load: &Load) {
        plan.seed = plan.seed.wrapping_add(self.earlier);
        let slices = Slices { is_second: self.is_second, seed: plan.seed, length: self.slice, begin };
        plan.slices = Some(slices);
        plan.interval = slices.interval();
        let whole =
            |time: Duration| slices.interval() * time.div_duration_f64(slices.interval()).ceil() as u32;
        plan.warmup = whole(self.warmup);
        plan.duration = plan.warmup + whole(self.length);
        plan.load = load.clone().after(plan.warmup);
        // Both systems may write to one table.
        plan.unique = [2 * self.operations + u64::from(self.is_second), 2];
    }
}

pub(super) fn monotonic() -> Duration {
    clock_gettime(ClockId::CLOCK_MONOTONIC).expect("Linux has this clock").into()
}

/// Waits for the other system. Without an answer, the command has ended, and a signal ends this load.
fn begin() -> Instant {
    let mut line = String::new();
    let is_told = Order::of_process().is_some_and(|order| File::create(order.dir.join(READY)).is_ok())
        && io::stdin().read_line(&mut line).is_ok();
    let (true, Ok(start_ns)) = (is_told, line.trim().parse()) else { return Instant::now() };
    let start = Duration::from_nanos(start_ns);
    thread::sleep(start.saturating_sub(monotonic()));
    Instant::now() - monotonic().saturating_sub(start)
}
