//! Stores that Assay has not started: how a run tells them, and the reads that keep it from overwriting their data.
//!
//! A `--program` may be the store itself, or the adapter of one that holds the user's data.

use crate::Store;
use crate::load::completion::judge;
use crate::load::first_reads::{find_data, holds_data};
use crate::protocol::calls::HARNESS;
use crate::protocol::error_code::{NOT_SUPPORTED, name};
use crate::transport::connections::WriteGate;
use crate::workload::Request;
use cluster::linux::process::has_outside_peer;
use cluster::{NodeIndex, virtual_time};
use futures_util::future::join_all;
use harness::Completion;
use serde_json::Value;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// The reads go on beyond the known keys, at distances of up to two to this power.
const SPREAD_BITS: u32 = 12;
/// A run takes a new key for only a few of its requests.
const RUN_KEYS_MAX: u64 = 10_000;
/// Reads in flight. Their number doubles from 1 while answers are quick, so that a slow store gets no backlog.
const BATCH_MAX: usize = 64;
const QUICK: Duration = Duration::from_millis(100);
/// Time for the reads of a store that is probably the run's own.
const GLANCE_OF_RUN: Duration = Duration::from_millis(500);
const GLANCE_OF_BENCH: Duration = Duration::from_secs(5);
/// Time for which the reads of a foreign store are repeated if none succeeds.
const PATIENCE: Duration = Duration::from_secs(20);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// Time between two looks at a program's sockets while it has requests in flight.
const SOCKET_POLL: Duration = Duration::from_millis(2);

impl Store {
    /// Whether the store was there before the run. A program shows that by a connection, which may begin with its first request.
    pub async fn is_foreign(&self) -> bool {
        self.subject.endpoints().is_some() || self.subject.stateful_set().is_some() || self.is_adapter().await
    }

    /// Asks `admits` before each write of a run's clients. Only the first gate counts.
    pub fn gate_writes(&self, admits: impl Fn(usize) -> bool + Send + Sync + 'static) {
        self.connections.write_gate.get_or_init(|| WriteGate(Box::new(admits)));
    }

    pub fn node_names(&self) -> &[String] {
        &self.connections.ids
    }

    /// Whether the nodes are programs that may have a store behind them. Adapters send each other no messages.
    fn may_be_adapter(&self) -> bool {
        !self.subject.channel().has_adapters
            && !virtual_time::is_chosen()
            && self.connections.network.sent() == 0
    }

    async fn is_adapter(&self) -> bool {
        if !self.may_be_adapter() {
            return false;
        }
        if !self.had_outside_peer.load(Ordering::Relaxed) && self.has_outside_peer().await {
            self.had_outside_peer.store(true, Ordering::Relaxed);
        }
        self.had_outside_peer.load(Ordering::Relaxed)
    }

    async fn has_outside_peer(&self) -> bool {
        let mut pids = self.testbed.pids(NodeIndex(0)).await;
        if !has_outside_peer(&pids) {
            return false;
        }
        // The peer may be another node.
        let of_first = pids.len();
        for node in self.testbed.indexes().skip(1) {
            pids.extend(self.testbed.pids(node).await);
        }
        pids.len() == of_first || has_outside_peer(&pids)
    }

    /// Awaits requests to the nodes. An adapter that connects anew for each request has a connection only during that time.
    async fn watch_sockets<T>(&self, requests: impl Future<Output = T>) -> T {
        let mut requests = pin!(requests);
        while self.may_be_adapter() && !self.is_adapter().await {
            if let Ok(answers) = tokio::time::timeout(SOCKET_POLL, &mut requests).await {
                return answers;
            }
        }
        requests.await
    }

    /// Follows [`Store::is_empty`] before a run with this number of requests. Returns why the run must not begin.
    pub async fn read_before_run(&self, requests: u64, limit: Duration) -> Option<String> {
        if requests == 0 || self.subject.has_own_client || !self.may_be_adapter() {
            return None;
        }
        // The sample may show that the program is an adapter.
        if !self.is_adapter().await
            && !self.connections.network.is_maelstrom
            && let Some(obstacle) = self.read_each_workload(0, limit).await
        {
            return Some(obstacle);
        }
        if !self.is_adapter().await {
            return None;
        }
        self.read_each_workload(requests.min(RUN_KEYS_MAX), limit).await
    }

