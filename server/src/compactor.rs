//! Automatic compaction: decides when to compact, and up to which revision. Only the leader compacts.

use std::collections::VecDeque;
use std::time::Duration;

/// Maximum time between two compactions with [`Mode::Periodic`]. As in etcd.
const PERIOD_MAX: Duration = Duration::from_secs(60 * 60);
/// Interval of compactions with [`Mode::Revision`]. As in etcd.
const REVISION_PERIOD: Duration = Duration::from_secs(5 * 60);
/// Number of checks per period with [`Mode::Periodic`]. As in etcd.
const CHECKS_PER_PERIOD: u32 = 10;

/// The amount of history that is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The history of this time.
    Periodic(Duration),
    /// This number of revisions.
    Revision(i64),
}

impl Mode {
    /// The interval at which [`Compactor::look`] must be called.
    pub(crate) fn look_every(self) -> Duration {
        match self {
            Mode::Periodic(retention) => retention.min(PERIOD_MAX) / CHECKS_PER_PERIOD,
            Mode::Revision(_) => REVISION_PERIOD,
        }
    }
}

/// Decides which revisions to compact.
#[derive(Debug)]
pub(crate) struct Compactor {
    mode: Mode,
    /// Time and revision at each check; the first one is the newest that is old enough to compact.
    checks: VecDeque<(Duration, i64)>,
    last_compaction: (Duration, i64),
}

impl Compactor {
    /// Creates a compactor whose clock begins at zero.
    pub(crate) fn new(mode: Mode) -> Compactor {
        Compactor { mode, checks: VecDeque::new(), last_compaction: (Duration::ZERO, 0) }
    }

    /// Records the store's revision at a time. Returns the revision to compact, if any. A member that does not lead
    /// compacts nothing, but its records let it compact as soon as it leads.
    pub(crate) fn look(&mut self, now: Duration, revision: i64, leads: bool) -> Option<i64> {
        let target = match self.mode {
            Mode::Revision(keep) => revision - keep,
            Mode::Periodic(retention) => {
                self.checks.push_back((now, revision));
                let old_enough = |(at, _): &(Duration, i64)| *at + retention <= now;
                while self.checks.get(1).is_some_and(old_enough) {
                    self.checks.pop_front();
                }
                if now - self.last_compaction.0 < retention.min(PERIOD_MAX) {
                    return None;
                }
                self.checks.front().copied().filter(old_enough)?.1
            }
        };
        if !leads || target <= self.last_compaction.1.max(0) {
            return None;
        }
        self.last_compaction = (now, target);
        Some(target)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revision_mode_keeps_the_configured_number() {
        let mut compactor = Compactor::new(Mode::Revision(100));
        let minutes = |n: u64| Duration::from_secs(60 * n);
        for (at, revision, leads, want) in [
            (0, 1, true, None),
            (5, 100, true, None),
            (10, 101, true, Some(1)),
            (15, 101, true, None),
            (20, 500, false, None),
            (25, 500, true, Some(400)),
        ] {
            assert_eq!(compactor.look(minutes(at), revision, leads), want, "at {at} min");
        }
    }

    #[test]
    fn periodic_mode_keeps_the_configured_time() {
        let hour = Duration::from_secs(3600);
        let mut compactor = Compactor::new(Mode::Periodic(hour));
        let every = Mode::Periodic(hour).look_every();
        assert_eq!(every, Duration::from_secs(360));
        let mut compactions = Vec::new();
        for look in 0..=40 {
            // One revision per check.
            if let Some(revision) = compactor.look(every * look, i64::from(look) + 1, true) {
                compactions.push((look, revision));
            }
        }
        assert_eq!(compactions, [(10, 1), (20, 11), (30, 21), (40, 31)]);
        assert_eq!(Mode::Periodic(24 * hour).look_every(), Duration::from_secs(360), "hourly at least");
        let mut long = Compactor::new(Mode::Periodic(2 * hour));
        let first = (0..).find(|look| long.look(every * *look, i64::from(*look) + 1, true).is_some());
        assert_eq!(first, Some(20), "not before there is so much history");
    }
}
