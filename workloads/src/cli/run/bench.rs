//! Sets up the store and the faults of a benchmark by the rules of `assay run`.

use super::{
    args::RunArgs,
    program_args::ProgramArgs,
    setting::{Run, Setting},
    tested::{Tested, isolate},
};
use crate::{
    cli::Failure,
    runner::{RunSpec, Store},
};
use clap::{Args, Command, FromArgMatches};
use std::{path::PathBuf, sync::Arc, time::Duration};

/// Workloads of etcd's API that share one phase, and allow every fault. A benchmark sends none of their operations.
const ONE_PHASE: &str = "register,set";

/// The flags of `assay bench` that mean the same in `assay run`.
pub(in crate::cli) struct SharedFlags {
    pub of_program: ProgramArgs,
    /// The requests that a store behind the protocol gets.
    pub workload: program::WorkloadName,
    pub faults: String,
    pub fault_time: Option<Duration>,
    pub time_limit: Duration,
    pub deadline: Duration,
    pub seed: u64,
}

impl SharedFlags {
    /// Must be called before any thread starts, since the process may move into namespaces.
    pub(in crate::cli) fn set_up(
        self,
        tested: &Tested,
        notes: Vec<String>,
    ) -> Result<(Arc<dyn Store>, RunSpec), Failure> {
        let matches = RunArgs::augment_args(Command::new("run")).get_matches_from(["run"]);
        let workload = match tested {
            Tested::Etcd(..) => ONE_PHASE,
            Tested::Protocol(_) => self.workload.name(),
        };
        let args = RunArgs {
            of_program: self.of_program,
            workload: workload.to_owned(),
            faults: Some(self.faults),
            fault_time: self.fault_time,
            time_limit: Some(self.time_limit),
            deadline: Some(self.deadline),
            ..RunArgs::from_arg_matches(&matches).expect("a run needs no flags")
        };
        let setting = Setting { tested: tested.clone(), notes, baseline: None, program: String::new() };
        let Run { store, spec } = setting.run(&setting.each(&args)?[0], self.seed, PathBuf::new())?;
        if let Tested::Protocol(subject) = tested {
            isolate(subject, &spec.faults)?;
        }
        Ok((store, spec))
    }
}
