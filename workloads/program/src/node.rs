//! The processes that speak the protocol: the nodes themselves, or the adapters beside the servers of a system.

use crate::{
    calls::Response,
    complaint::ComplaintKind,
    message::{Body, body},
    network::{HARNESS, Network},
    output::{carry_lines, write_log},
    process::{Mark, Process, log_end},
    servers::script,
    system::System,
};
use cluster::{Hosts, NodeIndex};
use serde_json::{Value, json};
use std::{
    fmt, fs, io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{io::AsyncWriteExt, process::ChildStdin, sync::mpsc, task::JoinSet, time::sleep};

/// Variable with the folder in which a node may keep data. It survives a kill of the node, and is empty at the start of
/// a run.
const DATA_VARIABLE: &str = "ASSAY_DATA_DIR";
/// Time limit for the answer to `init`. Some languages start slowly.
const INIT_LIMIT: Duration = Duration::from_secs(20);
/// Time between two looks whether a starting process has ended.
const END_EVERY: Duration = Duration::from_millis(50);
/// Maximum number of messages that are written to a node at once.
const WRITE_MAX: usize = 1024;

/// Why a node could not be started or signalled.
#[derive(Debug)]
pub(crate) enum NodeError {
    /// The program cannot be run.
    Spawn(PathBuf, io::Error),
    /// A request of the start got no answer, or an error.
    NotReady { node: String, request: String, why: String },
    /// The process ended during its start. There is a complaint with details.
    Ended(String),
    /// The compose file could not be started.
    Compose(String),
    /// A command of the system file failed.
    Command { node: String, command: &'static str, why: String },
    /// A fault could not be injected or undone.
    Fault { node: String, why: String },
}

impl fmt::Display for NodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NodeError::Spawn(program, error) => write!(f, "{} cannot be run: {error}", program.display()),
            NodeError::NotReady { node, request, why } => {
                write!(f, "{node} did not answer `{request}`: {why}")
            }
            NodeError::Ended(node) => write!(f, "{node} ended by itself during its start"),
            NodeError::Compose(why) => f.write_str(why),
            NodeError::Command { node, command, why } => write!(f, "`{command}` failed on {node}: {why}"),
            NodeError::Fault { node, why } => write!(f, "{node}: {why}"),
        }
    }
}

impl std::error::Error for NodeError {}

/// The command of the processes.
pub(crate) enum Program {
    /// A program that is a node itself.
    Node(PathBuf),
    /// An adapter for the services of a compose file.
    Client(PathBuf),
    /// The adapter of a system.
    Adapter(Arc<System>),
}

/// All nodes of a run, or all adapters.
pub(crate) struct Nodes {
    hosts: Arc<Hosts>,
    network: Arc<Network>,
    program: Program,
    ids: Vec<String>,
    all: Vec<Node>,
    /// Sent to each node after `init`, with its type.
    setup: Option<Body>,
    /// Variables for the process of each node; may be empty.
    variables: Vec<Vec<(&'static str, String)>>,
}

struct Node {
    log: PathBuf,
    data: PathBuf,
    lines: Arc<AtomicU64>,
    process: Option<Process>,
}

impl Nodes {
    /// Prepares nodes whose logs and data are in `folder`.
    pub(crate) fn new(
        hosts: Arc<Hosts>,
        network: Arc<Network>,
        program: Program,
        ids: Vec<String>,
        folder: &Path,
        setup: Option<Body>,
    ) -> Nodes {
        let log = match program {
            Program::Node(_) => "log",
            // The log of the server or container has the other name.
            Program::Client(_) | Program::Adapter(_) => "adapter.log",
        };
        let node = |id: &String| Node {
            log: folder.join(format!("{id}.{log}")),
            data: folder.join(format!("{id}.data")),
            lines: Arc::default(),
            process: None,
        };
        let all = ids.iter().map(node).collect();
        Nodes { hosts, network, program, ids, all, setup, variables: Vec::new() }
    }

