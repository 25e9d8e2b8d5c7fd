//! The load of a request, and the faults beside it.

use super::counts::{self, Concurrency};
use super::scenario::ScenarioName;
use super::text;
use evidence::duration;
use external::Overrides;
use generator::Rate;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::time::Duration;

/// The requests that clients send.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Load {
    /// Workloads of `assay list`, separated by commas. Programs and adapters get a run for each; a+b runs two side by side
    /// [default: all].
    #[arg(long, short_alias = 'w', value_name = "NAMES")]
    pub workload: Option<String>,
    /// TOML file with a table for each workload that sets its mix of requests, keys, values and rate.
    #[arg(long, value_name = "FILE")]
    #[serde(with = "text")]
    pub workload_file: Option<PathBuf>,
    /// Activities to run beside the load, separated by commas; `all`, or `none` [default: those of your system file; a search of
    /// 2m or more also gets those that come with a driver or a ready store].
    #[arg(long, value_name = "NAMES")]
    pub activities: Option<String>,
    /// A file of steps to execute, a folder of such files, or `-` for steps of a test on standard input. Or the name of a
    /// preset of workloads and faults; `assay list` shows which bugs each one catches, and --workload replaces its workloads.
    #[arg(long, value_name = "FILE|NAME", allow_hyphen_values = true)]
    #[serde(with = "text")]
    pub scenario: Option<ScenarioName>,
    /// The content of that file. So a replay, a worker and a container need no copy of it.
    #[arg(long, value_name = "TOML", hide = true, requires = "scenario")]
    pub scenario_text: Option<String>,
    /// Time under load, such as 60s or 1m30s [default: 25s]. A profile has its own default. The load goes on until the last
    /// fault has ended.
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    #[serde(with = "text")]
    pub time_limit: Option<Duration>,
    /// Operations per second [default: 300].
    #[arg(long, value_name = "PER_S", value_parser = counts::rate)]
    #[serde(with = "text")]
    pub rate: Option<Rate>,
    /// Number of client processes per workload; 2n is two for each node [default: 9, or one for each node if there are more].
    #[arg(long, value_name = "N")]
    #[serde(with = "text")]
    pub concurrency: Option<Concurrency>,
    /// Timeout of an operation, after which its outcome counts as unknown [default: 1s].
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    #[serde(with = "text")]
    pub deadline: Option<Duration>,
    /// Timeout of an operation for a third of the client processes, which then give up earlier than others.
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    #[serde(with = "text")]
    pub impatient: Option<Duration>,
    /// Settings of the workload, as in a workload file: keys, uses-per-key, steps, value-bytes, amount, adds-per-element.
    #[arg(id = "load", long = "load", value_name = "NAME=VALUE,...", value_parser = Overrides::of_load, help_heading = "Flags of Maelstrom")]
    #[serde(rename = "load", with = "text")]
    pub overrides: Option<Overrides>,
}

/// The faults to inject.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Faults {
    /// Faults of `assay list`, separated by commas; `all`, or `none`. A family, such as `clock`, stands for its faults. For
    /// etcd and Assay's server that also holds for `kill`, `pause` and `partition`. For all other stores, each of these
    /// three and `delete` is one fault, which hits a minority: `kill` is `kill-minority`, or `kill-one` with fewer than
    /// three nodes. Write `kill-*` for the whole family. Default: kill, pause and partition for etcd and Assay's server;
    /// those of the system file; none for a StatefulSet; otherwise those that a search assumes, as far as one run has room.
    #[arg(id = "faults", long = "faults", alias = "nemesis", value_name = "NAMES")]
    #[serde(rename = "faults")]
    pub names: Option<String>,
    /// Maximum number of simultaneous faults. Without --rough, they are of different families [default: 1].
    #[arg(long, value_name = "N")]
    pub overlap: Option<usize>,
    /// Duration of each fault; default: random, within limits that depend on the length of the run.
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    #[serde(with = "text")]
    pub fault_time: Option<Duration>,
    /// Inject faults at random times, this far apart on average, as the rounds of `assay search` do.
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, conflicts_with = "nemesis_interval")]
    #[serde(with = "text")]
    pub rough: Option<Duration>,
    /// Begin each fault at the next such event: message:TYPE between the nodes of a --program, or log:TEXT in a node's log.
    #[arg(long, value_name = "EVENT")]
    pub fault_at: Option<String>,
}
