//! Whether the server in a container is up, and the start of nodes that have a restart policy.

use super::super::engine::Engine;
use super::blueprint::Blueprint;
use super::{others, scripts};
use crate::ClusterError;
use crate::linux::place::Place;
use crate::testbed::Script;
use std::fs;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time limit of a health check that names none. Source: Dockerfile reference, `HEALTHCHECK`.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(30);

/// Time limit for the nodes to get past their failed starts.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Time after which a container that shows no sign of serving counts as started.
const STEADY: Duration = Duration::from_secs(3);

/// Succeeds if the container runs and passes its health check. Without one, a container that `serves` must listen.
pub(super) async fn check(
    engine: &Engine,
    place: &Place,
    container: &Blueprint,
    serves: bool,
) -> Result<(), String> {
    let found = engine.inspect(&container.name).await;
    let state = found.map_err(|error| error.during("looking at its container").to_string())?.state;
    if state.status != "running" {
        return Err(format!("its container is {}", state.status));
    }
    if let Some(command) = scripts::health_check(container) {
        let script = Script { limit: HEALTH_TIMEOUT, ..Script::default() };
        let output = script.run_as(command, |command| place.spawn(command)).await;
        return output.map(drop).map_err(|error| format!("its health check fails: {error}"));
    }
    let tables = ["tcp", "tcp6", "udp", "udp6"]
        .map(|table| fs::read_to_string(format!("/proc/{}/net/{table}", state.pid)));
    // The tables may be hidden from this user.
    if serves && tables[0].is_ok() && !tables.iter().flatten().any(|table| listens(table)) {
        return Err("it listens on no port; if it needs none, give its service a healthcheck".to_owned());
    }
    Ok(())
}

/// Whether a table of /proc/PID/net has a socket that waits for clients: a TCP one in the state 0A, or a UDP one in the
/// state 07. Those of docker's name server on 127.0.0.11 do not count. Source: proc_net(5).
fn listens(table: &str) -> bool {
    let resolver = format!("{:08X}:", u32::from_ne_bytes([127, 0, 0, 11]));
    table.lines().any(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        matches!(fields[..], [_, local, _, "0A" | "07", ..] if !local.starts_with(&resolver))
    })
}

/// Waits until a node with a restart policy is up, and then turns the policy off. Many files rely on it while the
/// services that the node needs are starting. Returns a remark if docker has restarted the node.
pub(super) async fn settle(
    engine: &Engine,
    place: &Place,
    node: &Blueprint,
) -> Result<Vec<String>, ClusterError> {
    let doing = || format!("turning off the restart policy of {}", node.name);
    let (begun, mut latest) = (Instant::now(), (0, Instant::now()));
    while begun.elapsed() < SETTLE_TIMEOUT && check(engine, place, node, true).await.is_err() {
        let state = engine.inspect(&node.name).await.map_err(|error| error.during(doing()))?.state;
        if state.pid == 0 || state.pid != latest.0 {
            latest = (state.pid, Instant::now());
        }
        if !state.running || latest.1.elapsed() > STEADY && scripts::health_check(node).is_none() {
            break;
        }
        sleep(Duration::from_millis(100)).await;
    }
    engine.never_restart(&node.name).await.map_err(|error| error.during(doing()))?;
    let found = engine.describe(&node.name).await.map_err(|error| error.during(doing()))?;
    let remarks = if found["RestartCount"] == 0 { Vec::new() } else { others::troubles(&[found]).await };
    Ok(remarks.into_iter().map(|remark| format!("before the load, {remark}")).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_endian = "little")]
    fn only_sockets_of_the_store_count() {
        let others = "  sl  local_address rem_address   st tx_queue\n   0: 0B00007F:A1B2 00000000:0000 0A 0:0\n   \
            1: 0200120A:9C40 0300120A:1538 01 0:0\n";
        assert!(!listens(others));
        assert!(listens(&format!("{others}   2: 00000000:1538 00000000:0000 0A 0:0\n")));
    }
}
