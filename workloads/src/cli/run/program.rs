//! `assay run --program` and `--system-file`: tests programs that speak Maelstrom's protocol, or stores behind them.

use super::{
    args::{ClusterArg, RunArgs, SystemArg},
    fresh_number, kind,
    program_args::ProgramArgs,
    repeat::command,
    tell_ci, with_runtime,
};
use crate::{
    cli::{Failure, duration, log, out, settings::Settings},
    cluster::Kind,
    report::{self, Conclusion},
    runner::{ProgramRun, RunError, run_program},
};
use checker::isolation::levels::STRONGEST;
use program::{Conditions, Fault, Mix, System, WorkloadName, Workloads};
use std::{
    collections::BTreeSet,
    io::Write,
    path::{Path, PathBuf},
};

impl RunArgs {
    /// The workloads to run, with their settings: those of --workload, or else all that the files have.
    fn program_workloads(&self, system: Option<&System>) -> Result<Vec<(WorkloadName, Mix)>, Failure> {
        let Workloads(tables) = match &self.of_program.workload_file {
            Some(file) => {
                Workloads::read(file).map_err(|error| Failure::Usage(format!("--workload-file: {error}")))?
            }
            None => system.map(|system| system.workloads.clone()).unwrap_or_default(),
        };
        let names: Result<BTreeSet<WorkloadName>, String> = match self.workload.as_str() {
            "all" if tables.is_empty() => {
                let names = WorkloadName::ALL.map(WorkloadName::name).join(", ");
                Err(format!("{} needs --workload, one of {names}", self.subject_flag()))
            }
            "all" => Ok(tables.keys().copied().collect()),
            names => names
                .split(',')
                .map(|name| name.trim().parse().map_err(|error| format!("--workload: {error}")))
                .collect(),
        };
        let names = names.map_err(Failure::Usage)?.into_iter();
        Ok(names.map(|name| (name, tables.get(&name).cloned().unwrap_or_default())).collect())
    }

    /// The settings of a run of `program`, and the level to check against. The folders are set later.
    fn program_config(
        &self,
        program: &Path,
        system: Option<(System, Kind)>,
        (workload, mix): (WorkloadName, Mix),
        seed: u64,
    ) -> Result<(program::Config, Option<&'static str>), Failure> {
        let faults: Result<BTreeSet<Fault>, String> = match self.faults.as_deref() {
            None => Ok(system.iter().flat_map(|(system, _)| &system.faults).copied().collect()),
            Some("none") => Ok(BTreeSet::new()),
            Some("all") => Ok(Fault::ALL.into()),
            Some(names) => names.split(',').map(|name| name.trim().parse()).collect(),
        };
        let mut faults = faults.map_err(|error| Failure::Usage(format!("--faults: {error}")))?;
        let compose =
            self.of_program.compose_file.clone().map(|file| (file, self.of_program.nodes_from.clone()));
        let nodes = match (&system, &compose) {
            (_, Some((_, services))) => services.len(),
            (Some((system, _)), None) => self.nodes.unwrap_or(system.nodes),
            (None, None) => self.nodes(),
        };
        let is_local = matches!(system, Some((_, Kind::Local)));
        let targets = self.of_program.targets.clone();
        let is_alone = nodes + targets.len() == 1;
        if (is_alone && self.faults.is_none())
            || ((is_alone || is_local) && self.faults.as_deref() == Some("all"))
        {
            faults.remove(&Fault::Partition);
        }
        let promised = system.as_ref().and_then(|(system, _)| system.promises.get(&workload));
        let model = self.of_program.model.or(promised.map(|level| level.0));
        if let Some(model) = model.filter(|model| *model != STRONGEST && !workload.has_levels()) {
            let text = format!("the level {model} is for transactions; {workload} has one guarantee only");
            return Err(Failure::Usage(text));
        }
        let model = model.filter(|_| workload.has_levels());
        let share = |percent: u8| f64::from(percent) / 100.0;
        let config = program::Config {
            program: program.to_owned(),
            system,
            compose,
            targets,
            workload,
            nodes,
            conditions: Conditions {
                latency: self.of_program.latency,
                loss: share(self.of_program.loss),
                duplication: share(self.of_program.duplication),
            },
            faults: faults.into_iter().collect(),
            fault_time: self.fault_time,
            time_limit: self.time_limit(),
            rate_per_s: mix.rate_per_s().filter(|_| self.rate.is_none()).unwrap_or(self.rate().per_s()),
            mix,
            concurrency: self.concurrency,
            deadline: self.deadline,
            seed,
            folder: PathBuf::new(),
            history: PathBuf::new(),
        };
        Ok((config, model))
    }

