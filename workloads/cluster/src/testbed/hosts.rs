//! Where the nodes run: their processes, disks and links.

use super::lacks::NO_CLIENT_PACKETS;
use super::{Launch, Script, Traffic};
use crate::linux::disk::Disk;
use crate::linux::disk::work::{OnDisk, Work};
use crate::{
    ClusterError, Crash, Disturbance, Disturbed, Ended, Hindrance, Link, MemoryLimit, Node, NodeIndex, Probe,
    ProcessState,
};
use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fs, io};
use tokio::net::TcpStream;
use tokio::process::Child;
use tokio::time::timeout;

/// Time after which a port that neither accepts nor refuses a connection counts as silent.
const KNOCK_TIMEOUT: Duration = Duration::from_millis(400);

/// The hosts of all nodes, and the network between them. Nothing here knows which store runs on them.
#[async_trait]
pub trait Hosts: Send + Sync + Debug {
    /// The current address of a node.
    fn address(&self, node: NodeIndex) -> IpAddr;

    /// The address at which a process of [`Hosts::spawn`] reaches a node.
    fn client_address(&self, node: NodeIndex) -> IpAddr {
        self.address(node)
    }

    /// Starts a process that reaches the node as its clients do, as the leader of a new process group.
    async fn spawn(&self, node: NodeIndex, command: Command) -> io::Result<Child>;

    /// A process beside a node on another machine, with its output in `log`; `None` if the node is on this one.
    fn adapter(&self, _node: NodeIndex, _log: &Path) -> Option<io::Result<Box<dyn Server>>> {
        None
    }

    /// Runs a script on the node's host, and returns its output. The error says how it ended, with its output.
    async fn run(&self, node: NodeIndex, script: &Script) -> Result<String, String> {
        script.run(|command| self.spawn(node, command)).await
    }

    /// Replaces all effects on the traffic with `all`.
    async fn apply(&self, all: &Hindrance) -> Result<(), ClusterError>;

    /// Sends a few bytes over a link, without help from the store. They must take every way that the store can take.
    async fn probe(&self, link: Link) -> Result<Probe, ClusterError>;

    /// Whether a link can deliver if no fault blocks it. A container that does not run has no links.
    async fn has_link(&self, _link: Link) -> Result<bool, ClusterError> {
        Ok(true)
    }

    /// The store's traffic that was dropped or held back on each link since the start, without probes. It is an error if
    /// another program has opened a blocked link.
    async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError>;

    /// Counters of the packets on disturbed links since the start.
    fn disturbed(&self) -> BTreeMap<Link, Disturbed> {
        BTreeMap::new()
    }

    /// Replaces the steady delays, which add to those of faults; `None` unless these hosts do that themselves.
    async fn delay(
        &self,
        _delays: &BTreeMap<Link, Disturbance>,
        _includes_probes: bool,
    ) -> Option<Result<(), ClusterError>> {
        None
    }

    /// Counters of the packets that [`Hosts::delay`] has held back.
    fn delayed(&self) -> BTreeMap<Link, Disturbed> {
        BTreeMap::new()
    }

    /// Disturbs the packets that clients send to a node. A loss cuts the connection within that packet.
    async fn disturb_clients(&self, _node: NodeIndex, _: Disturbance) -> Result<Box<dyn Tap>, ClusterError> {
        Err(ClusterError::Spec(NO_CLIENT_PACKETS.to_owned()))
    }

    /// `None` unless these hosts carry each message between the nodes.
    fn traffic(&self) -> Option<&Traffic> {
        None
    }

    /// Whether the supervisor keeps the clocks of these hosts, and sees their system calls.
    fn has_virtual_time(&self) -> bool {
        false
    }

    /// Connects to the node's client port, as a client does.
    async fn knock(&self, node: &Node) -> Port {
        match node.client_url.split_once("://") {
            Some((_, address)) => Port::of(TcpStream::connect(address)).await,
            None => Port::Unknown,
        }
    }

    /// The name of a node's data folder in `/proc` of its server, which tracers compare. It has no links and dots.
    fn traced_data_folder(&self, node: &Node) -> PathBuf {
        node.data.canonicalize().unwrap_or_else(|_| node.data.clone())
    }

    /// The disk of a node, if it has one of its own.
    fn disk(&self, _node: NodeIndex) -> Option<&Disk> {
        None
    }

    fn has_disk(&self, node: NodeIndex) -> bool {
        self.disk(node).is_some()
    }

    /// Has another machine do the work on a node's disk or files; `None` if they are on this one.
    async fn delegate(&self, _node: NodeIndex, _work: &Work) -> Option<Result<Value, ClusterError>> {
        None
    }

