//! The flags of `assay run` for programs, system files and compose files.

mod latency;

use crate::catalogue::Entry;
use crate::cli::stores::{self, StoreArg};
use crate::cli::user_model::{self, model, refused};
use crate::cli::{Failure, level};
use latency::Latencies;
use program::{Chosen, Conditions, Mix, Model, Program, Source, Subject, SystemFile, Tables};
use std::path::{Path, PathBuf};

/// Arguments for programs and system files only.
#[derive(Clone, Debug, PartialEq, clap::Args)]
#[command(group(clap::ArgGroup::new("subject").args(["program", "store", "system_file", "compose_file"])))]
#[command(group(clap::ArgGroup::new("adapted").args(["compose_file"])))]
pub(in crate::cli) struct ProgramArgs {
    /// A program that speaks Maelstrom's protocol. Every node runs it, and exchanges lines of JSON on standard input and
    /// output. --workload names some of the protocol's workloads.
    #[arg(long, alias = "bin", value_name = "FILE")]
    pub(in crate::cli) program: Option<PathBuf>,
    /// The store: assay (the default), etcd, or a ready store of `assay list`, such as nats or postgresql. A ready store
    /// is a built-in --system-file with safe settings.
    #[arg(long, value_name = "NAME", ignore_case = true, hide_possible_values = true, value_parser = stores::any())]
    pub(in crate::cli) store: Option<StoreArg>,
    /// Your own store, in a file such as `assay init` writes. The file says how the nodes start, and which adapter passes
    /// requests on to them. --workload is that of --program [default: as in the file].
    #[arg(long, value_name = "FILE", conflicts_with = "program")]
    pub(in crate::cli) system_file: Option<PathBuf>,
    /// A store in a compose file. The file stays as it is, and is started as a project of its own, and removed at the end.
    /// Repeat the flag for several files. A folder stands for the files that compose uses in it. --workload is that of
    /// --program.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["program", "store", "system_file"], requires_all = ["nodes_from", "adapter"])]
    pub(in crate::cli) compose_file: Vec<PathBuf>,
    /// Services of the --compose-file that faults hit, separated by commas. Each of their containers is a node.
    #[arg(long, value_name = "SERVICES", value_delimiter = ',', requires = "compose_file")]
    pub(in crate::cli) nodes_from: Vec<String>,
    /// Further services of the --compose-file that faults hit and that need no adapter, such as an application.
    #[arg(long, value_name = "SERVICES", value_delimiter = ',', requires = "compose_file")]
    pub(in crate::cli) targets: Vec<String>,
    /// Data folder in the containers of --nodes-from, for disk and file faults [default: the only writable volume].
    #[arg(long, value_name = "PATH", requires = "compose_file", conflicts_with_all = ["program", "store", "system_file"], value_parser = inner_folder)]
    pub(in crate::cli) data_folder: Option<String>,
    /// TOML file with a table for each workload that sets its mix of requests, keys, values and rate.
    #[arg(long, value_name = "FILE")]
    pub(super) workload_file: Option<PathBuf>,
    /// Program that passes requests on to the services of the --compose-file. One runs for each of --nodes-from, or for
    /// each pod of a StatefulSet.
    #[arg(long, value_name = "FILE", requires = "adapted")]
    pub(in crate::cli) adapter: Option<PathBuf>,
    /// Set an environment variable of the --program, or replace one in the [environment] of the --store or --system-file.
    /// Every ready store takes PROGRAMS=FOLDER, VERSION=SERIES and CONFIG=FILE.
    #[arg(long, value_name = "NAME=VALUE", requires = "subject", conflicts_with = "compose_file", value_parser = variable)]
    pub(in crate::cli) env: Vec<(String, String)>,
    /// Consistency level of a --program or a --system-file, such as serializable or read-after-write; `assay check --explain`
    /// describes the levels. `linearizable` also forbids stale reads of sets, counters and `bank`
    /// [default: what the system file promises, or strict-serializable for transactions].
    #[arg(long, value_name = "LEVEL",  value_parser = level)]
    pub(in crate::cli) level: Option<&'static str>,
    /// Your own guarantee: a program or command that judges the history, such as `assay init --model` writes. If it has a
    /// workload, that is the default. It replaces the checks of any other workload, unless you add --keep-checks.
    #[arg(long, value_name = "PROGRAM", value_parser = model)]
    pub(in crate::cli) model: Option<Model>,
    /// Run the workload's own checks beside the model.
    #[arg(long)]
    pub(in crate::cli) keep_checks: bool,
    /// Another program that generates the requests for the --model.
    #[arg(long, value_name = "PROGRAM", value_parser = model, requires = "model")]
    pub(in crate::cli) generator: Option<Model>,
    /// One-way delay between nodes: 10ms, or a distribution with its mean, as uniform:10ms or, for a --program,
    /// exponential:10ms. Servers need --cluster netns, and also take delays between groups: 2ms,n1+n2/n3=40ms.
    #[arg(long, value_name = "LATENCY", default_value = "0ms", conflicts_with = "compose_file")]
    pub(in crate::cli) latency: Latencies,
    /// Percentage of the messages between nodes of a --program that are lost.
    #[arg(long, value_name = "PERCENT", default_value_t = 0, requires = "program", conflicts_with_all = ["store", "system_file", "compose_file"], value_parser = clap::value_parser!(u8).range(0..=100))]
    pub(super) loss: u8,
    /// Percentage of the messages between nodes of a --program that arrive twice.
    #[arg(long, value_name = "PERCENT", default_value_t = 0, requires = "program", conflicts_with_all = ["store", "system_file", "compose_file"], value_parser = clap::value_parser!(u8).range(0..=100))]
    pub(super) duplication: u8,
}

