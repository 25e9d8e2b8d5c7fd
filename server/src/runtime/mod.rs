//! Time, tasks, threads and randomness for the node, the client port and the API.
//!
//! In a server they come from tokio and the operating system. While a [`Simulated`] runtime is entered on a thread, they
//! come from that one, so that a simulation runs the same code. Code that a simulation runs must not reach around this
//! module, and must not use `select!` without `biased`.

mod simulated;

pub(crate) use simulated::Simulated;

use futures_util::FutureExt as _;
use futures_util::future::{AbortHandle, Either, abortable, select};
use rand::Rng as _;
use std::future::Future;
use std::pin::pin;
use std::time::{Duration, Instant, SystemTime};
use std::{io, thread};
use tokio::sync::{mpsc, oneshot};

/// The monotonic clock.
pub(crate) fn now() -> Instant {
    Simulated::with(Simulated::now).unwrap_or_else(Instant::now)
}

pub(crate) fn wall_clock() -> SystemTime {
    Simulated::with(Simulated::wall_clock).unwrap_or_else(SystemTime::now)
}

/// Completes `duration` after this call.
pub(crate) fn sleep(duration: Duration) -> impl Future<Output = ()> + Send + Sync + use<> {
    match Simulated::with(|runtime| runtime.sleep(duration)) {
        Some(sleep) => Either::Left(sleep),
        None => Either::Right(tokio::time::sleep(duration)),
    }
}

/// The output of a future; `None` if it has none within `limit`.
pub(crate) async fn timeout<F: Future>(limit: Duration, future: F) -> Option<F::Output> {
    match select(pin!(future), pin!(sleep(limit))).await {
        Either::Left((output, _)) => Some(output),
        Either::Right(_) => None,
    }
}

/// Starts a task that runs to its end.
pub(crate) fn spawn(task: impl Future<Output = ()> + Send + 'static) {
    match Simulated::current() {
        Some(runtime) => runtime.spawn(Box::pin(task)),
        None => drop(tokio::spawn(task)),
    }
}

/// A task that is aborted when this value is dropped.
pub(crate) struct OwnedTask(AbortHandle);

impl OwnedTask {
    pub(crate) fn spawn(task: impl Future<Output = ()> + Send + 'static) -> OwnedTask {
        let (task, handle) = abortable(task);
        spawn(task.map(drop));
        OwnedTask(handle)
    }
}

impl Drop for OwnedTask {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Runs work that would delay other tasks. `None` if the server stops before its end.
pub(crate) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    if Simulated::current().is_some() {
        return Some(work());
    }
    tokio::task::spawn_blocking(work).await.ok()
}

/// Starts blocking work whose channel holds `ahead` items. A simulation cannot block, so there it holds all of them.
pub(crate) fn produce<T: Send + 'static>(
    ahead: usize,
    work: impl FnOnce(mpsc::Sender<T>) + Send + 'static,
) -> mpsc::Receiver<T> {
    let (sender, receiver) = mpsc::channel(Simulated::current().map_or(ahead, |_| u16::MAX.into()));
    spawn(blocking(move || work(sender)).map(drop));
    receiver
}

/// Work that has a thread of its own.
#[derive(Debug)]
pub(crate) struct Thread<T> {
    handle: Option<thread::JoinHandle<()>>,
    output: oneshot::Receiver<T>,
}

impl<T: Send + 'static> Thread<T> {
    /// `work` may block, and may await nothing but [`preempt`].
    pub(crate) fn spawn(name: &str, work: impl Future<Output = T> + Send + 'static) -> io::Result<Thread<T>> {
        let (sender, output) = oneshot::channel();
        let work = work.map(|output| drop(sender.send(output)));
        if let Some(runtime) = Simulated::current() {
            runtime.spawn(Box::pin(work));
            return Ok(Thread { handle: None, output });
        }
        let run = move || work.now_or_never().expect("the work of a thread awaits nothing");
        Ok(Thread { handle: Some(thread::Builder::new().name(name.into()).spawn(run)?), output })
    }

    /// Takes the output. The error tells whether the work goes on, or has ended without one.
    pub(crate) fn try_output(&mut self) -> Result<T, oneshot::error::TryRecvError> {
        self.output.try_recv()
    }

    pub(crate) fn join(self) {
        // A panic has already been reported.
        let _ = self.handle.map(thread::JoinHandle::join);
    }
}

/// Marks a point at which a simulation may suspend a [`Thread`], as an operating system may anywhere.
pub(crate) async fn preempt() {
    if let Some(pause) = Simulated::with(Simulated::preemption).flatten() {
        sleep(pause).await;
    }
}

/// The size of a batch. A simulation has too little data to fill one, so there it is often 1.
pub(crate) fn batch_size(usual: usize) -> usize {
    if Simulated::current().is_some() && random().is_multiple_of(2) { 1 } else { usual }
}

/// Random bytes; in a server they are fit for secrets.
pub(crate) fn random_bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    if Simulated::with(|runtime| runtime.fill(&mut bytes)).is_none() {
        rand::rng().fill_bytes(&mut bytes);
    }
    bytes
}

pub(crate) fn random() -> u64 {
    u64::from_le_bytes(random_bytes())
}
