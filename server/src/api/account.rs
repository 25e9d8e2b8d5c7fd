//! The part of the member's [pool](store::pool) that one connection holds, so that a stalled client harms only itself.
//!
//! The *backlog* is the memory that waits for the client: responses that it has not read, and requests that it has not
//! completed. While memory is short, a connection with a backlog gets no further data, and is closed if it stalls.

use crate::error::ApiError;
use crate::runtime;
use bytes::Bytes;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use store::pool::{Claim, Pool};
use tokio::sync::{Mutex, Notify};

/// Backlog in bytes above which reads and watches wait for their client, while the pool is half full.
const BACKLOG_BYTES_MAX: usize = 1 << 20;
/// Memory of streams and watches in bytes above which an idle connection counts as stalled.
const KEPT_BYTES_MAX: usize = 64 << 20;
/// Interval at which the progress of a connection with a backlog is checked.
const CHECK_EVERY: Duration = Duration::from_millis(250);
/// Number of consecutive checks without progress after which a connection is stalled: two seconds.
const STALLED_CHECKS: u32 = 8;
/// A connection progresses if it would clear its backlog within this many checks, or moves this many bytes per check.
const CLEARED_CHECKS: usize = 40;
const PROGRESS_BYTES: usize = 256 << 10;

tokio::task_local! {
    static ACCOUNT: Account;
}

/// The account of a connection. A clone is another handle to it.
#[derive(Clone, Debug)]
pub(crate) struct Account(Arc<State>);

#[derive(Debug, Default)]
struct State {
    pool: Pool,
    backlog_bytes: AtomicUsize,
    /// Bytes beside the backlog that last as long as the client wants: streams, watches and buffers.
    kept_bytes: AtomicUsize,
    /// Bytes read from the socket and written to it since the last check.
    moved_bytes: AtomicUsize,
    grown: Notify,
    shrunk: Notify,
    /// Only the first of the waiting calls is woken when the backlog shrinks.
    waiting: Mutex<()>,
}

impl Account {
    pub(crate) fn new(pool: &Pool) -> Account {
        Account(Arc::new(State { pool: pool.clone(), ..State::default() }))
    }

    /// The account of the connection that this task serves. A caller within this process gets a new one.
    pub(crate) fn current(pool: &Pool) -> Account {
        ACCOUNT.try_with(Account::clone).unwrap_or_else(|_| Account::new(pool))
    }

    pub(crate) fn pool(&self) -> &Pool {
        &self.0.pool
    }

    /// Makes this the current account of a task.
    pub(crate) fn scope<F: Future>(&self, task: F) -> impl Future<Output = F::Output> + use<F> {
        ACCOUNT.scope(self.clone(), task)
    }

    /// Runs a connection, and drops it if it stalls while memory is short.
    pub(crate) async fn serve(&self, client: &str, connection: impl Future<Output = ()> + Unpin) {
        tokio::select! {
            biased;
            () = self.scope(connection) => {}
            bytes = self.wait_for_eviction() => {
                tracing::warn!(client, bytes, "closed a stalled connection, because the memory for requests is short");
            }
        }
    }

    pub(crate) fn add_moved(&self, bytes: usize) {
        self.0.moved_bytes.fetch_add(bytes, Relaxed);
    }

    /// Claims memory for as long as the client keeps a connection, a stream or a watch.
    pub(crate) fn keep(&self, bytes: usize) -> Result<Held, ApiError> {
        Ok(self.enter(self.0.pool.claim(bytes)?))
    }

    /// Counts at most 64 KiB that wait for the client.
    pub(crate) fn backlog(&self, bytes: usize) -> Held {
        self.enter(self.0.pool.claim_backlog(bytes).expect("a small backlog is never refused"))
    }

    /// Counts a response as backlog until it is sent. Fails as [`Pool::hold`].
    pub(crate) fn hold(&self, mut response: Vec<u8>) -> Result<Bytes, ApiError> {
        response.shrink_to_fit();
        Ok(self.enter(self.0.pool.claim_backlog(response.len())?).attach(response))
    }

