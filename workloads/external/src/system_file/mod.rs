//! The system file: how the servers of a store start, and which adapter answers the workloads' requests with them.

pub(crate) mod activities;
mod activity_table;
mod clocks;
pub(crate) mod code;
pub(crate) mod compose_caveat;
pub(crate) mod compose_file;
mod compose_hosts;
pub(crate) mod compose_source;
mod compose_table;
mod config_file;
mod driver;
pub(crate) mod endpoints;
mod faults;
mod machine;
pub(crate) mod named_files;
mod pods;
mod read;
pub(crate) mod requirements;
mod roles;
pub(crate) mod server_choice;
pub(crate) mod system_keys;
pub(crate) mod template;
#[cfg(test)]
mod tests;
pub(crate) mod text_log;
mod upgrade;
mod upgrade_table;
mod variables;

pub(crate) use faults::OwnScripts;
pub(crate) use roles::Role;

use crate::toml_file::SystemError;
use crate::workload::{Tables, WorkloadName};
use activity_table::ActivityTable;
use compose_table::ComposeTable;
use drivers::{DriverName, NamedRequest};
use endpoints::{EndpointScripts, Endpoints};
use requirements::Requirement;
use roles::Group;
use serde::Deserialize;
use server_choice::ServerChoice;
use std::collections::BTreeMap;
use std::num::NonZeroU8;
use std::path::{Path, PathBuf};
use std::time::Duration;
use system_keys::{
    ActivityName, FaultName, Folder, Glob, GroupName, Level, OwnFault, Pattern, Size, duration, environment,
    given_list, list, vary,
};
use upgrade_table::Upgrade;

