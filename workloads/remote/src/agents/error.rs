//! Errors on the way to another machine, or on it.

use cluster::ClusterError;
use std::{fmt, io};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteError {
    /// The host, as the user named it.
    pub host: String,
    pub cause: String,
    /// Empty if none is known.
    pub remedy: String,
}

impl RemoteError {
    pub fn new(host: &str, cause: impl fmt::Display, remedy: impl Into<String>) -> RemoteError {
        RemoteError { host: host.to_owned(), cause: cause.to_string(), remedy: remedy.into() }
    }

    fn text(&self) -> String {
        let cause = self.cause.trim_end_matches('.');
        if self.remedy.is_empty() { cause.to_owned() } else { format!("{cause}; {}", self.remedy) }
    }
}

impl fmt::Display for RemoteError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.host, self.text())
    }
}

impl std::error::Error for RemoteError {}

impl From<RemoteError> for ClusterError {
    fn from(error: RemoteError) -> ClusterError {
        ClusterError::Io { source: io::Error::other(error.text()), doing: error.host }
    }
}
