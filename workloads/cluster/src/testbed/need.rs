//! What a fault needs of the hosts and the store.

use crate::{Ability, Kind, Lack, virtual_time};

pub(super) const NO_CLIENT_PACKETS: &str =
    "slow and cut requests need real time, and servers in network namespaces";

/// A requirement of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Need {
    /// An ability of the hosts.
    Hosts(Ability),
    /// Links between nodes can be cut and probed.
    Links,
    /// The data folders can be read and written from this machine.
    DataFiles,
    /// The store tells which node leads.
    Leader,
    /// The store tells which files are logs.
    LogFiles,
    /// Nodes can leave and join.
    Members,
    /// The store has an operator's API like etcd's.
    Admin,
    /// There is a second version of the store.
    Upgrade,
    /// The store defines the user's own fault of this name.
    Custom(&'static str),
    /// The nodes are the pods of a StatefulSet.
    Pods,
    /// The hosts carry each message between the nodes.
    Messages,
    /// The hosts can disturb the packets that clients send.
    ClientPackets,
}

impl Need {
    /// Why hosts lack [`Need::ClientPackets`]. `kind` is `None` unless they are servers on this machine.
    pub fn lack_of_client_packets(kind: Option<Kind>) -> Option<Lack> {
        match kind {
            Some(Kind::Netns) if !virtual_time::is_chosen() => None,
            Some(Kind::Local) => Lack::of_namespaces(NO_CLIENT_PACKETS),
            Some(Kind::Netns | Kind::Compose) | None => Lack::always(NO_CLIENT_PACKETS),
        }
    }
}
