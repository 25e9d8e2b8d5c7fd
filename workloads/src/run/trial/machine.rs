//! Decides whether the machine has room for another run. Runs mostly wait, so a core carries several of them.

use crate::machine_load::{self, runnable_threads};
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
/// A younger run may not have taken its memory yet.
const GROWN_UP: Duration = Duration::from_secs(10);

/// The limits of runs side by side.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Width {
    /// `None` for a limit that follows from the cores.
    pub(crate) runs: Option<usize>,
    /// The memory that one run needs.
    pub(crate) bytes_each: u64,
}

impl Width {
    pub(crate) const ONE: Width = Width { runs: Some(1), bytes_each: 0 };

    /// Such a run never waits, so it takes a whole core.
    pub(crate) fn on_virtual_time(self) -> Width {
        Width { runs: self.runs.or(thread::available_parallelism().ok().map(usize::from)), ..self }
    }
}

pub(super) struct Machine {
    width: Width,
    own_cores: usize,
    all_cores: usize,
    /// Averages of the runnable threads per core.
    runnable: [f64; 2],
    sampled: Instant,
}

impl Machine {
    pub(super) fn new(width: Width) -> Machine {
        let own_cores = thread::available_parallelism().map_or(1, usize::from);
        let all_cores = machine_load::cores();
        Machine { width, own_cores, all_cores, runnable: [0.0; 2], sampled: Instant::now() }
    }

    /// Takes the ages of the runs in progress. There is always room for one run. Must be called often, since it also measures.
    pub(super) fn has_room(&mut self, ages: impl ExactSizeIterator<Item = Duration> + Clone) -> bool {
        let elapsed = std::mem::replace(&mut self.sampled, Instant::now()).elapsed();
        self.add_sample(runnable_threads().unwrap_or(0), elapsed);
        let Some(youngest) = ages.clone().min() else { return true };
        let growing = ages.clone().filter(|age| *age < GROWN_UP).count() as u64;
        ages.len() < self.width.runs.unwrap_or(self.own_cores * RUNS_PER_CORE)
            && youngest >= SPACING / self.own_cores as u32
            && self.runnable[0] <= RUNNABLE_MAX
            && memory::available().is_none_or(|bytes| bytes >= (growing + 2) * self.width.bytes_each)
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
        let mut machine = Machine::new(Width { runs: None, bytes_each: 0 });
        machine.add_sample(usize::MAX, Duration::from_secs(60));
        assert!(machine.is_overloaded());
        assert!(machine.has_room([].into_iter()));
        assert!(!machine.has_room([GROWN_UP].into_iter()));
    }
}
