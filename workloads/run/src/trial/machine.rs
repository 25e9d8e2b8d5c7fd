//! Decides whether the machine has room for another run. Runs mostly wait, so a core carries several of them.

use crate::machine_load::{self, cpu_time_of_descendants, runnable_threads};
use harness::memory;
use std::thread;
use std::time::{Duration, Instant};

/// Upper limit of runs for each core that this process may use.
const RUNS_PER_CORE: usize = 10;
/// Runnable threads for each core of the machine: up to which a run starts, and from which deadlines mean nothing.
const RUNNABLE_MAX: f64 = 4.0;
const RUNNABLE_OVERLOAD: f64 = 10.0;
/// Time constants of the averages that are compared with these two.
const AVERAGED_OVER: [Duration; 2] = [Duration::from_millis(700), Duration::from_secs(10)];
/// Time between two starts on one core, in which the load of the first one shows.
const SPACING: Duration = Duration::from_millis(500);
/// Servers miss their timeouts on a full core, so their runs start only below this share of the CPU time. Below the second share, the
/// runs only wait, and the work of other programs does not hold back another one.
const SERVERS_SHARE_MAX: f64 = 0.7;
const WAITING_SHARE_MAX: f64 = 0.25;
/// Time between two readings of that share, and between two starts of servers.
const SHARE_WINDOW: Duration = Duration::from_secs(1);
/// A younger run may not have taken its memory yet.
const GROWN_UP: Duration = Duration::from_secs(10);

/// The limits of runs side by side.
#[derive(Clone, Copy, Debug)]
pub struct Width {
    /// `None` for a limit that follows from the cores.
    pub runs: Option<usize>,
    /// The memory that one run needs.
    pub(crate) bytes_each: u64,
    /// Whether the nodes are servers on real time, and no programs.
    pub has_servers: bool,
}

impl Width {
    pub const ONE: Width = Width { runs: Some(1), bytes_each: 0, has_servers: false };

    /// Such a run never waits, so it takes a whole core.
    pub fn on_virtual_time(self) -> Width {
        Width {
            runs: self.runs.or(thread::available_parallelism().ok().map(usize::from)),
            has_servers: false,
            ..self
        }
    }
}

pub(super) struct Machine {
    width: Width,
    own_cores: usize,
    all_cores: usize,
    /// Averages of the runnable threads per core.
    runnable: [f64; 2],
    sampled: Instant,
    /// The latest reading of the runs' CPU time, and its moment.
    used: (Duration, Instant),
    /// Their share of the own cores. It rises at once, and falls slowly.
    share: f64,
}

impl Machine {
    pub(super) fn new(width: Width) -> Machine {
        let own_cores = thread::available_parallelism().map_or(1, usize::from);
        let all_cores = machine_load::cores();
        let sampled = Instant::now();
        let used = (if width.has_servers { cpu_time_of_descendants() } else { Duration::ZERO }, sampled);
        Machine { width, own_cores, all_cores, runnable: [0.0; 2], sampled, used, share: 0.0 }
    }

    /// Takes the ages of the runs in progress, and the number of those that are still starting. There is always room for one run. Must be
    /// called often, since it also measures.
    pub(super) fn has_room(
        &mut self,
        ages: impl ExactSizeIterator<Item = Duration> + Clone,
        starting: usize,
    ) -> bool {
        let elapsed = std::mem::replace(&mut self.sampled, Instant::now()).elapsed();
        self.add_sample(runnable_threads().unwrap_or(0), elapsed);
        self.measure_share();
        let Some(youngest) = ages.clone().min() else { return true };
        let growing = ages.clone().filter(|age| *age < GROWN_UP).count() as u64;
        ages.len() < self.width.runs.unwrap_or(self.own_cores * RUNS_PER_CORE)
            && youngest >= SPACING / self.own_cores as u32
            && self.has_cpu_time(youngest, starting)
            && memory::available().is_none_or(|bytes| bytes >= (growing + 2) * self.width.bytes_each)
    }

    fn has_cpu_time(&self, youngest: Duration, starting: usize) -> bool {
        let is_calm = self.runnable[0] <= RUNNABLE_MAX;
        if !self.width.has_servers {
            return is_calm;
        }
        // A server may wait for a while before the busy part of its start.
        starting < self.own_cores
            && youngest >= SHARE_WINDOW
            && (is_calm && self.share <= SERVERS_SHARE_MAX
                || self.share <= WAITING_SHARE_MAX && !self.is_overloaded())
    }

    fn measure_share(&mut self) {
        let (before, since) = self.used;
        if self.width.has_servers && since.elapsed() >= SHARE_WINDOW {
            self.used = (cpu_time_of_descendants(), Instant::now());
            let latest =
                self.used.0.saturating_sub(before).div_duration_f64(since.elapsed()) / self.own_cores as f64;
            // Faults make the load come in bursts, so one quiet second says little.
            self.share = latest.max(self.share + (latest - self.share) / 4.0);
        }
    }

    fn add_sample(&mut self, threads: usize, elapsed: Duration) {
        for (average, over) in self.runnable.iter_mut().zip(AVERAGED_OVER) {
            let weight = 1.0 - (-elapsed.div_duration_f64(over)).exp();
            *average += (threads as f64 / self.all_cores as f64 - *average) * weight;
        }
    }

    pub(super) fn is_overloaded(&self) -> bool {
        self.runnable[1] > RUNNABLE_OVERLOAD
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overloaded_machine_gets_one_run_at_a_time() {
        let mut machine = Machine::new(Width { runs: None, ..Width::ONE });
        machine.add_sample(usize::MAX, Duration::from_secs(60));
        assert!(machine.is_overloaded());
        assert!(machine.has_room([].into_iter(), 0));
        assert!(!machine.has_room([GROWN_UP].into_iter(), 0));
    }

    #[test]
    fn servers_start_one_for_each_core_and_beside_runs_that_wait() {
        for (starting, share, runnable, has_time) in [
            (1, 0.5, 1.0, true),
            (2, 0.0, 0.0, false),
            (0, 0.8, 1.0, false),
            (0, 0.1, 6.0, true),
            (0, 0.5, 6.0, false),
        ] {
            let width = Width { has_servers: true, ..Width::ONE };
            let machine = Machine { own_cores: 2, share, runnable: [runnable; 2], ..Machine::new(width) };
            assert_eq!(machine.has_cpu_time(GROWN_UP, starting), has_time, "{starting} {share} {runnable}");
        }
    }
}
