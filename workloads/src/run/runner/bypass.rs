//! Notices an adapter that turns to other servers. Its answers do not show that its own server serves after a restart.

use checker::History;

/// The families whose faults end a server and start it again.
const RESTARTING: [&str; 3] = ["kill", "stop", "vanish"];

/// A note on the first node whose requests were served while its server was down.
pub(super) fn note(history: &History) -> Option<String> {
    let mut restarts = history.faults().iter().filter(|fault| RESTARTING.contains(&fault.f.as_str()));
    restarts.find_map(|fault| {
        let hit = fault.value["nodes"].as_array()?;
        // The fault ends only when the server answers, so it may serve in the second half.
        let down_until = fault.start.t.midpoint(fault.end?.t);
        let mut served = history.operations().iter().filter(|operation| {
            operation.is_ok()
                && operation.invoked > fault.start
                && operation.returned().is_some_and(|at| at.t < down_until)
        });
        let node = served.find_map(|operation| {
            operation.node.as_ref().filter(|node| hit.iter().any(|one| one == *node))
        })?;
        Some(format!(
            "whether {node}'s server serves after its restart: its adapter turns to other servers; give the \
             system file a `ready` script that sends a request to this server"
        ))
    })
}
