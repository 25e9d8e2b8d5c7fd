//! Hosts for servers of any kind. Each has an address of its own, and links between hosts can be cut if they are network
//! namespaces.

use crate::hosts::local::Plain;
use crate::hosts::netns::{Clients, Lab};
use crate::{Block, ClusterError, Hindrance, Kind, Link, NodeIndex, Probe, testbed};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::process::Command;
use tokio::process::Child;

/// Maximum number of probes of an open link. On a busy machine, some are late.
const PROBES_MAX: usize = 5;

/// The hosts of a run. When they are dropped, all processes on them end.
#[deprecated = "use `lay_out`"]
#[derive(Debug)]
pub struct Hosts(Box<dyn testbed::Hosts>);

impl Hosts {
    /// Creates the hosts. For [`Kind::Netns`] the process must have called [`enter`](crate::hosts::netns::enter).
    ///
    /// # Errors
    /// If the network cannot be set up, or the kind has no hosts.
    pub async fn build(kind: Kind, hosts: usize) -> Result<Hosts, ClusterError> {
        match kind {
            Kind::Netns => {
                Ok(Hosts(Box::new(Lab::build(vec![0; hosts], Clients::Beside, Vec::new()).await?)))
            }
            Kind::Local => Ok(Hosts(Box::new(Plain::new(Vec::new())?))),
            Kind::Compose => Err(ClusterError::Spec("containers are no hosts for processes".to_owned())),
        }
    }

    /// The address of a host. Outside of namespaces it is a loopback address that depends on the process id, so that two
    /// runs may use the same ports.
    pub fn address(&self, host: NodeIndex) -> Ipv4Addr {
        match self.0.address(host) {
            IpAddr::V4(address) => address,
            IpAddr::V6(address) => unreachable!("hosts on this machine have no address like {address}"),
        }
    }

    /// Starts a process on a host, as the leader of a new process group.
    ///
    /// # Errors
    /// The system's error.
    pub async fn spawn(&self, host: NodeIndex, command: Command) -> io::Result<Child> {
        self.0.spawn(host, command).await
    }

    /// Drops all packets between two groups of hosts. Returns the result of a probe in each direction.
    ///
    /// # Errors
    /// If the hosts are no network namespaces, or a tool fails.
    pub async fn cut(&self, one: &[NodeIndex], other: &[NodeIndex]) -> Result<[Probe; 2], ClusterError> {
        let pairs = one.iter().flat_map(|from| other.iter().map(|to| Link::new(*from, *to)));
        let both = pairs.flat_map(|link| [link, Link::new(link.to, link.from)]);
        let links = both.map(|link| (link, Block::Packets)).collect();
        self.0.apply(&Hindrance { links, ..Hindrance::default() }).await?;
        self.probe(one, other).await
    }

    /// Opens all links. Returns the result of a probe in each direction, and the number of packets dropped since the
    /// start.
    ///
    /// # Errors
    /// If the hosts are no network namespaces, or a tool fails.
    pub async fn open(
        &self,
        one: &[NodeIndex],
        other: &[NodeIndex],
    ) -> Result<([Probe; 2], u64), ClusterError> {
        let lab = &self.0;
        lab.apply(&Hindrance::default()).await?;
        let mut probes = self.probe(one, other).await?;
        for _ in 1..PROBES_MAX {
            if probes == [Probe::Arrived; 2] {
                break;
            }
            probes = self.probe(one, other).await?;
        }
        Ok((probes, lab.dropped().await?.values().sum()))
    }

    async fn probe(&self, one: &[NodeIndex], other: &[NodeIndex]) -> Result<[Probe; 2], ClusterError> {
        let (Some(&from), Some(&to)) = (one.first(), other.first()) else {
            return Err(ClusterError::Spec("a partition needs two groups of hosts".to_owned()));
        };
        let lab = &self.0;
        let (there, back) = tokio::join!(lab.probe(Link::new(from, to)), lab.probe(Link::new(to, from)));
        Ok([there?, back?])
    }
}
