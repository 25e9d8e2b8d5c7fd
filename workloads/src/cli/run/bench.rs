//! Sets up the store and the faults of a benchmark by the rules of `assay run`.

use super::{
    args::RunArgs,
    program_args::ProgramArgs,
    setting::{Run, Setting},
    store::StoreUnderTest,
};
use crate::{
    cli::Failure,
    runner::{RunSpec, Store},
};
use clap::{Args, Command, FromArgMatches};
use std::{path::PathBuf, sync::Arc, time::Duration};

/// The flags of `assay bench` that mean the same in `assay run`.
pub(in crate::cli) struct SharedFlags {
    pub of_program: ProgramArgs,
    pub workload: &'static str,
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
        tested: Arc<dyn StoreUnderTest>,
        notes: Vec<String>,
    ) -> Result<(Arc<dyn Store>, RunSpec), Failure> {
        let matches = RunArgs::augment_args(Command::new("run")).get_matches_from(["run"]);
        let args = RunArgs {
            of_program: self.of_program,
            workload: self.workload.to_owned(),
            faults: Some(self.faults),
            fault_time: self.fault_time,
            time_limit: Some(self.time_limit),
            deadline: Some(self.deadline),
            is_of_bench: true,
            ..RunArgs::from_arg_matches(&matches).expect("a run needs no flags")
        };
        let setting = Setting { tested, notes, baseline: None, program: String::new() };
        let Run { store, spec } = setting.run(&setting.tested.runs(&args)?[0], self.seed, PathBuf::new())?;
        setting.tested.enter(&args, &spec.faults, "")?;
        Ok((store, spec))
    }
}
