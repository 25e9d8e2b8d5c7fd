//! Enters the namespaces of a rootless docker daemon.

use super::super::daemon::listener;
use super::front::socket;
use cluster::ClusterError;
use nix::sched::{CloneFlags, setns};
use nix::unistd::geteuid;
use std::fs::{self, File};
use std::io;

/// Moves this process into the namespaces of the user's rootless daemon, if there is one. The containers' addresses exist only there.
/// Source: Docker's manual, "Rootless mode", known limitations.
///
/// Must be called before any thread starts.
///
/// # Errors
/// The kernel's refusal.
pub async fn join_rootless_daemon() -> Result<(), ClusterError> {
    if geteuid().is_root() {
        return Ok(());
    }
    // The first use of docker reports a daemon that does not answer.
    let peer = socket().await.ok().as_deref().and_then(listener);
    let Some(daemon) = peer.filter(|peer| peer.uid() == geteuid().as_raw()) else { return Ok(()) };
    let [user, network] = ["user", "net"].map(|kind| format!("/proc/{}/ns/{kind}", daemon.pid()));
    let own = fs::read_link("/proc/self/ns/net").ok();
    if !fs::read_link(&network).is_ok_and(|other| Some(other) != own) {
        return Ok(());
    }
    let join = || -> io::Result<()> {
        setns(File::open(user)?, CloneFlags::CLONE_NEWUSER)?;
        Ok(setns(File::open(network)?, CloneFlags::CLONE_NEWNET)?)
    };
    join().map_err(ClusterError::io("entering the network of the rootless docker daemon"))
}
