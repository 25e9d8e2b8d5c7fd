//! The flags of Maelstrom that `assay run` has under no other name. Source: `core.clj` of Maelstrom, and `cli.clj` of Jepsen.

use super::text::{self, Level};
use checker::isolation::levels;
use clap::value_parser;
use evidence::duration;
use external::Topology;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The settings that come from Maelstrom. Most of them are for programs.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
#[command(next_help_heading = "Flags of Maelstrom")]
pub struct Maelstrom {
    /// Be as strict as Maelstrom, and use its default keys. `assay test` sets this.
    #[arg(long = "maelstrom", requires = "program")]
    #[serde(rename = "maelstrom")]
    pub is_strict: bool,
    /// Argument for the program; may be repeated.
    #[arg(long = "arg", value_name = "WORD", allow_hyphen_values = true, requires = "program")]
    #[serde(rename = "arg")]
    pub arguments: Vec<String>,
    /// Share of the operations that must succeed: `total`, or a number from 0 to 1. Less is an anomaly.
    #[arg(long, value_name = "SHARE", value_parser = share)]
    pub availability: Option<f64>,
    /// Consistency levels to check transactions against, separated by commas. Other workloads ignore them.
    #[arg(long, value_name = "LEVELS", value_delimiter = ',', value_parser = |text: &str| levels::parse(text.trim()), requires = "subject", action = clap::ArgAction::Set, overrides_with = "level")]
    #[serde(with = "text")]
    pub consistency_models: Vec<Level>,
    /// Mean time between the starts and ends of faults, in seconds [default: 3; with `test` 10].
    #[arg(long, value_name = "SECONDS", value_parser = interval, requires = "subject")]
    #[serde(with = "text")]
    pub nemesis_interval: Option<Duration>,
    /// Neighbours of the nodes of a broadcast: grid, line, total, tree2, tree3 or tree4 [default: grid].
    #[arg(long, value_name = "NAME", requires = "subject")]
    #[serde(with = "text")]
    pub topology: Option<Topology>,
    /// Number of keys that transactions and `kafka` use at a time [default: 5; with `test` 10].
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1000), requires = "subject")]
    pub key_count: Option<u32>,
    /// Most steps of a transaction [default: 4].
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=100), requires = "subject")]
    pub max_txn_length: Option<u32>,
    /// Number of writes after which transactions and `kafka` replace a key [default with `test`: 16].
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..), requires = "subject")]
    pub max_writes_per_key: Option<u32>,
    /// Print each message when it is sent.
    #[arg(long, requires = "program")]
    pub log_net_send: bool,
    /// Print each message when it arrives.
    #[arg(long, requires = "program")]
    pub log_net_recv: bool,
    /// Print what the nodes write to standard error.
    #[arg(long, requires = "program")]
    pub log_stderr: bool,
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
