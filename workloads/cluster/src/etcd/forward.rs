//! Single faults and requests of an operator, for programs that drive a [`Cluster`] without the nemesis.

use super::Cluster;
use crate::testbed::{Armed, Failpoint, Port};
use crate::{
    Block, ClusterError, Crash, Disturbed, Ended, Hindrance, Link, MemoryLimit, Node, NodeIndex, Probe,
    ProcessState,
};
use proto::etcdserverpb::{Member, SnapshotResponse};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tonic::{Status, Streaming};

/// Declares methods that call the method of the same name of the testbed, or of a member's client.
macro_rules! forward {
    ($(#[$doc:meta] fn $name:ident($($argument:ident: $type:ty),*) -> $result:ty;)*) => {$(
        #[$doc]
        pub fn $name(&self, $($argument: $type),*) -> $result {
            self.testbed.$name($($argument),*)
        }
    )*};
    ($(#[$doc:meta] async fn $name:ident($($argument:ident: $type:ty),*) -> $result:ty;)*) => {$(
        #[$doc]
        pub async fn $name(&self, $($argument: $type),*) -> $result {
            self.testbed.$name($($argument),*).await
        }
    )*};
    ($(#[$doc:meta] member $name:ident($($argument:ident: $type:ty),*) -> $result:ty;)*) => {$(
        #[$doc]
        pub async fn $name(&self, index: NodeIndex, $($argument: $type),*) -> Result<$result, Status> {
            self.etcd.clients[index.0].$name($($argument),*).await
        }
    )*};
}

type Done<T = ()> = Result<T, ClusterError>;

impl Cluster {
    forward! {
        /// All nodes, by index.
        fn nodes() -> &[Node];
        /// The node with this index.
        fn node(index: NodeIndex) -> &Node;
        /// Counters of the packets on disturbed links since the start.
        fn disturbed() -> BTreeMap<Link, Disturbed>;
        /// Changes the time of day that a node sees, by this many seconds. Needs [`Spec::clocks`](crate::Spec::clocks).
        fn set_time_of_day(index: NodeIndex, seconds: i64) -> Done;
        /// Sets the additional uptime that a node sees from its next start on.
        fn set_uptime(index: NodeIndex, longer: Option<Duration>) -> ();
    }

    /// Drops the unsynced data of a node's disk, which then fails until [`Cluster::replug_disk`].
    pub fn cut_disk_power(&self, index: NodeIndex) -> Done {
        self.testbed.disk(index)?.cut_power()
    }

    /// Fills a node's disk, and returns the number of bytes written.
    pub fn fill_disk(&self, index: NodeIndex) -> Done<u64> {
        self.testbed.disk(index)?.fill()
    }

    /// Frees the space taken by [`Cluster::fill_disk`].
    pub fn unfill_disk(&self, index: NodeIndex) -> Done {
        self.testbed.disk(index)?.unfill()
    }

    /// Removes the limit set by [`Cluster::slow_disk`].
    pub fn speed_up_disk(&self, index: NodeIndex) -> Done {
        self.testbed.disk(index)?.speed_up()
    }

    /// The system's error for a test write to a node's disk; `None` if the write succeeds.
    pub fn disk_complaint(&self, index: NodeIndex) -> Done<Option<String>> {
        Ok(self.testbed.disk(index)?.trial().err().map(|error| error.to_string()))
    }

