//! Decides whether the machine has room for another run. Runs mostly wait, so a core carries several of them.

use super::cpu::{Cores, Waits};
use crate::machine_load::{self, runnable_threads};
use harness::memory;
use std::thread;
use std::time::{Duration, Instant};

/// Upper limit of runs for each core that this process may use. An idle cluster takes 3 to 6 % of a core.
const RUNS_PER_CORE: f64 = 24.0;
/// Servers miss their timeouts on a full core, so their runs get only this share of the available CPU time.
const SERVERS_SHARE: f64 = 0.9;
/// While a thread waits less for a core, on average, other programs are not in the way, however much they run.
const WAIT_UNNOTICED: Duration = Duration::from_millis(2);
/// Beyond that wait, the share of its cores that the pool claims even if other programs leave nothing idle.
const FAIR_SHARE: f64 = 0.5;
/// No run starts while a thread waits longer for a core, on average. The timeouts of servers are ten times as long or more.
const WAIT_MAX: Duration = Duration::from_millis(10);
/// No run starts beyond this number of runnable threads for each core of the machine. A thread that wakes gets a core at once even then,
/// so its wait does not show that. Runs that want less than the given share of the cores only wait, and get company anyway.
const CROWD_MAX: f64 = 4.0;
const WAITING_SHARE: f64 = 0.25;
/// The CPU time of other programs looks like that of containers. So if those took this share of the cores before the first run, the given
/// number of such runs for each core may start whatever they seem to take, as long as few threads wait for a core. Else one long wait
/// would hold up the search.
const BUSY_SHARE: f64 = 0.5;
const CONTAINER_RUNS_MIN: f64 = 4.0;
const CROWD_BESIDE_CONTAINERS: f64 = 2.0;
/// The time of that measurement. The kernel counts in steps of 10 ms.
const FIRST_LOOK: Duration = Duration::from_millis(200);
/// Runnable threads for each core from which deadlines mean nothing, and the time constant of their average.
const RUNNABLE_OVERLOAD: f64 = 10.0;
const RUNNABLE_OVER: Duration = Duration::from_secs(10);
/// The time constant of the other averages. Faults make the load come in bursts, so one quiet second says little.
const USAGE_OVER: Duration = Duration::from_secs(3);
/// Time between two readings. Each reads a file of every process.
const READING_EVERY: Duration = Duration::from_millis(500);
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
    /// Whether the nodes are processes of a daemon, and not of their run.
    pub(crate) has_containers: bool,
    /// Whether all nodes are processes of their run on this machine, and would share its files.
    pub(crate) shares_files: bool,
}

impl Width {
    pub const ONE: Width = Width {
        runs: Some(1),
        bytes_each: 0,
        has_servers: false,
        has_containers: false,
        shares_files: false,
    };

    /// Whether the runs compete for the CPU time that they are seen to take. Otherwise they compete for their places, and so for real time.
    pub fn is_bound_by_cpu(self) -> bool {
        !self.has_containers && self.runs.is_none_or(|runs| runs > 1 && !self.has_servers)
    }

    /// Such a run never waits, so it takes a whole core.
    pub fn on_virtual_time(self) -> Width {
        Width {
            runs: self.runs.or(thread::available_parallelism().ok().map(usize::from)),
            has_servers: false,
            ..self
        }
    }
}

/// Moving averages.
#[derive(Clone, Copy, Default)]
struct Usage {
    runs: f64,
    /// The cores that the runs take.
    taken: f64,
    /// The own cores that no program takes.
    idle: f64,
    /// The wait of a thread for a core, in seconds.
    wait: f64,
}

/// The counters of the kernel at one moment.
struct Reading {
    at: Instant,
    idle: Duration,
    waits: Waits,
}

impl Reading {
    fn of(cores: &Cores) -> Reading {
        Reading { at: Instant::now(), idle: cores.idle_time(), waits: Waits::read() }
    }
}

pub(super) struct Machine {
    width: Width,
    cores: Cores,
    all_cores: usize,
    /// The average of the runnable threads per core, on the cores of the runs.
    runnable: f64,
    /// The same threads per core of the machine, over a shorter time.
    crowd: f64,
    usage: Usage,
    /// The time that the averages cover.
    measured: Duration,
    reading: Reading,
    /// The CPU time that the runs have taken since the reading.
    spent: Duration,
    /// The usual CPU time of a run until its cluster is up; `None` before the first one is.
    start_cost: Option<Duration>,
    /// See [`BUSY_SHARE`].
    was_busy: bool,
}

