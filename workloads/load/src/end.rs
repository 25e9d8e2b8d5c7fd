//! The end of a load, which can move while the load runs.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Leaves room for sums of times.
const NEVER_NS: u64 = u64::MAX / 4;

/// The time of the schedule from which no operation starts.
#[derive(Clone, Debug)]
pub struct End(Arc<AtomicU64>);

impl End {
    pub fn at(time: Duration) -> End {
        let end = End(Arc::default());
        end.set(time);
        end
    }

    /// Has no effect once the load has reached its earlier end.
    pub fn set(&self, time: Duration) {
        self.0.store(time.as_nanos().min(NEVER_NS.into()) as u64, Ordering::Relaxed);
    }

    /// `None` as long as the load is open-ended.
    pub fn time(&self) -> Option<Duration> {
        Some(self.ns()).filter(|ns| *ns < NEVER_NS).map(Duration::from_nanos)
    }

    pub(crate) fn ns(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    pub(crate) fn seconds(&self) -> f64 {
        Duration::from_nanos(self.ns()).as_secs_f64()
    }
}
