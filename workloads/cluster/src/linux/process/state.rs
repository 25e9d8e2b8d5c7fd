//! The states of a server, and how it ended.

use serde::{Deserialize, Serialize};

/// State of a node's process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProcessState {
    /// The process runs.
    Running {
        /// Process id.
        pid: u32,
    },
    /// The process is stopped by [`Cluster::pause`](crate::Cluster::pause).
    Paused {
        /// Process id.
        pid: u32,
    },
    /// The process was ended by [`Cluster::kill`](crate::Cluster::kill).
    Killed,
    /// The process ended by itself, without a request of the harness.
    Exited {
        /// Exit status or signal.
        status: String,
    },
}

/// A process that the harness ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ended {
    /// Process id.
    pub pid: u32,
    /// Exit status or signal, as the kernel reports it to the parent process.
    pub status: String,
}

/// A process that ended by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crash {
    /// Name of the node.
    pub node: String,
    /// Exit status or signal.
    pub status: String,
    /// Last lines of the process's log when the crash was noticed.
    pub log_tail: String,
    /// The line of its log that matches one of the store's own patterns for crashes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
}

impl Crash {
    /// The line of its log that shows why it ended.
    pub fn reason(&self) -> String {
        let words = super::stack::last_words(&self.log_tail);
        // The message of a panic may go on in the next line.
        self.cause.clone().filter(|cause| !words.contains(cause)).unwrap_or(words)
    }

    /// The end of its log, after the cause if a stack trace has pushed that out.
    pub fn excerpt(&self) -> String {
        match self.cause.as_ref().filter(|cause| !self.log_tail.contains(*cause)) {
            Some(cause) => format!("{cause}\n{}", self.log_tail),
            None => self.log_tail.clone(),
        }
    }
}
