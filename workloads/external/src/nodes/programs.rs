//! Nodes that speak the protocol themselves: the program is the store, and the network in this process has the links.

use crate::Program;
use crate::transport::connections::Connections;
use crate::transport::network::Network;
use async_trait::async_trait;
use cluster::testbed::{Database, Disk, Hosts, Launch, Limits, Port, Traffic, View, Work};
use cluster::{ClusterError, Hindrance, Link, Node, NodeIndex, Probe};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::{fs, io};
use tokio::process::Child;

#[derive(Debug)]
pub(crate) struct Programs {
    pub(crate) program: Program,
    pub(crate) connections: Arc<Connections>,
}

#[async_trait]
impl Database for Programs {
    fn launch(&self, node: &Node) -> Result<Launch, ClusterError> {
        let mut command = Command::new(&self.program.path);
        command.args(&self.program.arguments).envs(self.program.environment.iter().cloned());
        Ok(self.connections.launch(node.index.0, command, &node.data))
    }

    async fn answers(&self, node: &Node) -> Result<(), String> {
        self.connections
            .greeting(node.index.0)
            .unwrap_or_else(|| Err("it has not answered `init`".to_owned()))
    }

    fn limits(&self) -> Limits {
        Limits::of_any_store(self.connections.limit)
    }

    async fn prepare(&self, node: &Node) -> Result<(), String> {
        let made = fs::create_dir_all(&node.data);
        made.and_then(|()| fs::set_permissions(&node.data, fs::Permissions::from_mode(0o700)))
            .map_err(|error| format!("{}: {error}", node.data.display()))
    }

    async fn view(&self) -> Option<View> {
        let only = (self.program.nodes.len() == 1).then_some(NodeIndex(0));
        Some(View { leader: Some(only.or(self.connections.network.traffic.likely_leader())?), lagging: None })
    }

    fn is_log(&self, _file: &Path) -> bool {
        true
    }
}

/// Hosts for processes, with the links of the network in this process.
#[derive(Debug)]
pub(crate) struct Routed {
    pub(crate) hosts: Arc<dyn Hosts>,
    pub(crate) network: Arc<Network>,
    pub(crate) ids: Vec<String>,
}

#[async_trait]
impl Hosts for Routed {
    fn address(&self, node: NodeIndex) -> IpAddr {
        self.hosts.address(node)
    }

    async fn spawn(&self, node: NodeIndex, command: Command) -> io::Result<Child> {
        self.hosts.spawn(node, command).await
    }

    async fn apply(&self, all: &Hindrance) -> Result<(), ClusterError> {
        self.network.with_links(|links| {
            links.blocked.clear();
            for Link { from, to } in all.links.keys() {
                links.blocked.entry(self.ids[from.0].clone()).or_default().insert(self.ids[to.0].clone());
            }
            links.unreachable = all.unreachable.iter().map(|node| self.ids[node.0].clone()).collect();
        });
        Ok(())
    }

    async fn probe(&self, link: Link) -> Result<Probe, ClusterError> {
        let is_blocked =
            self.network.with_links(|links| links.is_blocked(&self.ids[link.from.0], &self.ids[link.to.0]));
        Ok(if is_blocked { Probe::Lost } else { Probe::Arrived })
    }

    async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        let index = |name: &str| self.ids.iter().position(|id| id == name).map(NodeIndex);
        let count = |((from, to), count): (&(String, String), &u64)| {
            Some((Link::new(index(from)?, index(to)?), *count))
        };
        Ok(self.network.with_links(|links| links.dropped.iter().filter_map(count).collect()))
    }

    fn traffic(&self) -> Option<&Traffic> {
        Some(&self.network.traffic)
    }

    async fn knock(&self, node: &Node) -> Port {
        // The caller may wait for a change in a loop.
        tokio::task::yield_now().await;
        if self.network.with_links(|links| links.unreachable.contains(&node.name)) {
            Port::Silent
        } else if self.network.is_connected(&node.name) {
            Port::Accepts
        } else {
            Port::Refuses
        }
    }

    fn disk(&self, node: NodeIndex) -> Option<&Disk> {
        self.hosts.disk(node)
    }

    fn has_virtual_time(&self) -> bool {
        self.hosts.has_virtual_time()
    }

    fn has_disk(&self, node: NodeIndex) -> bool {
        self.hosts.has_disk(node)
    }

    async fn delegate(
        &self,
        node: NodeIndex,
        work: &Work,
    ) -> Option<Result<serde_json::Value, ClusterError>> {
        self.hosts.delegate(node, work).await
    }
}
