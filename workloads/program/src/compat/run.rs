//! A run without a verdict, with four kinds of faults.

use super::{Fault, System};
use crate::load::drain::NOT_DRAINED;
use crate::protocol::message::is_client;
use crate::protocol::services::is_service;
use crate::{Complaint, Conditions, Mix, RunError, Store, Subject, WorkloadName, executable};
use checker::history::event::{Header, VERSION, What};
use checker::history::recorder::Recorder;
use cluster::faults::{Family, FaultSet, Plan};
use cluster::{Kind, Spec};
use harness::{Flag, GapKind, Phase, Settings, Show};
use serde_json::json;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

const NODES_MAX: usize = Spec::NODES_MAX;

/// The settings of a run.
#[deprecated = "use `Subject`"]
#[derive(Clone, Debug)]
pub struct Config {
    /// The program that every node runs, or the system file.
    pub program: PathBuf,
    /// The store whose adapters answer the requests, and how its nodes are connected; `None` if the program is the store.
    pub system: Option<(System, Kind)>,
    /// A compose file, and the services that faults hit, one per node. The program is their adapter then.
    pub compose: Option<(PathBuf, Vec<String>)>,
    /// Further services of the compose file that faults hit, such as an application.
    pub targets: Vec<String>,
    pub workload: WorkloadName,
    /// The settings of the workload.
    pub mix: Mix,
    /// Number of nodes.
    pub nodes: usize,
    /// How the network treats messages between nodes.
    pub conditions: Conditions,
    /// The kinds of faults to inject, each at least once.
    pub faults: Vec<Fault>,
    /// Duration of each fault; `None` for one that depends on the length of the run.
    pub fault_time: Option<Duration>,
    /// Time under load.
    pub time_limit: Duration,
    /// Requests per second.
    pub rate_per_s: u64,
    /// Number of clients.
    pub concurrency: usize,
    /// Time limit of each request.
    pub deadline: Duration,
    /// Seed of all random choices.
    pub seed: u64,
    /// Existing folder for the logs and the data of the nodes.
    pub folder: PathBuf,
    /// File for the history. It must not exist.
    pub history: PathBuf,
}

/// The result of a run, besides the history.
#[deprecated = "use `Remarks` and `harness::PhaseResult`"]
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// Violations of the protocol. A run with any proves nothing about the guarantees of the nodes.
    pub complaints: Vec<Complaint>,
    /// Faults that could not be injected, and why.
    pub fault_errors: Vec<String>,
    /// Faults that could not be undone, and why.
    pub not_healed: Vec<String>,
    /// Nodes that did not answer the last read, although the verdict depends on it.
    pub unread: Vec<String>,
    /// Whether a queue was neither emptied nor gave out all its elements.
    pub not_drained: bool,
    /// Other services of a compose file that failed, were restarted or are unhealthy.
    pub troubles: Vec<String>,
    /// Number of requests that were due but not sent, because all clients were busy.
    pub not_sent: u64,
    /// Number of messages that nodes sent each other.
    pub messages: u64,
    /// Number of answers to requests that had an answer.
    pub repeated_answers: u64,
    /// Number of partitions, and of messages or packets that they dropped.
    pub partitions: u64,
    /// See `partitions`.
    pub dropped: u64,
    /// Whether the run was stopped before its end.
    pub interrupted: bool,
}

impl Config {
    /// The names of the nodes: those of the services in a compose file, otherwise `n1`, `n2` and so on.
    pub fn ids(&self) -> Vec<String> {
        // The protocol has other uses for some names.
        let is_free = |name: &String| !is_client(name) && !is_service(name);
        match &self.compose {
            Some((_, services)) if services.iter().all(is_free) => services.clone(),
            Some(_) | None => (1..=self.nodes).map(|number| format!("n{number}")).collect(),
        }
    }

    /// Checks the settings before anything is started, and returns the absolute path of the program.
    ///
    /// # Errors
    /// [`RunError::Program`] or [`RunError::Setting`], with the remedy.
    pub fn check(&self) -> Result<PathBuf, RunError> {
        if !(1..=NODES_MAX).contains(&self.nodes) {
            return Err(RunError::Setting(format!("{} nodes: choose 1 to {NODES_MAX}", self.nodes)));
        }
        if self.nodes + self.targets.len() == 1 && self.faults.contains(&Fault::Partition) {
            return Err(RunError::Setting("a partition needs 2 nodes or more".to_owned()));
        }
        if let Some((system, kind)) = &self.system {
            if *kind == Kind::Compose && system.image.is_none() {
                let why =
                    "the file names no `image` for containers; add one, or use --cluster netns or local";
                return Err(RunError::Setting(why.to_owned()));
            }
            if *kind == Kind::Local && self.faults.contains(&Fault::Partition) {
                let why = "a partition needs a network namespace for every node; use --cluster netns, or other faults";
                return Err(RunError::Setting(why.to_owned()));
            }
            return Ok(system.file.clone());
        }
        if let Some((file, _)) = self.compose.as_ref().filter(|(file, _)| !file.is_file()) {
            let why = if file.is_dir() { "this is a folder" } else { "there is no such file" };
            return Err(RunError::Setting(format!("{}: {why}; name a compose file", file.display())));
        }
        executable::check(&self.program)
    }