/// A store of servers, as described in a TOML file. Its commands are scripts for `sh`; they run in the folder of the file.
/// `docs/system-file.md` explains the keys.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct SystemFile {
    /// The absolute path of the file.
    #[serde(skip)]
    pub(crate) path: PathBuf,
    /// Name and text of each file of a store that is built in. They are written into the folder of each run.
    #[serde(skip)]
    pub(crate) built_in: &'static [(&'static str, &'static str)],
    nodes: Option<usize>,
    /// 0 in a file that only connects to a running store.
    #[serde(default)]
    pub(crate) port: u16,
    pub(crate) ready: Option<String>,
    pub(crate) user: Option<String>,
    /// The container image of the nodes.
    pub image: Option<String>,
    pub(crate) prepare: Option<String>,
    /// Empty with `compose`, and in a file that only connects to a running store.
    #[serde(default)]
    pub(crate) start: String,
    pub(crate) compose: Option<ComposeTable>,
    #[serde(default)]
    pub(crate) adapter: String,
    pub(crate) driver: Option<DriverName>,
    #[serde(default)]
    requests: BTreeMap<String, NamedRequest>,
    #[serde(default)]
    pub(crate) start_in_turn: bool,
    pub(crate) setup: Option<String>,
    pub(crate) after_setup: Option<String>,
    pub(crate) leader: Option<String>,
    pub(crate) recovered: Option<String>,
    pub(crate) after_heal: Option<String>,
    pub(crate) final_check: Option<String>,
    pub(crate) state: Option<String>,
    pub(crate) join: Option<String>,
    pub(crate) leave: Option<String>,
    pub(crate) repair: Option<String>,
    pub(crate) backup: Option<String>,
    pub(crate) restore: Option<String>,
    pub(crate) restore_online: Option<String>,
    pub(crate) clock: Option<String>,
    #[serde(default, deserialize_with = "clocks::skew")]
    clock_skew: Option<Duration>,
    /// In parts per million.
    #[serde(default, deserialize_with = "clocks::drift")]
    clock_drift: Option<u32>,
    #[serde(default, deserialize_with = "list")]
    pub(crate) log_files: Vec<Glob>,
    #[serde(default, deserialize_with = "list")]
    pub(crate) data_files: Vec<Glob>,
    #[serde(default, deserialize_with = "list")]
    pub(crate) crash_patterns: Vec<Pattern>,
    #[serde(default)]
    pub(crate) crash: Crash,
    #[serde(default)]
    pub(crate) time_limits: TimeLimits,
    #[serde(default, deserialize_with = "environment")]
    pub(crate) environment: BTreeMap<String, String>,
    #[serde(default, deserialize_with = "vary")]
    pub(crate) vary: BTreeMap<String, Vec<String>>,
    /// The consistency level that the store promises, by workload.
    #[serde(default)]
    pub promises: BTreeMap<WorkloadName, Level>,
    /// `None` without the key. An empty list promises nothing.
    #[serde(default, deserialize_with = "given_list")]
    pub(crate) faults: Option<Vec<FaultName>>,
    #[serde(default, deserialize_with = "duration")]
    pub(crate) fault_time: Option<Duration>,
    pub(crate) failover: Option<bool>,
    pub(crate) overlap: Option<NonZeroU8>,
    #[serde(default)]
    workloads: Tables,
    #[serde(default)]
    pub(crate) groups: BTreeMap<GroupName, Group>,
    #[serde(default)]
    pub(crate) custom_faults: BTreeMap<OwnFault, OwnScripts>,
    #[serde(default)]
    activities: BTreeMap<ActivityName, ActivityTable>,
    pub(crate) upgrade: Option<Upgrade>,
    /// One line that describes the store.
    #[serde(default)]
    pub about: String,
    /// The guarantee under test, with its source.
    pub claim: Option<String>,
    #[serde(default, rename = "path", deserialize_with = "list")]
    pub(crate) search_path: Vec<Folder>,
    pub(crate) version: Option<String>,
    /// The need of one node.
    pub(crate) memory: Option<Size>,
    #[serde(default)]
    pub(crate) requires: Vec<Requirement>,
    pub(crate) client: Option<String>,
    pub(crate) server: Option<ServerChoice>,
    #[serde(rename = "endpoints")]
    pub(crate) endpoint_scripts: Option<EndpointScripts>,
    /// Set if the cluster is already up.
    #[serde(skip)]
    pub(crate) running: Option<Endpoints>,
    /// Number of the run's last nodes that join later.
    #[serde(skip)]
    pub(crate) spares: usize,
}

/// The verdict after a crash of a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Crash {
    #[default]
    Unknown,
    Anomaly,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct TimeLimits {
    #[serde(deserialize_with = "duration")]
    start: Option<Duration>,
    #[serde(deserialize_with = "duration")]
    ready: Option<Duration>,
    #[serde(deserialize_with = "duration")]
    pub(crate) stop: Option<Duration>,
    #[serde(deserialize_with = "duration")]
    pub(crate) final_reads: Option<Duration>,
    #[serde(deserialize_with = "duration")]
    pub(crate) recovery: Option<Duration>,
    #[serde(deserialize_with = "duration")]
    activity: Option<Duration>,
}

impl SystemFile {
    /// Makes the adapters clients of a cluster that is already up.
    ///
    /// # Errors
    /// If the adapter does not keep to keys of its own, or cannot use so many servers.
    pub fn connect_to(&mut self, endpoints: Endpoints) -> Result<(), SystemError> {
        if self.endpoint_scripts.is_none() && !self.has_driver() {
            let why = "the adapter might change your data; make it use $NAMESPACE, and add [endpoints] to the system file";
            return Err(SystemError(why.to_owned()));
        }
        if self.nodes() == 1 && endpoints.addresses.len() > 1 {
            return Err(SystemError("this store is a single server; name only its primary".to_owned()));
        }
        self.nodes = Some(endpoints.addresses.len());
        self.running = Some(endpoints);
        (self.user, self.image, self.memory, self.fault_time) = Default::default();
        (self.groups, self.vary, self.recovered, self.compose) = Default::default();
        self.faults = Some(Vec::new());
        (self.clock_skew, self.clock_drift) = (None, None);
        self.requires.retain(|requirement| !requirement.server_only);
        Ok(())
    }