    /// Sets variables for the process of each node.
    pub(crate) fn set_variables(&mut self, variables: Vec<Vec<(&'static str, String)>>) {
        self.variables = variables;
    }

    pub(crate) fn network(&self) -> &Network {
        &self.network
    }

    pub(crate) fn ids(&self) -> &[String] {
        &self.ids
    }

    pub(crate) async fn start_all(&mut self) -> Result<(), NodeError> {
        self.start(&Vec::from_iter(0..self.all.len())).await
    }

    /// Starts the process of each listed node, and waits until all are ready.
    pub(crate) async fn start(&mut self, nodes: &[usize]) -> Result<(), NodeError> {
        for &at in nodes {
            self.spawn(at).await?;
        }
        let mut ready = JoinSet::new();
        for &at in nodes {
            let (network, node) = (Arc::clone(&self.network), self.ids[at].clone());
            let init = body(json!({ "type": "init", "node_id": node, "node_ids": self.ids }));
            let requests: Vec<Body> = std::iter::once(init).chain(self.setup.clone()).collect();
            ready.spawn(async move { greet(&network, &node, &requests).await });
        }
        loop {
            tokio::select! {
                result = ready.join_next() => match result {
                    Some(result) => result.unwrap_or(Ok(()))?,
                    None => return Ok(()),
                },
                () = sleep(END_EVERY) => {
                    self.note_ended().await;
                    if let Some(at) = nodes.iter().find(|at| self.all[**at].process.is_none()) {
                        return Err(NodeError::Ended(self.ids[*at].clone()));
                    }
                }
            }
        }
    }

    async fn spawn(&mut self, at: usize) -> Result<(), NodeError> {
        let (id, node, host) = (&self.ids[at], &mut self.all[at], NodeIndex(at));
        let (path, mut command) = match &self.program {
            Program::Node(path) | Program::Client(path) => (path, Command::new(path)),
            Program::Adapter(system) => {
                let command = script(system, &self.hosts, self.ids.len(), host, &node.data, &system.adapter);
                (&system.file, command)
            }
        };
        let failed = |error| NodeError::Spawn(path.clone(), error);
        fs::create_dir_all(&node.data).map_err(failed)?;
        command.env(DATA_VARIABLE, &node.data).envs(self.variables.get(at).into_iter().flatten().cloned());
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mark = Mark::put(&mut command);
        let mut child = self.hosts.spawn(host, command).await.map_err(failed)?;
        let mut tasks = JoinSet::new();
        let (lines, bytes) = self.network.connect(id);
        let (input, output, errors) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
        tasks.spawn(write_lines(input.expect("stdin is piped"), lines, bytes));
        let output = output.expect("stdout is piped");
        tasks.spawn(carry_lines(Arc::clone(&self.network), id.clone(), output, Arc::clone(&node.lines)));
        tasks.spawn(write_log(errors.expect("stderr is piped"), node.log.clone()));
        node.process = Some(Process::new(child, mark, tasks));
        Ok(())
    }

    /// Kills the process of a node with SIGKILL. Returns how it ended.
    pub(crate) async fn kill(&mut self, at: usize) -> Result<String, String> {
        let Some(mut process) = self.all[at].process.take() else { return Ok("it did not run".to_owned()) };
        self.network.disconnect(&self.ids[at]);
        process.kill().await
    }

    /// Stops or continues the process of a node, and waits for the effect. Returns its state as the kernel shows it.
    pub(crate) async fn pause(&self, at: usize, pause: bool) -> Result<char, String> {
        match &self.all[at].process {
            Some(process) => process.pause(pause).await,
            None => Err("its process ended".to_owned()),
        }
    }

    /// Whether any process runs.
    pub(crate) fn any_runs(&self) -> bool {
        self.all.iter().any(|node| node.process.is_some())
    }

    /// Continues every process that a fault may have left stopped.
    pub(crate) async fn resume(&self) {
        for at in 0..self.all.len() {
            // A process that ended since is noted elsewhere.
            let _ = self.pause(at, false).await;
        }
    }

    /// Complains about each process that ended by itself, and forgets it.
    pub(crate) async fn note_ended(&mut self) {
        for (id, node) in self.ids.iter().zip(&mut self.all) {
            let Some(process) = &mut node.process else { continue };
            let Some(status) = process.ended() else { continue };
            self.network.disconnect(id);
            process.drain().await;
            node.process = None;
            let text = match log_end(&node.log) {
                Some(line) => format!("{status}; its log ends: {line}"),
                None => format!("{status}; its log is empty"),
            };
            self.network.complaints.add(id, ComplaintKind::Ended, None, &text);
        }
    }

    /// Ends all processes.
    pub(crate) async fn end(&mut self) {
        for at in 0..self.all.len() {
            // A process that does not end within the time limit has got its signal, and ends when the kernel can do it.
            let _ = self.kill(at).await;
        }
    }
}

/// Sends a new process its first requests, one after the other.
async fn greet(network: &Network, node: &str, requests: &[Body]) -> Result<(), NodeError> {
    for request in requests {
        let name = request.get("type").and_then(Value::as_str).unwrap_or_default().to_owned();
        let why = match network.ask(HARNESS, node, request, INIT_LIMIT).await {
            Some(Response::Body(answer)) if answer.get("type") == Some(&format!("{name}_ok").into()) => {
                continue;
            }
            Some(Response::Body(answer)) => format!("its answer was {}", Value::from(answer)),
            Some(Response::Refused) => "its process ended".to_owned(),
            None => format!("there was no answer in {} s", INIT_LIMIT.as_secs()),
        };
        return Err(NodeError::NotReady { node: node.to_owned(), request: name, why });
    }
    network.set_ready(node);
    Ok(())
}

/// Writes messages to a node's standard input, until the process ends.
async fn write_lines(mut input: ChildStdin, mut lines: mpsc::Receiver<Vec<u8>>, bytes: Arc<AtomicUsize>) {
    let mut waiting = Vec::new();
    while lines.recv_many(&mut waiting, WRITE_MAX).await > 0 {
        let all = waiting.concat();
        waiting.clear();
        if input.write_all(&all).await.is_err() {
            return;
        }
        bytes.fetch_sub(all.len(), Relaxed);
    }
}
