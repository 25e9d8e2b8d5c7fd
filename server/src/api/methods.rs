//! The gRPC methods of this server and their call counters.

use super::slow::{SlowAfter, SlowCallLog};
use crate::metrics::{Counter, Histogram};
use std::array;
use std::sync::Arc;
use std::time::Instant;
use tonic::Code;

/// The gRPC services.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::VariantArray)]
pub(crate) enum Service {
    /// Keys and values.
    Kv,
    /// Changes of keys.
    Watch,
    /// Leases.
    Lease,
    /// Locks managed by the server.
    Lock,
    /// Elections managed by the server.
    Election,
    /// Members.
    Cluster,
    /// This member's state.
    Maintenance,
    /// Users, roles and tokens.
    Auth,
    /// The standard health service.
    Health,
}

impl Service {
    /// The full name, including the package.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Service::Kv => "etcdserverpb.KV",
            Service::Watch => "etcdserverpb.Watch",
            Service::Lease => "etcdserverpb.Lease",
            Service::Lock => "v3lockpb.Lock",
            Service::Election => "v3electionpb.Election",
            Service::Cluster => "etcdserverpb.Cluster",
            Service::Maintenance => "etcdserverpb.Maintenance",
            Service::Auth => "etcdserverpb.Auth",
            Service::Health => "grpc.health.v1.Health",
        }
    }
}

/// One method of a service.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Method {
    /// The service that the method belongs to.
    pub service: Service,
    /// The path of the method's requests.
    pub path: &'static str,
    /// `unary`, `server_stream` or `bidi_stream`.
    pub kind: &'static str,
}

impl Method {
    /// The method's name within its service.
    pub(crate) fn name(&self) -> &'static str {
        self.path.rsplit_once('/').map_or(self.path, |(_, name)| name)
    }
}

/// The kind of a method with one request and one response.
pub(super) const UNARY: &str = "unary";

const fn unary(service: Service, path: &'static str) -> Method {
    Method { service, path, kind: UNARY }
}

const fn server_stream(service: Service, path: &'static str) -> Method {
    Method { service, path, kind: "server_stream" }
}

const fn bidi_stream(service: Service, path: &'static str) -> Method {
    Method { service, path, kind: "bidi_stream" }
}

/// The methods of etcd 3.5, the most frequently called first.
pub(crate) const METHODS: [Method; 50] = [
    unary(Service::Kv, "/etcdserverpb.KV/Range"),
    unary(Service::Kv, "/etcdserverpb.KV/Put"),
    unary(Service::Kv, "/etcdserverpb.KV/Txn"),
    unary(Service::Kv, "/etcdserverpb.KV/DeleteRange"),
    unary(Service::Kv, "/etcdserverpb.KV/Compact"),
    bidi_stream(Service::Watch, "/etcdserverpb.Watch/Watch"),
    bidi_stream(Service::Lease, "/etcdserverpb.Lease/LeaseKeepAlive"),
    unary(Service::Lease, "/etcdserverpb.Lease/LeaseGrant"),
    unary(Service::Lease, "/etcdserverpb.Lease/LeaseRevoke"),
    unary(Service::Lease, "/etcdserverpb.Lease/LeaseTimeToLive"),
    unary(Service::Lease, "/etcdserverpb.Lease/LeaseLeases"),
    unary(Service::Lock, "/v3lockpb.Lock/Lock"),
    unary(Service::Lock, "/v3lockpb.Lock/Unlock"),
    unary(Service::Election, "/v3electionpb.Election/Campaign"),
    unary(Service::Election, "/v3electionpb.Election/Proclaim"),
    unary(Service::Election, "/v3electionpb.Election/Leader"),
    server_stream(Service::Election, "/v3electionpb.Election/Observe"),
    unary(Service::Election, "/v3electionpb.Election/Resign"),
    unary(Service::Cluster, "/etcdserverpb.Cluster/MemberAdd"),
    unary(Service::Cluster, "/etcdserverpb.Cluster/MemberRemove"),
    unary(Service::Cluster, "/etcdserverpb.Cluster/MemberUpdate"),
    unary(Service::Cluster, "/etcdserverpb.Cluster/MemberList"),
    unary(Service::Cluster, "/etcdserverpb.Cluster/MemberPromote"),
    unary(Service::Maintenance, "/etcdserverpb.Maintenance/Alarm"),
    unary(Service::Maintenance, "/etcdserverpb.Maintenance/Status"),
    unary(Service::Maintenance, "/etcdserverpb.Maintenance/Defragment"),
    unary(Service::Maintenance, "/etcdserverpb.Maintenance/Hash"),
    unary(Service::Maintenance, "/etcdserverpb.Maintenance/HashKV"),
    server_stream(Service::Maintenance, "/etcdserverpb.Maintenance/Snapshot"),
    unary(Service::Maintenance, "/etcdserverpb.Maintenance/MoveLeader"),
    unary(Service::Maintenance, "/etcdserverpb.Maintenance/Downgrade"),
    unary(Service::Auth, "/etcdserverpb.Auth/AuthEnable"),
    unary(Service::Auth, "/etcdserverpb.Auth/AuthDisable"),
    unary(Service::Auth, "/etcdserverpb.Auth/AuthStatus"),
    unary(Service::Auth, "/etcdserverpb.Auth/Authenticate"),
    unary(Service::Auth, "/etcdserverpb.Auth/UserAdd"),
    unary(Service::Auth, "/etcdserverpb.Auth/UserGet"),
    unary(Service::Auth, "/etcdserverpb.Auth/UserList"),
    unary(Service::Auth, "/etcdserverpb.Auth/UserDelete"),
    unary(Service::Auth, "/etcdserverpb.Auth/UserChangePassword"),
    unary(Service::Auth, "/etcdserverpb.Auth/UserGrantRole"),
    unary(Service::Auth, "/etcdserverpb.Auth/UserRevokeRole"),
    unary(Service::Auth, "/etcdserverpb.Auth/RoleAdd"),
    unary(Service::Auth, "/etcdserverpb.Auth/RoleGet"),
    unary(Service::Auth, "/etcdserverpb.Auth/RoleList"),
    unary(Service::Auth, "/etcdserverpb.Auth/RoleDelete"),
    unary(Service::Auth, "/etcdserverpb.Auth/RoleGrantPermission"),
    unary(Service::Auth, "/etcdserverpb.Auth/RoleRevokePermission"),
    unary(Service::Health, "/grpc.health.v1.Health/Check"),
    server_stream(Service::Health, "/grpc.health.v1.Health/Watch"),
];

