//! The first process of an ephemeral container. Kubernetes cannot remove such a container, so it must end by itself.

use super::freezer::processes;
use crate::ClusterError;
use crate::task::WaitFor;
use std::{fs, io, time::Duration};
use tokio::{
    signal::unix::{SignalKind, signal},
    time::{Instant, sleep},
};

/// Time for the harness to start an agent.
const PATIENCE: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(500);

/// Waits until other processes of this container have come and gone, or until SIGTERM.
///
/// # Errors
/// If `/proc` cannot be read.
pub fn wait_for_agent() -> Result<(), ClusterError> {
    let wait = async {
        // Process 1 ignores a signal without a handler, which would delay the deletion of the pod.
        let (mut terminate, own) =
            (signal(SignalKind::terminate())?, fs::read_to_string("/proc/self/cgroup")?);
        let mut deadline = Instant::now() + PATIENCE;
        loop {
            if processes(|groups| groups == own).len() > 1 {
                deadline = Instant::now() + POLL;
            } else if Instant::now() > deadline {
                break;
            }
            tokio::select! {
                () = sleep(POLL) => {}
                _ = terminate.recv() => break,
            }
        }
        io::Result::Ok(())
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.and_then(|runtime| runtime.wait_for(wait)).map_err(ClusterError::io("waiting for an agent"))
}
