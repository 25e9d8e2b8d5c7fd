//! The flags of Maelstrom that `assay run` has under no other name. Source: `core.clj` of Maelstrom, and `cli.clj` of Jepsen.

use super::{RunArgs, counts::Nodes};
use crate::{
    cli::{Failure, level},
    generator::Rate,
};
use checker::text_file;
use clap::value_parser;
use harness::duration;
use program::{Mix, Overrides, Program, Topology};
use std::{path::PathBuf, time::Duration};

/// Maelstrom's flags.
#[derive(Clone, Debug, PartialEq, clap::Args)]
#[command(next_help_heading = "Flags of Maelstrom")]
pub(super) struct MaelstromArgs {
    /// Be as strict as Maelstrom, and use its default keys. `assay test` sets this.
    #[arg(long = "maelstrom", requires = "program")]
    pub(super) is_strict: bool,
    /// Argument for the program; may be repeated.
    #[arg(long = "arg", value_name = "WORD", allow_hyphen_values = true, requires = "program")]
    pub(super) arguments: Vec<String>,
    /// Number of nodes. Those of a program are called n0, n1 and so on.
    #[arg(long, value_name = "N", overrides_with = "nodes", conflicts_with = "endpoints")]
    pub(super) node_count: Option<usize>,
    /// Name of a node; may be repeated.
    #[arg(long, short, value_name = "NAME", requires = "program")]
    node: Vec<String>,
    /// File with the name of a node on each line.
    #[arg(long, value_name = "FILE", requires = "program")]
    nodes_file: Option<PathBuf>,
    /// Share of the operations that must succeed: `total`, or a number from 0 to 1. Less is an anomaly.
    #[arg(long, value_name = "SHARE", value_parser = share)]
    pub(super) availability: Option<f64>,
    /// Consistency levels to check transactions against, separated by commas. Other workloads ignore them.
    #[arg(long, value_name = "LEVELS", value_delimiter = ',', value_parser = |text: &str| level(text.trim()), requires = "subject", action = clap::ArgAction::Set, overrides_with = "level")]
    pub(super) consistency_models: Vec<&'static str>,
    /// Distribution of the --latency.
    #[arg(long, value_name = "NAME", value_parser = ["constant", "uniform", "exponential"], requires = "program")]
    latency_dist: Option<String>,
    /// Mean time between the starts and ends of faults, in seconds [default: 3; with `test` 10].
    #[arg(long, value_name = "SECONDS", value_parser = interval, requires = "subject")]
    pub(super) nemesis_interval: Option<Duration>,
    /// Neighbours of the nodes of a broadcast: grid, line, total, tree2, tree3 or tree4 [default: grid].
    #[arg(long, value_name = "NAME", requires = "subject")]
    topology: Option<Topology>,
    /// Settings of the workload, as in a workload file: keys, uses-per-key, steps, value-bytes, amount.
    #[arg(long, value_name = "NAME=VALUE,...", value_parser = Overrides::of_load)]
    pub(super) load: Option<Overrides>,
    /// Number of keys that transactions and `kafka` use at a time [default: 5; with `test` 10].
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1000), requires = "subject")]
    key_count: Option<u32>,
    /// Most steps of a transaction [default: 4].
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=100), requires = "subject")]
    max_txn_length: Option<u32>,
    /// Number of writes after which transactions and `kafka` replace a key [default with `test`: 16].
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..), requires = "subject")]
    max_writes_per_key: Option<u32>,
    /// Repeat the run with new seeds, up to this many times in all, until one is not valid.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(u64).range(1..), conflicts_with = "profile")]
    pub(super) test_count: u64,
    /// Print each message when it is sent.
    #[arg(long, requires = "program")]
    log_net_send: bool,
    /// Print each message when it arrives.
    #[arg(long, requires = "program")]
    log_net_recv: bool,
    /// Print what the nodes write to standard error.
    #[arg(long, requires = "program")]
    log_stderr: bool,
}

fn share(text: &str) -> Result<f64, String> {
    let share = if text == "total" { Some(1.0) } else { text.parse().ok() };
    share
        .filter(|share| (0.0..=1.0).contains(share))
        .ok_or("write `total`, or a number from 0 to 1".to_owned())
}

fn interval(text: &str) -> Result<Duration, String> {
    const LEAST: Duration = Duration::from_millis(100);
    let text = text.parse::<f64>().map_or(text.to_owned(), |seconds| format!("{:.0}ms", seconds * 1000.0));
    let interval = duration::parse(&text).ok().filter(|interval| *interval >= LEAST);
    interval.ok_or("write a number of seconds, at least 0.1".to_owned())
}

fn numbered(first: usize, count: usize) -> Vec<String> {
    (first..first + count).map(|number| format!("n{number}")).collect()
}

