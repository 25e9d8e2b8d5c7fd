//! A run: start the nodes, send requests beside faults, heal, read everything once more, end the nodes.

use crate::{
    calls::Served,
    clients::{Clients, Schedule},
    complaint::{Complaint, ComplaintKind},
    conditions::Conditions,
    containers::Containers,
    deployment::{Deployment, Store},
    drain::drain,
    fault::Fault,
    final_reads, first_reads,
    message::is_client,
    nemesis::{Plan, Struck},
    network::Network,
    node::{NodeError, Nodes, Program},
    record::{Show, ShownRecorder},
    servers::Servers,
    services::is_service,
    system::System,
    workload::{Mix, WorkloadName},
};
use checker::history::{
    event::{Header, VERSION, What},
    recorder::Recorder,
};
use cluster::{Hosts, Kind, compose::Services};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde_json::json;
use std::{
    fmt, fs,
    io::{self, Read},
    os::unix::fs::PermissionsExt,
    path::PathBuf,
    sync::{Arc, atomic::AtomicU64},
    time::{Duration, Instant},
};
use tokio::{task::JoinSet, time::sleep};

/// Maximum number of nodes.
const NODES_MAX: usize = 99;
/// Number of requests in a row without an answer from which on a node counts as silent.
const OPEN_MAX: u64 = 3;
/// Time that a node has to answer at the end of a run.
const ANSWER_LIMIT: Duration = Duration::from_secs(5);
/// Time between two looks whether it has answered.
const LOOK_EVERY: Duration = Duration::from_millis(20);
/// Random stream of the requests.
const STREAM: u64 = 102;

/// The settings of a run.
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

/// Why a run could not be done.
#[derive(Debug)]
pub enum RunError {
    /// The program cannot be run. The text names the remedy.
    Program(PathBuf, String),
    /// The settings are impossible. The text names the remedy.
    Setting(String),
    /// The history or a folder cannot be written.
    Io(io::Error),
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RunError::Program(program, why) => write!(f, "{}: {why}", program.display()),
            RunError::Setting(why) => f.write_str(why),
            RunError::Io(error) => write!(f, "the history cannot be written: {error}"),
        }
    }
}

impl std::error::Error for RunError {}

impl From<io::Error> for RunError {
    fn from(error: io::Error) -> RunError {
        RunError::Io(error)
    }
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
        let wrong = |why: String| RunError::Program(self.program.clone(), why);
        let path = fs::canonicalize(&self.program)
            .map_err(|error| wrong(format!("{error}; name an existing program, without arguments")))?;
        let metadata = fs::metadata(&path).map_err(|error| wrong(error.to_string()))?;
        if !metadata.is_file() {
            return Err(wrong("this is no file; name a program".to_owned()));
        }
        if metadata.permissions().mode() & 0o111 == 0 {
            let command = format!("chmod +x {}", self.program.display());
            return Err(wrong(format!("the file is not executable; run `{command}`")));
        }
        let mut start = Vec::new();
        let read = fs::File::open(&path).and_then(|file| file.take(256).read_to_end(&mut start));
        // A program may be executable without being readable.
        if read.is_ok() && !start.starts_with(b"#!") && !start.starts_with(b"\x7fELF") {
            let why =
                "this is neither a program nor a script with a first line such as `#!/usr/bin/env python3`";
            return Err(wrong(why.to_owned()));
        }
        if start.starts_with(b"#!")
            && start.split(|byte| *byte == b'\n').next().is_some_and(|line| line.ends_with(b"\r"))
        {
            let command = format!("sed -i 's/\\r$//' {}", self.program.display());
            return Err(wrong(format!(
                "its lines end as on Windows, so its interpreter is not found; run `{command}`"
            )));
        }
        Ok(path)
    }
}

