//! Classifies the error statuses of etcd-compatible servers.
//!
//! A status is definite only if etcd's source shows that no code path that returns it has written anything, or will.
//! Checked in 3.4.23, 3.5.30 and 3.6.5: `api/v3rpc` (interceptors and request checks), `v3_server.go` (before and after
//! the proposal) and the appliers. 3.6 changed some codes but kept the texts, so the text decides.

use super::error::DriverError;
use tonic::Code;

/// Error texts for invalid requests, without the prefix `etcdserver: `. Each comes from a check before the proposal, or
/// in the apply loop before the write.
const REJECTIONS: [&str; 25] = [
    "key is not provided",
    "key not found",
    "value is provided",
    "lease is provided",
    "too many operations in txn request",
    "duplicate key given in txn request",
    "invalid sort option",
    "invalid client api version",
    "request is too large",
    "requested lease not found",
    "lease already exists",
    "too large lease TTL",
    "not leader",
    "cluster ID mismatch",
    // Users or roles have changed since the proposal. The next request of the same user may succeed.
    "revision of auth store is old",
    // The same before 3.4.19, which has no code for it.
    "auth: revision in header is old",
    "authentication is not enabled",
    "authentication failed, invalid user ID or password",
    "user name already exists",
    "user name not found",
    "role is not granted to the user",
    "permission is not granted to the role",
    "role name not found",
    "role name already exists",
    "member not found",
];

/// Error texts for a user or token that the member refuses. They come from the check of the token before the proposal
/// (`AuthInfoFromCtx`), or from that of the permissions in the apply loop before the write (`authApplierV3`). 3.4.7 has
/// the same checks.
const DENIALS: [&str; 3] = ["permission denied", "invalid auth token", "user name is empty"];

pub(super) fn classify(code: Code, message: &str) -> DriverError {
    let text = message.to_owned();
    match message.strip_prefix("etcdserver: ").unwrap_or(message) {
        "mvcc: required revision has been compacted" | "mvcc: required revision is a future revision" => {
            DriverError::Revision { text }
        }
        // The member is too slow in applying entries. This is checked before the proposal.
        "too many requests" => DriverError::TooManyRequests { text },
        "mvcc: database space exceeded" => DriverError::NoSpace { text },
        "no leader" => DriverError::NoLeader { text },
        "raft proposal dropped" => DriverError::ProposalDropped { text },
        "leader changed" => DriverError::LeaderChanged { text },
        "server stopped" => DriverError::Stopped { text },
        "rpc not supported for learner" | "not capable" => DriverError::Unavailable { text },
        known if REJECTIONS.contains(&known) => DriverError::Rejected { code, text },
        known if DENIALS.contains(&known) => DriverError::Denied { code, text },
        known if known.starts_with("request timed out") => DriverError::ServerTimeout { text },
        // grpc-go rejects messages of this size, and unknown methods, before any code of the server runs.
        known if known.starts_with("grpc: received message larger than max") => {
            DriverError::Rejected { code, text }
        }
        _ if code == Code::Unimplemented => DriverError::Rejected { code, text },
        _ => DriverError::Status { code, text },
    }
}

#[cfg(test)]
mod tests {
    use super::super::error::Certainty::{self, Definite, Indeterminate};
    use super::*;
    use tonic::Code::*;

    #[test]
    fn each_status_has_its_kind_and_certainty() {
        let rows: [(Code, &str, &str, Certainty); 44] = [
            (InvalidArgument, "etcdserver: key is not provided", "rejected", Definite),
            (InvalidArgument, "etcdserver: key not found", "rejected", Definite),
            (InvalidArgument, "etcdserver: duplicate key given in txn request", "rejected", Definite),
            (InvalidArgument, "etcdserver: too many operations in txn request", "rejected", Definite),
            (InvalidArgument, "etcdserver: request is too large", "rejected", Definite),
            (InvalidArgument, "etcdserver: revision of auth store is old", "rejected", Definite),
            (Unknown, "auth: revision in header is old", "rejected", Definite),
            (OutOfRange, "etcdserver: mvcc: required revision has been compacted", "revision", Definite),
            (OutOfRange, "etcdserver: mvcc: required revision is a future revision", "revision", Definite),
            (OutOfRange, "etcdserver: too large lease TTL", "rejected", Definite),
            (
                OutOfRange,
                "Error, decoded message length too large: found 9 bytes, the limit is: 4 bytes",
                "status",
                Indeterminate,
            ),
            (ResourceExhausted, "etcdserver: too many requests", "too_many_requests", Definite),
            (ResourceExhausted, "etcdserver: mvcc: database space exceeded", "no_space", Indeterminate),
            (
                ResourceExhausted,
                "grpc: received message larger than max (2097153 vs. 2097152)",
                "rejected",
                Definite,
            ),
            (
                ResourceExhausted,
                "grpc: trying to send message larger than max (9 vs. 8)",
                "status",
                Indeterminate,
            ),
            (ResourceExhausted, "quota of a proxy", "status", Indeterminate),
            (NotFound, "etcdserver: requested lease not found", "rejected", Definite),
            (FailedPrecondition, "etcdserver: lease already exists", "rejected", Definite),
            (FailedPrecondition, "etcdserver: not leader", "rejected", Definite),
            (PermissionDenied, "etcdserver: permission denied", "denied", Definite),
            (Unauthenticated, "etcdserver: invalid auth token", "denied", Definite),
            (InvalidArgument, "etcdserver: user name is empty", "denied", Definite),
            (Unimplemented, "", "rejected", Definite),
            (Unavailable, "etcdserver: no leader", "no_leader", Definite),
            (Unknown, "raft proposal dropped", "proposal_dropped", Definite),
            (Unavailable, "etcdserver: rpc not supported for learner", "unavailable", Definite),
            // The same error has another code in 3.6.
            (FailedPrecondition, "etcdserver: rpc not supported for learner", "unavailable", Definite),
            (FailedPrecondition, "etcdserver: not capable", "unavailable", Definite),
            (Unavailable, "etcdserver: leader changed", "leader_changed", Indeterminate),
            (Unavailable, "etcdserver: server stopped", "stopped", Indeterminate),
            (Unavailable, "etcdserver: request timed out", "server_timeout", Indeterminate),
            (
                Unavailable,
                "etcdserver: request timed out, possibly due to previous leader failure",
                "server_timeout",
                Indeterminate,
            ),
            (
                Unavailable,
                "etcdserver: request timed out, waiting for the applied index took too long",
                "server_timeout",
                Indeterminate,
            ),
            (Unavailable, "etcdserver: unhealthy cluster", "status", Indeterminate),
            (Unavailable, "transport is closing", "status", Indeterminate),
            (DeadlineExceeded, "context deadline exceeded", "status", Indeterminate),
            (Cancelled, "etcdserver: request canceled", "status", Indeterminate),
            (DataLoss, "etcdserver: corrupt cluster", "status", Indeterminate),
            (Unknown, "raft: stopped", "status", Indeterminate),
            (Internal, "anything", "status", Indeterminate),
            // The code alone proves nothing, because the text is not etcd's.
            (InvalidArgument, "a proxy's text", "status", Indeterminate),
            (FailedPrecondition, "a proxy's text", "status", Indeterminate),
            (AlreadyExists, "", "status", Indeterminate),
            (Aborted, "anything", "status", Indeterminate),
        ];
        for (code, text, kind, certainty) in rows {
            let error = classify(code, text);
            assert_eq!((error.kind(), error.certainty()), (kind, certainty), "{code:?} {text:?}");
        }
    }
}
