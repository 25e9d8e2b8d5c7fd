//! Background tasks that run for the duration of a fault.

use super::injection::FaultError;
use crate::task::erased;
use std::fmt;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// A task that can be asked to end.
pub(super) struct Repeating<T> {
    ended: watch::Sender<bool>,
    task: Option<JoinHandle<T>>,
}

impl<T> fmt::Debug for Repeating<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Repeating").finish_non_exhaustive()
    }
}

/// Tells the task when to end.
pub(super) struct Until(watch::Receiver<bool>);

impl Until {
    /// Waits for `time`, and returns true. Returns false early if the task must end.
    pub(super) async fn wait(&mut self, time: Duration) -> bool {
        // An error means that the sender was dropped, so the task must end too.
        tokio::time::timeout(time, self.0.wait_for(|&ended| ended)).await.is_err()
    }

    pub(super) fn goes_on(&self) -> bool {
        !*self.0.borrow()
    }
}

impl<T: Send + 'static> Repeating<T> {
    pub(super) fn start<F>(work: impl FnOnce(Until) -> F) -> Repeating<T>
    where
        F: Future<Output = T> + Send + 'static,
    {
        let (ended, receiver) = watch::channel(false);
        Repeating { ended, task: Some(tokio::spawn(erased(work(Until(receiver))))) }
    }

    pub(super) async fn end(&mut self) -> Result<T, FaultError> {
        self.ended.send_replace(true);
        let Some(task) = self.task.take() else {
            return Err(FaultError::NotUndone("it was undone before".to_owned()));
        };
        task.await.map_err(|error| FaultError::NotUndone(error.to_string()))
    }
}