    /// Waits while this connection must get no further data.
    pub(crate) async fn wait_for_client(&self) {
        let State { pool, backlog_bytes, shrunk, waiting, .. } = &*self.0;
        let must_wait = || backlog_bytes.load(Relaxed) > BACKLOG_BYTES_MAX && pool.is_half_full();
        if must_wait() {
            let _first = waiting.lock().await;
            while must_wait() {
                pool.report_shortage();
                runtime::timeout(CHECK_EVERY, shrunk.notified()).await;
            }
        }
    }

    /// Also waits while the backlogs of all connections fill the pool: for responses that cannot be refused.
    pub(crate) async fn wait_for_room(&self) {
        self.wait_for_client().await;
        while self.0.pool.is_full_of_backlog() {
            self.0.pool.report_shortage();
            runtime::sleep(CHECK_EVERY).await;
            self.wait_for_client().await;
        }
    }

    /// Returns the bytes that the connection holds, once it must be closed.
    async fn wait_for_eviction(&self) -> usize {
        let State { pool, moved_bytes, grown, .. } = &*self.0;
        let mut stalled_checks = 0;
        loop {
            while self.evictable_bytes() == 0 {
                stalled_checks = 0;
                grown.notified().await;
            }
            let shortages = pool.shortages();
            runtime::sleep(CHECK_EVERY).await;
            let bytes = self.evictable_bytes();
            let is_slow = moved_bytes.swap(0, Relaxed) < bytes.div_ceil(CLEARED_CHECKS).min(PROGRESS_BYTES);
            stalled_checks = if is_slow { STALLED_CHECKS.min(stalled_checks + 1) } else { 0 };
            if stalled_checks == STALLED_CHECKS && pool.shortages() != shortages {
                return bytes;
            }
        }
    }

    fn evictable_bytes(&self) -> usize {
        self.0.backlog_bytes.load(Relaxed) + self.0.kept_bytes.load(Relaxed).saturating_sub(KEPT_BYTES_MAX)
    }

    fn enter(&self, claim: Claim) -> Held {
        let held = Held { claim, account: self.clone() };
        held.record_change(0);
        held
    }
}

/// A claim that counts in a connection's account too.
#[derive(Debug)]
pub(crate) struct Held {
    claim: Claim,
    account: Account,
}

impl Held {
    /// As [`Claim::grow_to`].
    pub(crate) fn grow_to(&mut self, bytes: usize) -> Result<(), ApiError> {
        let before = self.claim.bytes();
        self.claim.grow_to(bytes).map(|()| self.record_change(before))
    }

    /// As [`Claim::set`].
    pub(crate) fn set(&mut self, bytes: usize) {
        let before = self.claim.bytes();
        self.claim.set(bytes);
        self.record_change(before);
    }

    /// As [`Claim::attach`].
    pub(crate) fn attach(self, buffer: impl AsRef<[u8]> + Send + 'static) -> Bytes {
        store::pool::attach(self, buffer)
    }

    fn record_change(&self, before: usize) {
        let state = &self.account.0;
        let total = if self.claim.is_backlog() { &state.backlog_bytes } else { &state.kept_bytes };
        let after = self.claim.bytes();
        if after > before {
            total.fetch_add(after - before, Relaxed);
            if self.account.evictable_bytes() > 0 {
                state.grown.notify_one();
            }
        } else if after < before {
            total.fetch_sub(before - after, Relaxed);
            state.shrunk.notify_one();
        }
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn totals_follow_their_claims() {
        let account = Account::new(&Pool::default());
        let totals = || [&account.0.kept_bytes, &account.0.backlog_bytes].map(|total| total.load(Relaxed));
        let mut kept = account.keep(100).unwrap();
        let mut backlog = account.backlog(10);
        kept.set(300);
        backlog.set(4);
        assert_eq!(totals(), [300, 4]);
        drop((kept, backlog));
        assert_eq!(totals(), [0, 0]);
    }
}
