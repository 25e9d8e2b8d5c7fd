//! The flags of `assay run` as they apply to programs, system files and compose files.

use super::{
    Profile,
    args::{RunArgs, SystemArg},
    program_args::ProgramArgs,
};
use crate::cli::{ClusterArg, Failure, settings::Settings};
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
        let names = names.map_err(Failure::Usage)?.into_iter();
        let mix =
            |name| tables.get(&name).cloned().unwrap_or_default().with(name, &self.maelstrom.overrides());
        Ok(names.map(|name| (name, mix(name))).collect())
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
        let level = self.of_program.model.or(promised.map(|level| level.0));
        if let Some(level) = level.filter(|level| *level != STRONGEST && !workload.has_levels()) {
            let text = format!("the level {level} is for transactions; {workload} has one guarantee only");
            return Err(Failure::Usage(text));
        }
        Ok(level.filter(|_| workload.has_levels()).into_iter().collect())
    }

    /// Refuses flags that do not apply to programs.
    pub(super) fn refuse_flags_of_etcd(&self) -> Result<(), Failure> {
        let own_store = "it is for stores that speak etcd's API";
        let ProgramArgs { program, compose_file, .. } = &self.of_program;
        let what_runs = match program {
            Some(_) => "every node runs the program",
            None if self.pods.statefulset.is_some() => "the pods say what the nodes run",
            None => "the file says what the nodes run",
        };
        for (given, flag, why) in [
            (
                program.is_some() && self.cluster != ClusterArg::Auto,
                "--cluster",
                "Assay carries the messages of a program itself",
            ),
            (!compose_file.is_empty() && self.cluster != ClusterArg::Auto, "--cluster", what_runs),
            (
                !self.of_program.has_system_file() && !self.remote.hosts.is_empty(),
                "--hosts",
                "describe the store in a system file",
            ),
            (
                self.pods.statefulset.is_some() && self.cluster != ClusterArg::Auto,
                "--cluster",
                "the pods exist",
            ),
            (!compose_file.is_empty() && self.nodes.is_some(), "--nodes", "--nodes-from names the nodes"),
            (self.system != SystemArg::Assay, "--system", what_runs),
            (self.etcd_bin.is_some(), "--etcd-bin", what_runs),
            (self.txn_revisions.is_some(), "--txn-revisions", own_store),
            (self.txn_rewrites.is_some(), "--txn-rewrites", own_store),
            (self.upgrade_from.is_some(), "--upgrade-from", "a system file has [upgrade] for that"),
            (self.settings != Settings::default(), "--settings", own_store),
            (self.value_padding.is_some(), "--value-padding", own_store),
            (self.auth, "--auth", own_store),
            (!self.endpoints.is_empty(), "--endpoints", "the nodes are started by the run"),
            (self.trace, "--trace", "only Assay's own server writes traces"),
            (self.plant.is_some(), "--plant", "bugs can be planted in Assay's own server only"),
            (self.scenario.is_some(), "--scenario", own_store),
            (self.profile == Some(Profile::Regression), "--profile regression", own_store),
        ] {
            if given {
                return Err(Failure::Usage(format!(
                    "{flag} does not apply to {}: {why}",
                    self.of_program.flag()
                )));
            }
        }
        Ok(())
    }
}
