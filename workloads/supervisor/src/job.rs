//! The input and the result of a supervised command.

use crate::Host;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Clone, Debug)]
pub struct Job {
    pub seed: u64,
    /// The time of day at the start, since 1970.
    pub epoch: Duration,
    /// The host of the command. All other hosts must be in the same class A network.
    pub host: Host,
    /// The file that gets an [`Event`](crate::Event) for each system call that takes time.
    pub trace: PathBuf,
    /// The time since the start at which the servers are left stopped and untraced, for a debugger.
    pub stop_at: Option<Duration>,
    pub disk_model: DiskModel,
}

/// What a sync makes durable, and what a power loss may keep of the rest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DiskModel {
    #[default]
    Ext4,
    /// The weakest that POSIX allows.
    Posix,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Outcome {
    /// The command's exit status, or 128 plus its fatal signal; `None` after [`Job::stop_at`].
    pub status: Option<i32>,
    pub simulated: Duration,
    /// The number of events in the trace, and their hash.
    pub calls: u64,
    pub hash: u64,
    /// A feature of the kernel that a process was refused right before it failed.
    pub fatal_refusal: Option<String>,
    /// The features that any process but the command itself was refused, except those that ordinary users lack on Linux too.
    #[serde(default)]
    pub refusals: BTreeSet<String>,
    #[serde(default)]
    pub power_losses: u64,
    pub stopped: Vec<Stopped>,
}

/// A process of a server that waits for a debugger.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Stopped {
    pub host: Host,
    /// In the supervisor's pid namespace.
    pub pid: i32,
    pub name: String,
}
