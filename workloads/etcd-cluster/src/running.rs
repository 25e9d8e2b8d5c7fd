//! A running cluster of etcd or of our server.

use crate::database::Etcd;
use crate::status::MemberStatus;
use cluster::etcd::{lay_out, version_of};
use cluster::starting::{self, Excerpt};
use cluster::testbed::{Layout, Testbed};
use cluster::{ClusterError, Kind, Node, NodeIndex, ProcessState, Spec, System};
use futures_util::future::join_all;
use proto::etcdserverpb::SnapshotResponse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use tonic::Streaming;
use tonic::metadata::{Ascii, MetadataValue};

/// Interval between polls while waiting for a condition.
const POLL: Duration = Duration::from_millis(20);

/// A running cluster. Its processes end when it is dropped, and when this process ends for any reason.
///
/// Calls on different nodes, and on nodes and links, may overlap.
#[derive(Debug)]
pub struct Cluster {
    testbed: Arc<Testbed>,
    etcd: Arc<Etcd>,
    version: String,
}

impl Cluster {
    /// Starts a cluster on this machine with clean data, and waits until every node answers a linearizable read.
    ///
    /// For a `netns` cluster the process must have called [`enter`](cluster::hosts::netns::enter).
    ///
    /// # Errors
    /// If a node does not start serving. All processes are stopped in that case.
    pub async fn start(spec: Spec) -> Result<Cluster, ClusterError> {
        spec.check_size()?;
        let first = spec.system.clone();
        let (layout, version) = lay_out(&spec, &first).await?;
        Cluster::start_on(layout, spec, first, version).await
    }