impl Machine {
    pub(super) fn new(width: Width) -> Machine {
        let cores = Cores::own();
        let was_busy = width.has_containers && width.runs != Some(1) && {
            let before = Reading::of(&cores);
            thread::sleep(FIRST_LOOK);
            let idle = cores.idle_time().saturating_sub(before.idle).div_duration_f64(before.at.elapsed());
            idle < cores.worth * (1.0 - BUSY_SHARE)
        };
        Machine {
            width,
            all_cores: machine_load::cores(),
            runnable: 0.0,
            crowd: 0.0,
            usage: Usage { idle: cores.worth, ..Usage::default() },
            measured: Duration::ZERO,
            reading: Reading::of(&cores),
            cores,
            spent: Duration::ZERO,
            start_cost: None,
            was_busy,
        }
    }

    pub(super) fn may_share_files(&self) -> bool {
        self.width.shares_files && self.width.runs != Some(1)
    }

    pub(super) fn is_reading_due(&self) -> bool {
        self.reading.at.elapsed() >= READING_EVERY
    }

    /// Takes the CPU time that the runs have used since the last call, and their number.
    pub(super) fn measure(&mut self, spent: Duration, runs: usize) {
        self.spent += spent;
        if !self.is_reading_due() {
            return;
        }
        let before = std::mem::replace(&mut self.reading, Reading::of(&self.cores));
        let elapsed = self.reading.at - before.at;
        let idle = self.reading.idle.saturating_sub(before.idle).div_duration_f64(elapsed);
        let own = std::mem::take(&mut self.spent).div_duration_f64(elapsed);
        let latest = Usage {
            runs: runs as f64,
            // Any busy time may be that of a container.
            taken: if self.width.has_containers { own.max(self.cores.worth - idle) } else { own },
            idle,
            wait: self.reading.waits.mean_since(before.waits).as_secs_f64(),
        };
        self.measured += elapsed;
        self.add_usage(latest, elapsed);
        let threads = if self.are_full(idle) { runnable_threads().unwrap_or(0) } else { 0 };
        self.add_runnable(threads, elapsed);
        let Usage { taken, idle, wait, .. } = self.usage;
        tracing::debug!(runs, taken, idle, wait, self.crowd, demand = self.demand(), budget = self.budget());
    }

    /// Cores with more idle time have no lasting queue, however many threads are runnable at one moment, or on other cores.
    fn are_full(&self, idle: f64) -> bool {
        idle < self.cores.worth * (1.0 - SERVERS_SHARE)
    }

    /// A container does not inherit the cores of this process.
    fn cores_of_runs(&self) -> usize {
        if self.width.has_containers { self.all_cores } else { self.cores.count().min(self.all_cores) }
    }

    /// The first readings replace the guess that the machine is idle, since most runs start in the first seconds.
    fn weight_of_usage(&self, elapsed: Duration) -> f64 {
        weight(elapsed, USAGE_OVER).max(elapsed.div_duration_f64(self.measured.max(elapsed)))
    }

    fn add_usage(&mut self, latest: Usage, elapsed: Duration) {
        let weight = self.weight_of_usage(elapsed);
        self.usage.runs += (latest.runs - self.usage.runs) * weight;
        self.usage.taken += (latest.taken - self.usage.taken) * weight;
        self.usage.idle += (latest.idle - self.usage.idle) * weight;
        self.usage.wait += (latest.wait - self.usage.wait) * weight;
    }

    fn add_runnable(&mut self, threads: usize, elapsed: Duration) {
        let per_core = |cores: usize| threads as f64 / cores as f64;
        self.runnable += (per_core(self.cores_of_runs()) - self.runnable) * weight(elapsed, RUNNABLE_OVER);
        self.crowd += (per_core(self.all_cores) - self.crowd) * self.weight_of_usage(elapsed);
    }

    /// Takes the CPU time of a run until its cluster was up.
    pub(super) fn add_start(&mut self, cost: Duration) {
        self.start_cost = Some(self.start_cost.map_or(cost, |usual| (usual * 3 + cost) / 4));
    }