    forward! {
        /// Starts a node's process on its data, unless it runs.
        async fn start_node(index: NodeIndex) -> Done<u32>;
        /// Sends SIGKILL, and waits for the end; `None` if no process ran.
        async fn kill(index: NodeIndex) -> Done<Option<Ended>>;
        /// Sends SIGTERM, and waits up to ten seconds for the end; `None` if no process ran.
        async fn terminate(index: NodeIndex) -> Done<Option<Ended>>;
        /// Until the next start, an end of the node's process is no crash.
        async fn expect_end(index: NodeIndex) -> ();
        /// How the process ended after [`Cluster::expect_end`]; `None` while it runs.
        async fn expected_end(index: NodeIndex) -> Option<Ended>;
        /// Stops a node's process with SIGSTOP, and waits for the effect.
        async fn pause(index: NodeIndex) -> Done<ProcessState>;
        /// Lets a paused process continue.
        async fn resume(index: NodeIndex) -> Done<ProcessState>;
        /// The current state of a node's process.
        async fn state(index: NodeIndex) -> ProcessState;
        /// What the kernel or docker says about a process in this state.
        async fn evidence(index: NodeIndex, state: &ProcessState) -> serde_json::Value;
        /// Every process that has ended by itself since the start, even if it was started again.
        async fn crashes() -> Vec<Crash>;
        /// Opens all links, resumes paused processes, and starts stopped ones.
        async fn heal() -> Done;
        /// Blocks links on behalf of a fault.
        async fn cut(fault: u64, links: BTreeMap<Link, Block>) -> Done;
        /// Replaces the hindrance of one fault. Those of other faults stay.
        async fn hinder(fault: u64, hindrance: Hindrance) -> Done;
        /// Removes the hindrance of one fault.
        async fn mend(fault: u64) -> Done;
        /// Removes the hindrances of all faults.
        async fn mend_all() -> Done;
        /// The links that are blocked, by all faults together.
        async fn blocked() -> BTreeMap<Link, Block>;
        /// The nodes that clients cannot reach.
        async fn unreachable() -> BTreeSet<NodeIndex>;
        /// Sends a few bytes over a link, without help from the system under test.
        async fn probe(link: Link) -> Done<Probe>;
        /// Traffic lost on each link since the start: packets in a `netns` cluster, bytes in a `local` one.
        async fn dropped() -> Done<BTreeMap<Link, u64>>;
        /// Activates a failpoint in a node's process.
        async fn arm(index: NodeIndex, failpoint: &Failpoint) -> Done<Armed>;
        /// Difference between a member's time of day and ours, in seconds. etcd does not report it.
        async fn time_of_day_off(index: NodeIndex) -> Done<f64>;
        /// Difference between the uptime that a node's process sees and ours, in seconds.
        async fn uptime_offset(index: NodeIndex) -> Option<u64>;
        /// Mounts a node's disk again. Its process must not run.
        async fn replug_disk(index: NodeIndex) -> Done;
        /// Makes a node's disk read-only, until [`Cluster::replug_disk`].
        async fn make_disk_read_only(index: NodeIndex) -> Done;
        /// Limits the writes of a node's process to its disk.
        async fn slow_disk(index: NodeIndex, writes_per_s: u32) -> Done;
        /// Duration of `writes` synced writes to a slow disk.
        async fn time_slow_disk(index: NodeIndex, writes: u32) -> Done<Duration>;
        /// Limits a node's process to its current memory.
        async fn limit_memory(index: NodeIndex) -> Done<MemoryLimit>;
        /// Removes the memory limit of a node's process.
        async fn unlimit_memory(index: NodeIndex) -> Done;
    }

    forward! {
        /// Defragments a member's data.
        member defragment() -> ();
        /// Requests a snapshot of a member's data.
        member snapshot() -> Streaming<SnapshotResponse>;
        /// Compacts the history of all members up to a revision.
        member compact(revision: i64) -> ();
        /// Reads at a past revision, which fails if the revision is compacted.
        member read_at(revision: i64) -> ();
        /// Makes the leader, node `index`, transfer its leadership to another member.
        member move_leader(target_id: u64) -> ();
        /// The members according to node `index`.
        member members() -> Vec<Member>;
        /// Removes a member, with a request to node `index`.
        member remove_member(id: u64) -> ();
        /// Promotes a learner to a voter, with a request to node `index`.
        member promote_member(id: u64) -> ();
    }

    /// Adds a node as a member, with a request to node `index`. Returns its new member id.
    pub async fn add_member(&self, index: NodeIndex, node: NodeIndex, learner: bool) -> Result<u64, Status> {
        self.etcd.clients[index.0].add_member(&self.node(node).peer_url, learner).await
    }

    /// All node indexes, in order.
    pub fn indexes(&self) -> impl Iterator<Item = NodeIndex> + use<> {
        self.testbed.indexes()
    }

    /// Removes the data of a node whose process does not run. The node later starts with its old flags.
    pub async fn lose_data(&self, index: NodeIndex) -> Done {
        self.testbed.wipe(index).await
    }

    /// The same for a node that is no member. It joins the existing cluster at its next start.
    pub async fn wipe(&self, index: NodeIndex) -> Done {
        self.lose_data(index).await?;
        self.etcd.known().joined.insert(index);
        Ok(())
    }

    /// Whether the node's client port refuses connections, which shows that no process listens on it.
    pub async fn refuses(&self, index: NodeIndex) -> bool {
        self.testbed.knock(index).await == Port::Refuses
    }

    /// Whether the node's client port accepts a connection.
    pub async fn connects(&self, index: NodeIndex) -> bool {
        self.testbed.knock(index).await == Port::Accepts
    }
}
