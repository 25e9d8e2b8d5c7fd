//! Reads how much CPU time the runs take, and how much their cores have left. Sources: proc_pid_stat(5), proc_stat(5), and the kernel's
//! `sched-stats.rst` and `cgroup-v2.rst`.

use cluster::linux::proc;
use nix::sched::{CpuSet, sched_getaffinity};
use nix::unistd::Pid;
use std::time::Duration;
use std::{fs, thread};

/// `USER_HZ` is 100 on x86-64 and arm64.
pub(super) const TICK_MS: u64 = 10;

struct Process {
    pid: u32,
    parent: u32,
    /// With the children for which it has waited.
    ticks: u64,
}

/// All processes at one moment.
pub(super) struct Processes(Vec<Process>);

impl Processes {
    pub(super) fn read() -> Processes {
        let read = |pid: u32| {
            let stat = proc::stat(pid)?;
            let ticks = (stat.utime + stat.stime).saturating_add_signed(stat.cutime + stat.cstime);
            Some(Process { pid, parent: stat.ppid.cast_unsigned(), ticks })
        };
        Processes(proc::pids().into_iter().filter_map(read).collect())
    }

    /// The CPU time of a process and of all processes below it, including those that have ended.
    pub(super) fn time_of_family(&self, root: u32) -> Duration {
        let mut family: Vec<&Process> = self.0.iter().filter(|process| process.pid == root).collect();
        let mut ticks = 0;
        while let Some(member) = family.pop() {
            ticks += member.ticks;
            family.extend(self.0.iter().filter(|process| process.parent == member.pid));
        }
        Duration::from_millis(ticks * TICK_MS)
    }
}

/// The cores that this process may use.
pub(super) struct Cores {
    numbers: Vec<usize>,
    /// Less than their number if a control group has a quota.
    pub(super) worth: f64,
}

impl Cores {
    pub(super) fn own() -> Cores {
        let allowed = sched_getaffinity(Pid::from_raw(0)).unwrap_or_default();
        let numbers: Vec<usize> =
            (0..CpuSet::count()).filter(|number| allowed.is_set(*number) == Ok(true)).collect();
        // This count knows all kinds of quotas, but rounds them to whole cores.
        let whole = thread::available_parallelism().map_or(1, usize::from);
        let quota = fs::read_to_string("/sys/fs/cgroup/cpu.max").ok().and_then(|text| parse_quota(&text));
        let worth = quota.filter(|quota| *quota < numbers.len().min(whole + 1) as f64);
        Cores { numbers, worth: worth.unwrap_or(whole as f64) }
    }

    pub(super) fn count(&self) -> usize {
        self.numbers.len().max(1)
    }

    /// Since the start of the machine.
    pub(super) fn idle_time(&self) -> Duration {
        self.idle_time_in(&fs::read_to_string("/proc/stat").unwrap_or_default())
    }

    fn idle_time_in(&self, stat: &str) -> Duration {
        let idle_ticks = |line: &str| {
            let (number, counters) = line.strip_prefix("cpu")?.split_once(' ')?;
            // The fourth and the fifth counter: idle, and idle while a disk works.
            let idle =
                counters.split_whitespace().skip(3).take(2).filter_map(|ticks| ticks.parse::<u64>().ok());
            self.numbers.contains(&number.parse().ok()?).then(|| idle.sum::<u64>())
        };
        Duration::from_millis(stat.lines().filter_map(idle_ticks).sum::<u64>() * TICK_MS)
    }
}

/// In cores; `None` if there is no limit.
fn parse_quota(text: &str) -> Option<f64> {
    let (quota, period) = text.trim().split_once(' ')?;
    Some(quota.parse::<f64>().ok()? / period.parse::<f64>().ok()?)
}

/// How long the calling thread has waited for a core. A server's thread that wakes up waits about as long.
#[derive(Clone, Copy, Default)]
pub(super) struct Waits {
    nanoseconds: u64,
    count: u64,
}

impl Waits {
    /// Zero if the kernel does not count them.
    pub(super) fn read() -> Waits {
        let text = proc::text("thread-self", "schedstat");
        let field = |index| text.split_whitespace().nth(index).and_then(|field| field.parse().ok());
        Waits { nanoseconds: field(1).unwrap_or(0), count: field(2).unwrap_or(0) }
    }

    pub(super) fn mean_since(self, earlier: Waits) -> Duration {
        let count = self.count.saturating_sub(earlier.count).max(1);
        Duration::from_nanos(self.nanoseconds.saturating_sub(earlier.nanoseconds) / count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn family_has_all_descendants_and_no_others() {
        let all = [(1, 0, 1000), (5, 1, 1), (6, 5, 20), (7, 6, 300), (8, 1, 4000)];
        let processes = Processes(all.map(|(pid, parent, ticks)| Process { pid, parent, ticks }).into());
        assert_eq!(processes.time_of_family(5), Duration::from_millis(3210));
        assert_eq!(processes.time_of_family(9), Duration::ZERO);
    }

    #[test]
    fn only_own_cores_count_as_idle() {
        let stat = "cpu  9 9 9 330 33 9\ncpu0 9 9 9 300 30 9\ncpu1 9 9 9 30 3 9\nctxt 1 9 9 9 9\n";
        assert_eq!(Cores { numbers: vec![1], worth: 1.0 }.idle_time_in(stat), Duration::from_millis(330));
    }

    #[test]
    fn quota_may_be_a_part_of_a_core() {
        assert_eq!(parse_quota("150000 100000\n"), Some(1.5));
        assert_eq!(parse_quota("max 100000\n"), None);
    }
}