    /// The store and the faults of the run.
    ///
    /// # Errors
    /// As [`Config::check`], or if compose refuses its file.
    pub async fn subject(&self) -> Result<(Subject, FaultSet), RunError> {
        self.check()?;
        let subject = match self.clone() {
            Config { system: Some((system, kind)), .. } => {
                Subject::system(&self.program, system.into(), kind, self.nodes)
            }
            Config { compose: Some((file, served)), targets, .. } => {
                Subject::compose(vec![file], served, targets, &self.program, None).await
            }
            _ => Subject::program(&self.program, self.nodes, self.conditions),
        }?;
        let names: Vec<&str> = self.faults.iter().map(|fault| fault.name()).collect();
        let faults =
            subject.faults(&names.join(",")).map_err(|error| RunError::Setting(error.to_string()))?;
        match faults.clone().possible(|need| subject.lack(need)).1.pop() {
            Some((_, lack)) => Err(RunError::Setting(lack.text)),
            None => Ok((subject, faults)),
        }
    }
}

/// Does a run, and shows each of its events to `show`. Faults are undone and all processes are ended when it returns, also
/// if `stop` ends it early.
///
/// # Errors
/// If the program cannot be run, the settings are impossible, or the history cannot be written. What the nodes do wrong
/// is in the [`Outcome`].
#[deprecated = "use `Store` with `harness::Phase`"]
pub async fn run(
    config: &Config,
    show: impl Fn(&What) + Send + Sync + 'static,
    stop: impl Future<Output = ()>,
) -> Result<Outcome, RunError> {
    let (subject, faults) = config.subject().await?;
    let mut turns = subject.turns();
    (turns.seed, turns.time_limit, turns.fault_time) = (config.seed, config.time_limit, config.fault_time);
    (turns.required, turns.faults) = (faults.clone(), faults);
    let plan = turns.plan().map_err(|needed| {
        RunError::Setting(format!("faults of this duration need a time limit of {} s", needed.as_secs()))
    })?;
    let store =
        Store::create(&subject, (config.workload, &config.mix), &[], &config.folder, config.seed).await?;
    let interrupt = Flag::new();
    let done = tokio::select! {
        done = phase(config, &store, plan, Arc::new(show), &interrupt) => done,
        never = async { stop.await; interrupt.cancel(); std::future::pending().await } => never,
    };
    let interrupted = interrupt.is_cancelled();
    let remarks = store.end(!interrupted && matches!(done, Ok(Some(_)))).await;
    Ok(Outcome {
        complaints: [remarks.complaints, store.complaints_of(&remarks.crashes)].concat(),
        troubles: remarks.troubles,
        messages: remarks.messages,
        repeated_answers: remarks.repeated_answers,
        interrupted,
        ..done?.unwrap_or_default()
    })
}

/// `None` if the load did not begin.
async fn phase(
    config: &Config,
    store: &Store,
    plan: Plan,
    show: Show,
    interrupt: &Flag,
) -> Result<Option<Outcome>, RunError> {
    let header = Header {
        v: VERSION,
        seed: config.seed,
        scenario: config.workload.judged_as().to_owned(),
        faults: config.faults.iter().map(ToString::to_string).collect(),
        system: config.program.display().to_string(),
        nodes: 0,
        clock: "monotonic_ns".to_owned(),
    };
    let recorder = Arc::new(Recorder::create(&config.history, &header)?);
    let ids = store.connections.ids.clone();
    let is_up = interrupt.run_until_cancelled(store.start()).await.transpose()?;
    if is_up != Some(true) || !store.is_empty(config.deadline).await {
        return Ok(None);
    }
    let base = What::Observe { node: ids[0].clone(), f: "base".to_owned(), value: json!({ "alone": true }) };
    show(&base);
    recorder.append(base)?;
    let stop = &interrupt.child_token();
    let mut settings = Settings::new(ids, recorder, Arc::clone(&show), stop.clone());
    (settings.rate_per_s, settings.processes, settings.deadline) =
        (config.rate_per_s, config.concurrency, config.deadline);
    let (jobs, duration) = (vec![store.job(settings)], config.time_limit);
    let done = Phase { driver: store, jobs, plan, duration, show, interrupt, stop }.run().await;
    let mut outcome = Outcome {
        not_sent: done.sent.iter().flatten().map(|sent| sent.due - sent.invoked).sum(),
        partitions: done.faults.proved().get(&Family::Partition).map_or(0, |count| *count as u64),
        dropped: store.testbed.hosts().dropped().await.map_or(0, |dropped| dropped.values().sum()),
        ..Outcome::default()
    };
    for gap in done.gaps {
        match gap.kind {
            GapKind::Harness => return Err(io::Error::other(gap.sentence).into()),
            GapKind::FaultFailed => outcome.fault_errors.push(gap.sentence),
            GapKind::Unread(node) => outcome.unread.push(node),
            GapKind::NotSettled if gap.sentence == NOT_DRAINED => outcome.not_drained = true,
            _ => outcome.not_healed.push(gap.sentence),
        }
    }
    Ok(Some(outcome))
}

impl Store {
    #[deprecated = "use `identity`"]
    pub async fn version(&self) -> Option<String> {
        self.identity().await.versions.into_iter().next().map(|(_, version)| version)
    }
}
