//! How a server starts.

use super::Script;
use std::fmt;
use std::pin::Pin;
use std::process::Command;
use tokio::process::{ChildStdin, ChildStdout};

/// Exchanges messages with a process. The future is dropped after the process has ended.
pub type Talk = Box<dyn FnOnce(ChildStdin, ChildStdout) -> Pin<Box<dyn Future<Output = ()> + Send>> + Send>;

/// The command of a server.
pub struct Launch {
    pub command: Command,
    /// Takes standard input and output. Without it there is no input, and all output goes to the log.
    pub talk: Option<Talk>,
    /// The user on another machine; see [`RunAs::OnHost`](super::RunAs::OnHost).
    pub user: Option<String>,
}

impl From<Command> for Launch {
    fn from(command: Command) -> Launch {
        Launch { command, talk: None, user: None }
    }
}

impl From<Script> for Launch {
    fn from(script: Script) -> Launch {
        Launch { user: script.user_on_host(), ..script.command().into() }
    }
}

impl fmt::Debug for Launch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.command.fmt(f)
    }
}
