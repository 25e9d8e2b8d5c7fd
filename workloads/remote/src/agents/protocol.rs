//! The agent's protocol. The agent prints [`GREETING`] and its version in a line; then both ends speak HTTP/2, which
//! provides independent streams with flow control. Each stream begins with one [`Request`] and its reply, as a line of JSON
//! each. A reply is `{"Ok": VALUE}` or `{"Err": TEXT}`. Some requests or replies are followed by plain bytes.
//!
//! No message holds a time of day, so the hosts' clocks do not matter.

use cluster::linux::disk::work::Work;
use cluster::{Disturbance, ProcessState};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

pub(super) const GREETING: &str = "assay-agent-protocol";
/// The messages may change with every release, so both ends must be of the same one.
pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Time between two pings of the harness.
pub(super) const PING_INTERVAL: Duration = Duration::from_secs(1);
/// Time without a message after which each end gives the other up.
pub(super) const SILENCE_LIMIT: Duration = Duration::from_secs(6);

/// The port of the discard service. A host refuses or accepts a connection there; both show that packets pass.
pub(super) const PROBE_PORT: u16 = 9;

/// The comment of each request gives the value of its reply.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// [`Facts`].
    Hello,
    /// The present addresses of the host, without those of the loopback.
    Addresses,
    Ping,
    /// The agent heals and ends everything, replies, and exits.
    End,
    /// [`Paths`]. Gives the agent a node, with a folder and, if asked, a disk.
    Prepare {
        name: String,
        disk: bool,
        /// The addresses of its server. The agents of other runs cannot have them at the same time.
        reserved: Vec<SocketAddr>,
        /// The user of the server and the adapter, if the agent is root.
        user: Option<String>,
        /// Programs on the host that this user must be able to run.
        programs: Vec<PathBuf>,
    },
    /// The [`Leftover`](super::Leftover)s of other agents.
    Sweep {
        removes: bool,
    },
    /// Whether another run has a node or a worker on the host.
    IsBusy,
    /// Writes the bytes after the request to a file below the working directory of scripts.
    File {
        path: PathBuf,
        mode: u32,
        bytes: u64,
    },
    /// A `Result` with the script's output or the reason of its failure.
    Script {
        text: String,
        variables: BTreeMap<String, String>,
        user: Option<String>,
        limit: Duration,
        is_logged: bool,
        /// Whether it runs as the user of [`Request::Prepare`].
        is_of_server: bool,
        /// The length of its standard input, which follows the request.
        stdin_bytes: Option<u64>,
        /// Whether its standard output follows the reply.
        returns_stdout: bool,
    },
    /// [`ServerReply`]. `expects_end` applies before the action.
    Server {
        role: Role,
        expects_end: bool,
        action: Action,
    },
    /// The bytes of a log from this offset on follow the reply. With `waits`, the reply waits a while for some.
    Log {
        role: Role,
        offset: u64,
        waits: bool,
    },
    /// The stream carries standard input and output of the adapter that was started last.
    Talk,
    /// Removes the node's data.
    Wipe,
    /// The result of the work.
    Work(Work),
    /// Replaces the rules of the agent's chain. TCP on the `spared` ports always passes.
    Block {
        rules: BTreeSet<Rule>,
        spared: BTreeSet<u16>,
        /// By the sender's IPv4 address.
        disturbed: BTreeMap<IpAddr, Disturbance>,
    },
    /// [`Disturbed`](cluster::Disturbed) since the start, by the sender.
    Disturbed,
    /// Whether the server's other ports are closed too.
    Fence(Fence),
    /// The ports that could be opened. Replaces the agent's listeners, which receive probes.
    Listen(Vec<SocketAddr>),
    /// [`Probe`](cluster::Probe). Sends payload to such a listener.
    Probe(SocketAddr),
    /// The store's dropped packets since the start, by their sender.
    Dropped,
    /// [`Port`](cluster::testbed::Port).
    Knock(SocketAddr),
    /// The same. If the port accepts, the stream carries the connection from then on.
    Connect(SocketAddr),
    /// [`Threads`]. Stops the processes of another container of the agent's pod. If `is_fatal`, they never go on.
    Freeze {
        container: String,
        is_fatal: bool,
    },
    /// [`Threads`]. Lets them go on, or die, if they are stopped.
    Release {
        container: String,
    },
}

/// Closes ports to all machines but some.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Fence {
    pub(crate) ports: Vec<SocketAddr>,
    pub(crate) admitted: BTreeSet<IpAddr>,
}

/// The threads of a container, as `/proc` shows them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Threads {
    /// The container's first process.
    pub(crate) pid: u32,
    pub(crate) all: usize,
    pub(crate) stopped: usize,
}

/// What an agent finds on its host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Facts {
    /// Those of the host's interfaces, without loopback and link-local ones.
    pub(crate) addresses: Vec<IpAddr>,

    /// Whether `ip6tables` works.
    pub(crate) cuts_ipv6: bool,
    pub(crate) powers: Powers,
}

/// Paths on a host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Paths {
    pub(crate) data: PathBuf,
    /// The agent's program under the name that makes it Assay's server.
    pub(crate) server: PathBuf,
    /// The new paths of the programs.
    pub(crate) programs: Vec<PathBuf>,
}

/// For each kind of fault, why an agent cannot inject it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Powers {
    pub no_links: Option<String>,
    pub no_disks: Option<String>,
    pub no_slow_disks: Option<String>,
    /// Whether it can cut a link one way, and prove that.
    pub matches_payload: bool,
    pub queues_packets: bool,
}

/// Drops the packets that arrive from an address: all, those to a TCP port, or those with payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Rule {
    pub(crate) from: IpAddr,
    pub(crate) port: Option<u16>,
    pub(crate) is_payload_only: bool,
}

/// The two processes of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Role {
    Server,
    Adapter,
}

/// A call of [`Server`](cluster::testbed::Server).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Action {
    State,
    ExpectedEnd,
    Crashes,
    Start { words: Vec<String>, variables: BTreeMap<String, String>, user: Option<String> },
    Kill,
    Terminate(Duration),
    Pause,
    Resume,
    LimitMemory,
    UnlimitMemory,
    OwnsListener(SocketAddr),
}

/// The result of an action, and the server after it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ServerReply {
    pub(crate) value: Value,
    pub(crate) state: ProcessState,
    pub(crate) evidence: Value,
    /// The file that its first process runs.
    pub(crate) program: Option<PathBuf>,
}
