//! The Auth service: users, roles, permissions, and tokens.
//!
//! Passwords are hashed and compared on blocking threads of this member, so that other requests are not delayed. Only
//! the hash is replicated.

use super::Api;
use crate::auth::Needs;
use crate::backend::Backend;
use crate::error::ApiError;
use crate::proto::etcdserverpb::{
    AuthDisableRequest, AuthDisableResponse, AuthEnableRequest, AuthEnableResponse, AuthRoleAddRequest,
    AuthRoleAddResponse, AuthRoleDeleteRequest, AuthRoleDeleteResponse, AuthRoleGetRequest,
    AuthRoleGetResponse, AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse,
    AuthRoleListRequest, AuthRoleListResponse, AuthRoleRevokePermissionRequest,
    AuthRoleRevokePermissionResponse, AuthStatusRequest, AuthStatusResponse, AuthUserAddRequest,
    AuthUserAddResponse, AuthUserChangePasswordRequest, AuthUserChangePasswordResponse,
    AuthUserDeleteRequest, AuthUserDeleteResponse, AuthUserGetRequest, AuthUserGetResponse,
    AuthUserGrantRoleRequest, AuthUserGrantRoleResponse, AuthUserListRequest, AuthUserListResponse,
    AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse, AuthenticateRequest, AuthenticateResponse,
    ResponseHeader,
};
use crate::proto::internal::auth_change::Change;
use crate::proto::internal::command::Request;
use crate::proto::internal::{
    AuthChange, AuthDisable, AuthEnable, AuthName, AuthRolePermission, AuthRoleRange, AuthUserRole,
    AuthUserSecret,
};
use crate::runtime;
use crate::state_machine::Response;

/// Length in bytes of the secret that signs tokens.
const SECRET_BYTES: usize = 32;

/// Enables authentication with a new secret. If it is already enabled, the secret is used only if there was none.
fn enable() -> Change {
    Change::Enable(AuthEnable { secret: runtime::random_bytes::<SECRET_BYTES>().to_vec().into() })
}

impl<B: Backend> Api<B> {
    async fn change_auth(&self, change: Change) -> Result<Option<ResponseHeader>, ApiError> {
        let change = AuthChange { change: Some(change) };
        match self.propose(Request::Auth(change)).await? {
            Response::Auth { revision } => Ok(self.header(revision)),
            other => panic!("a change of users was answered with {other:?}"),
        }
    }

    /// Enables authentication.
    ///
    /// # Errors
    /// [`ApiError::NoRootUser`], [`ApiError::NoRootRole`], or why the outcome is unknown.
    pub(crate) async fn auth_enable(&self, _: AuthEnableRequest) -> Result<AuthEnableResponse, ApiError> {
        Ok(AuthEnableResponse { header: self.change_auth(enable()).await? })
    }

    /// Disables authentication.
    ///
    /// # Errors
    /// Why the caller is not permitted, or why the outcome is unknown.
    pub(crate) async fn auth_disable(&self, _: AuthDisableRequest) -> Result<AuthDisableResponse, ApiError> {
        Ok(AuthDisableResponse { header: self.change_auth(Change::Disable(AuthDisable {})).await? })
    }

    /// Returns whether authentication is enabled.
    ///
    /// # Errors
    /// Why the caller is not permitted.
    pub(crate) async fn auth_status(&self, _: AuthStatusRequest) -> Result<AuthStatusResponse, ApiError> {
        self.authorize(Needs::Root)?;
        let (enabled, auth_revision) = {
            let state = self.backend.state();
            (state.auth().enabled, state.auth().revision)
        };
        Ok(AuthStatusResponse { header: self.current_header(), enabled, auth_revision })
    }

    /// Issues a token for a user's name and password.
    ///
    /// # Errors
    /// [`ApiError::AuthNotEnabled`], [`ApiError::AuthFailed`], [`ApiError::AuthOldRevision`] if the password changes
    /// meanwhile, or why no quorum confirmed the state.
    pub(crate) async fn authenticate(
        &self,
        request: AuthenticateRequest,
    ) -> Result<AuthenticateResponse, ApiError> {
        self.backend.read_index().await?;
        let (hash, has_secret) = {
            let state = self.backend.state();
            let auth = state.auth();
            if !auth.enabled {
                return Err(ApiError::AuthNotEnabled);
            }
            let hash = auth.user(&request.name).map(|user| user.hash.clone());
            (hash.unwrap_or_default(), !auth.secret.is_empty())
        };
        // A missing user and a user without a password both have an empty hash here; they fail without a comparison.
        let (password, known) = (request.password, hash.clone());
        let compare = move || !known.is_empty() && bcrypt::verify(password, &known).unwrap_or(false);
        if !runtime::blocking(compare).await.ok_or(ApiError::Stopped)? {
            return Err(ApiError::AuthFailed);
        }
        if !has_secret {
            self.backend.propose(Request::Auth(AuthChange { change: Some(enable()) })).await?;
        }
        let token = {
            let state = self.backend.state();
            // A password that was replaced during the comparison must not give a token that outlasts the change.
            if state.auth().user(&request.name).is_none_or(|user| user.hash != hash) {
                return Err(ApiError::AuthOldRevision);
            }
            self.tokens.issue(&request.name, state.auth())?
        };
        Ok(AuthenticateResponse { header: self.current_header(), token })
    }

