//! The interface between a run and a store with its workloads.

use super::collected::SharedCollected;
use super::spec::RunSpec;
use crate::request::RATE_PER_S;
use async_trait::async_trait;
use checker::Options;
use checker::online::Check;
use cluster::faults::{Fault, FaultSet, Plan, Planned};
use etcd_cluster::Cluster;
use harness::{Driver, Flag, Job, Settings};
use judge::Fact;
use judge::StoreTerms;
use report::Progress;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

/// Workloads that run side by side share the rate of the run in proportion to their own rates.
pub fn weight(mix: &external::Mix) -> u64 {
    mix.rate_per_s().unwrap_or(RATE_PER_S)
}

#[derive(Clone, Debug)]
pub struct Workload {
    pub name: &'static str,
    /// The checks that judge its history.
    pub judged_as: &'static str,
    /// The consistency level of its transactions; `None` for the strongest.
    pub level: Option<&'static str>,
    /// The levels that they must have besides.
    pub further_levels: Vec<String>,
    /// Whether its operations last for seconds by design.
    pub lasts: bool,
    pub processes_min: usize,
    /// See [`weight`].
    pub weight: u64,
}

/// Outlasts a failover of a minute, and the time beside the old leader after it.
pub const FAILOVER_LIMIT: Duration = Duration::from_secs(70);

/// A store that is not started yet, with the workloads for it.
#[async_trait]
pub trait PreparedStore: Send + Sync {
    /// Where its nodes run: `netns`, `local`, ..., or `endpoints`.
    fn hosts_name(&self) -> String;

    fn fault_name(&self, fault: Fault) -> String {
        fault.to_string()
    }

    /// The workloads of each phase. Those of one phase run at the same time.
    fn phases(&self) -> Vec<Vec<Workload>>;

    /// The faults that the workloads of a phase allow.
    fn faults_of(&self, spec: &RunSpec, _phase: usize) -> FaultSet {
        spec.faults.clone()
    }

    /// Draws the faults of a phase, counted from 1. The error is the duration that the phase would need.
    fn plan(
        &self,
        spec: &RunSpec,
        phase: usize,
        duration: Duration,
        earlier: &[Planned],
    ) -> Result<Plan, Duration>;

    /// The longest time that an added fault waits for a failover; `None` if failovers are not watched.
    fn failover_limit(&self) -> Option<Duration> {
        Some(FAILOVER_LIMIT)
    }

    /// The duration of planned faults that the store's own files state.
    fn own_fault_time(&self) -> Option<Duration> {
        None
    }

    /// Starts the store, or connects to it. If it is not there, nothing is left running, and `collected` has the reason.
    async fn start(
        &self,
        spec: &Arc<RunSpec>,
        collected: &SharedCollected,
        progress: &Progress,
        stop: &Flag,
    ) -> Option<Box<dyn RunningStore>>;

    /// What the verdict needs to know about this kind of store.
    fn terms(&self, spec: &RunSpec) -> StoreTerms;

    /// The consistency levels that the results name.
    fn levels(&self) -> Vec<Fact> {
        Vec::new()
    }
}

/// The interface through which a load generator reaches the nodes.
pub enum Api<'a> {
    /// With the cluster, unless it was already running.
    Etcd(Option<&'a Cluster>),
    Protocol(&'a Arc<external::Store>),
}

/// A store that serves.
#[async_trait]
pub trait RunningStore: Driver {
    /// Names of the nodes that serve clients.
    fn nodes(&self) -> Vec<String>;

    fn api(&self) -> Api<'_>;

    /// The budget for a benchmark's writes through adapters, unless the store is the run's own.
    async fn write_budget(&self) -> Option<Arc<load::WriteBudget>> {
        None
    }

    /// Number of nodes whose revisions and hashes the checker may expect.
    fn observed_nodes(&self) -> usize;

    /// Begins a phase, counted from 1, with this many workloads. Returns the observation `base` of their histories.
    async fn begin(&self, phase: usize, workloads: usize) -> Result<Value, String>;

    /// The check during the load, if the workload has one, and the name of its method.
    fn online(
        &self,
        workload: &Workload,
        base: &Value,
        options: &Options,
    ) -> Option<(&'static str, Box<dyn Check>)>;

    fn job(&self, workload: &Workload, base: &Value, settings: Settings) -> Arc<dyn Job>;

    /// Ends a phase after its final reads.
    async fn conclude(&self, _phase: usize, _is_settled: bool) {}

    /// Ends the store, and adds its crashes and remarks to `collected`.
    async fn end(self: Box<Self>, collected: &SharedCollected, progress: &Progress);
}
