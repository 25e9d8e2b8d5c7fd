//! Errors of requests, and what they prove about the request's effect.
//!
//! `status.rs` maps gRPC codes and etcd's error texts to [`DriverError`].

use checker::history::event::OpError;
use generator::Completion;
use std::error::Error;
use std::fmt;
use tonic::{Code, Status};

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DriverError {
    /// The member's address refused the connection. Nothing was sent.
    Refused {
        /// The system's error.
        text: String,
    },
    /// The TLS handshake failed. Nothing was sent.
    Handshake {
        /// The error of TLS.
        text: String,
    },
    /// There was no connection before the deadline. Nothing was sent.
    ConnectTimeout {
        /// Time waited, in ms.
        after_ms: u64,
    },
    /// The connection ended before the request was written.
    NotSent {
        /// The system's error.
        text: String,
    },
    /// There was no response before the deadline.
    Deadline {
        /// Time waited, in ms.
        after_ms: u64,
    },
    /// The connection broke after the request was sent.
    Lost {
        /// The system's error.
        text: String,
    },
    /// The request itself was rejected, either before it was proposed or when it was applied.
    Rejected {
        /// The gRPC code.
        code: Code,
        /// The server's text.
        text: String,
    },
    /// The member refused the user: it does not know the request's token, or the user lacks the permission. It also
    /// refuses the next request.
    Denied {
        /// The gRPC code.
        code: Code,
        /// The server's text.
        text: String,
    },
    /// The requested revision is compacted or in the future.
    Revision {
        /// The server's text.
        text: String,
    },
    /// The server's queue is full. It did not accept the request.
    TooManyRequests {
        /// The server's text.
        text: String,
    },
    /// The server's space quota is exceeded. A member may report this after it has applied the request: the quota check
    /// in etcd's apply loop (`quotaApplierV3`) replaces the response of a write that is already in the store.
    NoSpace {
        /// The server's text.
        text: String,
    },
    /// The member does not serve such requests now, for example because it is a learner.
    Unavailable {
        /// The server's text.
        text: String,
    },
    /// The member knew no leader, so it proposed nothing.
    NoLeader {
        /// The server's text.
        text: String,
    },
    /// The member's Raft core rejected the proposal: there was no leader, a leadership transfer was in progress, or
    /// there was too much uncommitted data.
    ProposalDropped {
        /// The server's text.
        text: String,
    },
    /// The leader changed while the request was in flight.
    LeaderChanged {
        /// The server's text.
        text: String,
    },
    /// The server gave up waiting for the outcome.
    ServerTimeout {
        /// The server's text.
        text: String,
    },
    /// The server was shutting down.
    Stopped {
        /// The server's text.
        text: String,
    },
    /// Any other error status.
    Status {
        /// The gRPC code.
        code: Code,
        /// The server's text.
        text: String,
    },
    /// A response that violates the API's contract, such as a put's response without a header.
    Malformed {
        /// The violation.
        text: String,
    },
}

/// Whether an error proves that the request has no effect, neither now nor later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Certainty {
    /// The request definitely has no effect. The operation ends as `fail`.
    Definite,
    /// The request may have taken effect, or may still do so. The operation ends as `info`.
    Indeterminate,
}

impl DriverError {
    /// Returns the server's text if it denied the request to this user.
    pub fn denial(&self) -> Option<&str> {
        match self {
            Self::Denied { text, .. } => Some(text),
            Self::Rejected { code, text } | Self::Status { code, text } => {
                let is_denial =
                    matches!(code, Code::PermissionDenied | Code::Unauthenticated | Code::InvalidArgument);
                is_denial.then_some(text)
            }
            _ => None,
        }
    }

    /// Whether a write definitely had no effect.
    ///
    /// A pure read has no effect, whatever the error. The workloads take care of that.
    pub fn certainty(&self) -> Certainty {
        match self {
            Self::Refused { .. }
            | Self::Handshake { .. }
            | Self::ConnectTimeout { .. }
            | Self::NotSent { .. }
            | Self::Rejected { .. }
            | Self::Denied { .. }
            | Self::Revision { .. }
            | Self::TooManyRequests { .. }
            | Self::Unavailable { .. }
            | Self::NoLeader { .. }
            | Self::ProposalDropped { .. } => Certainty::Definite,
            Self::Deadline { .. }
            | Self::NoSpace { .. }
            | Self::Lost { .. }
            | Self::LeaderChanged { .. }
            | Self::ServerTimeout { .. }
            | Self::Stopped { .. }
            | Self::Status { .. }
            | Self::Malformed { .. } => Certainty::Indeterminate,
        }
    }