    /// The flag that names what is tested.
    fn subject_flag(&self) -> &'static str {
        let ProgramArgs { program, compose_file, .. } = &self.of_program;
        match (program, compose_file) {
            (Some(_), _) => "--program",
            (None, Some(_)) => "--compose-file",
            (None, None) => "--system-file",
        }
    }

    /// Refuses flags that do not apply to programs.
    fn refuse_others(&self) -> Result<(), Failure> {
        let own_store = "it is for stores that speak etcd's API";
        let ProgramArgs { program, compose_file, .. } = &self.of_program;
        let what_runs = match program {
            Some(_) => "every node runs the program",
            None => "the file says what the nodes run",
        };
        for (given, flag, why) in [
            (
                program.is_some() && self.cluster != ClusterArg::Auto,
                "--cluster",
                "Assay carries the messages of a program itself",
            ),
            (compose_file.is_some() && self.cluster != ClusterArg::Auto, "--cluster", what_runs),
            (compose_file.is_some() && self.nodes.is_some(), "--nodes", "--nodes-from names the nodes"),
            (self.system != SystemArg::Assay, "--system", what_runs),
            (self.etcd_bin.is_some(), "--etcd-bin", what_runs),
            (self.txn_revisions.is_some(), "--txn-revisions", own_store),
            (self.txn_rewrites.is_some(), "--txn-rewrites", own_store),
            (self.impatient.is_some(), "--impatient", own_store),
            (self.settings != Settings::default(), "--settings", own_store),
            (self.auth, "--auth", own_store),
            (!self.endpoints.is_empty(), "--endpoints", "the nodes are started by the run"),
            (self.trace, "--trace", "only Assay's own server writes traces"),
            (self.plant.is_some(), "--plant", "bugs can be planted in Assay's own server only"),
            (self.scenario.is_some(), "--scenario", own_store),
            (self.profile.is_some(), "--profile", own_store),
            (self.overlap != 1, "--overlap", "there is one fault at a time"),
            (self.no_online, "--no-online", "the history is always checked after the load"),
            (self.baseline.is_some(), "--baseline", "compare two runs with `assay compare`"),
        ] {
            if given {
                return Err(Failure::Usage(format!(
                    "{flag} does not apply to {}: {why}",
                    self.subject_flag()
                )));
            }
        }
        Ok(())
    }

    /// The arguments that repeat the run.
    fn program_words(&self, config: &program::Config, model: Option<&str>) -> Vec<String> {
        let faults: Vec<&str> = config.faults.iter().map(|fault| fault.name()).collect();
        let mut words = vec!["run".to_owned()];
        let mut flag = |name: &str, value: String| words.extend([format!("--{name}"), value]);
        if let Some((file, services)) = &config.compose {
            flag("compose-file", file.display().to_string());
            flag("nodes-from", services.join(","));
            flag("adapter", config.program.display().to_string());
        } else {
            flag(self.subject_flag().trim_start_matches('-'), config.program.display().to_string());
            flag("nodes", config.nodes.to_string());
        }
        if let Some((_, kind)) = &config.system {
            flag("cluster", kind.to_string());
        }
        for (name, value) in &self.of_program.env {
            flag("env", format!("{name}={value}"));
        }
        if !config.targets.is_empty() {
            flag("targets", config.targets.join(","));
        }
        if let Some(file) = &self.of_program.workload_file {
            flag("workload-file", file.display().to_string());
        }
        if let Some(model) = model {
            flag("model", model.to_owned());
        }
        flag("workload", config.workload.to_string());
        flag("faults", if faults.is_empty() { "none".to_owned() } else { faults.join(",") });
        if let Some(time) = config.fault_time {
            flag("fault-time", duration::format(time));
        }
        if self.of_program.latency != Conditions::default().latency {
            flag("latency", self.of_program.latency.to_string());
        }
        for (name, percent) in [("loss", self.of_program.loss), ("duplication", self.of_program.duplication)]
        {
            if percent > 0 {
                flag(name, percent.to_string());
            }
        }
        flag("time-limit", duration::format(config.time_limit));
        flag("rate", config.rate_per_s.to_string());
        flag("concurrency", config.concurrency.to_string());
        flag("deadline", duration::format(config.deadline));
        flag("seed", config.seed.to_string());
        words
    }
}

