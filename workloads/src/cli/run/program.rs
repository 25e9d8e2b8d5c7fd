//! The flags of `assay run` as they apply to programs, system files and compose files.

use super::args::RunArgs;
use crate::cli::Failure;
use checker::isolation::levels::{STRONGEST, implies};
use program::{Mix, Subject, WorkloadName, Workloads};
use std::collections::BTreeSet;

impl RunArgs {
    /// The workloads to run, with their settings: those of --workload, or else all that the files have.
    pub(super) fn protocol_workloads(&self, subject: &Subject) -> Result<Vec<(WorkloadName, Mix)>, Failure> {
        let Workloads(tables) = self.of_program.tables(subject.system_file().map(|(file, _)| file))?;
        let names: Result<BTreeSet<WorkloadName>, String> = match self.workload.as_str() {
            "all" if tables.is_empty() => {
                let names = WorkloadName::ALL.map(WorkloadName::name).join(", ");
                Err(format!("{} needs --workload, one of {names}", self.of_program.flag()))
            }
            "all" => Ok(tables.keys().copied().collect()),
            names => names
                .split(',')
                .map(|name| name.trim().parse().map_err(|error| format!("--workload: {error}")))
                .collect(),
        };
        let names = names.map_err(Failure::Usage)?;
        for name in &names {
            self.check_served(subject, *name)?;
        }
        let mix =
            |name| tables.get(&name).cloned().unwrap_or_default().with(name, &self.maelstrom.overrides());
        Ok(names.into_iter().map(|name| (name, mix(name))).collect())
    }

    /// The levels to check the transactions of a workload against, of which none implies another; empty for the strongest.
    pub(super) fn levels(
        &self,
        subject: &Subject,
        workload: WorkloadName,
    ) -> Result<Vec<&'static str>, Failure> {
        let mut levels: Vec<&str> = Vec::new();
        for level in self.maelstrom.consistency_models.iter().filter(|_| workload.has_levels()) {
            if !levels.iter().any(|other| implies(other, level)) {
                levels.retain(|other| !implies(level, other));
                levels.push(level);
            }
        }
        if !levels.is_empty() {
            return Ok(levels);
        }
        let promised = subject.system_file().and_then(|(file, _)| file.promises.get(&workload));
        if promised.is_some() && workload.is_eventual() && self.replay.is_none() {
            let text =
                format!("[promises]: {workload} is checked only for its eventual state; remove its line");
            return Err(Failure::Usage(text));
        }
        let level = self.of_program.level.or(promised.map(|level| level.0));
        if let Some(level) = level.filter(|level| *level != STRONGEST && !workload.has_levels()) {
            let text = format!(
                "--level or [promises]: the level {level} is for transactions; {workload} has one guarantee only, \
                 so leave out one of them"
            );
            return Err(Failure::Usage(text));
        }
        Ok(level.filter(|_| workload.has_levels()).into_iter().collect())
    }

    /// Refuses a workload that a ready store does not list. The user's own adapter may answer more than its file lists.
    fn check_served(&self, subject: &Subject, workload: WorkloadName) -> Result<(), Failure> {
        let Some((file, _)) = subject.system_file() else { return Ok(()) };
        if self.of_program.ready_store().is_none() || file.serves(workload) || self.replay.is_some() {
            return Ok(());
        }
        let names: Vec<&str> = file.workloads.0.keys().map(|name| name.name()).collect();
        Err(Failure::Usage(format!(
            "--workload: {} has no workload `{workload}`; choose from {}",
            subject.name(),
            names.join(", ")
        )))
    }
}
