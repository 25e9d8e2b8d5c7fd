//! The operations with one request and one response, shared by gRPC and the JSON gateway.

use super::{Api, election, framing, health, lock, status};
use crate::backend::Backend;
use bytes::Bytes;
use prost::{Message, Name};
use proto::json;
use std::future::{self, Future};
use std::pin::Pin;
use std::sync::Arc;
use tonic::Status;

/// The encoding of a request and its response.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Format {
    /// A response has the prefix of gRPC.
    Protobuf,
    Json,
}

/// The encoded response of an operation. Each operation is boxed by itself, so that a read is as small as reads are.
type ResponseFuture<'a> = Pin<Box<dyn Future<Output = Result<Vec<u8>, Status>> + Send + 'a>>;

fn refuse<'a>(status: Status) -> ResponseFuture<'a> {
    Box::pin(future::ready(Err(status)))
}

/// Runs the operation of the gRPC method at `path`.
///
/// # Errors
/// The operation's error; [`Status::unimplemented`] if no unary method has this path.
pub(crate) fn unary<'a, B: Backend>(
    api: &'a Arc<Api<B>>,
    path: &str,
    format: Format,
    body: &Bytes,
) -> ResponseFuture<'a> {
    let call = Body { format, body, limit: api.limits().max_message_bytes() };
    match path {
        "/etcdserverpb.KV/Range" => call.run(|request| api.range(request)),
        "/etcdserverpb.KV/Put" => call.run(|request| api.put(request)),
        "/etcdserverpb.KV/DeleteRange" => call.run(|request| api.delete_range(request)),
        "/etcdserverpb.KV/Txn" => call.run(|request| api.txn(request)),
        "/etcdserverpb.KV/Compact" => call.run(|request| api.compact(request)),
        "/etcdserverpb.Lease/LeaseGrant" => call.run(|request| api.lease_grant(request)),
        "/etcdserverpb.Lease/LeaseRevoke" => call.run(|request| api.lease_revoke(request)),
        "/etcdserverpb.Lease/LeaseTimeToLive" => call.run(|request| api.lease_time_to_live(request)),
        "/etcdserverpb.Lease/LeaseLeases" => call.run(|request| api.lease_leases(request)),
        "/v3lockpb.Lock/Lock" => call.run(|request| lock::lock(api, request)),
        "/v3lockpb.Lock/Unlock" => call.run(|request| lock::unlock(api, request)),
        "/v3electionpb.Election/Campaign" => call.run(|request| election::campaign(api, request)),
        "/v3electionpb.Election/Proclaim" => call.run(|request| election::proclaim(api, request)),
        "/v3electionpb.Election/Leader" => call.run(|request| election::leader(api, request)),
        "/v3electionpb.Election/Resign" => call.run(|request| election::resign(api, request)),
        "/etcdserverpb.Cluster/MemberList" => call.run(|request| api.member_list(request)),
        "/etcdserverpb.Cluster/MemberAdd" => call.run(|request| api.member_add(request)),
        "/etcdserverpb.Cluster/MemberRemove" => call.run(|request| api.member_remove(request)),
        "/etcdserverpb.Cluster/MemberUpdate" => call.run(|request| api.member_update(request)),
        "/etcdserverpb.Cluster/MemberPromote" => call.run(|request| api.member_promote(request)),
        "/etcdserverpb.Maintenance/Alarm" => call.run(|request| api.alarm(request)),
        "/etcdserverpb.Maintenance/Status" => call.run(|request| api.status(request)),
        "/etcdserverpb.Maintenance/Defragment" => call.run(|request| api.defragment(request)),
        "/etcdserverpb.Maintenance/Hash" => call.run(|request| api.hash(request)),
        "/etcdserverpb.Maintenance/HashKV" => call.run(|request| api.hash_kv(request)),
        "/etcdserverpb.Maintenance/MoveLeader" => call.run(|request| api.move_leader(request)),
        "/etcdserverpb.Maintenance/Downgrade" => call.run(|request| api.downgrade(request)),
        "/etcdserverpb.Auth/AuthEnable" => call.run(|request| api.auth_enable(request)),
        "/etcdserverpb.Auth/AuthDisable" => call.run(|request| api.auth_disable(request)),
        "/etcdserverpb.Auth/AuthStatus" => call.run(|request| api.auth_status(request)),
        "/etcdserverpb.Auth/Authenticate" => call.run(|request| api.authenticate(request)),
        "/etcdserverpb.Auth/UserAdd" => call.run(|request| api.user_add(request)),
        "/etcdserverpb.Auth/UserGet" => call.run(|request| api.user_get(request)),
        "/etcdserverpb.Auth/UserList" => call.run(|request| api.user_list(request)),
        "/etcdserverpb.Auth/UserDelete" => call.run(|request| api.user_delete(request)),
        "/etcdserverpb.Auth/UserChangePassword" => call.run(|request| api.user_change_password(request)),
        "/etcdserverpb.Auth/UserGrantRole" => call.run(|request| api.user_grant_role(request)),
        "/etcdserverpb.Auth/UserRevokeRole" => call.run(|request| api.user_revoke_role(request)),
        "/etcdserverpb.Auth/RoleAdd" => call.run(|request| api.role_add(request)),
        "/etcdserverpb.Auth/RoleGet" => call.run(|request| api.role_get(request)),
        "/etcdserverpb.Auth/RoleList" => call.run(|request| api.role_list(request)),
        "/etcdserverpb.Auth/RoleDelete" => call.run(|request| api.role_delete(request)),
        "/etcdserverpb.Auth/RoleGrantPermission" => call.run(|request| api.role_grant_permission(request)),
        "/etcdserverpb.Auth/RoleRevokePermission" => call.run(|request| api.role_revoke_permission(request)),
        "/grpc.health.v1.Health/Check" => call.run(health::check),
        _ => refuse(status::unknown(path)),
    }
}

