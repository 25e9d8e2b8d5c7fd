//! The client API: etcd's v3 services over gRPC, generic over a [`Backend`].
//!
//! Each service has its own file. Each operation is a method of [`Api`] that takes and returns plain messages and typed
//! errors; both the gRPC service and the JSON gateway call it. [`app`] combines everything that a client port serves,
//! and [`serve`] runs it on a listener.

use crate::backend::Backend;
use crate::error::ApiError;
use std::sync::Arc;
use std::time::Duration;
use store::pool::Pool;
use tokens::Tokens;
use tokio::sync::watch as watch_channel;

pub(crate) mod account;
mod auth;
mod caller;
mod cluster;
pub(crate) mod deadline;
pub(crate) mod election;
mod framing;
pub(crate) mod grpc;
mod header;
mod health;
mod jwt_key;
mod key_queue;
mod kv;
pub(crate) mod lease;
pub(crate) mod lock;
pub(crate) mod maintenance;
pub(crate) mod memory;
mod snapshot_slots;

mod methods;
pub(crate) mod operations;
mod range_stream;
mod slow;
pub mod status;
pub(crate) mod streams;
pub(crate) mod tokens;
pub(crate) mod unary;
pub(crate) mod validate;
pub(crate) mod watch;

#[cfg(test)]
pub(crate) mod tests;

pub use crate::client_port::{App, app, serve, serve_with};
pub(crate) use crate::client_port::{ClientListener, Encryption, app_with};
pub use crate::gateway::Body;
pub(crate) use caller::{Caller, CommonName};
pub(crate) use methods::{Call as CountedCall, SERVED};
pub(crate) use methods::{Method, MethodCounters};
pub use slow::SlowAfter;

/// The etcd release whose behaviour this server follows. Clients enable and disable features by it.
pub(crate) const ETCD_VERSION: &str = "3.5.30";

/// The cluster version that all members report.
pub(crate) const CLUSTER_VERSION: &str = "3.5.0";

/// Default quota of the store in bytes. As in etcd.
pub(crate) const QUOTA_BYTES: u64 = 2 << 30;
/// Default bcrypt cost of password hashes. As in etcd.
pub(crate) const BCRYPT_COST: u32 = 10;
/// Default lifetime of a token. As in etcd.
pub(crate) const TOKEN_TTL: Duration = Duration::from_secs(300);

/// Limits, intervals and other settings of the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum size of an encoded request that is proposed, in bytes. Default: 1.5 MiB.
    pub max_request_bytes: usize,
    /// Maximum number of comparisons, and of operations per branch, in a transaction. Default: 128.
    pub max_txn_ops: usize,
    /// Minimum TTL of a lease in seconds. Default: 2.
    pub lease_ttl_s_min: i64,
    /// Interval of progress notifications for idle watches that request them. Default: 10 minutes.
    pub progress_interval: Duration,
    /// Time without a leader after which a stream ends, if its client requires a leader. Default: 3 s.
    pub leaderless_max: Duration,
    /// Whether membership changes that may cost the quorum are refused. Default: yes.
    pub strict_reconfig_check: bool,
    /// Size of the store in bytes above which writes are refused. Default: 2 GiB.
    pub quota_bytes: Option<u64>,
    /// Base-2 logarithm of the number of rounds of a password hash. Default: 10.
    pub bcrypt_cost: u32,
    /// Limits of clients' connections.
    pub connections: ConnectionLimits,
    /// Which calls are logged as slow.
    pub slow_after: SlowAfter,
}

/// Limits of a client's connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionLimits {
    /// Time without data after which a client is pinged. Default: 2 hours.
    pub keep_alive_interval: Duration,
    /// Time after an unanswered ping after which the connection is closed. Default: 20 s.
    pub keep_alive_timeout: Duration,
    /// Maximum number of concurrent calls. Default: no limit.
    pub streams_max: u32,
}

impl Default for ConnectionLimits {
    fn default() -> ConnectionLimits {
        ConnectionLimits {
            keep_alive_interval: Duration::from_secs(2 * 60 * 60),
            keep_alive_timeout: Duration::from_secs(20),
            streams_max: u32::MAX,
        }
    }
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            max_request_bytes: 1024 * 1024 * 3 / 2,
            max_txn_ops: 128,
            strict_reconfig_check: true,
            quota_bytes: Some(QUOTA_BYTES),
            bcrypt_cost: BCRYPT_COST,
            connections: ConnectionLimits::default(),
            slow_after: SlowAfter::default(),
            lease_ttl_s_min: 2,
            progress_interval: Duration::from_secs(600),
            leaderless_max: Duration::from_secs(3),
        }
    }
}

impl Limits {
    /// Maximum size of any message in bytes. Like etcd's gRPC server, it allows 512 KiB more than a proposal may have.
    pub(crate) fn max_message_bytes(&self) -> usize {
        self.max_request_bytes.saturating_add(512 * 1024)
    }
}

/// The operations of all services.
#[derive(Debug)]
pub(crate) struct Api<B> {
    backend: B,
    limits: Limits,
    tokens: Arc<Tokens>,
    closing: watch_channel::Sender<bool>,
    snapshots: snapshot_slots::Slots,
    /// The memory of in-flight requests and responses, shared with the store.
    pub(crate) pool: Pool,
}

impl<B: Backend> Api<B> {
    /// Creates the operations on `backend`, with simple tokens.
    #[cfg(test)]
    pub(crate) fn new(backend: B, limits: Limits) -> Api<B> {
        Api::with_tokens(backend, limits, Arc::new(Tokens::simple(TOKEN_TTL)))
    }

    /// Creates the operations on `backend`.
    pub(crate) fn with_tokens(backend: B, limits: Limits, tokens: Arc<Tokens>) -> Api<B> {
        let snapshots = snapshot_slots::Slots::new();
        let pool = backend.state().kv().pool().clone();
        Api { backend, limits, tokens, closing: watch_channel::Sender::new(false), snapshots, pool }
    }

    /// Ends all streams, because the server stops.
    pub(crate) fn close(&self) {
        self.closing.send_replace(true);
    }

    /// The server or store that carries out the operations.
    pub(crate) fn backend(&self) -> &B {
        &self.backend
    }

    /// The limits and settings.
    pub(crate) fn limits(&self) -> Limits {
        self.limits
    }

    /// Checks that this member currently serves the method: a learner serves only a few. `wants_leader` says whether
    /// the client requires a leader.
    ///
    /// # Errors
    /// [`ApiError::NoLeader`], [`ApiError::NotForLearner`].
    pub(crate) fn admit(&self, method: &Method, wants_leader: bool) -> Result<(), ApiError> {
        if wants_leader && self.backend.status().leader.is_none() {
            return Err(ApiError::NoLeader);
        }
        // A learner serves only serializable reads; [`Api::range`] checks that.
        const BY_LEARNERS: [&str; 3] = ["Range", "Status", "Snapshot"];
        let served = method.service == methods::Service::Health || BY_LEARNERS.contains(&method.name());
        if !served && self.backend.status().is_learner { Err(ApiError::NotForLearner) } else { Ok(()) }
    }
}

/// Converts an error of a service that etcd builds on its client library, which does not preserve error codes.
fn unknown(error: ApiError) -> tonic::Status {
    tonic::Status::unknown(crate::error::text(error))
}