/// All methods: [`METHODS`] at their indices, then those of later etcd releases.
pub(crate) const SERVED: [Method; METHODS.len() + 1] = {
    let mut all = [server_stream(Service::Kv, "/etcdserverpb.KV/RangeStream"); METHODS.len() + 1];
    all.split_at_mut(METHODS.len()).0.copy_from_slice(&METHODS);
    all
};

pub(crate) const CODES: usize = 17;

/// For each method, by its index in [`METHODS`]: the number of calls, their messages, results and durations.
#[derive(Debug)]
pub(crate) struct MethodCounters {
    started: [Counter; SERVED.len()],
    received: [Counter; SERVED.len()],
    sent: [Counter; SERVED.len()],
    handled: [[Counter; CODES]; SERVED.len()],
    took: [Histogram; SERVED.len()],
    slow: SlowCallLog,
}

impl Default for MethodCounters {
    fn default() -> MethodCounters {
        let counters = || array::from_fn(|_| Counter::default());
        MethodCounters {
            started: counters(),
            received: counters(),
            sent: counters(),
            handled: array::from_fn(|_| Default::default()),
            took: array::from_fn(|_| Histogram::default()),
            slow: SlowCallLog::default(),
        }
    }
}

impl MethodCounters {
    /// Counters that also log slow calls.
    pub(super) fn logging(after: SlowAfter) -> MethodCounters {
        MethodCounters { slow: SlowCallLog::new(after), ..MethodCounters::default() }
    }

    /// Number of started calls of method `at`.
    pub(crate) fn started(&self, at: usize) -> u64 {
        self.started[at].get()
    }

    /// Number of messages that clients sent in calls of method `at`.
    pub(crate) fn received(&self, at: usize) -> u64 {
        self.received[at].get()
    }

    /// Number of messages sent to clients in calls of method `at`.
    pub(crate) fn sent(&self, at: usize) -> u64 {
        self.sent[at].get()
    }

    /// Number of calls of method `at` that ended with `code`.
    pub(crate) fn handled(&self, at: usize, code: Code) -> u64 {
        self.handled[at][code as usize].get()
    }

    /// Durations of the calls of method `at`.
    pub(crate) fn took(&self, at: usize) -> &Histogram {
        &self.took[at]
    }

    pub(crate) fn start(self: &Arc<Self>, at: usize) -> Call {
        self.started[at].inc();
        // A call that is dropped before its end was cancelled by the client.
        Call { counters: Arc::clone(self), at, begun: Instant::now(), code: Code::Cancelled }
    }

    pub(crate) fn add_received(&self, at: usize, messages: u64) {
        self.received[at].add(messages);
    }
}

/// A call that is being handled; counts its end when it is dropped.
pub(crate) struct Call {
    counters: Arc<MethodCounters>,
    at: usize,
    begun: Instant,
    pub(crate) code: Code,
}

impl Call {
    pub(crate) fn add_sent(&self, messages: u64) {
        self.counters.sent[self.at].add(messages);
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.counters.handled[self.at][self.code as usize].inc();
        let took = self.begun.elapsed();
        self.counters.took[self.at].observe(took);
        self.counters.slow.ended(self.at, took, self.code);
    }
}

/// The index of a request's method in [`SERVED`].
pub(super) fn find(path: &str) -> Option<usize> {
    SERVED.iter().position(|method| method.path == path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_method_of_the_definitions_has_a_row() {
        for (at, method) in SERVED.iter().enumerate() {
            assert_eq!(find(method.path), Some(at));
            assert_eq!(method.path, format!("/{}/{}", method.service.name(), method.name()));
        }
        let mut rows: Vec<_> = SERVED.iter().map(|method| method.path).collect();
        let mut defined = proto::table::METHODS.to_vec();
        rows.sort_unstable();
        defined.sort_unstable();
        assert_eq!(rows, defined);
    }
}