struct Body<'b> {
    format: Format,
    body: &'b Bytes,
    /// Maximum size of a request in bytes.
    limit: usize,
}

impl Body<'_> {
    fn run<'a, Q, R, E, F>(&self, operation: impl FnOnce(Q) -> F) -> ResponseFuture<'a>
    where
        Q: Message + Name + Default,
        R: Message + Name,
        E: Into<Status>,
        F: Future<Output = Result<R, E>> + Send + 'a,
    {
        let answer = match self.request() {
            Ok(request) => operation(request),
            Err(status) => return refuse(status),
        };
        let format = self.format;
        Box::pin(async move {
            let answer = answer.await.map_err(Into::into)?;
            Ok(match format {
                Format::Protobuf => framing::encode(&answer),
                Format::Json => json::encode(&answer),
            })
        })
    }

    fn request<Q: Message + Name + Default>(&self) -> Result<Q, Status> {
        match self.format {
            Format::Protobuf => framing::decode(self.body.clone()),
            Format::Json => {
                let request: Q = json::decode(self.body)?;
                let bytes = request.encoded_len();
                if bytes > self.limit {
                    Err(status::message_too_large(bytes, self.limit))
                } else {
                    Ok(request)
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::SERVED;
    use crate::api::methods::UNARY;
    use crate::fake::Fake;
    use tonic::Code;

    #[tokio::test]
    async fn every_unary_method_has_an_operation() {
        let api = Arc::new(Api::new(Fake::new(), crate::api::Limits::default()));
        for method in SERVED.iter().filter(|method| method.kind == UNARY) {
            // A field whose length exceeds the message.
            let refused = unary(&api, method.path, Format::Protobuf, &vec![0x0a, 0x7f].into()).await;
            let refused = refused.expect_err(method.path);
            assert_ne!(refused.code(), Code::Unimplemented, "{}", method.path);
        }
    }
}
