//! Polls every member for its leader and term during the load, for the report.

use super::member::Member;
use crate::runner::Stop;
use checker::history::event::What;
use checker::history::recorder::{ROLE, Record, Recorder};
use cluster::task::erased;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};

/// Polling interval per member.
const EVERY: Duration = Duration::from_millis(200);
/// Timeout of each status request.
const DEADLINE: Duration = Duration::from_millis(600);

/// Names of members by id, as learned from their answers.
type Names = Arc<Mutex<BTreeMap<u64, String>>>;

/// Polls every member until `until`, and records changes.
pub(super) async fn observe_roles(members: &[Member], recorders: &[Arc<Recorder>], until: &Stop) {
    let names = Names::default();
    // Dropping the set ends all tasks.
    let mut watches = JoinSet::new();
    for member in members {
        watches.spawn(erased(observe(member.clone(), Arc::clone(&names), recorders.to_vec())));
    }
    until.stopped().await;
}

async fn observe(member: Member, names: Names, recorders: Vec<Arc<Recorder>>) {
    let mut client = member.client(DEADLINE);
    let mut ticks = interval(EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut last = Value::Null;
    loop {
        ticks.tick().await;
        let role = match client.status().await {
            Ok(status) => {
                let mut names = names.lock();
                if let Some(header) = &status.header {
                    names.insert(header.member_id, member.name.clone());
                }
                // A leader that has not answered yet is shown by its id.
                let name = |id: u64| names.get(&id).cloned().unwrap_or_else(|| format!("{id:x}"));
                let leader = (status.leader != 0).then(|| name(status.leader));
                json!({ "leader": leader, "term": status.raft_term })
            }
            Err(error) => json!({ "error": error.kind() }),
        };
        if role == last {
            continue;
        }
        let what = What::Observe { node: member.name.clone(), f: ROLE.into(), value: role.clone() };
        // The recorders report the error again when the phase ends.
        if let Err(error) = recorders.record(what) {
            tracing::error!(%error, "an observation is missing from a history");
        }
        last = role;
    }
}
