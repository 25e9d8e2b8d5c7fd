//! How busy the whole machine is, with the work of other programs and containers.

use std::{fs, thread};

/// The runnable threads but this one. Source: proc_loadavg(5).
pub(crate) fn runnable_threads() -> Option<usize> {
    let text = fs::read_to_string("/proc/loadavg").ok()?;
    text.split([' ', '/']).nth(3)?.parse::<usize>().ok()?.checked_sub(1)
}

/// Includes the cores that this process may not use.
pub(crate) fn cores() -> usize {
    // The first line is the sum of all cores.
    let lines = fs::read_to_string("/proc/stat").unwrap_or_default();
    let own = thread::available_parallelism().map_or(1, usize::from);
    lines.lines().skip(1).filter(|line| line.starts_with("cpu")).count().max(own)
}