    /// Adds a user.
    ///
    /// # Errors
    /// [`ApiError::UserEmpty`], [`ApiError::UserExists`]; why the caller is not permitted; or why the outcome is
    /// unknown.
    pub(crate) async fn user_add(
        &self,
        request: AuthUserAddRequest,
    ) -> Result<AuthUserAddResponse, ApiError> {
        self.authorize(Needs::Root)?;
        let AuthUserAddRequest { name, password, options } = request;
        let has_password = !options.is_some_and(|options| options.no_password);
        let hash = if has_password { self.hash_password(password).await? } else { String::new() };
        let change = Change::UserAdd(AuthUserSecret { name, hash });
        Ok(AuthUserAddResponse { header: self.change_auth(change).await? })
    }

    /// Changes a user's password.
    ///
    /// # Errors
    /// [`ApiError::UserNotFound`]; otherwise as [`user_add`](Self::user_add).
    pub(crate) async fn user_change_password(
        &self,
        request: AuthUserChangePasswordRequest,
    ) -> Result<AuthUserChangePasswordResponse, ApiError> {
        self.authorize(Needs::Root)?;
        let password = request.password;
        // As in etcd, a user whose password is changed to an empty one can no longer log in.
        let hash = if password.is_empty() { password } else { self.hash_password(password).await? };
        let change = Change::UserPassword(AuthUserSecret { name: request.name, hash });
        Ok(AuthUserChangePasswordResponse { header: self.change_auth(change).await? })
    }

    async fn hash_password(&self, password: String) -> Result<String, ApiError> {
        let cost = self.limits.bcrypt_cost;
        let salt = runtime::random_bytes();
        match runtime::blocking(move || bcrypt::hash_with_salt(password, cost, salt)).await {
            Some(Ok(hash)) => Ok(hash.format_for_version(bcrypt::Version::TwoB)),
            Some(Err(error)) => {
                tracing::warn!(%error, "cannot hash a password");
                Err(ApiError::AuthFailed)
            }
            None => Err(ApiError::Stopped),
        }
    }

    /// Removes a user.
    ///
    /// # Errors
    /// [`ApiError::UserNotFound`], [`ApiError::InvalidAuthManagement`]; otherwise as
    /// [`user_add`](Self::user_add).
    pub(crate) async fn user_delete(
        &self,
        request: AuthUserDeleteRequest,
    ) -> Result<AuthUserDeleteResponse, ApiError> {
        let change = Change::UserDelete(AuthName { name: request.name });
        Ok(AuthUserDeleteResponse { header: self.change_auth(change).await? })
    }

    /// Lists a user's roles. Allowed for the user itself and for root.
    ///
    /// # Errors
    /// [`ApiError::UserNotFound`]; why the caller is not permitted; why no quorum confirmed the state.
    pub(crate) async fn user_get(
        &self,
        request: AuthUserGetRequest,
    ) -> Result<AuthUserGetResponse, ApiError> {
        self.backend.read_index().await?;
        let roles = {
            let state = self.backend.state();
            // As in etcd, a caller without a user name needs no permission to ask for the empty name: no such user
            // exists.
            if self.calling_user(&state)?.unwrap_or_default() != request.name {
                self.permit(&state, [Needs::Root])?;
            }
            let user = state.auth().user(&request.name).ok_or(ApiError::UserNotFound)?;
            user.roles.iter().cloned().collect()
        };
        Ok(AuthUserGetResponse { header: self.current_header(), roles })
    }

    /// Lists the users.
    ///
    /// # Errors
    /// Why the caller is not permitted; why no quorum confirmed the state.
    pub(crate) async fn user_list(&self, _: AuthUserListRequest) -> Result<AuthUserListResponse, ApiError> {
        self.backend.read_index().await?;
        self.authorize(Needs::Root)?;
        let users = self.backend.state().auth().users().cloned().collect();
        Ok(AuthUserListResponse { header: self.current_header(), users })
    }

    /// Grants a role to a user.
    ///
    /// # Errors
    /// [`ApiError::UserNotFound`], [`ApiError::RoleNotFound`]; otherwise as [`user_add`](Self::user_add).
    pub(crate) async fn user_grant_role(
        &self,
        request: AuthUserGrantRoleRequest,
    ) -> Result<AuthUserGrantRoleResponse, ApiError> {
        let change = Change::UserGrant(AuthUserRole { name: request.user, role: request.role });
        Ok(AuthUserGrantRoleResponse { header: self.change_auth(change).await? })
    }

