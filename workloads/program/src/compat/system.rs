//! The keys of the first version of the system file.

use super::Fault;
use crate::system_file::system_keys::environment;
use crate::system_file::{set, three};
use crate::toml_file::{self, SystemError};
use crate::workload::{WorkloadName, Workloads};
use crate::{Level, SystemFile};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// A store of servers, as described in a TOML file. Its commands are scripts for `sh`; they run in the folder of the
/// file, with the variables that the [`TEMPLATE`](crate::TEMPLATE) lists.
#[deprecated = "use `SystemFile`, which knows all keys"]
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct System {
    /// The absolute path of the file.
    #[serde(skip)]
    pub file: PathBuf,
    /// Default number of nodes.
    #[serde(default = "three")]
    pub nodes: usize,
    /// The TCP port that clients use. A node is ready when it accepts connections there.
    pub port: u16,
    /// A command that succeeds when a node is ready, if an open port does not suffice.
    pub ready: Option<String>,
    /// The user that runs `prepare`, `start` and `ready`, for servers that refuse root.
    pub user: Option<String>,
    /// The container image in which `prepare`, `start` and `ready` run on a cluster of containers.
    pub image: Option<String>,
    /// Runs once on each node, before its first start.
    pub prepare: Option<String>,
    /// Runs the server in the foreground.
    pub start: String,
    /// Runs the adapter, a program that speaks the protocol of `--program`.
    pub adapter: String,
    /// Further variables for all commands.
    #[serde(default, deserialize_with = "environment")]
    pub environment: BTreeMap<String, String>,
    /// The consistency level that the store promises, by workload.
    #[serde(default)]
    pub promises: BTreeMap<WorkloadName, Level>,
    /// The faults that the store must survive: those of a run that names none.
    #[serde(default)]
    pub faults: Vec<Fault>,
    /// The workloads of a run that names none, and their settings.
    #[serde(default)]
    pub workloads: Workloads,
}

impl System {
    /// Reads a system file.
    ///
    /// # Errors
    /// If the file cannot be read, or has a mistake. The text names the line, and the nearest known word after a typo.
    pub fn read(path: &Path) -> Result<System, SystemError> {
        let mut system: System = toml_file::read(path, "`assay init FILE` writes a system file")?;
        system.file =
            fs::canonicalize(path).map_err(|why| SystemError(format!("{}: {why}", path.display())))?;
        Ok(system)
    }

    /// Replaces a variable of the file's `environment`.
    ///
    /// # Errors
    /// If the file has no such variable.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), SystemError> {
        set(&mut self.environment, &self.file, name, value)
    }
}

impl From<System> for SystemFile {
    fn from(old: System) -> SystemFile {
        let System {
            file: path, nodes, port, ready, user, image, prepare, start, adapter, environment, ..
        } = old;
        SystemFile {
            path,
            nodes,
            port,
            ready,
            user,
            image,
            prepare,
            start,
            adapter,
            environment,
            ..SystemFile::default()
        }
    }
}
