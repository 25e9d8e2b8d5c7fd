//! Removes things outside the run's namespaces if the harness is killed.

use std::ffi::OsStr;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

/// A shell that runs a script when this process ends, unless this value was dropped before. It must be started outside the
/// run's pid namespace, whose processes all die with the harness.
#[derive(Debug)]
pub struct Cleanup(Option<Child>);

impl Cleanup {
    /// The script gets `argument` as `$0`.
    pub fn new(script: &str, argument: impl AsRef<OsStr>) -> Cleanup {
        let mut command = Command::new("sh");
        let script = format!("trap '' HUP INT TERM; read -r _; {script}");
        command.arg("-c").arg(script).arg(argument).current_dir("/");
        // It does not inherit our output, because a caller may wait until that is closed.
        command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let spawned = command.spawn();
        Cleanup(spawned.inspect_err(|error| tracing::warn!(%error, "nothing cleans up after a kill")).ok())
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        if let Some(shell) = &mut self.0 {
            // An error means that the shell has already ended.
            let _ = shell.kill().and_then(|()| shell.wait());
        }
    }
}
