//! The care that a run takes of a store behind adapters which Assay has not started.

use crate::runner::collected::SharedCollected;
use crate::stores::room::{Gauge, Guard, Reading, Terms, stop_run};
use async_trait::async_trait;
use cluster::task::erased;
use external::Store;
use futures_util::future::join_all;
use harness::Flag;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::task::JoinSet;

/// Enough for a run or a bench with its defaults, and little for any store.
const BLIND_BYTES: u64 = 2_000_000;
/// A reading starts a script, which takes CPU time from the load.
const PAUSE_MAX: Duration = Duration::from_secs(5);

pub(super) struct Guest {
    store: Arc<Store>,
    /// The value of `--quota`.
    quota: Option<u64>,
    collected: SharedCollected,
    stop: Flag,
    guard: OnceCell<(Guard, JoinSet<()>)>,
}

impl Guest {
    pub(super) fn new(
        store: &Arc<Store>,
        quota: Option<u64>,
        collected: &SharedCollected,
        stop: &Flag,
    ) -> Guest {
        Guest {
            store: Arc::clone(store),
            quota,
            collected: Arc::clone(collected),
            stop: stop.clone(),
            guard: OnceCell::new(),
        }
    }

    /// From now on, the writes of the run stay within the store's room. `None` for a store of the run's own.
    pub(super) async fn guard(&self) -> Option<&Guard> {
        if self.quota.is_none() && !self.store.is_foreign().await {
            return None;
        }
        Some(&self.guard.get_or_init(|| self.start_guard()).await.0)
    }

    async fn start_guard(&self) -> (Guard, JoinSet<()>) {
        let terms = Terms {
            given: self.quota,
            parts: 1,
            blind_bytes: BLIND_BYTES,
            pause_max: PAUSE_MAX,
            remedy: "make room in the store, raise its limit",
        };
        let (guard, follower) = Guard::start(Box::new(Arc::clone(&self.store)), terms).await;
        let mut tasks = JoinSet::new();
        tasks.spawn(erased(follower.run()));
        let budget = Arc::clone(&guard.budget);
        let collected = Arc::clone(&self.collected);
        let stop = self.stop.clone();
        self.store.gate_writes(move |bytes| {
            budget.admit_write(bytes).inspect_err(|reason| stop_run(reason, &collected, &stop)).is_ok()
        });
        (guard, tasks)
    }
}

#[async_trait]
impl Gauge for Arc<Store> {
    async fn read(&mut self) -> Vec<(String, Reading)> {
        let answers = join_all((0..self.adapter_count().max(1)).map(|node| self.usage(node))).await;
        let reading = |(name, answer): (String, Result<Option<external::Usage>, external::RunError>)| {
            let answer =
                answer.inspect_err(|error| tracing::debug!(%error, "no reading of the store's room")).ok();
            let usage = answer.flatten();
            let reading = Reading {
                has_answered: answer.is_some(),
                size: usage.map(|usage| usage.used_bytes),
                quota: usage.map(|usage| usage.capacity_bytes),
                alarm: None,
            };
            (name, reading)
        };
        self.node_names().iter().cloned().zip(answers).map(reading).collect()
    }
}
