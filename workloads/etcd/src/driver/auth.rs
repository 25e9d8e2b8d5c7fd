//! The calls of etcd's auth service.

use super::client::Client;
use super::error::DriverError;
use proto::etcdserverpb::permission::Type;
use proto::etcdserverpb::{
    AuthEnableRequest, AuthRoleAddRequest, AuthRoleDeleteRequest, AuthRoleGetRequest, AuthRoleGetResponse,
    AuthRoleGrantPermissionRequest, AuthRoleRevokePermissionRequest, AuthUserAddRequest,
    AuthUserChangePasswordRequest, AuthUserDeleteRequest, AuthUserGrantRoleRequest,
    AuthUserRevokeRoleRequest, AuthenticateRequest, AuthenticateResponse, Permission,
};

/// A change of users, roles or permissions.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields name what changes")]
pub enum AuthChange {
    /// Enables authentication. A user `root` with the role `root` must exist.
    Enable,
    /// Creates a user without roles.
    AddUser { user: String, password: String },
    /// Deletes a user.
    DeleteUser { user: String },
    /// Replaces a user's password. The user's tokens become invalid.
    ChangePassword { user: String, password: String },
    /// Gives a role to a user.
    GrantRole { user: String, role: String },
    /// Takes a role from a user.
    RevokeRole { user: String, role: String },
    /// Creates a role without permissions.
    AddRole { role: String },
    /// Deletes a role, also from its users.
    DeleteRole { role: String },
    /// Permits a role to read and write the keys from `key` to `end`, which is excluded.
    Permit { role: String, key: String, end: String },
    /// Removes that permission.
    Forbid { role: String, key: String, end: String },
}

impl Client {
    /// Requests a token for a user. The client must have none, because etcd 3.4 refuses logins that carry an invalid
    /// token.
    pub async fn log_in(&mut self, name: String, password: String) -> Result<String, DriverError> {
        let request = AuthenticateRequest { name, password };
        let answer = self.unary::<AuthenticateResponse>("/etcdserverpb.Auth/Authenticate", request);
        Ok(answer.await?.token)
    }

    /// Changes users, roles or permissions.
    pub async fn change_auth(&mut self, change: AuthChange) -> Result<(), DriverError> {
        match change {
            AuthChange::Enable => self.unary("/etcdserverpb.Auth/AuthEnable", AuthEnableRequest {}).await,
            AuthChange::AddUser { user: name, password } => {
                let request = AuthUserAddRequest { name, password, ..AuthUserAddRequest::default() };
                self.unary("/etcdserverpb.Auth/UserAdd", request).await
            }
            AuthChange::DeleteUser { user: name } => {
                self.unary("/etcdserverpb.Auth/UserDelete", AuthUserDeleteRequest { name }).await
            }
            AuthChange::ChangePassword { user: name, password } => {
                let request = AuthUserChangePasswordRequest { name, password };
                self.unary("/etcdserverpb.Auth/UserChangePassword", request).await
            }
            AuthChange::GrantRole { user, role } => {
                self.unary("/etcdserverpb.Auth/UserGrantRole", AuthUserGrantRoleRequest { user, role }).await
            }
            AuthChange::RevokeRole { user: name, role } => {
                self.unary("/etcdserverpb.Auth/UserRevokeRole", AuthUserRevokeRoleRequest { name, role })
                    .await
            }
            AuthChange::AddRole { role: name } => {
                self.unary("/etcdserverpb.Auth/RoleAdd", AuthRoleAddRequest { name }).await
            }
            AuthChange::DeleteRole { role } => {
                self.unary("/etcdserverpb.Auth/RoleDelete", AuthRoleDeleteRequest { role }).await
            }
            AuthChange::Permit { role: name, key, end } => {
                let perm =
                    Permission { perm_type: Type::Readwrite.into(), key: key.into(), range_end: end.into() };
                let request = AuthRoleGrantPermissionRequest { name, perm: Some(perm) };
                self.unary("/etcdserverpb.Auth/RoleGrantPermission", request).await
            }
            AuthChange::Forbid { role, key, end } => {
                let (key, range_end) = (key.into(), end.into());
                let request = AuthRoleRevokePermissionRequest { role, key, range_end };
                self.unary("/etcdserverpb.Auth/RoleRevokePermission", request).await
            }
        }
    }

    /// Creates a role without permissions.
    pub async fn role_add(&mut self, name: String) -> Result<(), DriverError> {
        let request = AuthRoleAddRequest { name };
        if let Some(port) = self.port() {
            let answer = port.role_add(request);
            return answer.await.map(|_| ());
        }
        self.unary("/etcdserverpb.Auth/RoleAdd", request).await
    }

    /// Permits a role to read a range; an empty `end` stands for the key alone.
    pub(crate) async fn role_grant_range(
        &mut self,
        name: String,
        key: String,
        end: String,
    ) -> Result<(), DriverError> {
        let perm = Permission { perm_type: Type::Read.into(), key: key.into(), range_end: end.into() };
        let request = AuthRoleGrantPermissionRequest { name, perm: Some(perm) };
        if let Some(port) = self.port() {
            let answer = port.role_grant_permission(request);
            return answer.await.map(|_| ());
        }
        self.unary("/etcdserverpb.Auth/RoleGrantPermission", request).await
    }

    /// Returns a role's permissions.
    pub async fn role_get(&mut self, role: String) -> Result<Vec<Permission>, DriverError> {
        let request = AuthRoleGetRequest { role };
        if let Some(port) = self.port() {
            let answer = port.role_get(request);
            return Ok(answer.await?.perm);
        }
        Ok(self.unary::<AuthRoleGetResponse>("/etcdserverpb.Auth/RoleGet", request).await?.perm)
    }
}