    async fn read_each_workload(&self, count: u64, limit: Duration) -> Option<String> {
        for at in 0..self.workloads.len() {
            if let Some(obstacle) = self.read_keys(at, count, GLANCE_OF_RUN, limit).await {
                return Some(obstacle);
            }
        }
        None
    }

    /// Reads the first `count` keys, or those of a workload with fixed ones. Returns why the benchmark must not begin.
    pub async fn read_before_bench(&self, count: u64, limit: Duration) -> Option<String> {
        // A driver is known to keep to its namespace.
        let has_driver = self.scripts.as_ref().is_some_and(|scripts| scripts.file.has_driver());
        if has_driver || !self.may_be_adapter() && self.namespace().is_none() {
            return None;
        }
        let network = &self.connections.network;
        let workload = self.new_workload(0);
        if workload.read_of(0).is_none() {
            let model = self.workloads[0].model.as_ref();
            let first = &self.connections.ids[0];
            return self
                .watch_sockets(find_data(network, first, workload.first_reads(), model, limit))
                .await
                .map(|found| format!("the store was not empty before the run: {found}"));
        }
        let journal = network.replace_journal(None);
        // A new namespace has no keys, unless the adapter ignores it.
        let count = if self.namespace().is_some() { 0 } else { count };
        let obstacle = self.read_keys(0, count, GLANCE_OF_BENCH, limit).await;
        network.replace_journal(journal);
        obstacle
    }

    /// Reads a sample of a workload's keys, and then the first `count`. Only an adapter must answer all; other reads end after `glance`.
    async fn read_keys(&self, at: usize, count: u64, glance: Duration, limit: Duration) -> Option<String> {
        self.workloads[at].built_in()?;
        let network = &self.connections.network;
        let workload = self.new_workload(at);
        let spread = (0..=SPREAD_BITS).map(|bits| count + (1 << bits) - 1);
        let first_key = self.workloads[at].mix.first_key;
        let mut keys = (0..count.min(1)).chain(spread).chain(1..count).map(|key| first_key + key);
        let mut failed = Vec::new();
        let mut size = 1;
        let begun = Instant::now();
        let mut answered = begun;
        loop {
            let mut batch: Vec<Request> = std::mem::take(&mut failed);
            batch.extend(keys.by_ref().take(size - batch.len()).filter_map(|key| workload.read_of(key)));
            if batch.is_empty() {
                return None;
            }
            let sent = Instant::now();
            let asked =
                batch.iter().map(|read| network.ask(HARNESS, &self.connections.ids[0], &read.body, limit));
            let responses = self.watch_sockets(join_all(asked)).await;
            let mut failure = None;
            for (read, response) in batch.into_iter().zip(responses) {
                match judge(&read, response.as_ref()).0 {
                    Completion::Ok(found, _) if holds_data(&found) => {
                        return Some(format!(
                            "the store was not empty before the run: {} found {found}; begin with an empty one, since the load would \
                             overwrite that value",
                            Value::from(read.body)
                        ));
                    }
                    Completion::Ok(..) => answered = Instant::now(),
                    Completion::Fail(error) | Completion::Info(error) => {
                        failure = Some(error);
                        failed.push(read);
                    }
                }
            }
            if failure.is_none() && sent.elapsed() < QUICK {
                size = BATCH_MAX.min(2 * size);
            }
            if !self.is_adapter().await {
                if answered < sent || begun.elapsed() >= glance || network.sent() > 0 {
                    return None;
                }
                failed.clear();
            } else if let Some(error) = failure {
                if error.kind == name(NOT_SUPPORTED) || answered.elapsed() >= PATIENCE {
                    return Some(format!(
                        "the adapter cannot read the store ({} {}), so the load might overwrite its data; make reads work",
                        error.kind, error.text
                    ));
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }
}
