//! The number of runs that a request stands for, and where their results go.

use super::on::On;
use super::text;
use clap::value_parser;
use evidence::duration;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::time::Duration;

/// Makes several runs of one request, or marks a run as one of several.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Series {
    /// Purpose of the run, which sets its duration, and whether there are several runs.
    #[arg(long, value_enum)]
    pub profile: Option<Profile>,
    /// Divide the load or the seeds among workers: local:N processes, one on each host of ssh:A,B,C, or kubernetes:N pods.
    #[arg(long, value_name = "WORKERS")]
    #[serde(with = "text")]
    pub on: Option<On>,
    /// Repeat the run with new seeds, up to this many times in all, until one is not valid [default: 1].
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..), conflicts_with = "profile", help_heading = "Flags of Maelstrom")]
    pub test_count: Option<u64>,
    /// Write no report unless the run fails.
    #[arg(long = "round", hide = true)]
    #[serde(rename = "round")]
    pub is_of_search: bool,
    /// Whether a parent process waits for the results of a single run.
    #[arg(skip)]
    #[serde(skip)]
    pub is_child: bool,
    /// Whether this is one run of a soak.
    #[arg(skip)]
    #[serde(skip)]
    pub is_of_soak: bool,
    /// A benchmark leaves out an impossible fault with a note, as long as another one remains.
    #[arg(skip)]
    #[serde(skip)]
    pub is_of_bench: bool,
}

/// What a command writes and prints.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Output {
    /// Folder for the results; default: assay-results/NAME/TIME.
    #[arg(long, value_name = "DIR")]
    #[serde(with = "text")]
    pub out: Option<PathBuf>,
    /// Unless the run is valid, leave its cluster up for this long, healed, and print how to reach each node [default: 30m].
    #[arg(long, value_name = "DURATION", num_args = 0..=1, default_missing_value = "30m", value_parser = duration::parse)]
    #[serde(with = "text")]
    pub keep_cluster: Option<Duration>,
    /// Output format.
    #[arg(long, value_enum, default_value_t)]
    pub format: Format,
    /// Print every check, fault and anomaly.
    #[arg(long, short)]
    pub verbose: bool,
}

/// Output formats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Format {
    /// Text for people.
    #[default]
    Text,
    /// One JSON document on stdout.
    Json,
}

/// The purposes of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Profile {
    /// One short run of everything, under a minute in total.
    Smoke,
    /// Every preset once, each with its own fixed seed. A build with planted bugs must also find these.
    Regression,
    /// Consecutive runs for hours, each with a new seed and load, until the first anomaly.
    Soak,
}

impl Profile {
    /// One-line description.
    pub fn about(self) -> &'static str {
        match self {
            Profile::Smoke => "one short run of everything, under a minute in all",
            Profile::Regression => {
                "every preset once, with seeds that stay the same: all must be valid, and planted bugs must be found \
                 by a build that carries them; about five minutes"
            }
            Profile::Soak => {
                "run after run until --time-limit (2h) has passed or something is found, each checked as it ends; \
                 memory and disk stay bounded"
            }
        }
    }

    pub(super) fn time_limit(self) -> Duration {
        match self {
            Profile::Smoke => Duration::from_secs(20),
            // In half of this time, a few elections in a row leave too little service for a verdict.
            Profile::Regression => Duration::from_secs(20),
            Profile::Soak => Duration::from_secs(7200),
        }
    }
}
