//! The adapter of a node.

use crate::transport::connections::Connections;
use cluster::testbed::{Hosts, Process, Script, Server};
use cluster::{ClusterError, Node, NodeIndex, ProcessState};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::sleep;

/// Time between two looks whether an adapter has answered `init`.
const GREETING_POLL: Duration = Duration::from_millis(30);

/// The process that answers for one node. Faults do not hit it.
#[derive(Clone)]
pub(crate) struct Adapter {
    /// The node, with the adapter's log.
    pub(crate) node: Node,
    pub(crate) command: Arc<dyn Fn() -> Command + Send + Sync>,
    pub(crate) process: Arc<Mutex<Box<dyn Server>>>,
}

pub(crate) type AdapterCommand = Arc<dyn Fn(NodeIndex) -> Command + Send + Sync>;

impl Adapter {
    pub(crate) fn new(node: &Node, command: AdapterCommand, folder: &Path, is_remote: bool) -> Adapter {
        let mut node = Node { log: folder.join(format!("{}.adapter.log", node.name)), ..node.clone() };
        if is_remote {
            node.data = folder.join(format!("{}.data", node.name));
        }
        let command = Arc::new(move || command(node.index));
        Adapter { node, command, process: Arc::new(Mutex::new(Box::new(Process::default()))) }
    }
}

/// All that the start of an adapter needs. That of a spare node waits until the node has joined, since it may need its server.
#[derive(Debug)]
pub(crate) struct AdapterStart {
    /// Weak, since an adapter's command holds the scripts, which hold this.
    pub(crate) adapter: Weak<Adapter>,
    pub(crate) connections: Arc<Connections>,
    /// If the adapter runs on its node's host: its script, and the data folder there.
    pub(crate) on_host: Option<(Script, PathBuf)>,
}

impl AdapterStart {
    /// Does nothing if the adapter runs.
    pub(crate) async fn start(&self, hosts: &dyn Hosts) -> Result<(), ClusterError> {
        let Some(adapter) = self.adapter.upgrade() else { return Ok(()) };
        let Adapter { node, command, process } = &*adapter;
        let launch = || {
            Ok(match &self.on_host {
                Some((script, data)) => self.connections.launch(node.index.0, script.command(), data),
                None => self.connections.launch(node.index.0, command(), &node.data),
            })
        };
        process.lock().await.start(node, &launch, hosts).await.map(drop)
    }

    /// The same, and waits for the answer to `init`.
    pub(crate) async fn start_and_greet(&self, hosts: &dyn Hosts) -> Result<(), String> {
        self.start(hosts).await.map_err(|error| error.to_string())?;
        while let Some(adapter) = self.adapter.upgrade() {
            if let Some(greeting) = self.connections.greeting(adapter.node.index.0) {
                return greeting;
            }
            if let ProcessState::Exited { status } = adapter.process.lock().await.state().await {
                return Err(format!("its adapter has ended with {status}"));
            }
            sleep(GREETING_POLL).await;
        }
        Ok(())
    }
}
