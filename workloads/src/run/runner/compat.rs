//! Released names that no other code uses.
#![expect(deprecated, reason = "this module defines them")]

use super::{EtcdStore, ProtocolStore, RunError, RunSpec, Stop, Target, run_store};
use crate::cluster::{Tuning, faults};
use crate::generator::Rate;
use crate::nemesis::{Family, Fault, FaultSet, PlanFile};
use crate::report::{Results, Tolerance};
use crate::scenario::WorkloadName;
use crate::workload::TxnRevisions;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Configuration of a run. All values are validated before it is created.
#[deprecated = "run `assay run` through `cli::main`, which knows all faults"]
#[derive(Clone, Debug)]
pub struct Config {
    /// The store under test.
    pub target: Target,
    /// The workloads, at least one.
    pub workloads: BTreeSet<WorkloadName>,
    /// Which transactions of `kv` may hold ranges at revisions.
    pub txn_revisions: TxnRevisions,
    /// Whether transactions of `kv` may delete a key and put it again.
    pub txn_rewrites: bool,
    /// Faults that may be injected during the load; empty if the run did not start the store.
    pub faults: FaultSet,
    /// Whether the user named the faults individually. If so, each kind of them must take effect. Otherwise a short run
    /// may skip some of the faults that the cluster supports.
    pub faults_named: bool,
    /// Maximum number of faults that are active at the same time, at least 1.
    pub overlap: usize,
    /// Duration of each fault; `None` for random durations.
    pub fault_time: Option<Duration>,
    /// Fault plan of an earlier run to repeat, instead of a new plan.
    pub replay: Option<PlanFile>,
    /// Settings of every node.
    pub tuning: Tuning,
    /// Whether the cluster has users, and an administrator who changes them during the load.
    pub auth: bool,
    /// Time under load, shared by all phases.
    pub time_limit: Duration,
    /// Operations per second, shared by the workloads of a phase.
    pub rate: Rate,
    /// Client processes per workload, at least 1.
    pub concurrency: usize,
    /// Timeout of each operation.
    pub deadline: Duration,
    /// The same for a third of the client processes.
    pub impatient: Option<Duration>,
    /// Seed of all random choices.
    pub seed: u64,
    /// Output folder of the run. It exists and is empty.
    pub out: PathBuf,
    /// Command that repeats the run.
    pub command: String,
    /// Arguments of the command.
    pub args: Vec<String>,
    /// Remarks for the user on how the run was set up.
    pub notes: Vec<String>,
    /// Operations that workloads leave out because the system is known to fail there.
    pub left_out: Vec<String>,
    /// Earlier runs to compare with, and the tolerance for the comparison.
    pub baseline: Option<(Vec<Results>, Tolerance)>,
    /// Whether workloads that support it are checked during the load. The load then ends at the first anomaly.
    pub online: bool,
    /// Whether progress is hidden.
    pub quiet: bool,
}

impl Config {
    /// The families of the faults to inject.
    pub fn families(&self) -> BTreeSet<Family> {
        self.faults_to_inject().into_iter().map(Fault::family).collect()
    }

    /// The faults to inject.
    pub fn faults_to_inject(&self) -> Vec<Fault> {
        match &self.replay {
            Some(file) => file.lines.iter().map(|line| line.planned.fault).collect(),
            None => self.faults.iter().collect(),
        }
    }
}

/// Does a complete run, and writes the results and the report into the run's folder.
///
/// # Errors
/// See [`RunError`]. Errors after the start are doubts in the results instead.
#[deprecated = "run `assay run` through `cli::main`, which knows all faults"]
pub async fn run(config: Config, stop: Stop) -> Result<Results, RunError> {
    let Config { target, workloads, txn_revisions, txn_rewrites, tuning, auth, .. } = config;
    let store = EtcdStore {
        deployment: target.into_deployment(),
        upgrade_from: None,
        workloads,
        txn_revisions,
        txn_rewrites,
        tuning,
        auth,
        value_padding: 0,
        mixes: Default::default(),
    };
    let spec = RunSpec {
        faults: config.faults.iter().map(faults::Fault::from).collect(),
        faults_named: config.faults_named,
        required: faults::FaultSet::default(),
        overlap: config.overlap,
        fault_time: config.fault_time,
        rough: None,
        fault_at: None,
        scenario: None,
        is_round: false,
        schedule: None,
        disk_model: Default::default(),
        recorded: super::spec::Recorded::All,
        delays: crate::cluster::Delays::new(),
        must_recover: false,
        final_reads: None,
        has_failover: true,
        ready_store: None,
        replay: config.replay.as_ref().map(Into::into),
        time_limit: config.time_limit,
        rate: config.rate,
        concurrency: config.concurrency,
        deadline: config.deadline,
        impatient: config.impatient,
        seed: config.seed,
        out: config.out,
        command: config.command,
        args: config.args,
        notes: config.notes,
        left_out: config.left_out,
        baseline: config.baseline,
        availability: None,
        may_be_brief: false,
        model: None,
        is_terse: false,
        online: config.online,
        quiet: config.quiet,
    };
    run_store(Arc::new(store), spec, stop).await
}

/// A run of a program or a store.
#[deprecated = "run `assay run` through `cli::main`, which knows all faults"]
#[derive(Clone, Debug)]
pub struct ProgramRun {
    /// The settings of the run.
    pub config: program::Config,
    /// Consistency level to check transactions against; `None` for the strongest.
    pub model: Option<&'static str>,
    /// Output folder of the run. It exists and is empty.
    pub out: PathBuf,
    /// Command that repeats the run.
    pub command: String,
    /// Remarks for the user on how the run was set up.
    pub notes: Vec<String>,
    /// Whether progress is hidden.
    pub quiet: bool,
}

/// The same as [`run`] for a program or a store behind adapters.
///
/// # Errors
/// See [`RunError`]. What the program does wrong is in the results instead.
#[deprecated = "run `assay run` through `cli::main`, which knows all faults"]
pub async fn run_program(run: ProgramRun, stop: Stop) -> Result<Results, RunError> {
    let ProgramRun { config, model: level, out, command, notes, quiet } = run;
    let (subject, faults) = config.subject().await.map_err(|error| RunError::Usage(error.to_string()))?;
    let spec = RunSpec {
        required: faults.clone(),
        faults,
        faults_named: true,
        overlap: 1,
        fault_time: config.fault_time,
        rough: None,
        fault_at: None,
        scenario: None,
        is_round: false,
        schedule: None,
        disk_model: Default::default(),
        recorded: super::spec::Recorded::All,
        delays: crate::cluster::Delays::new(),
        has_failover: true,
        ready_store: None,
        must_recover: false,
        final_reads: None,
        replay: None,
        time_limit: config.time_limit,
        rate: Rate::new(config.rate_per_s)
            .ok_or_else(|| RunError::Usage("the rate is out of range".into()))?,
        concurrency: config.concurrency,
        deadline: config.deadline,
        impatient: None,
        seed: config.seed,
        out,
        args: crate::words::unquote(&command).into_iter().skip_while(|word| word != "run").collect(),
        command,
        notes,
        left_out: Vec::new(),
        baseline: None,
        availability: None,
        may_be_brief: false,
        model: None,
        is_terse: false,
        online: false,
        quiet,
    };
    let levels = level.into_iter().collect();
    let workloads = vec![program::Chosen { levels, ..program::Chosen::new(config.workload, config.mix) }];
    let store = ProtocolStore { subject, workloads, fault_interval: None };
    run_store(Arc::new(store), spec, stop).await
}
