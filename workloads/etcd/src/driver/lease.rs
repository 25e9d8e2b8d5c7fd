//! The calls of etcd's lease service.

use super::client::{Client, millis};
use super::error::DriverError;
use proto::etcdserverpb::lease_client::LeaseClient;
use proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseRevokeRequest, LeaseRevokeResponse,
    LeaseTimeToLiveRequest, LeaseTimeToLiveResponse,
};
use tokio::time::Instant;

impl Client {
    /// Grants a lease with a TTL of `ttl` seconds. The server chooses its id.
    pub async fn lease_grant(&mut self, ttl: i64) -> Result<LeaseGrantResponse, DriverError> {
        self.lease_grant_as(0, ttl).await
    }

    /// Like [`Client::lease_grant`], with this id; 0 if the server chooses it.
    pub(crate) async fn lease_grant_as(
        &mut self,
        id: i64,
        ttl: i64,
    ) -> Result<LeaseGrantResponse, DriverError> {
        let request = LeaseGrantRequest { ttl, id };
        if let Some(port) = self.port() {
            let answer = port.lease_grant(request);
            return answer.await;
        }
        self.unary("/etcdserverpb.Lease/LeaseGrant", request).await
    }

    /// Revokes a lease, which deletes its keys.
    pub async fn lease_revoke(&mut self, id: i64) -> Result<LeaseRevokeResponse, DriverError> {
        if let Some(port) = self.port() {
            let answer = port.lease_revoke(LeaseRevokeRequest { id });
            return answer.await;
        }
        self.unary("/etcdserverpb.Lease/LeaseRevoke", LeaseRevokeRequest { id }).await
    }

    /// Requests the remaining time of a lease, and its keys.
    pub async fn lease_time_to_live(
        &mut self,
        request: LeaseTimeToLiveRequest,
    ) -> Result<LeaseTimeToLiveResponse, DriverError> {
        if let Some(port) = self.port() {
            let answer = port.lease_time_to_live(request);
            return answer.await;
        }
        self.unary("/etcdserverpb.Lease/LeaseTimeToLive", request).await
    }

    /// Renews a lease once, on a new stream. Returns the TTL in seconds; 0 if the lease has expired.
    pub async fn lease_keep_alive(&mut self, id: i64) -> Result<i64, DriverError> {
        if let Some(port) = self.port() {
            let answer = port.lease_keep_alive(id);
            return answer.await;
        }
        let start = Instant::now();
        let until = self.until();
        let connection = self.connected(until).await?;
        let mut leases = LeaseClient::with_origin(connection, self.origin());
        let request = self.request(tokio_stream::once(LeaseKeepAliveRequest { id }));
        let one = async {
            let mut answers = leases.lease_keep_alive(request).await?.into_inner();
            answers.message().await
        };
        let result = match tokio::time::timeout_at(until, one).await {
            Err(_) => Err(DriverError::Deadline { after_ms: millis(start.elapsed()) }),
            Ok(Err(status)) => Err(of_renewal(DriverError::from_status(&status))),
            Ok(Ok(None)) => Err(DriverError::Malformed { text: "the stream ended without an answer".into() }),
            Ok(Ok(Some(answer))) => Ok(answer.ttl),
        };
        result.inspect_err(|error| self.after(error))
    }
}

/// When a member forwards a renewal, it retries after a timeout, and reports only the last attempt. So "no leader" does
/// not prove that no earlier attempt renewed the lease. Neither does a refusal of the user, since 3.5.30 checks the
/// permissions before each attempt. Source: `EtcdServer.LeaseRenew`.
fn of_renewal(error: DriverError) -> DriverError {
    match error {
        DriverError::NoLeader { text } => DriverError::LeaderChanged { text },
        DriverError::Denied { code, text } => DriverError::Status { code, text },
        DriverError::Rejected { code, text } if text.contains("revision") && text.contains("is old") => {
            DriverError::Status { code, text }
        }
        other => other,
    }
}
