//! A program that every node runs, and how the run treats it.

use crate::protocol::message::is_client;
use crate::protocol::services::is_service;
use crate::{Conditions, RunError};
use std::path::{Path, PathBuf};

/// The settings of a program's nodes.
#[derive(Clone, Debug, Default)]
pub struct Program {
    pub path: PathBuf,
    pub arguments: Vec<String>,
    /// Additional environment variables of every node.
    pub environment: Vec<(String, String)>,
    /// The names of the nodes.
    pub nodes: Vec<String>,
    pub conditions: Conditions,
    /// Whether the run is as strict as Maelstrom: messages have an `id`, services have the latency of nodes, answers must
    /// match its schemas, and sets and counters are read once, 10 s after the faults.
    pub is_maelstrom: bool,
    /// Whether messages are printed on standard error when they are sent, and when they arrive.
    pub logs_sent: bool,
    pub logs_received: bool,
    /// Whether the logs of the nodes are printed there too.
    pub logs_stderr: bool,
}

impl Program {
    pub fn new(path: &Path, nodes: Vec<String>) -> Program {
        Program { path: path.to_owned(), nodes, ..Program::default() }
    }

    /// Refuses names that cannot be addresses of messages, or names of files.
    pub(crate) fn check_names(&self) -> Result<(), RunError> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        for (at, name) in self.nodes.iter().enumerate() {
            let why = match name {
                _ if !name.starts_with(char::is_alphanumeric) || !name.chars().all(is_plain) => {
                    "use letters, digits, `-`, `_` and `.`"
                }
                _ if is_client(name) || is_service(name) => "a client or a service has that name",
                _ if self.nodes[..at].contains(name) => "another node has that name",
                _ => continue,
            };
            return Err(RunError::Setting(format!("a node cannot be called {name:?}: {why}")));
        }
        Ok(())
    }
}