    /// `[server]`, if the run starts the servers.
    pub(crate) fn own_server(&self) -> Option<&ServerChoice> {
        self.server.as_ref().filter(|_| self.running.is_none())
    }

    /// The number of nodes of a run that names none.
    pub fn nodes(&self) -> usize {
        self.nodes.or(self.compose.as_ref().map(ComposeTable::size)).unwrap_or(3)
    }

    /// The workloads of a run that names none, and their settings.
    pub fn tables(&self) -> Tables {
        Tables { folder: self.path.with_file_name(""), ..self.workloads.clone() }
    }

    /// Whether the file names a workload with the same requests, or lists none.
    pub fn serves(&self, workload: WorkloadName) -> bool {
        let listed = &self.workloads.built_in.0;
        let mut named = listed.keys().chain(self.promises.keys());
        listed.is_empty() || named.any(|other| other.shares_requests(workload))
    }

    /// The memory that one node needs, if the file says so.
    pub fn node_memory_bytes(&self) -> Option<u64> {
        self.memory.as_ref().map(|size| size.0)
    }

    /// Whether a search may choose the number of nodes.
    pub fn leaves_size_open(&self) -> bool {
        self.nodes.is_none() && self.compose.is_none() && !self.is_built_in()
    }

    /// Whether it is the file of a ready store.
    pub fn is_built_in(&self) -> bool {
        !self.built_in.is_empty()
    }

    /// Everything that can name a file on the host of a server.
    pub(crate) fn texts_for_hosts(&self) -> Vec<&str> {
        let roles = self.roles(1).flat_map(|role| [Some(role.start), role.prepare, role.ready]);
        let others = [
            &self.setup,
            &self.after_setup,
            &self.leader,
            &self.recovered,
            &self.after_heal,
            &self.final_check,
            &self.state,
            &self.join,
            &self.leave,
            &self.repair,
            &self.backup,
            &self.restore,
            &self.restore_online,
            &self.clock,
            &self.version,
        ];
        let faults = self.custom_faults.values().flat_map(|own| [&own.start, &own.prove, &own.end]);
        let activities = self.activities.values().filter_map(ActivityTable::script);
        let upgrade =
            self.upgrade.iter().flat_map(|upgrade| upgrade.environment.values().chain(&upgrade.version));
        let texts = others
            .into_iter()
            .flatten()
            .chain(faults)
            .chain(activities)
            .chain(upgrade)
            .chain(self.environment.values());
        let folders = self.search_path.iter().map(|folder| &*folder.0);
        roles.flatten().chain(texts.map(String::as_str)).chain(folders).collect()
    }

    /// Whether the file tells data from settings.
    pub(crate) fn names_files(&self) -> bool {
        !self.data_files.is_empty() || !self.log_files.is_empty()
    }

    pub fn is_crash_an_anomaly(&self) -> bool {
        self.crash == Crash::Anomaly
    }

    /// Time limit until a server is ready, and of each script that changes something.
    pub(crate) fn start_limit(&self) -> Duration {
        let of_compose = self.compose.as_ref().map(|table| table.survey.start_limit).unwrap_or_default();
        self.time_limits.start.unwrap_or(of_compose.max(Duration::from_secs(60)))
    }

    /// Time limit of each script that only asks.
    pub(crate) fn ready_limit(&self) -> Duration {
        self.time_limits.ready.unwrap_or(Duration::from_secs(5))
    }

    /// Time limit of an activity, and of `state`.
    pub(crate) fn activity_limit(&self) -> Duration {
        self.time_limits.activity.unwrap_or(Duration::from_secs(10))
    }

    /// The folder in which its commands run.
    pub(crate) fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new("."))
    }
}
