//! The request as a whole, and its defaults.

use super::{
    Checks, Clock, Faults, Guarantee, Hosts, Load, Maelstrom, Network, Nodes, Output, Pods, Profile, Running,
    Series, Server, Settings, Store, text,
};
use external::Overrides;
use generator::Rate;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::time::Duration;

/// The default number of operations per second.
pub(crate) const RATE_PER_S: u64 = 300;

/// Everything that describes a run. The default tests three members of Assay's server under faults.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Request {
    #[command(flatten)]
    pub store: Store,
    #[command(flatten)]
    pub server: Server,
    #[command(flatten)]
    pub running: Running,
    #[command(flatten)]
    pub pods: Pods,
    #[command(flatten)]
    pub hosts: Hosts,
    #[command(flatten)]
    pub network: Network,
    #[command(flatten)]
    pub clock: Clock,
    #[command(flatten)]
    pub load: Load,
    #[command(flatten)]
    pub faults: Faults,
    #[command(flatten)]
    pub guarantee: Guarantee,
    #[command(flatten)]
    pub checks: Checks,
    /// Seed of all random choices; default: a new one.
    #[arg(long)]
    pub seed: Option<u64>,
    /// Repeat the run in this folder. It gets the same seed, faults and targets; additional flags take precedence.
    #[arg(long, value_name = "DIR")]
    #[serde(with = "text")]
    pub replay: Option<PathBuf>,
    #[command(flatten)]
    pub series: Series,
    #[command(flatten)]
    pub output: Output,
    #[command(flatten)]
    pub maelstrom: Maelstrom,
}

impl Request {
    /// A copy with a change.
    pub fn with(&self, change: impl FnOnce(&mut Request)) -> Request {
        let mut request = self.clone();
        change(&mut request);
        request
    }

    pub fn nodes(&self) -> usize {
        self.given_nodes().unwrap_or(3)
    }

    pub fn given_nodes(&self) -> Option<usize> {
        self.hosts.node_count.or(self.hosts.nodes.as_ref().map(Nodes::count))
    }

    pub fn settings(&self) -> &Settings {
        self.server.settings.as_ref().unwrap_or(&Settings::Default)
    }

    pub fn workload(&self) -> &str {
        self.load.workload.as_deref().unwrap_or("all")
    }

    pub fn time_limit(&self) -> Duration {
        const ONE_RUN: Duration = Duration::from_secs(25);
        self.load.time_limit.unwrap_or_else(|| self.series.profile.map_or(ONE_RUN, Profile::time_limit))
    }

    pub fn rate(&self) -> Rate {
        self.load.rate.or(Rate::new(RATE_PER_S)).expect("the default is not 0")
    }

    pub fn concurrency(&self, nodes: usize) -> usize {
        self.load.concurrency.map_or(nodes.max(9), |given| given.processes(nodes))
    }

    pub fn deadline(&self) -> Duration {
        self.load.deadline.unwrap_or(Duration::from_secs(1))
    }

    /// The settings that replace those of each workload.
    pub fn overrides(&self) -> Overrides {
        let mut given = self.load.overrides.unwrap_or_default();
        given.keys = self.maelstrom.key_count;
        given.steps = self.maelstrom.max_txn_length;
        given.writes_per_key = self.maelstrom.max_writes_per_key;
        given.topology = self.maelstrom.topology;
        given.is_maelstrom = self.maelstrom.is_strict;
        given
    }

    pub fn overlap(&self) -> usize {
        self.faults.overlap.unwrap_or(1)
    }

    /// In percent.
    pub(crate) fn baseline_tolerance(&self) -> u32 {
        self.checks.baseline_tolerance.unwrap_or(25)
    }

    /// The same as a single run, with scenario and profile replaced by their meaning.
    pub(crate) fn in_full(&self) -> Request {
        self.with(|full| {
            full.load.time_limit = Some(self.time_limit());
            full.series.profile = None;
            if let Some(scenario) = self.built_in_scenario() {
                full.load.scenario = None;
                full.load.workload = Some(scenario.workloads.to_owned());
                full.faults.names = Some(scenario.faults.to_owned());
            }
        })
    }
}
