//! The members of a cluster, as the nemesis sees them.

use crate::status::{MemberClient, MemberStatus};
use async_trait::async_trait;
use cluster::etcd::listen_urls;
use cluster::task::erased;
use cluster::testbed::{
    Admin, Database, Launch, Layout, Members, Rollback, Roster, SnapshotParts, Version, View,
};
use cluster::{ClockBounds, ClusterError, Node, NodeIndex, Spec, System};
use parking_lot::{Mutex, MutexGuard};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_stream::StreamExt;
use tonic::{Code, Status};

/// Timeout of a status request. A paused member never answers.
const LEADER_TIMEOUT: Duration = Duration::from_millis(500);
/// The metric with which our own server reports the time of day.
const TIME_METRIC: &str = "assay_time_seconds";
/// etcd warns of a peer whose clock differs by more. Source: etcd, rafthttp/probing_status.go.
const SKEW_OF_ETCD: Duration = Duration::from_secs(1);
/// Our own server's guarantees do not depend on the time of day.
const SKEW_OF_ASSAY: Duration = Duration::from_hours(24);
/// Timeout and maximum size in bytes of the page of metrics.
const METRICS_TIMEOUT: Duration = Duration::from_secs(2);
const METRICS_BYTES_MAX: u64 = 1 << 20;

#[derive(Debug)]
pub(crate) struct Etcd {
    pub(crate) spec: Spec,
    /// The program that nodes run until they are upgraded to that of `spec`.
    first: System,
    /// The versions of `first` and of the program of `spec`.
    versions: [String; 2],
    nodes: Vec<Node>,
    roster: Arc<Roster>,
    pub(crate) listen_urls: Vec<String>,
    pub(crate) clients: Vec<MemberClient>,
    known: Mutex<Known>,
}

#[derive(Debug, Default)]
pub(crate) struct Known {
    /// Node of each member id. Old ids are kept, because a member that is replaced gets a new id.
    pub(crate) ids: BTreeMap<u64, NodeIndex>,
    /// Nodes that joined an existing cluster.
    pub(crate) joined: BTreeSet<NodeIndex>,
    upgraded: BTreeSet<NodeIndex>,
}

impl Etcd {
    pub(crate) fn new(
        spec: Spec,
        first: System,
        versions: [String; 2],
        layout: &Layout,
    ) -> Result<Etcd, ClusterError> {
        let nodes = layout.nodes.clone();
        let clients =
            nodes.iter().map(|node| MemberClient::new(&node.client_url).map_err(ClusterError::Spec));
        Ok(Etcd {
            spec,
            first,
            versions,
            clients: clients.collect::<Result<_, _>>()?,
            nodes,
            roster: Arc::clone(&layout.roster),
            listen_urls: listen_urls(layout),
            known: Mutex::default(),
        })
    }

    pub(crate) fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock()
    }

    pub(crate) async fn statuses(&self) -> BTreeMap<NodeIndex, MemberStatus> {
        let mut answers = JoinSet::new();
        for (index, client) in self.clients.iter().cloned().enumerate() {
            if self.roster.is_outside(NodeIndex(index)) {
                continue;
            }
            answers.spawn(erased(async move {
                Some((NodeIndex(index), timeout(LEADER_TIMEOUT, client.status()).await.ok()?.ok()?))
            }));
        }
        answers.join_all().await.into_iter().flatten().collect()
    }

    pub(crate) fn leader_of(&self, statuses: &BTreeMap<NodeIndex, MemberStatus>) -> Option<NodeIndex> {
        let knowing = statuses.values().filter(|status| status.leader.is_some());
        let id = knowing.max_by_key(|status| status.raft_term)?.leader?;
        self.known().ids.get(&id).copied()
    }

    async fn member_id(&self, by: NodeIndex, node: NodeIndex) -> Result<Option<u64>, String> {
        let members = self.clients[by.0].members().await.map_err(text)?;
        let url = &self.nodes[node.0].peer_url;
        Ok(members.iter().find(|member| member.peer_ur_ls.contains(url)).map(|member| member.id))
    }
}

