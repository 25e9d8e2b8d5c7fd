//! Bounds the number of connections.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Rejected clients call again, and a line for each would fill the disk.
const WARNING_INTERVAL: Duration = Duration::from_secs(5);

/// The connections that a group of ports may have open.
#[derive(Debug)]
pub(crate) struct Slots {
    free: Arc<Semaphore>,
    max: usize,
    warned: Mutex<Option<Instant>>,
}

impl Slots {
    pub(crate) fn new(max: usize) -> Arc<Slots> {
        let max = max.min(Semaphore::MAX_PERMITS);
        Arc::new(Slots { free: Arc::new(Semaphore::new(max)), max, warned: Mutex::default() })
    }

    /// A slot for the client with this address, or `None` if it must be turned away.
    pub(super) fn take(&self, client: &str) -> Option<OwnedSemaphorePermit> {
        let slot = Arc::clone(&self.free).try_acquire_owned().ok();
        let mut warned = self.warned.lock();
        if slot.is_none() && warned.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            *warned = Some(Instant::now());
            let error = format!(
                "{} connections are open, which is their share of the limit of open files; raise the hard limit to \
                 serve more",
                self.max
            );
            tracing::warn!(client, error, "rejected connection on client endpoint");
        }
        slot
    }
}
