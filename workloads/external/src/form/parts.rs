//! The properties of each form of a store, and the parts that it creates for a run.

use super::channel::{ADAPTER, Channel};
use crate::nodes::adapter::{Adapter, AdapterCommand};
use crate::nodes::scripts::Scripts;
use crate::transport::connections::Connections;
use crate::transport::sdk_files::SdkFiles;
use crate::{Chosen, Placement, Program, RunError, SystemFile};
use async_trait::async_trait;
use cluster::Lack;
use cluster::faults::Fault;
use cluster::testbed::{Database, Layout, Need};
use remote::compose::{Containers, Files};
use remote::kubernetes::StatefulSet;
use std::fmt::Debug;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

#[async_trait]
pub(crate) trait Form: Debug + Send + Sync {
    /// Where the nodes run, for the results.
    fn hosts_name(&self) -> String;
    /// The word for a node's process in messages to the user.
    fn process_name(&self, node: &str) -> String;
    /// Why the store cannot meet a need on this machine.
    fn lack(&self, need: Need) -> Option<Lack>;
    /// Time limit for the answer to `init`.
    fn start_limit(&self) -> Duration;
    fn inputs(&self) -> Inputs;

    fn channel(&self) -> &'static Channel {
        &ADAPTER
    }

    /// The length of each fault, if the store needs another than the usual one.
    fn fault_time(&self) -> Option<Duration> {
        None
    }

    /// The program whose messages the router carries, if the nodes speak the protocol themselves.
    fn routed(&self) -> Option<&Program> {
        None
    }

    fn system_file(&self) -> Option<(&SystemFile, &Placement)> {
        None
    }

    /// The user's own compose files, if the nodes are their containers.
    fn compose_files(&self) -> Option<Files> {
        self.system_file()?.0.compose_files()
    }

    fn has_movable_containers(&self) -> bool {
        let table = self.system_file().and_then(|(file, _)| file.compose.as_ref());
        table.is_some_and(|table| !table.survey.has_fixed_addresses)
    }

    fn stateful_set(&self) -> Option<&StatefulSet> {
        None
    }

    /// The form for one run with this folder, if it differs between runs.
    fn for_run(&self, _folder: &Path) -> Result<Option<Arc<dyn Form>>, RunError> {
        Ok(None)
    }

    /// Creates the hosts. The tasks in `background` end with the store.
    async fn create(&self, ground: &Ground<'_>, background: &mut JoinSet<()>) -> Result<Parts, RunError>;
}

/// The origin of a store, as far as it is known before the start. See [`Identity`](crate::Identity).
#[derive(Default)]
pub(crate) struct Inputs {
    pub(crate) files: Vec<PathBuf>,
    pub(crate) settings: Vec<(String, String)>,
    pub(crate) images: Vec<(String, String)>,
}

impl Inputs {
    /// The files, and the variables that compose gets for them.
    pub(super) fn of_compose(files: &Files) -> Inputs {
        let settings = files.variables.clone().into_iter().chain(files.inherited()).collect();
        Inputs { files: files.list().unwrap_or_default(), settings, images: Vec::new() }
    }
}

/// How a run uses [crash images](cluster::images).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashImages<'a> {
    Unused,
    Taken,
    /// The run begins from the image in this folder.
    Restored(&'a Path),
}

/// The parts of a run that exist before its hosts do.
pub(crate) struct Ground<'a> {
    /// The names of all nodes. The first `members` serve clients.
    pub(crate) ids: &'a [String],
    pub(crate) members: usize,
    /// Number of the last members that start only when a fault adds them.
    pub(crate) spares: usize,
    pub(crate) faults: &'a [Fault],
    pub(crate) workloads: &'a [Chosen],
    pub(crate) images: CrashImages<'a>,
    pub(crate) folder: &'a Path,
    pub(crate) connections: &'a Arc<Connections>,
    pub(crate) sdk_files: &'a Arc<SdkFiles>,
}

pub(crate) struct Parts {
    pub(crate) layout: Layout,
    pub(crate) database: Arc<dyn Database>,
    pub(crate) adapters: Vec<Adapter>,
    pub(crate) scripts: Option<Arc<Scripts>>,
    pub(crate) containers: Option<Arc<Containers>>,
}

impl Parts {
    pub(super) fn new(layout: Layout, database: Arc<dyn Database>, adapters: Vec<Adapter>) -> Parts {
        Parts { layout, database, adapters, scripts: None, containers: None }
    }
}

impl Ground<'_> {
    pub(super) fn needs(&self, need: Need) -> bool {
        self.faults.iter().any(|fault| fault.needs().contains(&need))
    }

    pub(super) fn needs_disks(&self) -> bool {
        self.faults.iter().any(|fault| fault.needs_disks())
    }

    /// Assay can reach the files of a container only if they are on a disk that it has created.
    pub(super) fn needs_volumes(&self) -> bool {
        self.needs_disks() || self.needs(Need::DataFiles) || self.images != CrashImages::Unused
    }

    /// The address that the first node must have, since the data of an image may contain it.
    pub(super) fn first_address(&self) -> Option<IpAddr> {
        let CrashImages::Restored(image) = self.images else { return None };
        cluster::images::first_address(image)
    }

    /// Gives the nodes their names, and also their logs unless these have begun.
    pub(super) fn name_nodes(&self, mut layout: Layout, has_begun_logs: bool) -> Layout {
        layout.members = self.members;
        layout.reserve_spares(self.spares);
        layout.clocks = self.needs(Need::TimeOfDay);
        for (node, id) in layout.nodes.iter_mut().zip(self.ids) {
            if !has_begun_logs {
                node.log.set_file_name(format!("{id}.log"));
            }
            node.name.clone_from(id);
        }
        layout
    }

    /// `is_remote` tells whether the data folders of the nodes are on other machines.
    pub(super) fn adapters(&self, layout: &Layout, is_remote: bool, command: AdapterCommand) -> Vec<Adapter> {
        let adapter = |node| Adapter::new(node, Arc::clone(&command), self.folder, is_remote);
        layout.nodes[..self.members].iter().map(adapter).collect()
    }
}

/// The needs that only other kinds of stores meet.
pub(super) fn foreign_lack(need: Need) -> Option<Lack> {
    match need {
        Need::Pods => Lack::always("only the pods of a --statefulset can be deleted"),
        Need::Admin => Lack::always("only etcd's API has the requests for that; leave these faults out"),
        Need::Messages => {
            Lack::always("only a --program has single messages; servers get the faults `packet`")
        }
        _ => None,
    }
}

pub(super) fn setting(error: impl ToString) -> RunError {
    RunError::Setting(error.to_string())
}