    /// Flushes a node's disk if it has one, so that a power loss does not take what the harness or a script has written.
    async fn sync(&self, node: NodeIndex) -> Result<(), ClusterError> {
        match (self.delegate(node, &Work::Disk(OnDisk::Sync)).await, self.disk(node)) {
            (Some(synced), _) => synced.map(drop),
            (None, Some(disk)) => disk.sync().await,
            (None, None) => Ok(()),
        }
    }

    /// Removes a node's data. Its server does not run.
    async fn wipe(&self, node: &Node) -> Result<(), ClusterError> {
        match fs::remove_dir_all(&node.data) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(ClusterError::io(format!("clearing {}", node.data.display()))(error))
            }
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Waits until the harness has lost a host. The run proves nothing from then on.
    async fn lost(&self) -> ClusterError {
        std::future::pending().await
    }

    /// Removes whatever would outlive this value, after all servers have ended. Returns remarks for the user.
    async fn remove(&self) -> Vec<String> {
        Vec::new()
    }
}

/// Disturbs packets until it is dropped.
pub trait Tap: Send + Sync + Debug {
    fn counts(&self) -> Disturbed;
}

/// The reaction of a client port to a new connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Port {
    Accepts,
    /// No process listens.
    Refuses,
    /// Packets are lost.
    Silent,
    /// The host has ended with its server, as a container does.
    Gone,
    /// The node has no known port.
    Unknown,
}

impl Port {
    pub async fn of(connecting: impl Future<Output = io::Result<TcpStream>>) -> Port {
        match timeout(KNOCK_TIMEOUT, connecting).await {
            Ok(Ok(_)) => Port::Accepts,
            Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Port::Refuses,
            Ok(Err(_)) | Err(_) => Port::Silent,
        }
    }
}

/// Creates the launch of a server. It is called only if the server really starts.
pub type Launcher<'a> = &'a (dyn Fn() -> Result<Launch, ClusterError> + Sync);

/// The server of one node, with all that it starts: a tree of processes, or a container.
#[async_trait]
pub trait Server: Send + Debug {
    /// Starts the server on its data, unless it runs. Returns its process id. An end is no longer expected then.
    async fn start(
        &mut self,
        node: &Node,
        launch: Launcher<'_>,
        hosts: &dyn Hosts,
    ) -> Result<u32, ClusterError>;

    async fn state(&mut self) -> ProcessState;

    /// What the kernel or docker says about a server in this state.
    fn evidence(&self, state: &ProcessState) -> Value;

    /// The ids of all its processes on this machine, the first one first; empty if they are out of reach.
    fn pids(&self) -> Vec<u32> {
        Vec::new()
    }

    /// Whether its processes do not descend from the command of its [`Launch`].
    fn is_started_by_daemon(&self) -> bool {
        false
    }

    /// Whether the process that listens on an address is one of its own; `None` if that is not known.
    async fn owns_listener(&mut self, _address: SocketAddr) -> Option<bool> {
        None
    }

    /// The file that it runs, if its processes are out of reach but its host tells that.
    fn program(&self) -> Option<PathBuf> {
        None
    }

    /// Deletes the server's pod, and returns the evidence that it is gone. [`Server::start`] waits for the next one.
    async fn delete(&mut self) -> Result<Value, ClusterError> {
        Err(ClusterError::Spec("the node is no pod of a StatefulSet".to_owned()))
    }

    /// What tells the server's pod from earlier ones.
    fn identity(&self) -> Value {
        Value::Null
    }

    /// Sends SIGKILL, and waits for the end. Returns `None` if the server did not run.
    async fn kill(&mut self, node: &Node) -> Result<Option<Ended>, ClusterError>;

    /// The same with SIGTERM. It is an error if the server still runs after `limit`.
    async fn terminate(&mut self, node: &Node, limit: Duration) -> Result<Option<Ended>, ClusterError>;

    /// Freezes the server, and waits for the effect.
    async fn pause(&mut self) -> Result<ProcessState, ClusterError>;

    /// Lets a paused server continue. Does nothing otherwise.
    async fn resume(&mut self) -> Result<ProcessState, ClusterError>;

    /// Until the next start, an end of the server is no crash, and shows as [`ProcessState::Killed`].
    fn expect_end(&mut self);

    /// How the server ended after [`Server::expect_end`]; `None` while it runs.
    async fn expected_end(&mut self) -> Option<Ended>;

    /// Every end of the server that nothing asked for, also if it runs again.
    async fn crashes(&mut self, node: &Node) -> Vec<Crash>;

    /// Limits the server to the memory that it has.
    async fn limit_memory(&mut self) -> Result<MemoryLimit, ClusterError>;

    /// Removes that limit. Does nothing if there is none.
    async fn unlimit_memory(&mut self) -> Result<(), ClusterError>;

    /// Ends the server for good.
    async fn end(&mut self, node: &Node) -> Result<(), ClusterError> {
        self.kill(node).await.map(drop)
    }
}
