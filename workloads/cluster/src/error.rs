//! Errors of clusters.

use super::netns_error::Why;
use std::path::PathBuf;
use std::time::Duration;
use std::{fmt, io};

/// An external program that failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tool {
    /// Command line.
    pub command: String,
    /// Its error message, or why it could not be run.
    pub message: String,
}

/// Errors of a cluster.
#[derive(Debug)]
pub enum ClusterError {
    /// The requested configuration is impossible.
    Spec(String),
    /// The system's program is missing, or does not report its version.
    Program {
        /// Path of the program.
        program: PathBuf,
        /// The problem with it.
        message: String,
        /// How to solve the problem.
        remedy: String,
    },
    /// A node's process ended unexpectedly.
    Exited {
        /// Name of the node.
        node: String,
        /// Exit status or signal.
        status: String,
        /// The last lines of its log.
        log_tail: String,
    },
    /// A node was not ready in time.
    NotReady {
        /// Name of the node.
        node: String,
        /// Time waited.
        after: Duration,
        /// The last error that it returned.
        last_error: String,
        /// The last lines of its log, and a line for each other node that is not ready.
        log_tail: String,
    },
    /// Network namespaces are unavailable.
    Namespaces(Why),
    /// An external program failed.
    Tool(Tool),
    /// A request to docker failed.
    Docker {
        /// The action that failed.
        doing: String,
        /// Docker's error message.
        message: String,
        /// How to solve the problem.
        remedy: String,
    },
    /// A system call failed.
    Io {
        /// The action that failed.
        doing: String,
        /// The system's error.
        source: io::Error,
    },
}

impl ClusterError {
    /// Creates an error for a failed system call. `doing` describes the action.
    pub fn io(doing: impl Into<String>) -> impl FnOnce(io::Error) -> ClusterError {
        let doing = doing.into();
        move |source| ClusterError::Io { doing, source }
    }

    /// Whether the user must change something: exit status 2 instead of 3.
    pub fn is_usage(&self) -> bool {
        match self {
            Self::Spec(_) | Self::Program { .. } | Self::Namespaces(_) => true,
            Self::Exited { .. }
            | Self::NotReady { .. }
            | Self::Tool(_)
            | Self::Docker { .. }
            | Self::Io { .. } => false,
        }
    }
}

impl fmt::Display for ClusterError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Spec(message) => f.write_str(message),
            Self::Program { program, message, remedy } => {
                write!(f, "{}: {message}; {remedy}", program.display())
            }
            Self::Exited { node, status, log_tail } => {
                write!(f, "{node} ended ({status}) instead of serving; its last words:\n{log_tail}")
            }
            Self::NotReady { node, after, last_error, log_tail } => write!(
                f,
                "{node} does not serve after {:.1} s: {last_error}; its last words:\n{log_tail}",
                after.as_secs_f64()
            ),
            Self::Namespaces(why) => why.fmt(f),
            Self::Tool(Tool { command, message }) => write!(f, "`{command}` failed: {message}"),
            Self::Docker { doing, message, remedy } => write!(f, "{doing}: {message}; {remedy}"),
            Self::Io { doing, source } => write!(f, "{doing}: {source}"),
        }
    }
}

impl std::error::Error for ClusterError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Self::Io { source, .. } => Some(source),
            Self::Spec(_)
            | Self::Program { .. }
            | Self::Exited { .. }
            | Self::NotReady { .. }
            | Self::Namespaces(_)
            | Self::Tool(_)
            | Self::Docker { .. } => None,
        }
    }
}