fn text(status: Status) -> String {
    status.message().to_owned()
}

#[async_trait]
impl Database for Etcd {
    fn launch(&self, node: &Node) -> Result<Launch, ClusterError> {
        let (Spec { token, tuning, .. }, known) = (&self.spec, self.known());
        let (system, version) = if known.upgraded.contains(&node.index) {
            (&self.spec.system, &self.versions[1])
        } else {
            (&self.first, &self.versions[0])
        };
        let node = &Node { client_url: self.listen_urls[node.index.0].clone(), ..node.clone() };
        let is_listed = |other: &&Node| other.index == node.index || self.roster.is_member(other.index);
        let members: Vec<Node> = self.nodes.iter().filter(is_listed).cloned().collect();
        Ok(system
            .node_command_for(version, node, &members, token, tuning, known.joined.contains(&node.index))
            .into())
    }

    async fn answers(&self, node: &Node) -> Result<(), String> {
        self.clients[node.index.0].status().await.map(drop).map_err(text)
    }

    async fn view(&self) -> Option<View> {
        let statuses = self.statuses().await;
        let lagging = statuses.iter().min_by_key(|(_, status)| status.raft_applied_index);
        Some(View { leader: self.leader_of(&statuses), lagging: lagging.map(|(&node, _)| node) })
    }

    fn is_log(&self, file: &Path) -> bool {
        is_log(file)
    }

    /// Temporary files and images that were set aside are never read.
    fn is_data(&self, file: &Path) -> bool {
        file.extension().is_none_or(|extension| extension != "tmp" && extension != "damaged")
    }

    fn clock_bounds(&self) -> ClockBounds {
        let skew = match self.spec.system {
            System::Etcd { .. } => SKEW_OF_ETCD,
            System::Assay { .. } => SKEW_OF_ASSAY,
        };
        ClockBounds { skew: Some(skew), drift_ppm: None }
    }

    async fn time_of_day(&self, node: &Node) -> Result<f64, String> {
        let asked = timeout(METRICS_TIMEOUT, metrics(node.client_url.trim_start_matches("http://"))).await;
        let metrics = asked.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        let metrics = metrics.map_err(|error| format!("asking {} for the time: {error}", node.name))?;
        let told = metrics.lines().find_map(|line| line.strip_prefix(TIME_METRIC)?.trim().parse().ok());
        told.ok_or_else(|| format!("{} has no metric {TIME_METRIC}", node.name))
    }

    fn members(&self) -> Option<&dyn Members> {
        Some(self)
    }

    fn admin(&self) -> Option<&dyn Admin> {
        Some(self)
    }

    async fn set_version(&self, node: &Node, version: Version) -> Result<(), String> {
        match version {
            Version::Old => self.known().upgraded.remove(&node.index),
            Version::New => self.known().upgraded.insert(node.index),
        };
        Ok(())
    }

    /// A mixed cluster speaks the protocol of its oldest minor version, and moves on when the last member is upgraded:
    /// <https://github.com/coreos/etcd/blob/v3.1.8/Documentation/upgrades/upgrade_3_0.md>.
    fn rollback(&self) -> Rollback {
        let [old, new] = self.versions.each_ref().map(|version| version.split('.').take(2));
        if old.eq(new) { Rollback::Always } else { Rollback::WhileMixed }
    }

    async fn version(&self, node: &Node, pids: &[u32]) -> Value {
        let program = pids.first().and_then(|pid| fs::read_link(format!("/proc/{pid}/exe")).ok());
        let version = match self.first {
            System::Etcd { .. } => {
                self.clients[node.index.0].status().await.ok().map(|status| status.version)
            }
            // Its status has the version of etcd that it emulates.
            System::Assay { .. } => {
                Some(self.versions[usize::from(self.known().upgraded.contains(&node.index))].clone())
            }
        };
        json!({"program": program, "version": version})
    }
}