/// Tests a program or a store, with one run for each workload.
pub(super) fn run(args: &RunArgs, program: &Path, own_program: &str) -> Result<u8, Failure> {
    args.refuse_others()?;
    let usage = |error: &dyn std::fmt::Display| Failure::Usage(format!("{}: {error}", args.subject_flag()));
    let mut notes = Vec::new();
    let system = match args.of_program.system()? {
        Some(system) if system.image.is_some() && args.cluster == ClusterArg::Auto => {
            Some((system, Kind::Compose))
        }
        Some(system) => Some((system, kind(args.cluster, &mut notes)?)),
        None => None,
    };
    let seed = args.seed.unwrap_or_else(|| fresh_number() % 1_000_000_000);
    // All runs are checked before any folder is created.
    let mut runs = Vec::new();
    for workload in args.program_workloads(system.as_ref().map(|(system, _)| system))? {
        let (config, model) = args.program_config(program, system.clone(), workload, seed)?;
        config.check().map_err(|error| match error {
            program::RunError::Program(..) if config.compose.is_some() => {
                Failure::Usage(format!("--adapter: {error}"))
            }
            error => usage(&error),
        })?;
        runs.push((config, model));
    }
    log();
    let are_several = runs.len() > 1;
    let verdicts = with_runtime(async |stop| {
        let mut verdicts = Vec::new();
        for (config, model) in runs {
            let name = config.workload.name();
            if stop.is_stopped() {
                verdicts.push((name, Conclusion::Unknown));
                continue;
            }
            let dir = args.out.as_ref().map(|out| if are_several { out.join(name) } else { out.clone() });
            let dir = out::make(dir.as_deref(), name)?;
            let _ = writeln!(std::io::stderr(), "seed {seed}, results in {}", dir.display());
            let command = command(own_program, &args.program_words(&config, model));
            let run =
                ProgramRun { command, config, model, out: dir.clone(), notes: notes.clone(), quiet: false };
            let results = run_program(run, stop.clone()).await.map_err(|error| match error {
                RunError::Usage(text) => usage(&text),
                RunError::Report(_) => Failure::Unknown(error.to_string()),
            })?;
            tell_ci(&report::summary(&results));
            super::print_results(args.format, &results, &dir)?;
            verdicts.push((name, results.verdict));
        }
        Ok(verdicts)
    })?;
    if are_several {
        let all: Vec<String> = verdicts.iter().map(|(name, verdict)| format!("{name} {verdict}")).collect();
        let _ = writeln!(std::io::stderr(), "\nall workloads: {}", all.join(", "));
    }
    Ok(verdicts.into_iter().map(|(_, verdict)| verdict).max().unwrap_or(Conclusion::Unknown).exit_code())
}
