//! The first process of an ephemeral container. Kubernetes cannot remove such a container, so it must end by itself.

use super::chain;
use super::freezer::processes;
use cluster::ClusterError;
use cluster::task::WaitFor;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::time::Duration;
use std::{fs, io};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep};

/// Time for the harness to start an agent.
const PATIENCE: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(500);
/// Time for an agent to end after a signal. The kubelet grants a container at least 2 s.
const GRACE: Duration = Duration::from_millis(700);

/// Waits until other processes of this container have come and gone, or until SIGTERM. Rules belong to the pod, and
/// outlive the container. So the agents end first, and then the chains of killed ones are removed.
///
/// # Errors
/// If `/proc` cannot be read, or a chain stays.
pub fn wait_for_agent() -> Result<(), ClusterError> {
    let wait = async {
        // Process 1 ignores a signal without a handler, which would delay the deletion of the pod.
        let mut terminate = signal(SignalKind::terminate())?;
        let own = fs::read_to_string("/proc/self/cgroup")?;
        let mut interrupt = signal(SignalKind::interrupt())?;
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
                _ = interrupt.recv() => break,
            }
        }
        end_agents(&own).await;
        for mut chain in chain::leftovers().await {
            chain.remove().await;
        }
        // The agent's shell may have been faster, so a failed removal proves nothing.
        match chain::leftovers().await.first() {
            Some(chain) => {
                Err(io::Error::other(format!("the {} stays; run `{}`", chain.what, chain.command)))
            }
            None => Ok(()),
        }
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.and_then(|runtime| runtime.wait_for(wait)).map_err(ClusterError::io("waiting for an agent"))
}

/// Ends the agents that are in these control groups.
async fn end_agents(own: &str) {
    let is_agent = |pid: &u32| {
        fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| line.ends_with(b"assay\0agent\0"))
    };
    // Outside of a container, the control groups may hold the agents of other networks.
    let is_here = |pid: &u32| {
        fs::read_link(format!("/proc/{pid}/ns/net")).ok() == fs::read_link("/proc/self/ns/net").ok()
    };
    let agents = || processes(|groups| groups == own).into_iter().filter(is_agent).filter(is_here);
    for signal in [Signal::SIGTERM, Signal::SIGKILL] {
        for pid in agents() {
            // An error means that it has just ended.
            let _ = kill(Pid::from_raw(pid.cast_signed()), signal);
        }
        let begun = Instant::now();
        while agents().next().is_some() && begun.elapsed() < GRACE {
            sleep(GRACE / 20).await;
        }
    }
}
