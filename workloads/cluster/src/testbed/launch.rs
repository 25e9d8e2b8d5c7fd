//! How a server starts.

use super::{RunAs, Script};
use std::fmt;
use std::pin::Pin;
use std::process::Command;
use tokio::process::{ChildStdin, ChildStdout};

/// Exchanges messages with a process. The future is dropped after the process has ended.
pub type Talk = Box<dyn FnOnce(ChildStdin, ChildStdout) -> Pin<Box<dyn Future<Output = ()> + Send>> + Send>;

/// Holds the libraries of a script until its process has its final user. libfaketime 0.9.10 ends a process that inherits its semaphore from
/// another user.
const LATE_PRELOAD: &str = "ASSAY_LD_PRELOAD";

/// The command of a server.
pub struct Launch {
    pub command: Command,
    /// Takes standard input and output. Without it there is no input, and all output goes to the log.
    pub talk: Option<Talk>,
    /// The user on another machine; see [`RunAs::OnHost`](super::RunAs::OnHost).
    pub user: Option<String>,
    /// The variable that makes the server load a library.
    pub(super) preload: &'static str,
}

impl From<Command> for Launch {
    fn from(command: Command) -> Launch {
        Launch { command, talk: None, user: None, preload: "LD_PRELOAD" }
    }
}

impl From<Script> for Launch {
    fn from(mut script: Script) -> Launch {
        if matches!(script.user, Some(RunAs::Switched(_))) {
            script.text.insert_str(
                0,
                &format!(r#"test -z "${{{LATE_PRELOAD}-}}" || export LD_PRELOAD="${LATE_PRELOAD}"; "#),
            );
            return Launch { preload: LATE_PRELOAD, ..script.command().into() };
        }
        Launch { user: script.user_on_host(), ..script.command().into() }
    }
}

impl fmt::Debug for Launch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.command.fmt(f)
    }
}
