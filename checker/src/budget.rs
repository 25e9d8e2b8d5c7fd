//! Limits on the time and memory of a check.

use std::fs;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use crate::options::{Cancel, Options};

/// Time between two checks of the memory. The memory cannot fill up within this time, and a check has a cost.
const MEMORY_LOOK: Duration = Duration::from_millis(10);

const STEPS_PER_LOOK: u32 = 4096;

/// The remaining time and memory of one call of [`check`](crate::check()), shared by its threads.
#[derive(Debug)]
pub struct Budget {
    deadline: Option<Instant>,
    pub(crate) limit: Duration,
    cancel: Cancel,
    states_max: usize,
    states: AtomicUsize,
    /// Maximum memory of the process, in bytes, and how much of it is beyond the memory at the start.
    memory_max: Option<u64>,
    pub(crate) memory_more: u64,
    begun: Instant,
    /// When to check the memory again, in nanoseconds after `begun`.
    memory_look: AtomicU64,
}

/// Why a search must stop before it has decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// Out of time.
    Time,
    /// Too many states.
    States,
    /// Out of memory.
    Memory,
    /// Cancelled by the caller.
    Cancelled,
    /// Too many ways to explain the operations with unknown outcome.
    Ambiguous,
}

impl Budget {
    /// Creates the budget of a call that begins now.
    pub fn new(options: &Options) -> Budget {
        let begun = Instant::now();
        Budget {
            deadline: begun.checked_add(options.time_limit),
            limit: options.time_limit,
            cancel: options.cancel.clone(),
            states_max: options.states_max,
            states: AtomicUsize::new(0),
            memory_max: options.memory_max.map(|more| resident().unwrap_or(0).saturating_add(more)),
            memory_more: options.memory_max.unwrap_or(u64::MAX),
            begun,
            memory_look: AtomicU64::new(0),
        }
    }

    /// Creates an unlimited budget.
    pub fn endless() -> Budget {
        Budget {
            deadline: None,
            limit: Duration::MAX,
            cancel: Cancel::default(),
            states_max: usize::MAX,
            states: AtomicUsize::new(0),
            memory_max: None,
            memory_more: u64::MAX,
            begun: Instant::now(),
            memory_look: AtomicU64::new(0),
        }
    }

    /// Returns a counter for loops whose steps take at most a few microseconds each. Its first step checks the budget.
    pub fn pace(&self) -> Pace<'_> {
        Pace { budget: self, left: 0 }
    }

    /// Returns a part of the remaining time, at most half, for work that is useful but optional.
    pub fn part(&self, most: Duration) -> Budget {
        let now = Instant::now();
        let left = self.deadline.map_or(most, |deadline| deadline.saturating_duration_since(now));
        let limit = most.min(left / 2);
        Budget {
            deadline: now.checked_add(limit),
            limit,
            cancel: self.cancel.clone(),
            states_max: self.states_max,
            states: AtomicUsize::new(0),
            memory_max: self.memory_max,
            memory_more: self.memory_more,
            begun: now,
            memory_look: AtomicU64::new(0),
        }
    }

    /// Checks whether work may continue. Cheap enough to call every few hundred steps.
    ///
    /// # Errors
    /// [`Stop`] if it must stop.
    pub(crate) fn go_on(&self) -> Result<(), Stop> {
        if self.cancel.is_cancelled() {
            return Err(Stop::Cancelled);
        }
        let now = Instant::now();
        if self.deadline.is_some_and(|deadline| now >= deadline) {
            return Err(Stop::Time);
        }
        self.look_at_memory(now)
    }

    fn look_at_memory(&self, now: Instant) -> Result<(), Stop> {
        let Some(most) = self.memory_max else { return Ok(()) };
        let nanoseconds = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        let since = nanoseconds(now.saturating_duration_since(self.begun));
        if since < self.memory_look.load(Ordering::Relaxed) {
            return Ok(());
        }
        if resident().is_some_and(|resident| resident > most) {
            // Do not postpone the next check: all callers must stop.
            return Err(Stop::Memory);
        }
        self.memory_look.store(since.saturating_add(nanoseconds(MEMORY_LOOK)), Ordering::Relaxed);
        Ok(())
    }

    /// Returns the maximum number of states that may be held at once.
    pub fn states_max(&self) -> usize {
        self.states_max
    }

    /// Reserves room for states; release it with [`Budget::give_back`].
    ///
    /// # Errors
    /// [`Stop::States`] if there is not enough room. Nothing is reserved then.
    pub fn take(&self, states: usize) -> Result<(), Stop> {
        let before = self.states.fetch_add(states, Ordering::Relaxed);
        if before + states > self.states_max {
            self.states.fetch_sub(states, Ordering::Relaxed);
            return Err(Stop::States);
        }
        Ok(())
    }

    /// Releases reserved room.
    pub(crate) fn give_back(&self, states: usize) {
        self.states.fetch_sub(states, Ordering::Relaxed);
    }
}

/// Checks a budget once in many steps of a loop.
#[derive(Debug)]
pub struct Pace<'a> {
    budget: &'a Budget,
    left: u32,
}

impl Pace<'_> {
    /// Counts one step.
    ///
    /// # Errors
    /// [`Stop`] if work must stop.
    #[inline]
    pub fn step(&mut self) -> Result<(), Stop> {
        self.steps(1)
    }

    /// Counts several steps.
    ///
    /// # Errors
    /// [`Stop`] if work must stop.
    #[inline]
    pub fn steps(&mut self, steps: usize) -> Result<(), Stop> {
        match u32::try_from(steps).ok().and_then(|steps| self.left.checked_sub(steps)) {
            Some(left) => {
                self.left = left;
                Ok(())
            }
            None => {
                self.left = STEPS_PER_LOOK;
                self.budget.go_on()
            }
        }
    }
}

/// Returns the resident memory of this process in bytes; `None` if the system does not tell.
fn resident() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    line.trim().strip_suffix("kB")?.trim().parse::<u64>().ok()?.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::Progress;

    #[test]
    fn budget_ends_by_time_memory_or_cancellation() {
        let budget = |options: &Options| Budget::new(options).go_on();
        assert_eq!(budget(&Options::default()), Ok(()));
        assert_eq!(budget(&Options { time_limit: Duration::ZERO, ..Options::default() }), Err(Stop::Time));
        assert_eq!(budget(&Options { memory_max: Some(1 << 50), ..Options::default() }), Ok(()));
        if resident().is_some() {
            let full = Budget::new(&Options { memory_max: Some(1 << 20), ..Options::default() });
            let held = std::hint::black_box(vec![1_u8; 512 << 20]);
            assert_eq!(full.go_on(), Err(Stop::Memory));
            // The limit applies to every part and every thread.
            assert_eq!(full.go_on(), Err(Stop::Memory));
            assert_eq!(full.part(Duration::MAX).go_on(), Err(Stop::Memory));
            let why = full.why(Stop::Memory, Progress { part: String::new(), done: 3, of: 9 });
            assert_eq!(
                why.to_string(),
                "the limit of 1 MiB of memory was reached after 3 of 9 operations; a higher one may decide it"
            );
            drop(held);
        }
        let options = Options::default();
        options.cancel.cancel();
        assert_eq!(budget(&options), Err(Stop::Cancelled));
    }
}
