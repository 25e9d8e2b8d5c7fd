//! The servers that a benchmark sends its load to, and whose use of resources it records.

use crate::failure::Failure;
use cluster::ProcessState;
use cluster::linux::process::listening_process;
use etcd_cluster::Cluster;
use external::Store;
use harness::Driver;
use load::{ADAPTER_SUFFIX, Endpoint, MonitoredServer};
use std::net::ToSocketAddrs;

pub fn endpoints(cluster: &Cluster) -> Result<Vec<Endpoint>, Failure> {
    cluster
        .testbed()
        .nodes()
        .iter()
        .map(|node| Endpoint::parse(&node.client_url).map_err(Failure::Unknown))
        .collect()
}

/// The members of a cluster. Their processes and files are visible only if it `is_local`.
pub async fn members(cluster: &Cluster, is_local: bool) -> Vec<MonitoredServer> {
    let mut members = Vec::new();
    for node in cluster.testbed().nodes() {
        let pid = match cluster.testbed().state(node.index).await {
            ProcessState::Running { pid } | ProcessState::Paused { pid } => Some(pid),
            ProcessState::Killed | ProcessState::Exited { .. } => None,
        };
        members.push(MonitoredServer {
            name: node.name.clone(),
            pid: pid.filter(|_| is_local),
            address: Endpoint::parse(&node.client_url).ok().map(|endpoint| endpoint.address),
            data: is_local.then(|| node.data.clone()),
        });
    }
    members
}

pub fn of_endpoint(endpoint: &Endpoint) -> MonitoredServer {
    // The sampler does not support TLS.
    let address = endpoint.encryption.is_none().then_some(endpoint.address);
    MonitoredServer {
        name: endpoint.url.clone(),
        pid: listening_process(endpoint.address),
        address,
        data: None,
    }
}

/// The process behind an endpoint on this machine. It has the name of its program, since that may be a proxy of the store.
fn of_listener((host, port): &(String, u16)) -> Option<MonitoredServer> {
    let pid = (host.as_str(), *port).to_socket_addrs().ok()?.find_map(listening_process)?;
    let program = std::fs::read_to_string(format!("/proc/{pid}/comm")).ok()?;
    let name = format!("{} at port {port}", checker::render::visible(program.trim_end()));
    Some(MonitoredServer { name, pid: Some(pid), address: None, data: None })
}

/// All nodes on this machine or of the run's own, and the adapters. `names` are those of the nodes that get requests.
pub fn behind_adapters(store: &Store, names: &[String]) -> Vec<MonitoredServer> {
    let monitored = |name, data| MonitoredServer { name, pid: None, address: None, data };
    let nodes = store.testbed().into_iter().flat_map(|testbed| testbed.nodes());
    let adapters = names
        .iter()
        .take(store.adapter_count())
        .map(|name| monitored(format!("{name}{ADAPTER_SUFFIX}"), None));
    nodes
        .map(|node| monitored(node.name.clone(), Some(node.data.clone())))
        .chain(store.endpoints().iter().filter_map(of_listener))
        .chain(adapters)
        .collect()
}
