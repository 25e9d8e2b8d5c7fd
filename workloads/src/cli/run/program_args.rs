//! The flags of `assay run` for programs, system files and compose files.

use crate::cli::{Failure, level};
use program::System;
use std::path::{Path, PathBuf};

/// Arguments for programs and system files only.
#[derive(Clone, Debug, PartialEq, clap::Args)]
#[command(group(clap::ArgGroup::new("subject").args(["program", "system_file", "compose_file"])))]
pub(super) struct ProgramArgs {
    /// Test a program that speaks Maelstrom's protocol: messages as lines of JSON on standard input and output. Every
    /// node runs it. --workload names some of the protocol's workloads, and --faults some of kill, kill-all, pause and
    /// partition [default: none].
    #[arg(long, alias = "bin", value_name = "FILE")]
    pub(super) program: Option<PathBuf>,
    /// Test a store of any kind: the TOML file says how its nodes start, and which adapter passes requests on to them.
    /// `assay init` writes such a file. --workload and --faults are those of --program [default: as in the file].
    #[arg(long, value_name = "FILE", conflicts_with = "program")]
    pub(super) system_file: Option<PathBuf>,
    /// Test a store in a compose file, which stays as it is: it is started as a project of its own, and removed at the end.
    /// --workload and --faults are those of --program.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["program", "system_file"], requires_all = ["nodes_from", "adapter"])]
    pub(super) compose_file: Option<PathBuf>,
    /// Services of the --compose-file that faults hit, separated by commas.
    #[arg(long, value_name = "SERVICES", value_delimiter = ',', requires = "compose_file")]
    pub(super) nodes_from: Vec<String>,
    /// Further services of the --compose-file that faults hit and that need no adapter, such as an application.
    #[arg(long, value_name = "SERVICES", value_delimiter = ',', requires = "compose_file")]
    pub(super) targets: Vec<String>,
    /// TOML file with a table for each workload that sets its mix of requests, keys, values and rate; for --program,
    /// --system-file and --compose-file.
    #[arg(long, value_name = "FILE", requires = "subject")]
    pub(super) workload_file: Option<PathBuf>,
    /// Program that passes requests on to the services of the --compose-file. One runs for each of --nodes-from.
    #[arg(long, value_name = "FILE", requires = "compose_file")]
    pub(super) adapter: Option<PathBuf>,
    /// Replace a variable in the [environment] of the --system-file.
    #[arg(long, value_name = "NAME=VALUE", requires = "system_file", conflicts_with_all = ["program", "compose_file"], value_parser = variable)]
    pub(super) env: Vec<(String, String)>,
    /// Consistency level to check the transactions of a --program or a --system-file against; `assay check --explain`
    /// describes the levels [default: what the system file promises, or strict-serializable].
    #[arg(long, value_name = "LEVEL", value_parser = level)]
    pub(super) model: Option<&'static str>,
    /// Time that a message between nodes of a --program takes: 10ms for all, or a distribution with its mean, as
    /// uniform:10ms or exponential:10ms.
    #[arg(long, value_name = "LATENCY", default_value = "0ms", requires = "program", conflicts_with_all = ["system_file", "compose_file"])]
    pub(super) latency: program::Latency,
    /// Percentage of the messages between nodes of a --program that are lost.
    #[arg(long, value_name = "PERCENT", default_value_t = 0, requires = "program", conflicts_with_all = ["system_file", "compose_file"], value_parser = clap::value_parser!(u8).range(0..=100))]
    pub(super) loss: u8,
    /// Percentage of the messages between nodes of a --program that arrive twice.
    #[arg(long, value_name = "PERCENT", default_value_t = 0, requires = "program", conflicts_with_all = ["system_file", "compose_file"], value_parser = clap::value_parser!(u8).range(0..=100))]
    pub(super) duplication: u8,
}

/// Parses `NAME=VALUE`.
fn variable(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        Some(_) | None => Err("write NAME=VALUE".to_owned()),
    }
}

impl ProgramArgs {
    /// The program, the system file or the adapter, if one is given.
    pub(super) fn subject(&self) -> Option<&Path> {
        self.program.as_deref().or(self.system_file.as_deref()).or(self.adapter.as_deref())
    }

    /// Reads the system file, and replaces its variables.
    pub(super) fn system(&self) -> Result<Option<System>, Failure> {
        let Some(file) = &self.system_file else { return Ok(None) };
        let usage = |flag: &str, error| Failure::Usage(format!("--{flag}: {error}"));
        let mut system = System::read(file).map_err(|error| usage("system-file", error))?;
        for (name, value) in &self.env {
            system.set(name, value).map_err(|error| usage("env", error))?;
        }
        Ok(Some(system))
    }
}