    /// The same on given hosts. The nodes run the program of `first`, which reports `version`, until a fault upgrades them.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub async fn start_on(
        mut layout: Layout,
        spec: Spec,
        first: System,
        version: String,
    ) -> Result<Cluster, ClusterError> {
        let upgraded = if first == spec.system { version.clone() } else { version_of(&spec.system).await? };
        layout.reserve_spares(spec.spares);
        let etcd = Arc::new(Etcd::new(spec, first, [version.clone(), upgraded], &layout)?);
        let cluster = Cluster { testbed: Arc::new(Testbed::new(layout, etcd.clone())), etcd, version };
        match cluster.bring_up().await {
            Ok(()) => Ok(cluster),
            Err(error) => {
                cluster.stop().await;
                Err(error)
            }
        }
    }

    async fn bring_up(&self) -> Result<(), ClusterError> {
        for index in self.testbed.indexes() {
            // The disks of containers are cleared before.
            if self.spec().kind != Kind::Compose {
                self.testbed.wipe(index).await?;
            }
            self.testbed.start_node(index).await?;
        }
        self.wait_ready(self.spec().start_timeout).await?;
        for index in self.testbed.indexes() {
            let status = self.status(index).await.map_err(|e| self.not_ready(index, Duration::ZERO, &e))?;
            self.know(status.member_id, index);
        }
        Ok(())
    }

    /// The cluster as faults and the run loop see it.
    pub fn testbed(&self) -> &Arc<Testbed> {
        &self.testbed
    }

    /// The specification from which the cluster was started.
    pub fn spec(&self) -> &Spec {
        &self.etcd.spec
    }

    /// The version that the system's program reported at the start.
    pub fn version(&self) -> &str {
        &self.version
    }

    /// Records the member id of a node.
    pub(crate) fn know(&self, member_id: u64, index: NodeIndex) {
        self.etcd.known().ids.insert(member_id, index);
    }

    /// Sets the token of a user with the role `root`, for all later requests to a member.
    ///
    /// # Errors
    /// If the text is no valid metadata value.
    pub fn set_token(&self, index: NodeIndex, text: &str) -> Result<(), String> {
        let mut token: MetadataValue<Ascii> =
            text.parse().map_err(|error| format!("the token of {index} cannot be sent back: {error}"))?;
        token.set_sensitive(true);
        self.etcd.clients[index.0].credentials.set(token);
        Ok(())
    }

    /// Asks a member for its status. Needs no quorum.
    ///
    /// # Errors
    /// The member's error, or a timeout after one second.
    pub async fn status(&self, index: NodeIndex) -> Result<MemberStatus, tonic::Status> {
        self.etcd.clients[index.0].status().await
    }

    /// Requests a snapshot of a member's data.
    pub async fn snapshot(&self, index: NodeIndex) -> Result<Streaming<SnapshotResponse>, tonic::Status> {
        self.etcd.clients[index.0].snapshot().await
    }

    /// The status of each member that answers within half a second.
    pub async fn statuses(&self) -> BTreeMap<NodeIndex, MemberStatus> {
        self.etcd.statuses().await
    }

    /// The leader according to the member with the highest term; `None` if no member knows a leader. Takes up to half a
    /// second if a member does not answer.
    pub async fn leader(&self) -> Option<NodeIndex> {
        self.leader_of(&self.statuses().await)
    }

    /// The leader according to the member with the highest term in `statuses`.
    pub(crate) fn leader_of(&self, statuses: &BTreeMap<NodeIndex, MemberStatus>) -> Option<NodeIndex> {
        self.etcd.leader_of(statuses)
    }

    /// Waits until every node answers a linearizable read.
    ///
    /// # Errors
    /// [`ClusterError::Exited`] as soon as a process has ended by itself, [`ClusterError::NotReady`] after `limit`.
    pub async fn wait_ready(&self, limit: Duration) -> Result<(), ClusterError> {
        let start = Instant::now();
        let mut surveyed = start;
        for index in self.testbed.indexes() {
            loop {
                self.all_run().await?;
                match self.etcd.clients[index.0].linearizable_read().await {
                    Ok(()) => break,
                    Err(answer) if start.elapsed() >= limit => {
                        let mut error = self.not_ready(index, start.elapsed(), &answer);
                        if let ClusterError::NotReady { log_tail, .. } = &mut error {
                            log_tail.push_str(&self.describe_others(index).await);
                        }
                        return Err(error);
                    }
                    Err(_) if surveyed.elapsed() >= starting::SURVEY_EVERY => {
                        let silent = self.silent().await.into_iter();
                        let silent: Vec<_> = silent.map(|(node, why)| (&*node.name, why)).collect();
                        starting::report_waiting(&silent);
                        surveyed = Instant::now();
                    }
                    Err(_) => sleep(POLL).await,
                }
            }
        }
        Ok(())
    }

    /// The nodes that answer no linearizable read now, with their errors.
    async fn silent(&self) -> Vec<(&Node, String)> {
        let answers =
            join_all(self.testbed.indexes().map(|node| self.etcd.clients[node.0].linearizable_read())).await;
        let nodes = self.testbed.nodes().iter().zip(answers);
        nodes.filter_map(|(node, answer)| Some((node, answer.err()?.message().to_owned()))).collect()
    }

    /// A line for each other node that does not serve. One of them may keep the first from a quorum.
    async fn describe_others(&self, first: NodeIndex) -> String {
        let line = |(node, why): (&Node, String)| {
            let log = Excerpt::of(&self.testbed.log_tail(node.index));
            format!("\n{} does not serve either: {why}; {log}", node.name)
        };
        self.silent().await.into_iter().filter(|(node, _)| node.index != first).map(line).collect()
    }

    /// Fails if a process has ended by itself, because the other members may be waiting for it.
    async fn all_run(&self) -> Result<(), ClusterError> {
        for index in self.testbed.indexes() {
            if let ProcessState::Exited { status } = self.testbed.state(index).await {
                let log_tail = self.testbed.log_tail(index);
                return Err(ClusterError::Exited { node: index.to_string(), status, log_tail });
            }
        }
        Ok(())
    }

    fn not_ready(&self, index: NodeIndex, after: Duration, answer: &tonic::Status) -> ClusterError {
        let last_error = answer.message().to_owned();
        let log_tail = self.testbed.log_tail(index);
        ClusterError::NotReady { node: index.to_string(), after, last_error, log_tail }
    }

    /// The URL at which other hosts reach each member. That in [`Testbed::nodes`] may be a tunnel from this machine.
    pub fn listen_urls(&self) -> &[String] {
        &self.etcd.listen_urls[..self.spec().nodes]
    }

    /// Ends every process and removes the network between them.
    pub async fn stop(self) {
        self.testbed.stop().await;
    }
}
