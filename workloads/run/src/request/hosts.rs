//! The hosts of a request, the network between them, and their clock.

use super::clock_start::ClockStart;
use super::counts::Nodes;
use super::latency::Latencies;
use super::stop_at::StopAt;
use super::text;
use clap::ValueEnum;
use external::{Conditions, Placement};
use remote::kubernetes::Rights;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// Where the nodes run, and how many there are.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Hosts {
    /// Kind of cluster: where the nodes run; auto: netns if it works, otherwise local.
    #[arg(long, value_enum, value_name = "KIND", default_value = "auto")]
    pub cluster: Cluster,
    /// Number of nodes. A --program also takes their names [default: 3, one for each of --hosts, or as in the --system-file].
    #[arg(long, value_name = "N")]
    #[serde(with = "text")]
    pub nodes: Option<Nodes>,
    /// Number of nodes. Those of a program are called n0, n1 and so on.
    #[arg(
        long,
        value_name = "N",
        overrides_with = "nodes",
        conflicts_with = "endpoints",
        help_heading = "Flags of Maelstrom"
    )]
    pub node_count: Option<usize>,
    #[command(flatten)]
    pub remote: Remote,
}

/// The kinds of hosts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cluster {
    #[default]
    Auto,
    Netns,
    Local,
    Compose,
    Ssh,
    Kubernetes,
}

/// Other machines: SSH hosts and Kubernetes.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Remote {
    /// Hosts of --cluster ssh, separated by commas, as `ssh` takes them. HOST=ADDRESS names the address at which the other
    /// hosts reach one [default: the address of the login].
    #[arg(long, value_name = "HOSTS", value_delimiter = ',')]
    pub hosts: Vec<String>,
    /// Configuration file for `ssh` [default: your own].
    #[arg(long, value_name = "FILE")]
    #[serde(with = "text")]
    pub ssh_config: Option<PathBuf>,
    /// Context of `kubectl`.
    #[arg(long, value_name = "NAME")]
    pub context: Option<String>,
    /// Image of the containers that Assay creates in Kubernetes.
    #[arg(long, value_name = "IMAGE")]
    pub image: Option<String>,
    /// Class of the volumes of --cluster kubernetes [default: a folder on the disk of each pod's node].
    #[arg(long, value_name = "CLASS")]
    pub storage_class: Option<String>,
    /// Start the servers even if Assay cannot close their ports to other machines or pods. Use it only in a trusted network.
    #[arg(long)]
    pub allow_open_ports: bool,
    /// Follows from the faults.
    #[arg(skip)]
    #[serde(skip)]
    pub rights: Rights,
}

/// The steady conditions of the links between nodes.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Network {
    /// One-way delay between nodes: 10ms, or a distribution with its mean, as uniform:10ms or, for a --program,
    /// exponential:10ms. Servers need --cluster netns, and also take delays between groups: 2ms,n1+n2/n3=40ms [default: 0ms].
    #[arg(long, value_name = "LATENCY", conflicts_with = "compose_file")]
    #[serde(with = "text")]
    pub latency: Option<Latencies>,
    /// Percentage of the messages between nodes of a --program that are lost.
    #[arg(long, value_name = "PERCENT", default_value_t = 0, requires = "program", conflicts_with_all = ["store", "system_file", "compose_file"], value_parser = clap::value_parser!(u8).range(0..=100))]
    pub loss: u8,
    /// Percentage of the messages between nodes of a --program that arrive twice.
    #[arg(long, value_name = "PERCENT", default_value_t = 0, requires = "program", conflicts_with_all = ["store", "system_file", "compose_file"], value_parser = clap::value_parser!(u8).range(0..=100))]
    pub duplication: u8,
}

/// The clock of the hosts.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Clock {
    /// Run on a virtual clock, so that a seed repeats exactly. It needs x86-64 Linux, and no root for any fault.
    #[arg(long)]
    pub virtual_time: bool,
    /// Keep the seed's operations and faults, but draw another order of threads and other random bytes [default: 0].
    #[arg(long, value_name = "N")]
    pub schedule: Option<u64>,
    /// The time of day at which the virtual clock begins, such as 2027-01-31T09:15:00Z [default: now].
    #[arg(long, value_name = "TIME")]
    #[serde(with = "text")]
    pub clock_start: Option<ClockStart>,
    /// What a power loss on virtual time may lose: what ext4 may, or all that POSIX allows [default: ext4].
    #[arg(long, value_enum, value_name = "MODEL")]
    pub disk_model: Option<DiskModel>,
    /// Stop a replay on virtual time, and leave the nodes for a debugger: at `anomaly`, at call:N or answer:N of the operation
    /// #N, or at a time.
    #[arg(long, value_name = "EVENT", requires = "replay")]
    #[serde(with = "text")]
    pub stop_at: Option<StopAt>,
}

/// The rules by which a virtual disk keeps or loses changes that were not synced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskModel {
    #[default]
    Ext4,
    Posix,
}

impl DiskModel {
    pub fn name(self) -> String {
        self.to_possible_value().expect("no model is hidden").get_name().to_owned()
    }
}

impl Cluster {
    pub fn of(placement: &Placement) -> Cluster {
        Cluster::from_str(&placement.name(), false).expect("each placement has the name of a kind of cluster")
    }
}

impl Remote {
    /// Whether the nodes of a kind of cluster are on other machines.
    pub fn is_named(&self, cluster: Cluster) -> bool {
        let is_here = matches!(cluster, Cluster::Auto | Cluster::Netns | Cluster::Local | Cluster::Compose);
        !is_here || !self.hosts.is_empty()
    }
}

impl Network {
    pub fn latency(&self) -> Latencies {
        self.latency.clone().unwrap_or_else(|| Conditions::default().latency.into())
    }

    /// The latency, unless it is the default.
    pub fn other_latency(&self) -> Option<&Latencies> {
        self.latency.as_ref().filter(|latency| **latency != Conditions::default().latency.into())
    }

    pub fn conditions(&self) -> Conditions {
        let share = |percent: u8| f64::from(percent) / 100.0;
        Conditions {
            latency: self.latency().base,
            loss: share(self.loss),
            duplication: share(self.duplication),
        }
    }
}
