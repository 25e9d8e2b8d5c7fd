//! How busy the whole machine is, with the work of other programs and containers.

use cluster::linux::proc;
use procfs_core::{FromRead, LoadAverage};
use std::time::Duration;
use std::{fs, process, thread};

/// The runnable threads but this one. Source: proc_loadavg(5).
pub(crate) fn runnable_threads() -> Option<usize> {
    (LoadAverage::from_file("/proc/loadavg").ok()?.cur as usize).checked_sub(1)
}

/// The CPU time of all processes below this one, including those that have ended. Source: proc_pid_stat(5).
pub(crate) fn cpu_time_of_descendants() -> Duration {
    /// `USER_HZ` is 100 on x86-64 and arm64.
    const TICK: Duration = Duration::from_millis(10);
    let read = |pid: u32| {
        let stat = proc::stat(pid)?;
        let own = if pid == process::id() { 0 } else { stat.utime + stat.stime };
        let ticks = own.saturating_add_signed(stat.cutime + stat.cstime);
        Some((pid, stat.ppid.cast_unsigned(), TICK * u32::try_from(ticks).ok()?))
    };
    let all: Vec<_> = proc::pids().into_iter().filter_map(read).collect();
    let mut family = vec![process::id()];
    let mut sum = Duration::ZERO;
    while let Some(member) = family.pop() {
        for &(pid, parent, time) in &all {
            if pid == member {
                sum += time;
            } else if parent == member {
                family.push(pid);
            }
        }
    }
    sum
}

/// Includes the cores that this process may not use.
pub(crate) fn cores() -> usize {
    // The first line is the sum of all cores.
    let lines = fs::read_to_string("/proc/stat").unwrap_or_default();
    let own = thread::available_parallelism().map_or(1, usize::from);
    lines.lines().skip(1).filter(|line| line.starts_with("cpu")).count().max(own)
}