    /// Takes the ages of the runs in progress. There is always room for one run.
    pub(super) fn has_room(&self, ages: impl ExactSizeIterator<Item = Duration> + Clone) -> bool {
        let Some(youngest) = ages.clone().min() else { return true };
        let growing = ages.clone().filter(|age| *age < GROWN_UP).count() as u64;
        ages.len() < self.width.runs.unwrap_or((self.cores.worth * RUNS_PER_CORE) as usize)
            && self.has_cpu_time(ages.len(), youngest)
            && memory::available().is_none_or(|bytes| bytes >= (growing + 2) * self.width.bytes_each)
    }

    /// The cost of a start does not have the CPU time of its containers, so each start gets a core.
    pub(super) fn may_start_beside(&self, starting: usize) -> bool {
        !self.width.has_containers || (starting as f64) < self.cores.worth.floor().max(1.0)
    }

    fn has_cpu_time(&self, runs: usize, youngest: Duration) -> bool {
        // A server may wait for a while before the busy part of its start, so a reading says nothing of the first runs.
        let Some(start_cost) = self.start_cost else { return (runs as f64) < self.cores.worth.floor() };
        let budget = self.budget();
        // Young runs do not show in the averages yet, so each run counts as a usual one. The next one counts half, which leaves
        // the load below the budget as often as above it.
        let each = self.demand() / self.usage.runs.max(f64::EPSILON);
        let expected = each * (runs as f64 + 0.5);
        // Half of a heavy cluster is more than the room that the budget leaves.
        let fits =
            expected <= budget && (!self.width.has_servers || each * (runs + 1) as f64 <= self.cores.worth);
        let only_wait = self.demand() <= self.cores.worth * WAITING_SHARE && !self.is_overloaded();
        let are_few = self.was_busy
            && self.crowd <= CROWD_BESIDE_CONTAINERS
            && (runs as f64) < self.cores.worth * CONTAINER_RUNS_MIN;
        (fits || are_few)
            && (self.crowd <= CROWD_MAX || only_wait || !self.are_full(self.usage.idle))
            && youngest >= start_cost.div_f64(budget)
            && self.usage.wait <= WAIT_MAX.as_secs_f64()
    }

    /// The cores that the runs would take if no other program were in their way. A runnable thread gets only its share of a crowded core,
    /// so the time that the runs are seen to take falls as the machine gets busier.
    fn demand(&self) -> f64 {
        let Usage { taken, idle, .. } = self.usage;
        if !self.are_full(idle) {
            return taken;
        }
        let of_others = 1.0 - (taken + idle) / self.cores.worth;
        let per_core = self.crowd * self.all_cores as f64 / self.cores_of_runs() as f64;
        taken * (1.0 + (per_core - 1.0).max(0.0) * (of_others / BUSY_SHARE).clamp(0.0, 1.0))
    }

    /// The cores that the runs may take.
    fn budget(&self) -> f64 {
        let worth = self.cores.worth;
        let available = if self.usage.wait <= WAIT_UNNOTICED.as_secs_f64() {
            worth
        } else {
            (self.usage.taken + self.usage.idle).clamp(worth * FAIR_SHARE, worth)
        };
        if self.width.has_servers { available * SERVERS_SHARE } else { available }
    }

    pub(super) fn is_overloaded(&self) -> bool {
        self.runnable > RUNNABLE_OVERLOAD
    }
}

