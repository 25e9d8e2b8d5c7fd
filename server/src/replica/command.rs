//! Converts requests to commands of the log.

use crate::auth::Principal;
use crate::proto::internal::Command;
use crate::proto::internal::command::Request;

/// A command with a request on behalf of `principal`. The caller adds the id of the waiting request.
pub fn command(request: Request, principal: Principal) -> Command {
    let (user, auth_revision, by_server) = match principal {
        Principal::Server => (String::new(), 0, true),
        Principal::Nobody => (String::new(), 0, false),
        Principal::User { name, revision } => (name, revision, false),
    };
    Command { user, auth_revision, by_server, request: Some(request), ..Command::default() }
}
