//! Where the hosts of a run come from.

use super::{Powers, Shell};
use async_trait::async_trait;
use cluster::testbed::Need;
use cluster::{ClusterError, Lack};
use std::fmt::Debug;
use std::net::IpAddr;

/// A provider of hosts, whose powers are known.
#[async_trait]
pub trait Site: Send + Sync + Debug {
    /// The value of `--cluster`.
    fn name(&self) -> &'static str;

    /// Number of hosts; `None` if they are created as needed.
    fn size(&self) -> Option<usize>;

    /// What the agents of all hosts can do.
    fn powers(&self) -> &Powers;

    /// Provides a host for each node of one run.
    async fn reserve(&self, nodes: usize) -> Result<Vec<Seat>, ClusterError>;

    /// The seat of a second agent, for the host's network, if the first lacks the rights for rules.
    fn network_seat(&self, _seat: &Seat) -> Option<Seat> {
        None
    }

    /// Whether no server may start unless the agents keep strangers from it.
    fn needs_fence(&self) -> bool {
        false
    }

    /// Admits clients on these SSH hosts; without names, on any machine.
    fn admit(&self, _hosts: Option<Vec<String>>) {}

    /// Their addresses; `None` for any.
    async fn guests(&self) -> Result<Option<Vec<IpAddr>>, ClusterError> {
        Ok(Some(Vec::new()))
    }

    /// Why the hosts cannot meet a need.
    fn lack(&self, need: Need) -> Option<Lack> {
        let Powers { no_links, no_disks, no_slow_disks, matches_payload, queues_packets } = self.powers();
        let unless =
            |works: &bool, text: &str| no_links.clone().or_else(|| (!works).then(|| text.to_owned()));
        let text = match need {
            Need::Links | Need::ClientLinks => no_links,
            Need::Disks => no_disks,
            Need::SlowDisks => no_slow_disks,
            Need::Payload => &unless(
                matches_payload,
                "every host needs the kernel module xt_bpf, and TCP port 9 open to the other nodes",
            ),
            Need::Packets => &unless(
                queues_packets,
                "every host needs IPv4, NFQUEUE, the capability NET_RAW, and TCP port 9 open to the other nodes",
            ),
            Need::TimeOfDay | Need::Drift | Need::Uptime => return Lack::of_remote_clocks(),
            Need::Syscalls => {
                return Lack::of_namespaces("that fault needs nodes on this machine, in network namespaces");
            }
            Need::Names => return Lack::of_names(),
            Need::ClientPackets => return Lack::of_client_packets(None),
            Need::DataFiles
            | Need::Leader
            | Need::LogFiles
            | Need::Members
            | Need::Spares
            | Need::Admin
            | Need::Upgrade
            | Need::Rollback
            | Need::Custom(_)
            | Need::Messages
            | Need::Backups
            | Need::Pods => &None,
        };
        text.clone().map(|text| Lack { text, of_machine: true })
    }
}

/// A host that is ready for an agent.
#[derive(Clone, Debug)]
pub struct Seat {
    pub shell: Shell,
    /// The path of `assay` there.
    pub program: String,
    /// The address at which the other hosts reach it.
    pub address: IpAddr,
}
