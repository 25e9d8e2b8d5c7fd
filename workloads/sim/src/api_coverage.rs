//! Tests that simulated runs really use the options of the API that the manual lists.

use super::Plan;
use super::run::run_with_history;
use super::time::SECOND;
use checker::history::event::What;
use etcd::scenario::WorkloadName;
use serde_json::Value;
use std::collections::BTreeMap;

const RUNS_MAX: usize = 20;
const USES_MIN: u64 = 6;

/// Counts the field names in a request, and its texts, which name the kinds of some operations.
fn count(value: &Value, counts: &mut BTreeMap<String, u64>) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                *counts.entry(name.clone()).or_default() += 1;
                count(value, counts);
            }
        }
        Value::Array(values) => values.iter().for_each(|value| count(value, counts)),
        Value::String(text) => *counts.entry(text.clone()).or_default() += 1,
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// The plans that answer the most requests per CPU second: one member, no faults, no images, and wide connections.
fn quick_plans(workload: WorkloadName) -> impl Iterator<Item = Plan> {
    let base = Plan { workload, clients: 8, rate: 20, safety_us: 15 * SECOND, ..Plan::for_script(1) };
    (1..).map(move |seed| Plan { seed, watches: Default::default(), ..base.clone() }).filter(|plan| {
        let shell = plan.shell();
        shell.window_bytes > 1_000 && shell.socket_bytes > 1_000 && !shell.audits_steps
    })
}

/// Runs a workload until its successful requests have used each name often enough. Returns the names that they have not.
fn rarely_used(workload: WorkloadName, names: &'static str) -> Vec<&'static str> {
    let mut rare: Vec<_> = names.split(", ").collect();
    let mut counts = BTreeMap::new();
    for plan in quick_plans(workload).take(RUNS_MAX) {
        let mut open: BTreeMap<u64, Value> = BTreeMap::new();
        let outcome = run_with_history(&plan, 0, &mut |events| {
            for event in events {
                match &event.what {
                    What::Invoke { p, f, value, .. } => {
                        *counts.entry(format!("{f} sent")).or_default() += 1;
                        open.insert(*p, value.read().into_owned());
                    }
                    What::Ok { p, f, value, .. } => {
                        if let Some(request) = open.remove(p) {
                            count(&request, &mut counts);
                        }
                        // The requests of a session are in its result.
                        if f == "session" {
                            count(&value.read(), &mut counts);
                        }
                    }
                    _ => {}
                }
            }
        });
        assert_eq!(outcome.failure, None, "{plan}");
        rare.retain(|name| counts.get(*name).is_none_or(|uses| *uses < USES_MIN));
        if rare.is_empty() {
            break;
        }
    }
    rare
}

#[test]
fn runs_exercise_the_api() {
    let kv = "range, put, delete, txn, compact, limit, revision, serializable, count_only, keys_only, \
        sort, descending, min_mod_revision, max_mod_revision, min_create_revision, \
        max_create_revision, prev_kv, version, create_revision, mod_revision, lease, =, !=, <, >";
    let lease = "untouched, same-lease, ignore-lease, ignore-value, recreated, detached, moved, revoked";
    let watch = "put, delete, from, end, no_put, no_delete, prev_kv, fragment, compact sent";
    let api = "grant, revoke, lease, ignore_value, ignore_lease, keys_only, by_value, none, \
        key_not_found, lease_not_found, lease_exists, duplicate_key, deleted, prev, canceled_at, \0";
    for (workload, names) in [
        (WorkloadName::Kv, kv),
        (WorkloadName::Lease, lease),
        (WorkloadName::Watch, watch),
        (WorkloadName::Api, api),
    ] {
        assert_eq!(rarely_used(workload, names), [""; 0], "{workload} in {RUNS_MAX} runs");
    }
}
