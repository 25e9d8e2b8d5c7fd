//! The connections to the processes that speak the protocol: the nodes themselves, or the adapters of a store.

use super::input::Input;
use super::loan::Loan;
use super::network::Network;
use super::output::Output;
use super::sdk_files::SdkFiles;
use crate::protocol::calls::{HARNESS, Response};
use crate::protocol::message::{Body, body};
use cluster::NodeIndex;
use cluster::testbed::Launch;
use parking_lot::{Mutex, MutexGuard};
use serde_json::{Value, json};
use std::fs::File;
use std::future::pending;
use std::io;
use std::os::fd::AsFd;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Variable with the folder in which a node may keep data. It survives a kill of the node, and is empty at the start of
/// a run.
const DATA_VARIABLE: &str = "ASSAY_DATA_DIR";

/// Connects processes to the network, and sends them their first requests.
#[derive(Debug)]
pub(crate) struct Connections {
    pub(crate) network: Arc<Network>,
    pub(crate) ids: Vec<String>,
    /// Each request of the load holds it for reading, so that a restore can keep the clients out.
    pub(crate) admission: Arc<tokio::sync::RwLock<()>>,
    /// Set for a store that Assay has not started.
    pub(crate) write_gate: std::sync::OnceLock<WriteGate>,
    /// Sent to each process after `init`, with its type.
    setup: Option<Body>,
    /// Time limit for the answer to each of these.
    pub(crate) limit: Duration,
    /// Number of lines that each node has printed, over all its starts.
    lines: Vec<Arc<AtomicU64>>,
    greetings: Mutex<Vec<Option<Result<(), String>>>>,
    /// The pipes of each node's latest process.
    pipes: Mutex<Vec<Weak<Pipes>>>,
    /// Set if the processes are the nodes themselves.
    sdk_files: Option<Arc<SdkFiles>>,
}

/// Tells from the size of a request in bytes whether the write may be sent.
pub(crate) struct WriteGate(pub(crate) Box<dyn Fn(usize) -> bool + Send + Sync>);

impl std::fmt::Debug for WriteGate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("WriteGate")
    }
}

/// The network refuses requests for a process as soon as this is dropped.
#[derive(Debug)]
struct Pipes {
    input: Arc<Input>,
    output: Arc<Output>,
}

impl Drop for Pipes {
    fn drop(&mut self) {
        self.input.close();
    }
}

impl Connections {
    pub(crate) fn new(
        network: Arc<Network>,
        ids: Vec<String>,
        setup: Option<Body>,
        limit: Duration,
    ) -> Connections {
        let lines = ids.iter().map(|_| Arc::default()).collect();
        let greetings = Mutex::new(vec![None; ids.len()]);
        let pipes = Mutex::new(ids.iter().map(|_| Weak::new()).collect());
        Connections {
            write_gate: std::sync::OnceLock::new(),
            network,
            ids,
            admission: Arc::default(),
            setup,
            limit,
            lines,
            greetings,
            pipes,
            sdk_files: None,
        }
    }

    pub(crate) fn with_sdk_files(self, sdk_files: Option<Arc<SdkFiles>>) -> Connections {
        Connections { sdk_files, ..self }
    }

    fn greetings(&self) -> MutexGuard<'_, Vec<Option<Result<(), String>>>> {
        self.greetings.lock()
    }

    /// Whether the latest process of a node has answered its first requests; `None` while it still may.
    pub(crate) fn greeting(&self, at: usize) -> Option<Result<(), String>> {
        self.greetings()[at].clone()
    }

    /// Makes a command the process of a node.
    pub(crate) fn launch(self: &Arc<Self>, at: usize, mut command: Command, data: &Path) -> Launch {
        self.greetings()[at] = None;
        command.env(DATA_VARIABLE, data);
        if let Some(files) = &self.sdk_files {
            files.assign(NodeIndex(at), None, &mut command);
        }
        let (mut launch, all) = (Launch::from(command), Arc::clone(self));
        launch.talk = Some(Box::new(move |input, output| {
            let pipes = all.connect(at, input, output);
            Box::pin(async move {
                let pipes = match pipes {
                    Ok(pipes) => pipes,
                    Err(error) => {
                        return all.greetings()[at] = Some(Err(format!("its pipes cannot be used: {error}")));
                    }
                };
                let greet = async {
                    let greeting = all.greet(&all.ids[at]).await;
                    all.greetings()[at] = Some(greeting);
                    pending::<()>().await;
                };
                tokio::select! {
                    () = pipes.output.read_all() => {}
                    _ = async { tokio::join!(pipes.input.write_all(), greet) } => {}
                }
            })
        }));
        launch
    }

    /// Takes over the pipes of a child of tokio, which do not block.
    fn connect(&self, at: usize, input: impl AsFd, output: impl AsFd) -> io::Result<Arc<Pipes>> {
        let network = Arc::clone(&self.network);
        let id = self.ids[at].clone();
        let lines = Arc::clone(&self.lines[at]);
        let output =
            Arc::new(Output::new(network, id, File::from(output.as_fd().try_clone_to_owned()?), lines));
        let input = Arc::new(Input::new(File::from(input.as_fd().try_clone_to_owned()?)));
        self.network.connect(&self.ids[at], Arc::clone(&input));
        let pipes = Arc::new(Pipes { input, output });
        self.pipes.lock()[at] = Arc::downgrade(&pipes);
        Ok(pipes)
    }

    pub(crate) fn lend(&self, at: usize) -> Option<Loan> {
        let pipes = self.pipes.lock().get(at)?.upgrade()?;
        Loan::begin(Arc::clone(&pipes.input), Arc::clone(&pipes.output))
    }

    async fn greet(&self, node: &str) -> Result<(), String> {
        self.ask(node, &body(json!({ "type": "init", "node_id": node, "node_ids": self.ids }))).await?;
        if let Some(setup) = &self.setup {
            // The node may need answers of other nodes before it can answer this request.
            tokio::join!(biased; self.ask(node, setup), async { self.network.release(node) }).0?;
        }
        self.network.set_ready(node);
        Ok(())
    }

    async fn ask(&self, node: &str, request: &Body) -> Result<(), String> {
        let name = request.get("type").and_then(Value::as_str).unwrap_or_default();
        let why = match self.network.ask(HARNESS, node, request, self.limit).await {
            Some(Response::Body(answer)) if answer.get("type") == Some(&format!("{name}_ok").into()) => {
                return Ok(());
            }
            Some(Response::Body(answer)) => format!("its answer was {}", Value::from(answer)),
            Some(Response::Refused) => "its process ended".to_owned(),
            None => format!("there was no answer in {} s", self.limit.as_secs()),
        };
        Err(format!("{node} did not answer `{name}`: {why}"))
    }
}
