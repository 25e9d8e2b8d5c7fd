//! Requests of an operator to a member: maintenance and membership changes.

use crate::credentials::Credentials;
use crate::status::MemberClient;
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use proto::etcdserverpb::{
    CompactionRequest, DefragmentRequest, Member, MemberAddRequest, MemberListRequest, MemberPromoteRequest,
    MemberRemoveRequest, MoveLeaderRequest, RangeRequest, SnapshotRequest, SnapshotResponse,
};
use std::time::Duration;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Channel;
use tonic::{Status, Streaming};

/// Timeout of a maintenance request. Defragmentation and snapshots take long.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout of a membership change. etcd never answers a change that was lost with its leader.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(4);

impl MemberClient {
    /// A connection for one request.
    fn connect(&self, timeout: Duration) -> InterceptedService<Channel, Credentials> {
        let endpoint = self.endpoint.clone().connect_timeout(Duration::from_secs(2)).timeout(timeout);
        InterceptedService::new(endpoint.connect_lazy(), self.credentials.clone())
    }

    pub(crate) async fn defragment(&self) -> Result<(), Status> {
        MaintenanceClient::new(self.connect(REQUEST_TIMEOUT)).defragment(DefragmentRequest {}).await.map(drop)
    }

    pub(crate) async fn snapshot(&self) -> Result<Streaming<SnapshotResponse>, Status> {
        Ok(MaintenanceClient::new(self.connect(REQUEST_TIMEOUT))
            .snapshot(SnapshotRequest {})
            .await?
            .into_inner())
    }

    pub(crate) async fn compact(&self, revision: i64) -> Result<(), Status> {
        let request = CompactionRequest { revision, physical: true };
        KvClient::new(self.connect(REQUEST_TIMEOUT)).compact(request).await.map(drop)
    }

    pub(crate) async fn read_at(&self, revision: i64) -> Result<(), Status> {
        let request = RangeRequest { key: "assay/absent".into(), revision, ..RangeRequest::default() };
        KvClient::new(self.connect(REQUEST_TIMEOUT)).range(request).await.map(drop)
    }

    pub(crate) async fn move_leader(&self, target_id: u64) -> Result<(), Status> {
        let request = MoveLeaderRequest { target_id };
        MaintenanceClient::new(self.connect(REQUEST_TIMEOUT)).move_leader(request).await.map(drop)
    }

    pub(crate) async fn members(&self) -> Result<Vec<Member>, Status> {
        let request = MemberListRequest { linearizable: true };
        Ok(ClusterClient::new(self.connect(CHANGE_TIMEOUT)).member_list(request).await?.into_inner().members)
    }

    pub(crate) async fn remove_member(&self, id: u64) -> Result<(), Status> {
        ClusterClient::new(self.connect(CHANGE_TIMEOUT))
            .member_remove(MemberRemoveRequest { id })
            .await
            .map(drop)
    }

    /// Returns the new member's id.
    pub(crate) async fn add_member(&self, peer_url: &str, is_learner: bool) -> Result<u64, Status> {
        let request = MemberAddRequest { peer_ur_ls: vec![peer_url.to_owned()], is_learner };
        let answer = ClusterClient::new(self.connect(CHANGE_TIMEOUT)).member_add(request).await?.into_inner();
        answer.member.map(|member| member.id).ok_or_else(|| Status::internal("the answer names no member"))
    }

    pub(crate) async fn promote_member(&self, id: u64) -> Result<(), Status> {
        ClusterClient::new(self.connect(CHANGE_TIMEOUT))
            .member_promote(MemberPromoteRequest { id })
            .await
            .map(drop)
    }
}
