//! How busy the whole machine is, with the work of other programs and containers.

use std::time::Duration;
use std::{fs, process, thread};

/// The runnable threads but this one. Source: proc_loadavg(5).
pub(crate) fn runnable_threads() -> Option<usize> {
    let text = fs::read_to_string("/proc/loadavg").ok()?;
    text.split([' ', '/']).nth(3)?.parse::<usize>().ok()?.checked_sub(1)
}

/// The CPU time of all processes below this one, including those that have ended. Source: proc_pid_stat(5).
pub(crate) fn cpu_time_of_descendants() -> Duration {
    /// `USER_HZ` is 100 on x86-64 and arm64.
    const TICK: Duration = Duration::from_millis(10);
    let read = |entry: fs::DirEntry| {
        let pid: u32 = entry.file_name().to_str()?.parse().ok()?;
        let stat = fs::read_to_string(entry.path().join("stat")).ok()?;
        // The name of the program may contain anything. The parent is the second field after it.
        let fields: Vec<&str> = stat.rsplit_once(") ")?.1.split(' ').collect();
        let ticks = |at: usize| fields.get(at)?.parse::<u32>().ok();
        let own = if pid == process::id() { 0 } else { ticks(11)? + ticks(12)? };
        Some((pid, ticks(1)?, TICK * own + TICK * ticks(13)? + TICK * ticks(14)?))
    };
    let all: Vec<_> = fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(read).collect();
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
