//! Renews leases, each on its own stream, like etcd's `benchmark lease-keepalive`.

use super::clients::clients;
use super::pacer::{Call, Caller, LoadClock, Outcome};
use super::pool::Pool;
use super::unary::failure;
use crate::drive::Plan;
use crate::endpoint::Endpoint;
use crate::http2::{Answer, Failure, Method};
use crate::source::Token;
use proto::etcdserverpb::lease_client::LeaseClient;
use proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseRevokeRequest,
};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Request, Status, Streaming};

/// TTL of the leases, in s. Longer than any pause of a run.
const TTL_S: i64 = 600;
const REVOKE_LIMIT: Duration = Duration::from_secs(10);
/// Number of leases in an open loop, which limits the number of in-flight renewals.
const LEASES: usize = 256;
/// gRPC's NOT_FOUND. It is reported when a renewal returns no TTL, because the lease has expired.
const NOT_FOUND: u32 = 5;

struct LeaseStream {
    requests: mpsc::Sender<LeaseKeepAliveRequest>,
    answers: Streaming<LeaseKeepAliveResponse>,
}

struct Lease {
    endpoint: Endpoint,
    channel: Channel,
    id: i64,
    open: Option<LeaseStream>,
}

pub(super) struct KeepAlive {
    leases: Pool<Lease>,
    deadline: Duration,
}

impl KeepAlive {
    /// The leases, with the connections for revoking them.
    pub(super) fn granted(&self) -> Vec<Granted> {
        self.leases.map(|lease| Granted {
            endpoint: lease.endpoint.clone(),
            channel: lease.channel.clone(),
            id: lease.id,
        })
    }

    /// Creates the leases: one per client in a closed loop.
    pub(super) async fn prepare(plan: &Plan) -> Result<KeepAlive, String> {
        let mut leases = Vec::new();
        for (endpoint, channel) in clients(plan, LEASES)? {
            let mut request = Request::new(LeaseGrantRequest { ttl: TTL_S, id: 0 });
            plan.admit(Method::LeaseGrant, request.get_ref())?;
            endpoint.authorize(request.metadata_mut())?;
            let mut client = LeaseClient::new(channel.clone());
            let granted = tokio::time::timeout(plan.deadline, client.lease_grant(request)).await;
            let granted = granted.map_err(|_| format!("{}: no lease within the deadline", endpoint.url))?;
            let id = granted.map_err(|error| format!("{}: no lease: {error}", endpoint.url))?.into_inner().id;
            leases.push(Lease { endpoint, channel, id, open: None });
        }
        Ok(KeepAlive { leases: Pool::new(leases), deadline: plan.deadline })
    }
}

pub(super) struct Granted {
    endpoint: Endpoint,
    channel: Channel,
    id: i64,
}

/// Revokes leases for at most [`REVOKE_LIMIT`]. The others expire after their TTL.
pub(super) async fn revoke(leases: Vec<Granted>) {
    let all = async {
        for Granted { endpoint, channel, id } in leases {
            let mut request = Request::new(LeaseRevokeRequest { id });
            if endpoint.authorize(request.metadata_mut()).is_ok() {
                // An expired lease is no error.
                let _ = LeaseClient::new(channel).lease_revoke(request).await;
            }
        }
    };
    let _ = tokio::time::timeout(REVOKE_LIMIT, all).await;
}

impl Lease {
    async fn renew(&mut self) -> Result<i64, Status> {
        let mut open = match self.open.take() {
            Some(open) => open,
            None => self.open().await?,
        };
        let gone = || Status::unavailable("the stream of renewals ended");
        let request = LeaseKeepAliveRequest { id: self.id };
        open.requests.send(request).await.map_err(|_| gone())?;
        let answer = open.answers.message().await?.ok_or_else(gone)?;
        self.open = Some(open);
        Ok(answer.ttl)
    }

    async fn open(&self) -> Result<LeaseStream, Status> {
        let (requests, queue) = mpsc::channel(1);
        let mut request = Request::new(ReceiverStream::new(queue));
        self.endpoint.authorize(request.metadata_mut()).map_err(Status::internal)?;
        // Some servers respond on a stream only after its first request.
        let first = requests.clone();
        let _ = first.send(LeaseKeepAliveRequest { id: self.id }).await;
        let mut answers =
            LeaseClient::new(self.channel.clone()).lease_keep_alive(request).await?.into_inner();
        answers.message().await?;
        Ok(LeaseStream { requests, answers })
    }
}

impl Caller for KeepAlive {
    fn begin(&mut self, due_ns: u64, clock: LoadClock) -> Call {
        let (mut lease, deadline) = (self.leases.take(), self.deadline);
        Box::pin(async move {
            let sent_ns = clock.now_ns();
            let renewed = tokio::time::timeout(deadline, lease.get().renew()).await;
            let (result, error) = match renewed {
                Err(_) => (Err(Failure::Deadline), None),
                Ok(Err(status)) => (Err(failure(&status)), Some(status.to_string())),
                Ok(Ok(ttl)) if ttl <= 0 => {
                    (Err(Failure::Status(NOT_FOUND)), Some("the lease is gone".into()))
                }
                Ok(Ok(_)) => (Ok(Answer::default()), None),
            };
            let token = Token::first(0, 0, due_ns, sent_ns);
            Outcome { token, at_ns: clock.now_ns(), result, error }
        })
    }

    fn follow(&mut self, _: &Outcome, _: LoadClock) -> Option<Call> {
        None
    }

    fn room(&self) -> usize {
        self.leases.count()
    }
}
