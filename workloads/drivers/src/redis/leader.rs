//! Which server counts as the leader. Several may be primaries, and a fault on a wrong one would seem to end in a failover at once.

use super::connection::{Connection, Role, info_field};
use super::resp::unexpected;
use super::topology::{Route, Topology};
use crate::error::Error;

pub(super) async fn leads(topology: &Topology, server: &mut Connection) -> Result<bool, Error> {
    if server.ask(&["ROLE"]).await?.at(0)?.text()? != "master" {
        return Ok(false);
    }
    if server.role == Role::ClusterNode {
        return Ok(owns_first_slot(server.ask(&["CLUSTER", "NODES"]).await?.text()?));
    }
    if topology.sentinels.is_empty() {
        return Ok(true);
    }
    // A former primary restarts as one, until a sentinel notices it.
    match topology.route(0).await? {
        Route::Primary(mut named) => Ok(run_id(&mut named).await? == run_id(server).await?),
        Route::Cluster(_) => Ok(false),
    }
}

/// The slots of a node follow its eight other fields. Source: the command reference, `CLUSTER NODES`.
fn owns_first_slot(nodes: &str) -> bool {
    let own =
        nodes.lines().filter(|line| line.split(' ').nth(2).is_some_and(|flags| flags.contains("myself")));
    own.flat_map(|line| line.split(' ').skip(8)).any(|slots| slots == "0" || slots.starts_with("0-"))
}

async fn run_id(server: &mut Connection) -> Result<String, Error> {
    let info = server.ask(&["INFO", "server"]).await?;
    info_field(info.text()?, "run_id").map(str::to_owned).ok_or_else(unexpected)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_primary_of_the_first_shard_leads() {
        let nodes = |own: &str, other: &str| {
            format!(
                "a x:1@2 myself,master - 0 0 1 connected {own}\nb y:1@2 master - 0 0 2 connected {other}\n"
            )
        };
        assert!(owns_first_slot(&nodes("0-5460", "5461-16383")));
        assert!(!owns_first_slot(&nodes("5461-16383", "0-5460")));
    }
}
