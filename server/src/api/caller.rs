//! The caller of a request and its permissions.
//!
//! The credentials of a connection and a request travel with the task that serves the request. An operation checks them
//! where it needs them, under the same lock under which it reads the data.

use super::Api;
use crate::auth::{AuthStore, Needs, Principal};
use crate::backend::Backend;
use crate::error::ApiError;
use crate::state_machine::StateMachine;
use http::HeaderMap;
use std::future::Future;

tokio::task_local! {
    static CALLER: Caller;
}

/// The credentials of a caller, not verified yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Caller {
    /// The server itself, for its health check.
    Server,
    Client {
        /// The token that the client sent.
        token: Option<String>,
        /// The common name of the client certificate, if it identifies a user.
        certificate: Option<String>,
    },
}

/// The common name of a connection's client certificate; an extension of its requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CommonName(pub String);

impl Caller {
    /// A client, from the headers of its request.
    pub(crate) fn client(headers: &HeaderMap, certificate: Option<&CommonName>) -> Caller {
        // Clients of the JSON gateway may give a call's metadata in headers with a prefix, as in grpc-gateway.
        const NAMES: [&str; 4] =
            ["token", "authorization", "grpc-metadata-token", "grpc-metadata-authorization"];
        let token = NAMES
            .into_iter()
            .find_map(|name| headers.get(name))
            .and_then(|token| token.to_str().ok())
            .map(|token| token.strip_prefix("Bearer ").unwrap_or(token).trim().to_string());
        Caller::Client { token, certificate: certificate.map(|name| name.0.clone()) }
    }

    /// Runs an operation on behalf of this caller.
    pub(crate) fn calls<F: Future>(self, operation: F) -> impl Future<Output = F::Output> {
        // An `async fn` would have room for the operation twice, and every call's future is copied.
        CALLER.scope(self, operation)
    }

    /// The caller of the request that this task serves. Streams outlive that task and must keep their caller.
    pub(crate) fn current() -> Caller {
        CALLER.try_with(Caller::clone).unwrap_or(Caller::Client { token: None, certificate: None })
    }
}

impl<B: Backend> Api<B> {
    /// The verified identity of this task's caller.
    ///
    /// # Errors
    /// [`ApiError::InvalidToken`], [`ApiError::AuthOldRevision`].
    fn principal(&self, auth: &AuthStore) -> Result<Principal, ApiError> {
        self.principal_of(Caller::current(), auth)
    }

    fn principal_of(&self, caller: Caller, auth: &AuthStore) -> Result<Principal, ApiError> {
        match caller {
            Caller::Server => Ok(Principal::Server),
            Caller::Client { token: Some(token), .. } => self.tokens.verify(&token, auth),
            Caller::Client { token: None, certificate: Some(name) } => {
                Ok(Principal::User { name, revision: auth.revision })
            }
            Caller::Client { token: None, certificate: None } => Ok(Principal::Nobody),
        }
    }

    /// Like [`principal`](Self::principal), for a command that will be proposed. While authentication is disabled, no
    /// credentials are checked; if it has been enabled by the time the command is applied, the command is refused.
    pub(super) fn proposer(&self) -> Result<Principal, ApiError> {
        if !self.backend.auth_enabled() {
            return Ok(Principal::Nobody);
        }
        self.principal(self.backend.state().auth())
    }

    /// Checks the caller's permissions against the given state.
    ///
    /// # Errors
    /// As [`principal`](Self::principal) and [`AuthStore::check`].
    pub(super) fn permit<'a>(
        &self,
        state: &StateMachine,
        needs: impl IntoIterator<Item = Needs<'a>>,
    ) -> Result<(), ApiError> {
        self.permit_to(Caller::current(), state, needs)
    }

    /// Like [`permit`](Self::permit), for the caller of a stream.
    pub(crate) fn permit_to<'a>(
        &self,
        caller: Caller,
        state: &StateMachine,
        needs: impl IntoIterator<Item = Needs<'a>>,
    ) -> Result<(), ApiError> {
        let auth = state.auth();
        if !auth.enabled {
            return Ok(());
        }
        auth.check(&self.principal_of(caller, auth)?, needs, |lease| state.lease_keys(lease))
    }

    /// Like [`permit`](Self::permit), against the current state.
    pub(super) fn authorize(&self, needs: Needs<'_>) -> Result<(), ApiError> {
        if !self.backend.auth_enabled() {
            return Ok(());
        }
        self.permit(&self.backend.state(), [needs])
    }

    /// The name of the calling user, if authentication is enabled and the caller is a user.
    ///
    /// # Errors
    /// As [`principal`](Self::principal).
    pub(super) fn calling_user(&self, state: &StateMachine) -> Result<Option<String>, ApiError> {
        let auth = state.auth();
        if !auth.enabled {
            return Ok(None);
        }
        Ok(match self.principal(auth)? {
            Principal::User { name, .. } => Some(name),
            Principal::Server | Principal::Nobody => None,
        })
    }
}
