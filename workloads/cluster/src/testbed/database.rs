//! The interfaces through which the nemesis operates a store.

use super::{Backups, Launch, Rollback, Script, Version};
use crate::{ClockBounds, ClusterError, Node, NodeIndex};
use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt::Debug;
use std::path::Path;
use std::pin::Pin;
use std::time::Duration;
use tokio_stream::Stream;

/// Starts the servers of a store, and queries them. Only the first two methods are required, and each further one enables more
/// faults. An error of type `String` is shown to the user.
#[async_trait]
pub trait Database: Send + Sync + Debug {
    /// The command of a node's server.
    fn launch(&self, node: &Node) -> Result<Launch, ClusterError>;

    /// Succeeds if the node's server answers.
    async fn answers(&self, node: &Node) -> Result<(), String>;

    fn limits(&self) -> Limits {
        Limits::default()
    }

    /// Makes the empty data folder of a node ready for a start.
    async fn prepare(&self, _node: &Node) -> Result<(), String> {
        Ok(())
    }

    /// Asks the nodes for their roles; `None` if the store does not report them.
    async fn view(&self) -> Option<View> {
        None
    }

    /// Whether a node leads. Unlike [`Database::view`], it need not wait for the other nodes.
    async fn leads(&self, node: NodeIndex) -> bool {
        self.view().await.is_some_and(|view| view.leader == Some(node))
    }

    /// Whether [`Database::leads`] starts a process.
    fn asks_by_script(&self) -> bool {
        false
    }

    /// Wraps a shell command of the user for a node. It gets the same variables as the store's own scripts.
    fn script(&self, node: &Node, text: &str) -> Script {
        let variables = [("NODE", node.name.clone()), ("DATA", node.data.display().to_string())];
        let variables = variables.map(|(name, value)| (name.to_owned(), value)).into();
        Script { text: text.to_owned(), variables, folder: ".".into(), ..Script::default() }
    }

    /// Whether a path in a data folder is a log: a file that the server appends to and syncs.
    fn is_log(&self, _file: &Path) -> bool {
        false
    }

    /// Whether a path in a data folder holds data, and not settings.
    fn is_data(&self, _file: &Path) -> bool {
        true
    }

    /// Whether a file that [`Database::is_data`] accepts might be only the server's text log.
    fn may_be_text_log(&self, _file: &Path) -> bool {
        false
    }

    /// Whether the store implements [`Database::repair`].
    fn can_repair(&self) -> bool {
        false
    }

    /// Repairs the damaged files of a stopped server, and returns the tool's output; `None` if the store has no repair tool.
    async fn repair(&self, _node: &Node) -> Option<Result<String, String>> {
        None
    }

    /// Does the operator's work on a member after the faults of these names have ended. Returns whether its server needs a restart.
    async fn after_heal(&self, _node: &Node, _faults: &[String]) -> Result<bool, ClusterError> {
        Ok(false)
    }

    fn clock_bounds(&self) -> ClockBounds {
        ClockBounds::default()
    }

    /// The time of day that a server reports, in seconds since 1970.
    async fn time_of_day(&self, node: &Node) -> Result<f64, String> {
        Err(format!("{} cannot be asked for the time", node.name))
    }

    fn members(&self) -> Option<&dyn Members> {
        None
    }

    fn backups(&self) -> Option<&dyn Backups> {
        None
    }

    fn admin(&self) -> Option<&dyn Admin> {
        None
    }

    /// Makes a node run this version from its next start on.
    async fn set_version(&self, node: &Node, _version: Version) -> Result<(), String> {
        Err(format!("{} has no other version", node.name))
    }

    /// Applies only if the store meets [`Need::Rollback`](super::Need::Rollback).
    fn rollback(&self) -> Rollback {
        Rollback::WhileMixed
    }

    /// Evidence of a running server's version, as an object with parts such as `version`, `image`, `program` and `command`.
    async fn version(&self, _node: &Node, _pids: &[u32]) -> Value {
        Value::Null
    }

