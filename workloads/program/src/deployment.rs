//! Everything that a run starts, and the faults on it. They hit the store behind the adapters if there is one, and
//! otherwise the nodes.

use crate::{
    containers::Containers,
    node::{NodeError, Nodes},
    servers::Servers,
};
use serde_json::{Value, json};

/// The processes of a run.
pub(crate) struct Deployment {
    /// The nodes, or the adapters of the store.
    pub(crate) nodes: Nodes,
    pub(crate) store: Store,
}

/// The targets of faults.
pub(crate) enum Store {
    /// The nodes themselves.
    Nodes,
    /// The servers of a system file.
    Servers(Servers),
    /// Services of a compose file.
    Containers(Containers),
}

impl Deployment {
    /// Starts everything, and waits until it is ready.
    pub(crate) async fn start(&mut self) -> Result<(), NodeError> {
        match &mut self.store {
            Store::Nodes => {}
            Store::Servers(servers) => servers.start_all().await?,
            Store::Containers(containers) => {
                containers.start_all().await?;
                self.nodes.set_variables(containers.variables());
            }
        }
        self.nodes.start_all().await
    }

    /// The names of the nodes and services that faults hit.
    pub(crate) fn targets(&self) -> &[String] {
        match &self.store {
            Store::Nodes | Store::Servers(_) => self.nodes.ids(),
            Store::Containers(containers) => containers.ids(),
        }
    }

    /// Kills a node. Returns how it ended.
    pub(crate) async fn kill(&mut self, at: usize) -> Result<String, NodeError> {
        let ended = match &mut self.store {
            Store::Nodes => self.nodes.kill(at).await,
            Store::Servers(servers) => servers.kill(at).await,
            Store::Containers(containers) => containers.kill(at).await,
        };
        ended.map_err(|why| self.failed(at, why))
    }

    /// Starts killed nodes again, and waits until they are ready.
    pub(crate) async fn restart(&mut self, nodes: &[usize]) -> Result<(), NodeError> {
        match &mut self.store {
            Store::Nodes => self.nodes.start(nodes).await,
            Store::Servers(servers) => servers.start(nodes).await,
            Store::Containers(containers) => {
                let before = containers.variables();
                let started = containers.start(nodes).await;
                let after = containers.variables();
                started.map_err(|why| self.failed(nodes[0], why))?;
                if before == after {
                    return Ok(());
                }
                // Docker gave a container another address, which adapters learn only at their start.
                self.nodes.end().await;
                self.nodes.set_variables(after);
                self.nodes.start_all().await
            }
        }
    }

    /// Stops or continues a node. Returns its state as the kernel or docker shows it.
    pub(crate) async fn pause(&mut self, at: usize, pause: bool) -> Result<String, NodeError> {
        let state = match &mut self.store {
            Store::Nodes => self.nodes.pause(at, pause).await.map(String::from),
            Store::Servers(servers) => servers.pause(at, pause).await.map(String::from),
            Store::Containers(containers) => containers.pause(at, pause).await,
        };
        state.map_err(|why| self.failed(at, why))
    }

    /// Cuts all links between two groups of nodes. Returns the proof.
    pub(crate) async fn cut(&mut self, one: &[usize], other: &[usize]) -> Result<Value, NodeError> {
        let groups =
            [one, other].map(|group| group.iter().map(|at| self.targets()[*at].clone()).collect::<Vec<_>>());
        let proof = match &mut self.store {
            Store::Nodes => {
                self.nodes.network().cut(&groups);
                Ok(json!({}))
            }
            Store::Servers(servers) => servers.cut(one, other).await,
            Store::Containers(containers) => containers.cut(one, other).await,
        };
        let mut proof = proof.map_err(|why| self.failed(one[0], why))?;
        proof["groups"] = json!(groups);
        Ok(proof)
    }

    /// Restores all links. Returns how many messages or packets were dropped.
    pub(crate) async fn open(&mut self) -> Result<u64, NodeError> {
        let dropped = match &mut self.store {
            Store::Nodes => Ok(self.nodes.network().heal()),
            Store::Servers(servers) => servers.open().await,
            Store::Containers(containers) => containers.open().await,
        };
        dropped.map_err(|why| self.failed(0, why))
    }

    /// Undoes the pause and the partition that a fault may have left.
    pub(crate) async fn heal(&mut self) {
        match &mut self.store {
            Store::Nodes => {
                self.nodes.network().heal();
                self.nodes.resume().await;
            }
            Store::Servers(servers) => servers.heal().await,
            Store::Containers(containers) => containers.heal().await,
        }
    }

    /// Complains about each process that ended by itself.
    pub(crate) async fn note_ended(&mut self) {
        let complaints = &self.nodes.network().complaints;
        match &mut self.store {
            Store::Nodes => {}
            Store::Servers(servers) => servers.note_ended(complaints).await,
            Store::Containers(containers) => containers.note_ended(complaints).await,
        }
        self.nodes.note_ended().await;
    }

    /// Ends all processes.
    pub(crate) async fn end(&mut self) {
        self.nodes.end().await;
        match &mut self.store {
            Store::Nodes => {}
            Store::Servers(servers) => servers.end().await,
            Store::Containers(containers) => containers.end().await,
        }
    }

    fn failed(&self, at: usize, why: String) -> NodeError {
        NodeError::Fault { node: self.targets()[at].clone(), why }
    }
}