/// Does a run, and shows each of its events to `show`. Faults are undone and all processes are ended when it returns, also if `stop` ends it early.
///
/// # Errors
/// If the program cannot be run, the settings are impossible, or the history cannot be written. What the nodes do wrong
/// is in the [`Outcome`].
pub async fn run(
    config: &Config,
    show: impl Fn(&What) + Send + Sync + 'static,
    stop: impl Future<Output = ()>,
) -> Result<Outcome, RunError> {
    let program = config.check()?;
    let folder = std::path::absolute(&config.folder)?;
    let ids = config.ids();
    let network = Arc::new(Network::new(&ids, config.conditions, config.seed));
    let setup = config.workload.create(&config.mix).setup(&ids);
    // Adapters of containers run on this machine.
    let kind = if matches!(config.system, Some((_, Kind::Netns))) { Kind::Netns } else { Kind::Local };
    let hosts =
        Hosts::build(kind, config.nodes).await.map_err(|error| RunError::Setting(error.to_string()))?;
    let hosts = Arc::new(hosts);
    let has_containers = config.compose.is_some() || matches!(config.system, Some((_, Kind::Compose)));
    if has_containers && config.faults.contains(&Fault::Partition) {
        Services::check_partitions().await.map_err(|error| RunError::Setting(error.to_string()))?;
    }
    let (program, store) = match (&config.system, &config.compose) {
        (Some((system, Kind::Compose)), _) => {
            let system = Arc::new(system.clone());
            let containers = Containers::of_system(Arc::clone(&system), &ids, &folder).await;
            (Program::Adapter(system), Store::Containers(containers.map_err(RunError::Setting)?))
        }
        (Some((system, _)), _) => {
            let system = Arc::new(system.clone());
            let servers = Servers::new(Arc::clone(&system), kind, Arc::clone(&hosts), config.nodes, &folder);
            let servers = servers.map_err(|error| RunError::Setting(error.to_string()))?;
            (Program::Adapter(system), Store::Servers(servers))
        }
        (None, Some((file, services))) => {
            let containers = Containers::new(file, services, &ids, &config.targets, &folder);
            (Program::Client(program), Store::Containers(containers))
        }
        (None, None) => (Program::Node(program), Store::Nodes),
    };
    if !matches!(store, Store::Nodes) {
        network.calls.refuse_repeats();
    }
    let nodes = Nodes::new(hosts, Arc::clone(&network), program, ids, &folder, setup);
    let mut all = Deployment { nodes, store };
    let done = tokio::select! {
        done = body(config, &mut all, &network, Box::new(show)) => done.map(Some),
        () = network.carry() => unreachable!("the network never ends"),
        () = stop => Ok(None),
    };
    all.note_ended().await;
    all.end().await;
    let mut outcome = done?.unwrap_or(Outcome { interrupted: true, ..Outcome::default() });
    outcome.messages = network.sent();
    outcome.repeated_answers = network.calls.repeated();
    outcome.complaints = network.complaints.take();
    if !matches!(all.store, Store::Nodes) {
        let of_adapters = |complaint: &&mut Complaint| all.nodes.ids().contains(&complaint.node);
        outcome
            .complaints
            .iter_mut()
            .filter(of_adapters)
            .for_each(|complaint| complaint.node += "'s adapter");
    }
    Ok(outcome)
}