    /// The user's own fault of this name.
    fn custom(&self, _name: &str) -> Option<&dyn Custom> {
        None
    }
}

/// The timeouts of a store's servers, and the policy for restarts.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// From a restart until the server answers. After the kill of a majority, this includes an election.
    pub start: Duration,
    /// From SIGTERM until the server has ended. A leader may transfer its leadership first.
    pub stop: Duration,
    /// Whether a server is killed after `stop`, as an init system does. Otherwise the fault fails.
    pub kills_after_stop: bool,
    /// Whether healing restarts a crashed server. A loss of data in that crash then counts as an anomaly.
    pub restarts_crashed: bool,
}

impl Default for Limits {
    fn default() -> Limits {
        let (start, stop) = (Duration::from_secs(15), Duration::from_secs(10));
        Limits { start, stop, kills_after_stop: false, restarts_crashed: true }
    }
}

impl Limits {
    /// For a store that has promised neither to end on SIGTERM nor to survive a crash.
    pub fn of_any_store(start: Duration) -> Limits {
        Limits { start, kills_after_stop: true, restarts_crashed: false, ..Limits::default() }
    }
}

/// The roles by which a fault selects its nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct View {
    /// The leader, if known.
    pub leader: Option<NodeIndex>,
    /// The node with the lowest applied index, among those that answer.
    pub lagging: Option<NodeIndex>,
}

/// Membership changes. Each method sends one request to the member `by`, and the caller retries after an error.
#[async_trait]
pub trait Members: Send + Sync {
    async fn is_member(&self, by: NodeIndex, node: NodeIndex) -> Result<bool, String>;

    /// Returns the store's response.
    async fn remove(&self, by: NodeIndex, node: NodeIndex) -> Result<Value, String>;

    /// Adds an empty node, for a store that must know of it before its server starts.
    async fn announce(&self, _by: NodeIndex, _node: NodeIndex, _learner: bool) -> Result<(), String> {
        Ok(())
    }

    /// Adds an empty node whose server has started.
    async fn admit(&self, _by: NodeIndex, _node: NodeIndex) -> Result<(), String> {
        Ok(())
    }

    /// Makes a learner a voter.
    async fn promote(&self, _by: NodeIndex, node: NodeIndex) -> Result<(), String> {
        Err(format!("{node} cannot be a learner"))
    }

    /// The number of voters; `None` if the store does not report it.
    async fn voters(&self, _by: NodeIndex) -> Result<Option<usize>, String> {
        Ok(None)
    }
}

/// The sizes of the parts of a snapshot, in bytes.
pub type SnapshotParts = Pin<Box<dyn Stream<Item = Result<usize, String>> + Send>>;

/// Requests of an operator to a store with a replicated log and revisions.
#[async_trait]
pub trait Admin: Send + Sync {
    async fn defragment(&self, node: NodeIndex) -> Result<(), String>;

    async fn snapshot(&self, node: NodeIndex) -> Result<SnapshotParts, String>;

    async fn revision(&self, node: NodeIndex) -> Result<i64, String>;

    async fn compact(&self, node: NodeIndex, revision: i64) -> Result<(), String>;

    /// Reads at a revision. Returns the store's refusal if the revision is compacted.
    async fn compacted(&self, node: NodeIndex, revision: i64) -> Option<String>;

    /// The highest committed index of all members that answer.
    async fn committed(&self) -> u64;

    async fn knows_leader(&self, node: NodeIndex) -> bool;

    async fn move_leader(&self, from: NodeIndex, to: NodeIndex) -> Result<(), String>;
}

/// A fault of the user's own. Each method runs a script on a node, and returns its output.
#[async_trait]
pub trait Custom: Send + Sync {
    /// Selects the nodes for the fault, such as `leader`.
    fn target(&self) -> &str;

    async fn start(&self, node: &Node) -> Result<String, String>;

    /// Succeeds while the fault is in effect.
    async fn prove(&self, node: &Node) -> Result<String, String>;

    async fn end(&self, node: &Node) -> Result<String, String>;
}
