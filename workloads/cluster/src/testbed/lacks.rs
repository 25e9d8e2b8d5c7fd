//! The lacks that several kinds of hosts share.

use super::SPARES;
use crate::{Kind, Lack, Spec, virtual_time};

pub(super) const NO_CLIENT_PACKETS: &str =
    "slow and cut requests need real time, and servers in network namespaces";

impl Lack {
    /// Why this number of members cannot grow. `hosts` is `None` if a run makes as many as it needs.
    pub fn of_spares(members: usize, hosts: Option<usize>) -> Option<Lack> {
        let needed = members + SPARES;
        match hosts {
            Some(hosts) if hosts < needed => Lack::always(format!(
                "{SPARES} nodes join the first {members}; name {needed} --hosts, and add --nodes {members}"
            )),
            _ if needed > Spec::NODES_MAX => {
                Lack::always(format!("a cluster has at most {} nodes", Spec::NODES_MAX))
            }
            Some(_) | None => None,
        }
    }

    /// Why SSH hosts and pods have no clock faults.
    pub fn of_remote_clocks() -> Option<Lack> {
        Lack::always(
            "servers on SSH hosts and in pods read the clock of their machine, which Assay never changes; test clocks with a system \
             file and --cluster netns",
        )
    }

    pub fn of_names() -> Option<Lack> {
        Lack::always("these nodes have only addresses; the services of a compose file have names")
    }

    /// Why hosts lack [`Need::ClientPackets`](super::Need::ClientPackets). `kind` is `None` unless they are servers on this machine.
    pub fn of_client_packets(kind: Option<Kind>) -> Option<Lack> {
        match kind {
            Some(Kind::Netns) if !virtual_time::is_chosen() => None,
            Some(Kind::Local) => Lack::of_namespaces(NO_CLIENT_PACKETS),
            Some(Kind::Netns | Kind::Compose) | None => Lack::always(NO_CLIENT_PACKETS),
        }
    }
}
