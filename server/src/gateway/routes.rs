//! The paths of the JSON API.

use super::input::Input;
use super::streams;
use crate::api::operations::{self, Format};
use crate::api::streams::End;
use crate::api::{Api, SERVED};
use crate::backend::Backend;
use bytes::Bytes;
use std::sync::Arc;
use tonic::Status;

/// Every path below `/v3/` with the equivalent gRPC method.
const ROUTES: &[(&str, &str)] = &[
    ("kv/range", "/etcdserverpb.KV/Range"),
    ("kv/put", "/etcdserverpb.KV/Put"),
    ("kv/deleterange", "/etcdserverpb.KV/DeleteRange"),
    ("kv/txn", "/etcdserverpb.KV/Txn"),
    ("kv/compaction", "/etcdserverpb.KV/Compact"),
    ("watch", "/etcdserverpb.Watch/Watch"),
    ("lease/grant", "/etcdserverpb.Lease/LeaseGrant"),
    ("lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"),
    ("kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"),
    ("lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive"),
    ("lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"),
    ("kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"),
    ("lease/leases", "/etcdserverpb.Lease/LeaseLeases"),
    ("kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases"),
    ("lock/lock", "/v3lockpb.Lock/Lock"),
    ("lock/unlock", "/v3lockpb.Lock/Unlock"),
    ("election/campaign", "/v3electionpb.Election/Campaign"),
    ("election/proclaim", "/v3electionpb.Election/Proclaim"),
    ("election/leader", "/v3electionpb.Election/Leader"),
    ("election/observe", "/v3electionpb.Election/Observe"),
    ("election/resign", "/v3electionpb.Election/Resign"),
    ("cluster/member/add", "/etcdserverpb.Cluster/MemberAdd"),
    ("cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove"),
    ("cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate"),
    ("cluster/member/list", "/etcdserverpb.Cluster/MemberList"),
    ("cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote"),
    ("maintenance/alarm", "/etcdserverpb.Maintenance/Alarm"),
    ("maintenance/status", "/etcdserverpb.Maintenance/Status"),
    ("maintenance/defragment", "/etcdserverpb.Maintenance/Defragment"),
    ("maintenance/hash", "/etcdserverpb.Maintenance/Hash"),
    ("maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV"),
    ("maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot"),
    ("maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader"),
    ("maintenance/downgrade", "/etcdserverpb.Maintenance/Downgrade"),
    ("auth/enable", "/etcdserverpb.Auth/AuthEnable"),
    ("auth/disable", "/etcdserverpb.Auth/AuthDisable"),
    ("auth/status", "/etcdserverpb.Auth/AuthStatus"),
    ("auth/authenticate", "/etcdserverpb.Auth/Authenticate"),
    ("auth/user/add", "/etcdserverpb.Auth/UserAdd"),
    ("auth/user/get", "/etcdserverpb.Auth/UserGet"),
    ("auth/user/list", "/etcdserverpb.Auth/UserList"),
    ("auth/user/delete", "/etcdserverpb.Auth/UserDelete"),
    ("auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword"),
    ("auth/user/grant", "/etcdserverpb.Auth/UserGrantRole"),
    ("auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole"),
    ("auth/role/add", "/etcdserverpb.Auth/RoleAdd"),
    ("auth/role/get", "/etcdserverpb.Auth/RoleGet"),
    ("auth/role/list", "/etcdserverpb.Auth/RoleList"),
    ("auth/role/delete", "/etcdserverpb.Auth/RoleDelete"),
    ("auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission"),
    ("auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission"),
];

/// The index in [`SERVED`] of the method for a path below `/v3/`.
pub(super) fn find(path: &str) -> Option<usize> {
    let (_, rpc) = ROUTES.iter().find(|(known, _)| *known == path)?;
    SERVED.iter().position(|method| method.path == *rpc)
}

/// The paths below `/v3/` of a gRPC method, for the simulator.
pub fn paths_of(rpc: &str) -> impl Iterator<Item = &'static str> {
    ROUTES.iter().filter(move |(_, known)| *known == rpc).map(|(path, _)| *path)
}

/// The response of an operation.
pub(super) enum JsonResponse {
    /// A single document.
    Whole(Bytes),
    /// A stream of documents.
    Lines(streams::Lines),
}

/// Calls a gRPC method. Both the requests and the response are JSON. `end` creates the end of a stream.
pub(super) async fn call<B: Backend>(
    api: &Arc<Api<B>>,
    rpc: &str,
    input: Input,
    end: impl FnOnce() -> End,
) -> Result<JsonResponse, Status> {
    let lines = match rpc {
        "/etcdserverpb.Watch/Watch" => streams::watch(api, input, end()),
        "/etcdserverpb.Lease/LeaseKeepAlive" => streams::keep_alive(api, input, end()),
        "/v3electionpb.Election/Observe" => streams::observe(api, &input.first, end()),
        "/etcdserverpb.Maintenance/Snapshot" => streams::snapshot(api).await,
        _one_answer => {
            drop(input.more);
            let document = operations::unary(api, rpc, Format::Json, &input.first).await?;
            return Ok(JsonResponse::Whole(api.account().hold(document)?));
        }
    };
    lines.map(JsonResponse::Lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_route_has_a_method() {
        for (path, rpc) in ROUTES {
            assert_eq!(find(path).map(|method| SERVED[method].path), Some(*rpc));
        }
        assert_eq!(find("kv/rag"), None);
        assert_eq!(find("kv/range/"), None);
    }
}
