//! Requests of an operator to a cluster: maintenance and membership changes.

use super::{Cluster, NodeIndex};
use proto::etcdserverpb::{
    CompactionRequest, DefragmentRequest, Member, MemberAddRequest, MemberListRequest, MemberPromoteRequest,
    MemberRemoveRequest, MoveLeaderRequest, RangeRequest, SnapshotRequest, SnapshotResponse,
    cluster_client::ClusterClient, kv_client::KvClient, maintenance_client::MaintenanceClient,
};
use std::time::Duration;
use tonic::{
    Status, Streaming,
    metadata::{Ascii, MetadataValue},
    transport::{Channel, Endpoint},
};

/// Timeout of a maintenance request. Defragmentation and snapshots take long.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout of a membership change. etcd never answers a change that was lost with its leader.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(4);

impl Cluster {
    /// A connection for one request.
    fn channel(&self, index: NodeIndex) -> Result<Channel, Status> {
        self.channel_for(index, REQUEST_TIMEOUT)
    }

    fn channel_for(&self, index: NodeIndex, timeout: Duration) -> Result<Channel, Status> {
        let endpoint = Endpoint::from_shared(self.node(index).client_url.clone())
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        Ok(endpoint.connect_timeout(Duration::from_secs(2)).timeout(timeout).connect_lazy())
    }

    /// Defragments a member's data.
    ///
    /// # Errors
    /// The member's error. The same holds for all requests here.
    pub async fn defragment(&self, index: NodeIndex) -> Result<(), Status> {
        let mut maintenance =
            MaintenanceClient::with_interceptor(self.channel(index)?, self.credentials(index).clone());
        maintenance.defragment(DefragmentRequest {}).await.map(drop)
    }

    /// Requests a snapshot of a member's data.
    ///
    /// # Errors
    /// The member's error.
    pub async fn snapshot(&self, index: NodeIndex) -> Result<Streaming<SnapshotResponse>, Status> {
        let mut maintenance =
            MaintenanceClient::with_interceptor(self.channel(index)?, self.credentials(index).clone());
        Ok(maintenance.snapshot(SnapshotRequest {}).await?.into_inner())
    }

    /// Compacts the history of all members up to a revision.
    ///
    /// # Errors
    /// The member's error.
    pub async fn compact(&self, index: NodeIndex, revision: i64) -> Result<(), Status> {
        let mut kv = KvClient::with_interceptor(self.channel(index)?, self.credentials(index).clone());
        kv.compact(CompactionRequest { revision, physical: true }).await.map(drop)
    }

    /// Reads at a past revision, which fails if the revision is compacted.
    ///
    /// # Errors
    /// The member's error.
    pub async fn read_at(&self, index: NodeIndex, revision: i64) -> Result<(), Status> {
        let mut kv = KvClient::with_interceptor(self.channel(index)?, self.credentials(index).clone());
        let request = RangeRequest { key: "assay/absent".into(), revision, ..RangeRequest::default() };
        kv.range(request).await.map(drop)
    }

    /// Makes the leader, node `index`, transfer its leadership to another member.
    ///
    /// # Errors
    /// The member's error.
    pub async fn move_leader(&self, index: NodeIndex, target_id: u64) -> Result<(), Status> {
        let mut maintenance =
            MaintenanceClient::with_interceptor(self.channel(index)?, self.credentials(index).clone());
        maintenance.move_leader(MoveLeaderRequest { target_id }).await.map(drop)
    }

    /// The members according to node `index`.
    ///
    /// # Errors
    /// The member's error.
    pub async fn members(&self, index: NodeIndex) -> Result<Vec<Member>, Status> {
        let mut cluster = ClusterClient::with_interceptor(
            self.channel_for(index, CHANGE_TIMEOUT)?,
            self.credentials(index).clone(),
        );
        let request = MemberListRequest { linearizable: true };
        Ok(cluster.member_list(request).await?.into_inner().members)
    }

    /// Removes a member, with a request to node `index`.
    ///
    /// # Errors
    /// The member's error.
    pub async fn remove_member(&self, index: NodeIndex, id: u64) -> Result<(), Status> {
        let mut cluster = ClusterClient::with_interceptor(
            self.channel_for(index, CHANGE_TIMEOUT)?,
            self.credentials(index).clone(),
        );
        cluster.member_remove(MemberRemoveRequest { id }).await.map(drop)
    }

    /// Adds a node as a member, with a request to node `index`. Returns its new member id.
    ///
    /// # Errors
    /// The member's error.
    pub async fn add_member(&self, index: NodeIndex, node: NodeIndex, learner: bool) -> Result<u64, Status> {
        let mut cluster = ClusterClient::with_interceptor(
            self.channel_for(index, CHANGE_TIMEOUT)?,
            self.credentials(index).clone(),
        );
        let request =
            MemberAddRequest { peer_ur_ls: vec![self.node(node).peer_url.clone()], is_learner: learner };
        let answer = cluster.member_add(request).await?.into_inner();
        let id = answer.member.map(|member| member.id);
        id.ok_or_else(|| Status::internal("the answer names no member"))
    }

    /// Promotes a learner to a voter, with a request to node `index`.
    ///
    /// # Errors
    /// The member's error, usually that the learner has not caught up yet.
    pub async fn promote_member(&self, index: NodeIndex, id: u64) -> Result<(), Status> {
        let mut cluster = ClusterClient::with_interceptor(
            self.channel_for(index, CHANGE_TIMEOUT)?,
            self.credentials(index).clone(),
        );
        cluster.member_promote(MemberPromoteRequest { id }).await.map(drop)
    }

    /// Sets the token of a user with the role `root`, for all later requests to a member.
    ///
    /// # Errors
    /// If the text is no valid metadata value.
    pub fn set_token(&self, index: NodeIndex, text: &str) -> Result<(), String> {
        let mut token: MetadataValue<Ascii> =
            text.parse().map_err(|error| format!("the token of {index} cannot be sent back: {error}"))?;
        token.set_sensitive(true);
        self.credentials(index).set(token);
        Ok(())
    }
}
