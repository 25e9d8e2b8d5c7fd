//! The status of a member, and a check whether it serves requests.

use crate::credentials::Credentials;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use proto::etcdserverpb::{RangeRequest, StatusRequest};
use std::time::Duration;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

/// Timeout of a request to a member.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(1000);

/// The status that a member reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    /// Its member id.
    pub member_id: u64,
    /// Member id of the leader that it knows; `None` if it knows none.
    pub leader: Option<u64>,
    /// Its current Raft term.
    pub raft_term: u64,
    /// Its last committed index.
    pub raft_index: u64,
    /// Its last applied index.
    pub raft_applied_index: u64,
    /// Its latest revision.
    pub revision: i64,
    /// Its version.
    pub version: String,
    /// Errors that it reports, such as alarms.
    pub errors: Vec<String>,
}

/// A connection to one member. It is established at the first use, and again after a loss.
#[derive(Clone, Debug)]
pub(crate) struct MemberClient {
    pub(crate) endpoint: Endpoint,
    channel: Channel,
    pub(crate) credentials: Credentials,
}

impl MemberClient {
    /// Creates a client of the member at `url`. Must be called in a tokio runtime.
    pub(crate) fn new(url: &str) -> Result<MemberClient, String> {
        let endpoint = Endpoint::from_shared(url.to_owned())
            .map_err(|e| format!("{url}: {e}"))?
            .connect_timeout(ANSWER_TIMEOUT)
            .timeout(ANSWER_TIMEOUT);
        Ok(MemberClient { channel: endpoint.connect_lazy(), endpoint, credentials: Credentials::default() })
    }

    pub(crate) async fn status(&self) -> Result<MemberStatus, Status> {
        let mut member = MaintenanceClient::with_interceptor(self.channel.clone(), self.credentials.clone());
        let answer = within(member.status(StatusRequest::default())).await?.into_inner();
        let header = answer.header.unwrap_or_default();
        Ok(MemberStatus {
            member_id: header.member_id,
            leader: Some(answer.leader).filter(|&leader| leader != 0),
            raft_term: answer.raft_term,
            raft_index: answer.raft_index,
            raft_applied_index: answer.raft_applied_index,
            revision: header.revision,
            version: answer.version,
            errors: answer.errors,
        })
    }

    /// Executes a linearizable read of a key that is never written.
    pub(crate) async fn linearizable_read(&self) -> Result<(), Status> {
        let request = RangeRequest { key: "assay/ready".into(), count_only: true, ..Default::default() };
        let mut member = KvClient::with_interceptor(self.channel.clone(), self.credentials.clone());
        within(member.range(request)).await.map(drop)
    }
}

/// Adds a timeout that includes connecting. The channel's own timeout starts when the request is sent.
async fn within<T>(call: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    match tokio::time::timeout(ANSWER_TIMEOUT, call).await {
        Ok(answer) => answer,
        Err(_) => Err(Status::new(Code::DeadlineExceeded, "no answer in time")),
    }
}