impl MaelstromArgs {
    pub(super) fn overrides(&self) -> Overrides {
        let mut given = self.load.unwrap_or_default();
        (given.keys, given.steps) = (self.key_count, self.max_txn_length);
        (given.writes_per_key, given.topology) = (self.max_writes_per_key, self.topology);
        given.is_maelstrom = self.is_strict;
        given
    }

    /// The words that repeat these flags, after [`RunArgs::in_plain_flags`]. Those that only print are left out.
    pub(super) fn words(&self) -> Vec<String> {
        let number = |number: Option<u32>| number.map(|number| number.to_string());
        let flags = [
            ("availability", self.availability.map(|share| share.to_string())),
            ("consistency-models", Some(self.consistency_models.join(",")).filter(|all| !all.is_empty())),
            ("nemesis-interval", self.nemesis_interval.map(duration::format)),
            ("topology", self.topology.map(|topology| topology.to_string())),
            ("load", self.load.map(|load| load.load_text())),
            ("key-count", number(self.key_count)),
            ("max-txn-length", number(self.max_txn_length)),
            ("max-writes-per-key", number(self.max_writes_per_key)),
        ];
        let flags = flags.into_iter().filter_map(|(flag, value)| Some([format!("--{flag}"), value?]));
        let arguments = self.arguments.iter().map(|word| format!("--arg={word}"));
        self.is_strict
            .then(|| "--maelstrom".to_owned())
            .into_iter()
            .chain(flags.flatten())
            .chain(arguments)
            .collect()
    }
}

impl RunArgs {
    /// Moves the values of `--node`, `--nodes-file` and `--latency-dist` into `--nodes` and `--latency`.
    pub(super) fn in_plain_flags(mut self) -> Result<RunArgs, Failure> {
        if self.rate == Some(Rate::ZERO) && !self.maelstrom.is_strict {
            return Err(Failure::Usage(
                "--rate 0 sends no request: write 1 or more, or watch the nodes of a program with `assay test`".into(),
            ));
        }
        self.resolve_scenario()?;
        // Before the first of several runs. Workloads that only a file names are checked when they start.
        let of_protocol = self.workload.split([',', '+']).filter(|_| self.of_program.subject().is_some());
        for workload in of_protocol.filter_map(|name| name.trim().parse().ok()) {
            let mix = Mix::default().with(workload, &self.maelstrom.overrides());
            mix.check_load(workload).map_err(Failure::Usage)?;
        }
        let mut names = Vec::new();
        if let Some(path) = self.maelstrom.nodes_file.take() {
            let text = text_file::read_configuration(&path).map_err(|error| {
                Failure::Usage(format!(
                    "--nodes-file: {}: {error}; name a file with the names of the nodes",
                    path.display()
                ))
            })?;
            names.extend(text.split_whitespace().map(str::to_owned));
        }
        if let Some(Nodes::Names(listed)) = &self.nodes {
            names.extend_from_slice(listed);
        }
        names.append(&mut self.maelstrom.node);
        if let Some(name) = names.first().filter(|_| self.of_program.program.is_none()) {
            return Err(Failure::Usage(format!(
                "--nodes {name}: write a number; only a --program takes names"
            )));
        }
        self.nodes = match self.maelstrom.node_count {
            Some(count) => Some(Nodes::Count(count)),
            None if names.is_empty() => self.nodes,
            None => Some(Nodes::Names(names)),
        };
        if let Some(name) = self.maelstrom.latency_dist.take() {
            let latency = self.of_program.latency.base.to_string();
            let mean = latency.rsplit(':').next().unwrap_or_default();
            self.of_program.latency.base = format!("{name}:{mean}").parse().map_err(Failure::Usage)?;
        }
        Ok(self)
    }

    /// The program that every node runs, if there is one.
    pub(super) fn program(&self) -> Option<Program> {
        let flags = &self.maelstrom;
        let nodes = match &self.nodes {
            Some(Nodes::Names(names)) => names.clone(),
            Some(Nodes::Count(_)) | None => numbered(usize::from(flags.node_count.is_none()), self.nodes()),
        };
        let mut program = self.of_program.program_on(self.of_program.program.as_deref()?, nodes);
        program.is_maelstrom = flags.is_strict;
        (program.logs_sent, program.logs_received) = (flags.log_net_send, flags.log_net_recv);
        (program.logs_stderr, program.arguments) = (flags.log_stderr, flags.arguments.clone());
        Some(program)
    }

    /// The flag that names the nodes again, if it is not `--nodes` with a number.
    pub(super) fn nodes_flag(&self) -> Option<(&'static str, String)> {
        match &self.nodes {
            Some(Nodes::Names(names)) => Some(("nodes", names.join(","))),
            Some(Nodes::Count(_)) | None => Some(("node-count", self.maelstrom.node_count?.to_string())),
        }
    }
}
