//! Revocations of leases. `kv` has no leases, so a revocation becomes a transaction with an unknown outcome. It deletes
//! each key that still holds what was put with the lease.

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::{Value, json};

use super::report::ReportedCall;

#[derive(Debug, Default)]
pub(super) struct Leases {
    /// For each lease, the conditional deletions of its keys.
    deletions: FxHashMap<i64, Vec<Value>>,
    /// The revisions that answered puts and deletions created.
    written: FxHashSet<i64>,
}

impl Leases {
    pub(super) fn new(calls: &[ReportedCall]) -> Leases {
        let mut leases = Leases::default();
        for call in calls {
            if call.is_answered() && call.writes() {
                leases.written.insert(call.output.revision);
            }
            for put in call.puts().filter(|put| put.lease != 0) {
                // The tests never put a value twice.
                let is_attached = if call.is_answered() {
                    json!({"key": put.key, "op": "=", "mod_revision": call.output.revision})
                } else {
                    json!({"key": put.key, "op": "=", "value": put.value.text()})
                };
                let deletion =
                    json!({"txn": {"compare": [is_attached], "success": [{"delete": {"key": put.key}}]}});
                leases.deletions.entry(put.lease).or_default().push(deletion);
            }
        }
        leases
    }

    /// Returns the request that stands for a revocation; `None` if that certainly deleted nothing.
    pub(super) fn revocation(&self, call: &ReportedCall, lease: i64) -> Option<Value> {
        if call.is_answered() && self.written.contains(&call.output.revision) {
            return None;
        }
        Some(match self.deletions.get(&lease)?.as_slice() {
            [one] => one.clone(),
            several => json!({"txn": {"success": several}}),
        })
    }
}
