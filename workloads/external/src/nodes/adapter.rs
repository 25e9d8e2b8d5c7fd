//! The adapter of a node.

use cluster::testbed::{Process, Server};
use cluster::{Node, NodeIndex};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use tokio::sync::Mutex;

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
