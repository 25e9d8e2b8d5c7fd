//! A node's server, either as a child process of the harness or in a container.

use super::{
    ClusterError, Crash, Ended, MemoryLimit, Node, ProcessState, compose::Server, memory, network::Network,
    process::Process,
};
use serde_json::{Value, json};
use std::{io, process::Command};

/// A node's server.
#[derive(Debug)]
pub(super) enum NodeProcess {
    /// A child process of the harness.
    Child(Process),
    /// A container.
    Container(Server),
}

impl NodeProcess {
    /// Starts the server, unless it already runs.
    pub(super) async fn start(
        &mut self,
        node: &Node,
        command: impl FnOnce() -> Result<Command, ClusterError>,
        network: &Network,
    ) -> Result<u32, ClusterError> {
        match self {
            NodeProcess::Child(process) => {
                process.start(node, command, |command| network.spawn(node.index, command)).await
            }
            NodeProcess::Container(server) => server.start(node, &command()?).await,
        }
    }

    /// Limits the server to its current memory.
    pub(super) async fn limit_memory(&mut self) -> Result<MemoryLimit, ClusterError> {
        match self {
            NodeProcess::Child(process) => match process.state() {
                ProcessState::Running { pid } | ProcessState::Paused { pid } => memory::limit(pid),
                ProcessState::Killed | ProcessState::Exited { .. } => {
                    Err(ClusterError::io("limiting the memory of a process")(io::Error::other(
                        "it does not run",
                    )))
                }
            },
            NodeProcess::Container(server) => server.limit_memory().await,
        }
    }

    /// Removes the server's memory limit.
    pub(super) async fn unlimit_memory(&mut self) -> Result<(), ClusterError> {
        match self {
            NodeProcess::Child(process) => match process.state() {
                ProcessState::Running { pid } | ProcessState::Paused { pid } => memory::unlimit(pid),
                ProcessState::Killed | ProcessState::Exited { .. } => Ok(()),
            },
            NodeProcess::Container(server) => server.unlimit_memory().await,
        }
    }

    /// All unexpected ends of the server.
    pub(super) async fn crashes(&mut self, node: &Node) -> Vec<Crash> {
        match self {
            NodeProcess::Child(process) => process.crashes(node),
            NodeProcess::Container(server) => server.crashes(node).await,
        }
    }

    /// State of the server.
    pub(super) async fn state(&mut self) -> ProcessState {
        match self {
            NodeProcess::Child(process) => process.state(),
            NodeProcess::Container(server) => server.state().await,
        }
    }

    /// Evidence that the server is in this state.
    pub(super) fn evidence(&self, state: &ProcessState) -> Value {
        let pid = match state {
            ProcessState::Running { pid } | ProcessState::Paused { pid } => *pid,
            ProcessState::Killed | ProcessState::Exited { .. } => return json!({}),
        };
        match self {
            NodeProcess::Child(_) => {
                json!({"pid": pid, "state": super::process::proc_state(pid).map(String::from)})
            }
            NodeProcess::Container(server) => server.evidence(pid, state),
        }
    }

    /// Ends the server with SIGKILL, and waits until it has ended.
    pub(super) async fn kill(&mut self, node: &Node) -> Result<Option<Ended>, ClusterError> {
        match self {
            NodeProcess::Child(process) => process.kill(node).await,
            NodeProcess::Container(server) => server.kill(node).await,
        }
    }

    /// Ends the server with SIGTERM, and waits until it has ended.
    pub(super) async fn terminate(&mut self, node: &Node) -> Result<Option<Ended>, ClusterError> {
        match self {
            NodeProcess::Child(process) => process.terminate(node).await,
            NodeProcess::Container(server) => server.terminate(node).await,
        }
    }

    /// Until the next start, an end of the server is no crash.
    pub(super) fn expect_end(&mut self) {
        match self {
            NodeProcess::Child(process) => process.expect_end(),
            NodeProcess::Container(server) => server.expect_end(),
        }
    }

    /// How the server ended, if its end was expected.
    pub(super) async fn expected_end(&mut self) -> Option<Ended> {
        match self {
            NodeProcess::Child(process) => process.expected_end(),
            NodeProcess::Container(server) => server.expected_end().await,
        }
    }

    /// Pauses the server.
    pub(super) async fn pause(&mut self) -> Result<ProcessState, ClusterError> {
        match self {
            NodeProcess::Child(process) => process.pause().await,
            NodeProcess::Container(server) => server.pause().await,
        }
    }

    /// Resumes a paused server.
    pub(super) async fn resume(&mut self) -> Result<ProcessState, ClusterError> {
        match self {
            NodeProcess::Child(process) => process.resume().await,
            NodeProcess::Container(server) => server.resume().await,
        }
    }

    /// Ends the server permanently.
    pub(super) async fn end(&mut self, node: &Node) -> Result<(), ClusterError> {
        match self {
            NodeProcess::Child(process) => process.kill(node).await.map(drop),
            NodeProcess::Container(server) => server.remove().await,
        }
    }
}