    /// Revokes a role from a user.
    ///
    /// # Errors
    /// [`ApiError::UserNotFound`], [`ApiError::RoleNotGranted`], [`ApiError::InvalidAuthManagement`];
    /// otherwise as [`user_add`](Self::user_add).
    pub(crate) async fn user_revoke_role(
        &self,
        request: AuthUserRevokeRoleRequest,
    ) -> Result<AuthUserRevokeRoleResponse, ApiError> {
        let change = Change::UserRevoke(AuthUserRole { name: request.name, role: request.role });
        Ok(AuthUserRevokeRoleResponse { header: self.change_auth(change).await? })
    }

    /// Adds a role.
    ///
    /// # Errors
    /// [`ApiError::RoleEmpty`], [`ApiError::RoleExists`]; otherwise as [`user_add`](Self::user_add).
    pub(crate) async fn role_add(
        &self,
        request: AuthRoleAddRequest,
    ) -> Result<AuthRoleAddResponse, ApiError> {
        let change = Change::RoleAdd(AuthName { name: request.name });
        Ok(AuthRoleAddResponse { header: self.change_auth(change).await? })
    }

    /// Lists a role's permissions. Allowed for users with the role and for root.
    ///
    /// # Errors
    /// [`ApiError::RoleNotFound`]; why the caller is not permitted; why no quorum confirmed the state.
    pub(crate) async fn role_get(
        &self,
        request: AuthRoleGetRequest,
    ) -> Result<AuthRoleGetResponse, ApiError> {
        if !planted!(RoleReadLocally) {
            self.backend.read_index().await?;
        }
        let perm = {
            let state = self.backend.state();
            let caller = self.calling_user(&state)?;
            let user = caller.as_ref().and_then(|name| state.auth().user(name));
            let is_own = user.is_some_and(|user| user.roles.contains(&request.role));
            self.permit(&state, [if is_own { Needs::User } else { Needs::Root }])?;
            state.auth().permissions(&request.role).ok_or(ApiError::RoleNotFound)?
        };
        Ok(AuthRoleGetResponse { header: self.current_header(), perm })
    }

    /// Lists the roles.
    ///
    /// # Errors
    /// Why the caller is not permitted; why no quorum confirmed the state.
    pub(crate) async fn role_list(&self, _: AuthRoleListRequest) -> Result<AuthRoleListResponse, ApiError> {
        self.backend.read_index().await?;
        self.authorize(Needs::Root)?;
        let roles = self.backend.state().auth().roles().cloned().collect();
        Ok(AuthRoleListResponse { header: self.current_header(), roles })
    }

    /// Deletes a role and revokes it from its users.
    ///
    /// # Errors
    /// [`ApiError::RoleNotFound`], [`ApiError::InvalidAuthManagement`]; otherwise as
    /// [`user_add`](Self::user_add).
    pub(crate) async fn role_delete(
        &self,
        request: AuthRoleDeleteRequest,
    ) -> Result<AuthRoleDeleteResponse, ApiError> {
        let change = Change::RoleDelete(AuthName { name: request.role });
        Ok(AuthRoleDeleteResponse { header: self.change_auth(change).await? })
    }

    /// Grants a permission to a role.
    ///
    /// # Errors
    /// [`ApiError::RoleNotFound`], [`ApiError::PermissionNotGiven`], [`ApiError::InvalidAuthManagement`] for an invalid
    /// range; otherwise as [`user_add`](Self::user_add).
    pub(crate) async fn role_grant_permission(
        &self,
        request: AuthRoleGrantPermissionRequest,
    ) -> Result<AuthRoleGrantPermissionResponse, ApiError> {
        let change = AuthRolePermission { role: request.name, permission: request.perm };
        Ok(AuthRoleGrantPermissionResponse { header: self.change_auth(Change::RoleGrant(change)).await? })
    }

    /// Revokes a permission from a role.
    ///
    /// # Errors
    /// [`ApiError::RoleNotFound`], [`ApiError::PermissionNotGranted`]; otherwise as
    /// [`user_add`](Self::user_add).
    pub(crate) async fn role_revoke_permission(
        &self,
        request: AuthRoleRevokePermissionRequest,
    ) -> Result<AuthRoleRevokePermissionResponse, ApiError> {
        let AuthRoleRevokePermissionRequest { role, key, range_end } = request;
        let change = Change::RoleRevoke(AuthRoleRange { role, key, range_end });
        Ok(AuthRoleRevokePermissionResponse { header: self.change_auth(change).await? })
    }
}
