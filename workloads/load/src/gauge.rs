//! A gauge that sums the contributions of several workers, such as the number of waiting operations.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

#[derive(Debug)]
pub(super) struct WorkerGauge {
    total: Arc<AtomicU64>,
    own: u64,
}

impl WorkerGauge {
    pub(super) fn new(total: &Arc<AtomicU64>) -> WorkerGauge {
        WorkerGauge { total: Arc::clone(total), own: 0 }
    }

    /// Updates this contribution, and returns the new total.
    pub(super) fn set(&mut self, own: u64) -> u64 {
        let change = own.wrapping_sub(self.own);
        self.own = own;
        // A negative change is added as a wrapped-around number.
        self.total.fetch_add(change, Ordering::Relaxed).wrapping_add(change)
    }
}

impl Drop for WorkerGauge {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn maximum_of_a_total_is_no_sum_of_maxima() {
        let total = Arc::default();
        let mut one = WorkerGauge::new(&total);
        let mut other = WorkerGauge::new(&total);
        let seen = [one.set(100), one.set(0), other.set(70), one.set(5), other.set(3)];
        assert_eq!(seen, [100, 0, 70, 75, 8]);
        drop(other);
        assert_eq!(one.set(5), 5);
    }
}
