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
    /// The process is stopped by a pause.
    Paused {
        /// Process id.
        pid: u32,
    },
    /// The process was ended by a kill.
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
