//! Moves this process into the namespaces of a rootless docker daemon.

use crate::failure::Failure;
use cluster::task::WaitFor;

/// Must be called before any thread starts.
pub fn join_rootless_daemon() -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime
        .wait_for(remote::compose::join_rootless_daemon())
        .map_err(|error| Failure::Usage(error.to_string()))
}
