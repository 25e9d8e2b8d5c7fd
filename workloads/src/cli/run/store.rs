//! The decisions of a command that depend on the kind of its store.

use super::RunArgs;
use crate::cluster::faults::{Fault, FaultSet, UnknownFault};
use crate::cluster::{Delays, Lack};
use crate::report::{Results, Tolerance};
use crate::{cli::Failure, runner::Store, scenario::WorkloadName, search::Space};
use program::SystemFile;
use std::{any::Any, collections::BTreeSet, sync::Arc, time::Duration};

/// The store of all runs of one command, checked but not started.
pub(in crate::cli) trait StoreUnderTest: Any + Send + Sync {
    /// Number of nodes that serve clients.
    fn members(&self) -> usize;
    fn properties(&self) -> Properties<'_>;
    /// The flags that select the store again, each with its value.
    fn words(&self, args: &RunArgs) -> Vec<(&'static str, String)>;
    fn scope(&self, args: &RunArgs) -> Result<Scope, Failure>;
    /// The delays that `--latency` gives to the links between servers.
    fn delays(&self, args: &RunArgs) -> Result<Delays, Failure>;

    fn parse_faults(&self, names: &str) -> Result<FaultSet, UnknownFault>;
    /// Why there are too few nodes for a fault.
    fn too_small(&self, fault: Fault) -> Option<Lack>;
    /// Whether to refuse a run whose nodes suffice only for the faults `fitting`. The `single` ones were named one by one.
    fn needs_more_nodes(&self, args: &RunArgs, fitting: &[Fault], single: &FaultSet) -> bool;
    /// Splits faults into those that the store can have on this machine, and the others.
    fn possible(&self, faults: FaultSet) -> (FaultSet, Vec<(Fault, Lack)>);

    /// Refuses faults that contradict other flags.
    fn check_faults(&self, _args: &RunArgs, _asked: &FaultSet) -> Result<(), Failure> {
        Ok(())
    }

    /// Prepares this process for the runs, before any thread starts. Returns an exit status if the command is done instead.
    fn enter(&self, args: &RunArgs, faults: &FaultSet, program: &str) -> Result<Option<u8>, Failure>;
    /// The arguments of each run of a command.
    fn runs(&self, args: &RunArgs) -> Result<Vec<RunArgs>, Failure>;
    /// The name of a run's folder below `store`.
    fn folder_name(&self, args: &RunArgs) -> Result<String, Failure>;
    /// Configures the store for one run.
    fn prepare(&self, draft: &mut Draft, seed: u64) -> Result<Arc<dyn Store>, Failure>;
    /// Adds the workloads, sizes and settings of a search. Returns the faults for a search that names none.
    fn add_choices(&self, args: &RunArgs, space: &mut Space) -> Result<&'static str, Failure>;
}

#[derive(Default)]
pub(in crate::cli) struct Properties<'a> {
    pub file: Option<&'a SystemFile>,
    /// Whether the nodes speak Maelstrom's protocol themselves.
    pub is_program: bool,
    pub default_faults: String,
    /// Whether the default faults are the store's promise, and count as named by the user.
    pub promises_faults: bool,
    /// Set if the store needs another length of faults than the usual one.
    pub fault_time: Option<Duration>,
    /// Flags that change the fault plan of this store only.
    pub plan_flags: &'static [&'static str],
    /// Whether a drawn load may exceed the default one. A program may be slow, and a running store has other users.
    pub takes_heavy_load: bool,
    /// Whether each run has its own network.
    pub runs_side_by_side: bool,
}

/// The nodes and workloads of a command. One of the two sets of workloads is empty.
#[derive(Default)]
pub(in crate::cli) struct Scope {
    /// With those that serve no clients.
    pub nodes: usize,
    pub of_etcd: BTreeSet<WorkloadName>,
    pub of_protocol: Vec<program::Chosen>,
    /// On the keys of a system file that have no effect, and the workloads that it lacks.
    pub notes: Vec<String>,
}

/// The settings of a run that its store may adjust.
pub(in crate::cli) struct Draft {
    pub args: RunArgs,
    pub notes: Vec<String>,
    pub left_out: Vec<String>,
    pub model: Option<program::Model>,
    pub baseline: Option<(Vec<Results>, Tolerance)>,
}
