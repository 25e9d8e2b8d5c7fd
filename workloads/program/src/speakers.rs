//! The processes that speak the protocol: the nodes themselves, or the adapters of a store.

use crate::{
    calls::Response,
    message::{Body, body},
    network::{HARNESS, Network},
    output::carry_lines,
};
use cluster::testbed::Launch;
use serde_json::{Value, json};
use std::{
    future::pending,
    path::Path,
    process::Command,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{io::AsyncWriteExt, process::ChildStdin, sync::mpsc};

/// Variable with the folder in which a node may keep data. It survives a kill of the node, and is empty at the start of
/// a run.
const DATA_VARIABLE: &str = "ASSAY_DATA_DIR";
/// Maximum number of messages that are written to a node at once.
const WRITE_MAX: usize = 1024;

/// Connects processes to the network, and sends them their first requests.
#[derive(Debug)]
pub(crate) struct Speakers {
    pub(crate) network: Arc<Network>,
    pub(crate) ids: Vec<String>,
    /// Sent to each process after `init`, with its type.
    setup: Option<Body>,
    /// Time limit for the answer to each of these.
    pub(crate) limit: Duration,
    /// Number of lines that each node has printed, over all its starts.
    lines: Vec<Arc<AtomicU64>>,
    greetings: Mutex<Vec<Option<Result<(), String>>>>,
}

impl Speakers {
    pub(crate) fn new(
        network: Arc<Network>,
        ids: Vec<String>,
        setup: Option<Body>,
        limit: Duration,
    ) -> Speakers {
        let (lines, greetings) =
            (ids.iter().map(|_| Arc::default()).collect(), Mutex::new(vec![None; ids.len()]));
        Speakers { network, ids, setup, limit, lines, greetings }
    }

    fn greetings(&self) -> MutexGuard<'_, Vec<Option<Result<(), String>>>> {
        self.greetings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the latest process of a node has answered its first requests; `None` while it still may.
    pub(crate) fn greeting(&self, at: usize) -> Option<Result<(), String>> {
        self.greetings()[at].clone()
    }

    /// Makes a command the process of a node.
    pub(crate) fn launch(self: &Arc<Self>, at: usize, mut command: Command, data: &Path) -> Launch {
        self.greetings()[at] = None;
        command.env(DATA_VARIABLE, data);
        let (mut launch, all) = (Launch::from(command), Arc::clone(self));
        launch.talk = Some(Box::new(move |input, output| {
            let (lines, bytes) = all.network.connect(&all.ids[at]);
            Box::pin(async move {
                let greet = async {
                    let greeting = all.greet(&all.ids[at]).await;
                    all.greetings()[at] = Some(greeting);
                    pending::<()>().await;
                };
                let (network, id, count) =
                    (Arc::clone(&all.network), all.ids[at].clone(), Arc::clone(&all.lines[at]));
                // The network refuses requests as soon as `lines` is dropped.
                tokio::select! {
                    () = carry_lines(network, id, output, count) => {}
                    _ = async { tokio::join!(write_lines(input, lines, bytes), greet) } => {}
                }
            })
        }));
        launch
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