/// Parses `NAME=VALUE`.
pub(in crate::cli) fn variable(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        Some(_) | None => Err("write NAME=VALUE".to_owned()),
    }
}

/// Parses the path of a folder in a container.
fn inner_folder(text: &str) -> Result<String, String> {
    match text.trim_end_matches('/') {
        path if path.starts_with('/') => Ok(path.to_owned()),
        _ => Err("write the absolute path of a folder in the container, such as /var/lib/db".to_owned()),
    }
}

impl ProgramArgs {
    pub(in crate::cli) fn ready_store(&self) -> Option<&'static Entry> {
        if let Some(StoreArg::Ready(store)) = self.store { Some(store) } else { None }
    }

    /// The value of `--store`, unless it is a ready store.
    pub(in crate::cli) fn store_with_etcd_api(&self) -> Option<&str> {
        if let Some(StoreArg::EtcdApi(name)) = &self.store { Some(name) } else { None }
    }

    /// The program, the ready store, the system file or the adapter, if one is given.
    pub(in crate::cli) fn subject(&self) -> Option<&Path> {
        let store = self.ready_store().map(|store| Path::new(store.name));
        self.program.as_deref().or(store).or(self.system_file.as_deref()).or(self.adapter.as_deref())
    }

    pub(in crate::cli) fn has_system_file(&self) -> bool {
        self.ready_store().is_some() || self.system_file.is_some()
    }

    pub(in crate::cli) fn read_system_file(&self) -> Result<Option<(SystemFile, &Path)>, Failure> {
        stores::system_file(self.ready_store(), self.system_file.as_deref())
    }

    /// The program at `path`, with the network and the environment of these flags.
    pub(super) fn program_on(&self, path: &Path, nodes: Vec<String>) -> Program {
        let mut program = Program::new(path, nodes);
        (program.conditions, program.environment) = (self.conditions(), self.env.clone());
        program
    }

    fn conditions(&self) -> Conditions {
        let share = |percent: u8| f64::from(percent) / 100.0;
        Conditions {
            latency: self.latency.base,
            loss: share(self.loss),
            duplication: share(self.duplication),
        }
    }

    /// The flag that names what is tested.
    pub(in crate::cli) fn flag(&self) -> &'static str {
        match (&self.program, self.compose_file.first()) {
            (Some(_), _) => "--program",
            (None, Some(_)) => "--compose-file",
            (None, None) if self.ready_store().is_some() => "--store",
            (None, None) if self.system_file.is_none() && self.adapter.is_some() => "--statefulset",
            (None, None) => "--system-file",
        }
    }

    /// The settings of the workloads: those of the workload file, or else those of the system file.
    pub(in crate::cli) fn tables(&self, system: Option<&SystemFile>) -> Result<Tables, Failure> {
        match &self.workload_file {
            Some(file) => {
                Tables::read(file).map_err(|error| Failure::Usage(format!("--workload-file: {error}")))
            }
            None => Ok(system.map(SystemFile::tables).unwrap_or_default()),
        }
    }

    /// The name of the workload that --model or --generator brings.
    pub(in crate::cli) fn workload_of_model(&self) -> Result<Option<&'static str>, Failure> {
        let Some(model) = self.model.as_ref().map(user_model::tried).transpose()? else { return Ok(None) };
        Ok((self.generator.is_some() || model.generates().map_err(refused)?).then(|| model.judged_as()))
    }

    /// A workload of the tables, with the programs of --model and --generator.
    pub(in crate::cli) fn choose(&self, tables: &Tables, name: &str) -> Option<Chosen> {
        let mut chosen = match &self.model {
            Some(model) => self.choose_with(model, tables, name)?,
            None => tables.choose(name)?,
        };
        chosen.model = chosen.model.map(|model| model.keeping_checks(self.keep_checks));
        Some(chosen)
    }

    fn choose_with(&self, model: &Model, tables: &Tables, name: &str) -> Option<Chosen> {
        let own = Chosen {
            source: Source::Model(Model::NAME, model.clone()),
            mix: Mix::default(),
            model: None,
            levels: Vec::new(),
        };
        let mut chosen = tables.choose(name).or((name == Model::NAME).then_some(own))?;
        if let Source::Model(_, generator) = &mut chosen.source
            && let Some(given) = self.generator.as_ref().or((model.generates() == Ok(true)).then_some(model))
        {
            generator.clone_from(given);
        }
        let model = match chosen.model.take() {
            Some(other) => model.clone().over(other),
            None if chosen.built_in().is_some() => model.clone().over_built_in(),
            None => model.clone(),
        };
        Some(Chosen { model: Some(model), ..chosen })
    }

    /// --model and --generator, each with its value.
    pub(in crate::cli) fn words_of_model(&self) -> impl Iterator<Item = (&'static str, String)> {
        let flags = [("model", &self.model), ("generator", &self.generator)];
        flags.into_iter().filter_map(|(flag, model)| Some((flag, model.as_ref()?.text().to_owned())))
    }

    /// The flags that name the subject again, each with its value.
    pub(in crate::cli) fn words(&self, subject: &Subject) -> Vec<(&'static str, String)> {
        let path = |path: &PathBuf| path.display().to_string();
        let list = |names: &[String]| (!names.is_empty()).then(|| names.join(","));
        let share = |percent: u8| (percent > 0).then(|| percent.to_string());
        let flags = [
            ("program", self.program.as_ref().map(path)),
            ("store", self.ready_store().map(|store| store.name.to_owned())),
            ("system-file", self.system_file.as_ref().map(path)),
            ("nodes-from", list(&self.nodes_from)),
            ("adapter", self.adapter.as_ref().map(path)),
            (
                "nodes",
                (self.compose_file.is_empty() && subject.stateful_set().is_none())
                    .then(|| subject.members().to_string()),
            ),
            ("cluster", subject.system_file().map(|_| subject.hosts_name())),
            ("targets", list(&self.targets)),
            ("data-folder", self.data_folder.clone()),
            ("workload-file", self.workload_file.as_ref().map(path)),
            ("level", self.level.map(str::to_owned)),
            ("latency", self.latency.word()),
            ("loss", share(self.loss)),
            ("duplication", share(self.duplication)),
        ];
        let variables = self.env.iter().map(|(name, value)| ("env", format!("{name}={value}")));
        let files = self.compose_file.iter().map(|file| ("compose-file", path(file)));
        files
            .chain(flags.into_iter().filter_map(|(flag, value)| Some((flag, value?))))
            .chain(variables)
            .collect()
    }
}
