//! Plain processes with a loopback address each, and no links that could be cut.

use crate::hosts::netns;
use crate::linux::disk::Disk;
use crate::linux::place::Place;
use crate::testbed::Hosts;
use crate::{ClusterError, Hindrance, Link, NodeIndex, Probe};
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::process::Command;
use tokio::process::Child;

#[derive(Debug)]
pub struct Plain {
    place: Place,
    /// One per node, or empty.
    disks: Vec<Disk>,
}

impl Plain {
    pub fn new(disks: Vec<Disk>) -> Result<Plain, ClusterError> {
        Ok(Plain { place: Place::here("hosts").map_err(ClusterError::io("starting a thread"))?, disks })
    }
}

/// It depends on the process id, so that two runs may use the same ports.
pub fn loopback_address(node: NodeIndex) -> IpAddr {
    let [low, high, ..] = std::process::id().to_le_bytes();
    Ipv4Addr::new(127, high, low, netns::address(node).octets()[3]).into()
}

fn no_links() -> ClusterError {
    ClusterError::Spec("links between loopback addresses cannot be cut".to_owned())
}

#[async_trait]
impl Hosts for Plain {
    fn address(&self, node: NodeIndex) -> IpAddr {
        loopback_address(node)
    }

    async fn spawn(&self, _node: NodeIndex, command: Command) -> io::Result<Child> {
        self.place.spawn(command).await
    }

    async fn apply(&self, all: &Hindrance) -> Result<(), ClusterError> {
        if *all == Hindrance::default() { Ok(()) } else { Err(no_links()) }
    }

    async fn probe(&self, _link: Link) -> Result<Probe, ClusterError> {
        Err(no_links())
    }

    async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        Err(no_links())
    }

    fn disk(&self, node: NodeIndex) -> Option<&Disk> {
        self.disks.get(node.0)
    }
}
