//! The errors of commands, and their exit status.

use cluster::ClusterError;
use serde::{Deserialize, Serialize};
use std::process::ExitStatus;
use std::{fmt, io};

/// Exit status for an anomaly.
pub const ANOMALY: u8 = 1;

/// Exit status for errors that the user must fix.
pub const USAGE: u8 = 2;

/// Exit status if there is no verdict.
pub const UNKNOWN: u8 = 3;

/// Begins the message with which a command fails.
pub const PREFIX: &str = "assay: ";

/// Why a command ended without a verdict.
#[derive(Debug, Serialize, Deserialize)]
pub enum Failure {
    /// An error that the user must fix.
    Usage(String),
    /// The command failed, or its result is unknown.
    Unknown(String),
}

impl Failure {
    /// The failure of this program as a child process. Its exit status gives the kind, and its output only the message.
    pub fn of_child(status: ExitStatus, output: &str, without_message: impl FnOnce() -> String) -> Failure {
        let output = format!("\n{output}");
        // The parser of the command line has its own prefix.
        let message = output.rsplit_once(&format!("\n{PREFIX}")).or_else(|| output.split_once("\nerror: "));
        let text = message.map_or_else(without_message, |(_, message)| message.trim().to_owned());
        if status.code() == Some(USAGE.into()) { Failure::Usage(text) } else { Failure::Unknown(text) }
    }

    /// The same kind of failure with another message.
    pub fn map(self, change: impl FnOnce(String) -> String) -> Failure {
        match self {
            Failure::Usage(text) => Failure::Usage(change(text)),
            Failure::Unknown(text) => Failure::Unknown(change(text)),
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Failure::Usage(text) | Failure::Unknown(text)) = self;
        f.write_str(text)
    }
}

impl std::error::Error for Failure {}

impl From<ClusterError> for Failure {
    fn from(error: ClusterError) -> Failure {
        if error.is_usage() { Failure::Usage(error.to_string()) } else { Failure::Unknown(error.to_string()) }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        Failure::Unknown(error.to_string())
    }
}