/// The weight of a new value in a moving average with the time constant `over`.
fn weight(elapsed: Duration, over: Duration) -> f64 {
    1.0 - (-elapsed.div_duration_f64(over)).exp()
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIGHT_START: Duration = Duration::from_millis(180);

    fn one_core() -> Machine {
        let mut machine = Machine::new(Width { runs: None, has_servers: true, ..Width::ONE });
        machine.cores.worth = 1.0;
        machine.usage.idle = 1.0;
        machine
    }

    /// The runs after a minute, if each takes `each` of the core, and other programs take `others`.
    fn settled_runs(each: f64, others: f64, wait: Duration) -> usize {
        let mut machine = one_core();
        machine.usage = Usage { idle: 1.0 - others, wait: wait.as_secs_f64(), ..Usage::default() };
        machine.add_start(LIGHT_START);
        machine.measured = USAGE_OVER;
        let mut runs = 1;
        for _ in 0..120 {
            let taken = runs as f64 * each;
            let idle = (1.0 - taken - others).max(0.0);
            machine
                .add_usage(Usage { runs: runs as f64, taken, idle, wait: wait.as_secs_f64() }, READING_EVERY);
            runs += usize::from(machine.has_cpu_time(runs, READING_EVERY));
        }
        runs
    }

    #[test]
    fn servers_take_nine_tenths_of_the_available_time() {
        let noticed = WAIT_UNNOTICED * 2;
        assert_eq!(settled_runs(0.05, 0.0, noticed), 18);
        assert_eq!(settled_runs(0.05, 0.5, noticed), 9);
        assert_eq!(settled_runs(0.05, 1.0, noticed), 9);
        assert_eq!(settled_runs(0.05, 1.0, Duration::ZERO), 18);
        assert_eq!(settled_runs(0.55, 0.0, Duration::ZERO), 1);
    }

    #[test]
    fn other_programs_leave_containers_a_few_runs() {
        let mut machine = one_core();
        machine.width.has_containers = true;
        machine.add_start(LIGHT_START);
        machine.usage = Usage { runs: 1.0, taken: 1.0, ..Usage::default() };
        assert!(!machine.has_cpu_time(1, GROWN_UP), "on an idle machine, the time is that of the containers");
        machine.was_busy = true;
        assert_eq!([1, 3, 4].map(|runs| machine.has_cpu_time(runs, GROWN_UP)), [true, true, false]);
        machine.crowd = CROWD_MAX;
        assert!(!machine.has_cpu_time(1, GROWN_UP), "an overloaded machine has no room for them");
        assert_eq!([0, 1].map(|starting| machine.may_start_beside(starting)), [true, false]);
    }

    #[test]
    fn starts_are_as_far_apart_as_they_cost() {
        let mut machine = one_core();
        assert!(!machine.has_cpu_time(1, GROWN_UP));
        machine.add_start(LIGHT_START);
        assert!(!machine.has_cpu_time(1, Duration::from_millis(190)));
        assert!(machine.has_cpu_time(1, Duration::from_millis(210)));
    }

    #[test]
    fn machine_with_long_waits_gets_one_run_at_a_time() {
        let mut machine = one_core();
        machine.add_start(LIGHT_START);
        machine.usage.wait = 2.0 * WAIT_MAX.as_secs_f64();
        assert!(machine.has_room([].into_iter()));
        assert!(!machine.has_room([GROWN_UP].into_iter()));
    }

    #[test]
    fn crowded_machine_gets_a_further_run_only_beside_those_that_wait() {
        for (taken, has_time) in [(0.03, true), (0.1, false)] {
            let mut machine = Machine { all_cores: 1, ..one_core() };
            machine.add_start(LIGHT_START);
            machine.add_runnable(6, RUNNABLE_OVER);
            machine.usage = Usage { runs: 5.0, taken, ..Usage::default() };
            assert_eq!(machine.has_cpu_time(5, GROWN_UP), has_time, "{taken}");
        }
    }

    #[test]
    fn core_with_idle_time_has_room_whatever_runs_elsewhere() {
        let mut machine = Machine { all_cores: 1, crowd: CROWD_MAX * 4.0, ..one_core() };
        machine.add_start(LIGHT_START);
        machine.usage = Usage { runs: 2.0, taken: 0.55, idle: 0.33, wait: 0.0 };
        assert!(machine.has_cpu_time(2, GROWN_UP));
    }

    #[test]
    fn starved_run_does_not_pass_for_a_light_one() {
        for others in 1..=8 {
            let mut machine = Machine { all_cores: 1, ..one_core() };
            machine.add_start(LIGHT_START);
            let taken = 1.0 / (others + 1) as f64;
            machine.add_usage(Usage { runs: 1.0, taken, ..Usage::default() }, READING_EVERY);
            machine.add_runnable(others + 1, READING_EVERY);
            assert!(!machine.has_cpu_time(1, GROWN_UP), "beside {others} busy threads");
        }
    }

    #[test]
    fn short_burst_is_no_overload() {
        let mut machine = Machine { all_cores: 1, ..one_core() };
        machine.add_runnable(30, READING_EVERY);
        assert!(!machine.is_overloaded());
        machine.add_runnable(30, RUNNABLE_OVER);
        assert!(machine.is_overloaded());
    }
}
