//! How busy the whole machine is, with the work of other programs and containers.

use procfs_core::{FromRead, LoadAverage};
use std::{fs, thread};

/// The runnable threads but this one. Source: proc_loadavg(5).
pub(crate) fn runnable_threads() -> Option<usize> {
    (LoadAverage::from_file("/proc/loadavg").ok()?.cur as usize).checked_sub(1)
}

/// Includes the cores that this process may not use.
pub(crate) fn cores() -> usize {
    // The first line is the sum of all cores.
    let lines = fs::read_to_string("/proc/stat").unwrap_or_default();
    let own = thread::available_parallelism().map_or(1, usize::from);
    lines.lines().skip(1).filter(|line| line.starts_with("cpu")).count().max(own)
}
