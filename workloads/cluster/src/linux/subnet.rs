//! The addresses of the hub and the nodes, in network namespaces and on virtual time.

use crate::{NodeIndex, Spec};
use std::net::Ipv4Addr;

/// The hub's address.
pub const HUB: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 1);

pub(crate) fn address(node: NodeIndex) -> Ipv4Addr {
    let last = u8::try_from(10 + node.number()).expect("at most 99 nodes");
    Ipv4Addr::new(10, 99, 0, last)
}

/// The node that has this address.
pub fn node_at(ip: Ipv4Addr) -> Option<NodeIndex> {
    let index = NodeIndex(usize::from(ip.octets()[3]).checked_sub(11)?);
    (index.number() <= Spec::NODES_MAX && address(index) == ip).then_some(index)
}