    /// Whether to drop the connection, because it is broken, or because no response arrived in time.
    pub(crate) fn breaks_connection(&self) -> bool {
        match self {
            Self::Refused { .. }
            | Self::Handshake { .. }
            | Self::ConnectTimeout { .. }
            | Self::NotSent { .. }
            | Self::Deadline { .. }
            | Self::Lost { .. } => true,
            Self::Rejected { .. }
            | Self::Denied { .. }
            | Self::Revision { .. }
            | Self::TooManyRequests { .. }
            | Self::NoSpace { .. }
            | Self::Unavailable { .. }
            | Self::NoLeader { .. }
            | Self::ProposalDropped { .. }
            | Self::LeaderChanged { .. }
            | Self::ServerTimeout { .. }
            | Self::Stopped { .. }
            | Self::Status { .. }
            | Self::Malformed { .. } => false,
        }
    }

    /// Short name for histories.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Refused { .. } | Self::Handshake { .. } => "refused",
            Self::ConnectTimeout { .. } => "connect_timeout",
            Self::NotSent { .. } => "not_sent",
            Self::Deadline { .. } => "deadline",
            Self::Lost { .. } => "lost",
            Self::Rejected { .. } => "rejected",
            Self::Denied { .. } => "denied",
            Self::Revision { .. } => "revision",
            Self::TooManyRequests { .. } => "too_many_requests",
            Self::NoSpace { .. } => "no_space",
            Self::Unavailable { .. } => "unavailable",
            Self::NoLeader { .. } => "no_leader",
            Self::ProposalDropped { .. } => "proposal_dropped",
            Self::LeaderChanged { .. } => "leader_changed",
            Self::ServerTimeout { .. } => "server_timeout",
            Self::Stopped { .. } => "stopped",
            Self::Status { .. } => "status",
            Self::Malformed { .. } => "malformed",
        }
    }

    /// The error in the format of histories.
    pub(crate) fn op_error(&self) -> OpError {
        OpError { kind: self.kind().to_string(), text: self.text() }
    }

    /// The outcome of a read that has this error. A read never has an effect.
    pub(crate) fn of_read(&self) -> Completion {
        Completion::Fail(self.op_error())
    }

    /// The outcome of a write that has this error.
    pub fn of_write(&self) -> Completion {
        match self.certainty() {
            Certainty::Definite => Completion::Fail(self.op_error()),
            Certainty::Indeterminate => Completion::Info(self.op_error()),
        }
    }

    fn text(&self) -> String {
        match self {
            Self::Handshake { text } => format!("TLS: {text}"),
            Self::Refused { text }
            | Self::NotSent { text }
            | Self::Lost { text }
            | Self::Revision { text }
            | Self::TooManyRequests { text }
            | Self::NoSpace { text }
            | Self::Unavailable { text }
            | Self::NoLeader { text }
            | Self::ProposalDropped { text }
            | Self::LeaderChanged { text }
            | Self::ServerTimeout { text }
            | Self::Stopped { text }
            | Self::Malformed { text } => text.clone(),
            Self::ConnectTimeout { after_ms } | Self::Deadline { after_ms } => format!("after {after_ms} ms"),
            Self::Rejected { code, text } | Self::Denied { code, text } | Self::Status { code, text } => {
                format!("{code:?}: {text}")
            }
        }
    }

    /// Converts the status of a call. It comes either from the server, or from tonic after a connection error.
    pub fn from_status(status: &Status) -> DriverError {
        own_error(status).unwrap_or_else(|| super::status::classify(status.code(), status.message()))
    }
}

/// Extracts a connection error, which is a [`DriverError`] that tonic wraps into a status.
fn own_error(status: &Status) -> Option<DriverError> {
    let mut source: Option<&(dyn Error + 'static)> = status.source();
    while let Some(error) = source {
        if let Some(own) = error.downcast_ref::<DriverError>() {
            return Some(own.clone());
        }
        // Errors while a response is being received come from the transport itself.
        if error.is::<hyper::Error>() {
            return Some(DriverError::Lost { text: chain(error) });
        }
        source = error.source();
    }
    None
}

/// Formats an error with all its causes, in one line.
pub(super) fn chain(error: &(dyn Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |&error| error.source());
    Vec::from_iter(causes.map(ToString::to_string)).join(": ")
}

impl fmt::Display for DriverError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind(), self.text())
    }
}

impl Error for DriverError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_errors_survive_conversion_by_tonic() {
        for (error, certainty) in [
            (DriverError::Refused { text: "refused".into() }, Certainty::Definite),
            (DriverError::NotSent { text: "closed".into() }, Certainty::Definite),
            (DriverError::Lost { text: "reset".into() }, Certainty::Indeterminate),
        ] {
            let status = Status::from_error(Box::new(error.clone()));
            assert_eq!(DriverError::from_status(&status), error);
            assert_eq!(error.certainty(), certainty, "{error}");
        }
    }

    #[test]
    fn timeout_is_definite_only_before_sending() {
        assert_eq!(DriverError::ConnectTimeout { after_ms: 9 }.certainty(), Certainty::Definite);
        assert_eq!(DriverError::Deadline { after_ms: 9 }.certainty(), Certainty::Indeterminate);
        assert_eq!(DriverError::Malformed { text: "no header".into() }.certainty(), Certainty::Indeterminate);
        assert_eq!(DriverError::Deadline { after_ms: 9 }.op_error().text, "after 9 ms");
    }
}
