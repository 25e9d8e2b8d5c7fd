//! How the run of a request is judged.

use super::model::model;
use super::text::{self, Level};
use checker::isolation::levels;
use evidence::duration;
use external::Model;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::time::Duration;

/// The guarantee that the answers must keep. The default is that of the workload.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Guarantee {
    /// Consistency level of a --program or a --system-file, such as serializable or read-after-write; `assay check --explain`
    /// describes the levels. `linearizable` also forbids stale reads of sets, counters and `bank`
    /// [default: what the system file promises, or strict-serializable for transactions].
    #[arg(long, value_name = "LEVEL", value_parser = levels::parse)]
    #[serde(with = "text")]
    pub level: Option<Level>,
    /// Your own guarantee: a program or command that judges the history, such as `assay init --model` writes. If it has a
    /// workload, that is the default. It replaces the checks of any other workload, unless you add --keep-checks.
    #[arg(long, value_name = "PROGRAM", value_parser = model)]
    #[serde(with = "text")]
    pub model: Option<Model>,
    /// Run the workload's own checks beside the model.
    #[arg(long)]
    pub keep_checks: bool,
    /// Another program that generates the requests for the --model.
    #[arg(long, value_name = "PROGRAM", value_parser = model, requires = "model")]
    #[serde(with = "text")]
    pub generator: Option<Model>,
}

/// What counts as an anomaly beside wrong answers, and when the checks run.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Checks {
    /// Count a store that does not serve after healing as an anomaly, and end the run at the first crash.
    #[arg(long)]
    pub must_recover: bool,
    /// Time that the store gets after the faults to answer, and to show all writes. It replaces `final-reads` of a system file
    /// [default: up to 70s without progress, before a run says "lost" or "did not recover"].
    #[arg(long, value_name = "DURATION", value_parser = duration::parse)]
    #[serde(with = "text")]
    pub final_reads: Option<Duration>,
    /// Check only after the load. Otherwise, workloads that support it are also checked during the
    /// load, and end at the first anomaly.
    #[arg(long)]
    pub no_online: bool,
    /// Compare with earlier runs, and report if this one has worse availability or latency: their folders, separated by
    /// commas, or a folder that contains them. Several runs, preferably five, show the random variation; with a single
    /// one, differences may stay undecided.
    #[arg(long, value_name = "DIR")]
    #[serde(with = "text")]
    pub baseline: Option<PathBuf>,
    /// Accepted difference from the baseline, in percent of the times [default: 25].
    #[arg(long, value_name = "PERCENT", requires = "baseline")]
    pub baseline_tolerance: Option<u32>,
}