#[async_trait]
impl Members for Etcd {
    async fn is_member(&self, by: NodeIndex, node: NodeIndex) -> Result<bool, String> {
        Ok(self.member_id(by, node).await?.is_some())
    }

    async fn remove(&self, by: NodeIndex, node: NodeIndex) -> Result<Value, String> {
        // An earlier request without a response may have succeeded.
        let Some(id) = self.member_id(by, node).await? else { return Ok(json!("it is no member any more")) };
        self.clients[by.0].remove_member(id).await.map_err(text)?;
        Ok(json!(format!("{id:x}")))
    }

    async fn announce(&self, by: NodeIndex, node: NodeIndex, learner: bool) -> Result<(), String> {
        self.known().joined.insert(node);
        let id = match self.clients[by.0].add_member(&self.nodes[node.0].peer_url, learner).await {
            // A request without a response may still have succeeded.
            Err(error) => self.member_id(by, node).await?.ok_or_else(|| text(error))?,
            Ok(id) => id,
        };
        self.known().ids.insert(id, node);
        Ok(())
    }

    async fn promote(&self, by: NodeIndex, node: NodeIndex) -> Result<(), String> {
        let id = self.member_id(by, node).await?.ok_or_else(|| format!("{node} is no member"))?;
        self.clients[by.0].promote_member(id).await.map_err(text)
    }

    async fn voters(&self, by: NodeIndex) -> Result<Option<usize>, String> {
        let members = self.clients[by.0].members().await.map_err(text)?;
        Ok(Some(members.iter().filter(|member| !member.is_learner).count()))
    }
}

#[async_trait]
impl Admin for Etcd {
    async fn defragment(&self, node: NodeIndex) -> Result<(), String> {
        self.clients[node.0].defragment().await.map_err(text)
    }

    async fn snapshot(&self, node: NodeIndex) -> Result<SnapshotParts, String> {
        let parts = self.clients[node.0].snapshot().await.map_err(text)?;
        Ok(Box::pin(parts.map(|part| part.map(|part| part.blob.len()).map_err(text))))
    }

    async fn revision(&self, node: NodeIndex) -> Result<i64, String> {
        Ok(self.clients[node.0].status().await.map_err(text)?.revision)
    }

    async fn compact(&self, node: NodeIndex, revision: i64) -> Result<(), String> {
        self.clients[node.0].compact(revision).await.map_err(text)
    }

    async fn compacted(&self, node: NodeIndex, revision: i64) -> Option<String> {
        let refusal = self.clients[node.0].read_at(revision).await.err();
        refusal.filter(|refusal| refusal.code() == Code::OutOfRange).map(text)
    }

    async fn committed(&self) -> u64 {
        self.statuses().await.values().map(|status| status.raft_index).max().unwrap_or(0)
    }

    async fn knows_leader(&self, node: NodeIndex) -> bool {
        self.clients[node.0].status().await.is_ok_and(|status| status.leader.is_some())
    }

    async fn move_leader(&self, from: NodeIndex, to: NodeIndex) -> Result<(), String> {
        let status = self.clients[to.0].status().await;
        let id = status.map_err(|error| format!("{to} does not answer: {}", text(error)))?.member_id;
        self.clients[from.0].move_leader(id).await.map_err(text)
    }
}

/// Preallocated files such as `0.tmp` are no logs.
fn is_log(file: &Path) -> bool {
    let name = file.to_string_lossy();
    (name.contains("wal") || name.starts_with("log/")) && !name.ends_with(".tmp")
}

async fn metrics(address: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect(address).await?;
    let request = format!("GET /metrics HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut answer = Vec::new();
    stream.take(METRICS_BYTES_MAX).read_to_end(&mut answer).await?;
    Ok(String::from_utf8_lossy(&answer).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_files_are_recognized() {
        assert!(is_log(Path::new("member/wal/0000000000000000-0000000000000000.wal")));
        assert!(!is_log(Path::new("member/wal/0.tmp")));
        assert!(!is_log(Path::new("member/snap/db")));
    }
}
