//! Finds and removes what runs have left on this machine.

use crate::agents::{Leftover, sweep_here};
use cluster::linux::disk::Throttle;
use cluster::linux::proc;
use cluster::linux::process::orphans;

/// The processes and control groups of harnesses that have ended, and all that agents have left.
pub async fn sweep_this_machine(removes: bool) -> Vec<Leftover> {
    let orphans = orphans();
    let processes = orphans.iter().map(|pid| {
        let name = proc::text(pid, "comm");
        // It may end with the one before it.
        Leftover::new(
            format!("process {pid} ({})", name.trim()),
            format!("kill -KILL {pid} || test ! -e /proc/{pid}"),
        )
    });
    let groups = Throttle::abandoned(&orphans)
        .map(|(group, command)| Leftover::new(format!("control group {group}"), command));
    let mut all: Vec<Leftover> = processes.chain(groups).collect();
    if removes {
        for leftover in all.iter_mut() {
            leftover.remove().await;
        }
    }
    let of_agents = sweep_here(removes).await;
    all.retain(|one| of_agents.iter().all(|other| other.what != one.what));
    [all, of_agents].concat()
}
