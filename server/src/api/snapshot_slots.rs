//! Bounds the snapshots that are sent at a time. A client that stalls loses its slot to one that waits.

use crate::error::ApiError;
use crate::runtime;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{io, thread};
use tokio::sync::mpsc::Sender;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// While a snapshot is sent, the store keeps data that was compacted since.
const SLOTS: usize = 8;
const WAITERS_MAX: usize = 1024;
const WAIT_MAX: Duration = Duration::from_secs(10);
/// Timeouts for a client that takes no blob: while nobody waits for a slot, and while somebody does.
const STALL_MAX: Duration = Duration::from_secs(60);
const CONTENDED_STALL_MAX: Duration = Duration::from_secs(2);

#[derive(Clone, Debug)]
pub(super) struct Slots {
    free: Arc<Semaphore>,
    waiters: Arc<Semaphore>,
}

pub(super) struct Slot {
    _permit: OwnedSemaphorePermit,
    waiters: Arc<Semaphore>,
}

impl Slots {
    pub(super) fn new() -> Slots {
        Slots { free: Arc::new(Semaphore::new(SLOTS)), waiters: Arc::new(Semaphore::new(WAITERS_MAX)) }
    }

    pub(super) async fn acquire(&self) -> Result<Slot, ApiError> {
        let mut permit = self.free.clone().try_acquire_owned().ok();
        if permit.is_none()
            && let Ok(_waiting) = self.waiters.try_acquire()
        {
            permit = runtime::timeout(WAIT_MAX, self.free.clone().acquire_owned()).await.and_then(Result::ok);
        }
        Ok(Slot { _permit: permit.ok_or(ApiError::TooManyRequests)?, waiters: self.waiters.clone() })
    }
}

impl Slot {
    /// Blocks until the channel has room for a message, or its receiver has stalled.
    pub(super) fn send<T>(&self, sender: &Sender<T>, mut message: T) -> io::Result<()> {
        let since = Instant::now();
        loop {
            let is_contended = self.waiters.available_permits() < WAITERS_MAX;
            let limit = if is_contended { CONTENDED_STALL_MAX } else { STALL_MAX };
            message = match sender.try_send(message) {
                Ok(()) => return Ok(()),
                Err(TrySendError::Closed(_)) => return Err(io::ErrorKind::BrokenPipe.into()),
                Err(TrySendError::Full(_)) if since.elapsed() > limit => {
                    return Err(io::Error::new(io::ErrorKind::TimedOut, "the receiver takes nothing"));
                }
                Err(TrySendError::Full(message)) => message,
            };
            // The queued blobs keep the client busy for longer than this.
            thread::sleep(Duration::from_millis(1));
        }
    }
}