async fn body(
    config: &Config,
    all: &mut Deployment,
    network: &Arc<Network>,
    show: Show,
) -> Result<Outcome, RunError> {
    let header = Header {
        v: VERSION,
        seed: config.seed,
        scenario: config.workload.judged_as().to_owned(),
        faults: config.faults.iter().map(ToString::to_string).collect(),
        system: config.program.display().to_string(),
        // The checker asks for revisions and hashes of this many members. Programs have none.
        nodes: 0,
        clock: "monotonic_ns".to_owned(),
    };
    let recorder = Arc::new(ShownRecorder::new(Recorder::create(&config.history, &header)?, show));
    if let Err(error) = all.start().await {
        return match error {
            NodeError::Spawn(program, error) => {
                let why = format!("it cannot be run: {error}; does the interpreter in its first line exist?");
                Err(RunError::Program(program, why))
            }
            NodeError::Ended(_) => Ok(Outcome::default()),
            NodeError::Compose(why) => Err(RunError::Setting(why)),
            NodeError::Command { .. } => Err(RunError::Program(config.program.clone(), error.to_string())),
            NodeError::NotReady { ref node, .. } | NodeError::Fault { ref node, .. } => {
                network.complaints.add(node, ComplaintKind::Silent, None, &error.to_string());
                Ok(Outcome::default())
            }
        };
    }
    // Nothing else writes to the nodes.
    recorder.append(What::Observe {
        node: all.nodes.ids()[0].clone(),
        f: "base".to_owned(),
        value: json!({ "alone": true }),
    })?;
    recorder.append(What::Phase { f: "load".to_owned() })?;
    let mut rng = ChaCha8Rng::seed_from_u64(config.seed);
    rng.set_stream(STREAM);
    let clients = Arc::new(Clients::new(
        Arc::clone(network),
        Arc::clone(&recorder),
        config.workload.create(&config.mix),
        rng,
        config.deadline,
    ));
    let first = &all.nodes.ids()[0];
    if !first_reads::find_nothing(&clients, first, config.deadline).await {
        return Ok(Outcome::default());
    }
    let (sent, struck) = load(config, all, &clients, &recorder).await?;
    recorder.append(What::Phase { f: "heal".to_owned() })?;
    all.heal().await;
    let nodes = &all.nodes;
    recorder.append(What::Phase { f: "final".to_owned() })?;
    let not_drained = !drain(&clients, nodes.ids(), sent).await?;
    let unread = final_reads::read_all(&clients, nodes.ids()).await?;
    let troubles = match &all.store {
        Store::Containers(containers) => containers.troubles_of_others().await,
        Store::Nodes | Store::Servers(_) => Vec::new(),
    };
    note_silent(network, nodes.ids()).await;
    let due = (config.time_limit.as_secs_f64() * config.rate_per_s as f64) as u64;
    Ok(Outcome {
        fault_errors: struck.errors,
        not_healed: struck.not_healed,
        unread,
        not_drained,
        troubles,
        not_sent: due.saturating_sub(sent),
        partitions: struck.partitions,
        dropped: struck.dropped,
        ..Outcome::default()
    })
}

/// Complains about each node that does not answer any more. Nodes have some time, since they may still work through the
/// load.
async fn note_silent(network: &Network, nodes: &[String]) {
    let limit = Instant::now() + ANSWER_LIMIT;
    let is_silent = |served: Served| served.open >= OPEN_MAX || (served.asked > 0 && served.answered == 0);
    while nodes.iter().any(|node| is_silent(network.calls.served(node))) && Instant::now() < limit {
        sleep(LOOK_EVERY).await;
    }
    for node in nodes {
        let served = network.calls.served(node);
        if is_silent(served) {
            let text =
                format!("of {} requests of clients, the last {} had no answer", served.asked, served.open);
            network.complaints.add(node, ComplaintKind::Silent, None, &text);
        }
    }
}

/// Sends requests while faults are injected. Returns the number of requests.
async fn load(
    config: &Config,
    all: &mut Deployment,
    clients: &Arc<Clients>,
    recorder: &ShownRecorder,
) -> Result<(u64, Struck), RunError> {
    let begins = Instant::now();
    let ends = begins + config.time_limit;
    let schedule =
        Arc::new(Schedule { begins, ends, rate_per_s: config.rate_per_s, taken: AtomicU64::new(0) });
    let mut load = JoinSet::new();
    for number in 0..config.concurrency {
        let node = all.nodes.ids()[number % all.nodes.ids().len()].clone();
        let (clients, schedule) = (Arc::clone(clients), Arc::clone(&schedule));
        load.spawn(async move { clients.load(&node, &schedule).await });
    }
    let plan = Plan {
        faults: config.faults.clone(),
        fault_time: config.fault_time,
        seed: config.seed,
        begins,
        ends,
    };
    let struck = plan.carry_out(all, recorder).await?;
    // Without a process, the rest of the load would only be refused.
    if !all.nodes.any_runs() {
        schedule.stop();
    }
    let mut sent = 0;
    while let Some(client) = load.join_next().await {
        sent += client.map_err(io::Error::other)??;
    }
    Ok((sent, struck))
}
