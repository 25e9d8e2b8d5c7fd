//! The host of one node.

use super::protocol::Request;
use super::{Agent, RemoteError};
use cluster::testbed::Port;
use parking_lot::Mutex;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// An agent, and the address at which other nodes reach its host. Both change if a pod is replaced.
#[derive(Debug)]
pub struct Host(Mutex<(Arc<Agent>, IpAddr)>);

impl Host {
    pub fn new(agent: Agent, address: IpAddr) -> Host {
        Host(Mutex::new((Arc::new(agent), address)))
    }

    pub fn replace(&self, agent: Agent, address: IpAddr) {
        *self.0.lock() = (Arc::new(agent), address);
    }

    pub fn agent(&self) -> Arc<Agent> {
        Arc::clone(&self.0.lock().0)
    }

    pub fn address(&self) -> IpAddr {
        self.0.lock().1
    }

    /// Makes the agent listen on these ports and no others. Returns those that it could open.
    pub(super) async fn listen(&self, ports: &[u16]) -> Vec<u16> {
        let addresses = ports.iter().map(|&port| SocketAddr::new(self.address(), port)).collect();
        // An earlier release does not know the request, and a lost agent fails the next one too.
        self.agent().call(&Request::Listen(addresses)).await.unwrap_or_default()
    }

    /// Connects from this host to a port of `other`, which may be the same.
    pub(crate) async fn knock(&self, other: &Host, port: u16) -> Result<Port, RemoteError> {
        self.agent().call(&Request::Knock(SocketAddr::new(other.address(), port))).await
    }
}
