//! The calls of etcd's auth service.

use super::{client::Client, connection::Connection, error::DriverError};
use proto::etcdserverpb::{
    AuthEnableRequest, AuthRoleAddRequest, AuthRoleDeleteRequest, AuthRoleGetRequest,
    AuthRoleGrantPermissionRequest, AuthRoleRevokePermissionRequest, AuthUserAddRequest,
    AuthUserChangePasswordRequest, AuthUserDeleteRequest, AuthUserGrantRoleRequest,
    AuthUserRevokeRoleRequest, AuthenticateRequest, Permission, auth_client::AuthClient, permission::Type,
};
use tonic::{Request, Response, Status};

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
    ///
    /// # Errors
    /// See [`DriverError`].
    pub async fn log_in(&mut self, name: String, password: String) -> Result<String, DriverError> {
        let request = AuthenticateRequest { name, password };
        let answer = self.auth(request, async |auth, request| auth.authenticate(request).await);
        Ok(answer.await?.token)
    }

    /// Changes users, roles or permissions.
    ///
    /// # Errors
    /// See [`DriverError`].
    pub async fn change_auth(&mut self, change: AuthChange) -> Result<(), DriverError> {
        /// Sends a request, and drops the response, which holds only a header.
        macro_rules! send {
            ($method:ident, $request:expr) => {
                self.auth($request, async |auth, request| auth.$method(request).await).await.map(drop)
            };
        }
        match change {
            AuthChange::Enable => send!(auth_enable, AuthEnableRequest {}),
            AuthChange::AddUser { user: name, password } => {
                send!(user_add, AuthUserAddRequest { name, password, ..AuthUserAddRequest::default() })
            }
            AuthChange::DeleteUser { user: name } => send!(user_delete, AuthUserDeleteRequest { name }),
            AuthChange::ChangePassword { user: name, password } => {
                send!(user_change_password, AuthUserChangePasswordRequest { name, password })
            }
            AuthChange::GrantRole { user, role } => {
                send!(user_grant_role, AuthUserGrantRoleRequest { user, role })
            }
            AuthChange::RevokeRole { user: name, role } => {
                send!(user_revoke_role, AuthUserRevokeRoleRequest { name, role })
            }
            AuthChange::AddRole { role: name } => send!(role_add, AuthRoleAddRequest { name }),
            AuthChange::DeleteRole { role } => send!(role_delete, AuthRoleDeleteRequest { role }),
            AuthChange::Permit { role: name, key, end } => {
                let perm =
                    Permission { perm_type: Type::Readwrite.into(), key: key.into(), range_end: end.into() };
                send!(role_grant_permission, AuthRoleGrantPermissionRequest { name, perm: Some(perm) })
            }
            AuthChange::Forbid { role, key, end } => {
                let (key, range_end) = (key.into(), end.into());
                send!(role_revoke_permission, AuthRoleRevokePermissionRequest { role, key, range_end })
            }
        }
    }

    /// Creates a role without permissions.
    ///
    /// # Errors
    /// See [`DriverError`].
    pub async fn role_add(&mut self, name: String) -> Result<(), DriverError> {
        let request = AuthRoleAddRequest { name };
        if let Some(port) = self.port() {
            let answer = port.role_add(request);
            return answer.await.map(|_| ());
        }
        self.auth(request, async |auth, request| auth.role_add(request).await).await.map(drop)
    }

    /// Permits a role to read `key`.
    ///
    /// # Errors
    /// See [`DriverError`].
    pub async fn role_grant_read(&mut self, name: String, key: String) -> Result<(), DriverError> {
        self.role_grant_range(name, key, String::new()).await
    }

    /// Permits a role to read a range; an empty `end` stands for the key alone.
    ///
    /// # Errors
    /// See [`DriverError`].
    pub async fn role_grant_range(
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
        self.auth(request, async |auth, request| auth.role_grant_permission(request).await).await.map(drop)
    }

    /// Returns a role's permissions.
    ///
    /// # Errors
    /// See [`DriverError`].
    pub async fn role_get(&mut self, role: String) -> Result<Vec<Permission>, DriverError> {
        let request = AuthRoleGetRequest { role };
        if let Some(port) = self.port() {
            let answer = port.role_get(request);
            return Ok(answer.await?.perm);
        }
        Ok(self.auth(request, async |auth, request| auth.role_get(request).await).await?.perm)
    }

    async fn auth<Q, A>(
        &mut self,
        message: Q,
        send: impl AsyncFnOnce(&mut AuthClient<Connection>, Request<Q>) -> Result<Response<A>, Status>,
    ) -> Result<A, DriverError> {
        self.call(message, async |connection, origin, request| {
            send(&mut AuthClient::with_origin(connection, origin), request).await
        })
        .await
    }
}
