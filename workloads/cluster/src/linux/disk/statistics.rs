//! The kernel's counters for a disk. Source: Linux, Documentation/block/stat.rst.

use super::Disk;
use nix::sys::stat::{major, minor};
use std::fs;
use std::os::unix::fs::MetadataExt;

const WRITES: usize = 4;
const IN_FLIGHT: usize = 8;
const FLUSHES: usize = 15;

impl Disk {
    fn statistics(&self) -> Option<String> {
        let device = fs::metadata(&self.mount).ok()?.dev();
        fs::read_to_string(format!("/sys/dev/block/{}:{}/stat", major(device), minor(device))).ok()
    }

    pub(super) fn completed_writes(&self) -> Option<u64> {
        completed_writes(&self.statistics()?)
    }

    /// A number that grows with the syncs of programs, since the journal has no timer. Only numbers of one mount can be compared.
    pub(super) fn count_syncs(&self) -> Option<u64> {
        counter(&self.statistics()?, FLUSHES)
    }
}

/// `None` if the device does not count that.
fn counter(stat: &str, at: usize) -> Option<u64> {
    stat.split_whitespace().nth(at)?.parse().ok().filter(|count| *count > 0)
}

/// `None` while a request is in flight.
fn completed_writes(stat: &str) -> Option<u64> {
    if counter(stat, IN_FLIGHT).is_some() { None } else { counter(stat, WRITES) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_device_at_rest_has_a_count() {
        assert_eq!(completed_writes("  31 2 493 45   42 20 493 40 0 406 831\n"), Some(42));
        assert_eq!(completed_writes("31 2 493 45 42 20 493 40 1 406 831"), None);
        assert_eq!(completed_writes("0 0 0 0 0 0 0 0 0 0 0"), None);
    }
}
