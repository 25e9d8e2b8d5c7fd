//! Tests that the workload `api` sends every method and field of the protocol, and that its check compares every field of
//! the responses. A field counts as compared if the check objects after the field was changed in a simulated history.

use super::Plan;
use super::run::run_with_history;
use checker::calls::{Candidates, Turn};
use checker::history::event::What;
use etcd::WorkloadName;
use etcd::driver::Signature;
use serde_json::{Value, json};
use server::proto::table::{Field, Kind, fields};
use std::collections::BTreeSet;

/// Maximum number of runs. The test ends as soon as everything is covered.
const RUNS_MAX: u64 = 40;

/// Prefixes of the methods and fields that simulated calls do not cover, with the reason.
const EXCEPTIONS: &[(&[&str], &str)] = &[
    (&["RangeStream"], "the workload `kv` sends and compares it"),
    (
        &[
            "RangeRequest.limit",
            "RangeRequest.revision",
            "RangeRequest.sort_target",
            "RangeRequest.serializable",
            "RangeRequest.keys_only",
            "RangeRequest.count_only",
            "RangeRequest.min_",
            "RangeRequest.max_",
            "Compare.create_revision",
            "Compare.mod_revision",
            "Compare.value",
            "Compare.lease",
            "Compare.range_end",
            "CompactionResponse",
        ],
        "the workload `kv` sends and compares them; see `runs_exercise_the_api`",
    ),
    (
        &[
            "WatchCreateRequest.start_revision",
            "WatchCreateRequest.progress_notify",
            "WatchCreateRequest.prev_kv",
            "WatchCreateRequest.fragment",
        ],
        "the workload `watch` sends them",
    ),
    (&["SnapshotResponse"], "the simulator restores whole backups, and compares their state"),
    (&["DefragmentResponse.header", "MoveLeaderResponse.header"], "etcd sends none"),
    (&["MemberPromoteResponse"], "no learner of the workload ever starts; faults promote others"),
];

fn turns_of(seed: u64) -> Vec<Turn> {
    let (mut plan, mut turns) = (Plan::of(seed), Vec::<Turn>::new());
    plan.set_workload(WorkloadName::Api);
    // A single member without faults answers the most calls for the time of the test.
    plan.faults.clear();
    (plan.nodes, plan.clients, plan.rate, plan.stall_us, plan.absence) = (1, 3, 60, 0, false);
    let outcome = run_with_history(&plan, 0, &mut |events| {
        for event in events {
            if let What::Ok { f, value, .. } = &event.what
                && f == "calls"
            {
                turns.extend(value.parse::<Vec<Turn>>().expect("the workload wrote them"));
            }
        }
    });
    assert_eq!(outcome.failure, None, "{plan}");
    turns.sort_by_key(|turn| turn.number);
    turns
}

/// The gaps so far: `sent` or `compared`, and the name of a method or a field.
type Missing = BTreeSet<(&'static str, String)>;

fn name_of(message: &str, field: &str) -> String {
    format!("{}.{field}", message.rsplit('.').next().unwrap())
}

fn require_fields(duty: &'static str, message: &str, missing: &mut Missing) {
    for field in fields(message) {
        if let (true, Kind::Message(inner)) =
            (missing.insert((duty, name_of(message, field.name))), field.kind)
        {
            require_fields(duty, inner, missing);
        }
    }
}

/// Visits each field of a message and of the messages in it: its name, the JSON pointer of its message, and the field.
fn visit(message: &str, value: &Value, pointer: &str, visitor: &mut dyn FnMut(String, &str, &Field, &Value)) {
    for field in fields(message) {
        let own = &value[field.name];
        visitor(name_of(message, field.name), pointer, field, own);
        let (Kind::Message(inner), false) = (field.kind, own.is_null()) else { continue };
        match own.get(0) {
            Some(first) => visit(inner, first, &format!("{pointer}/{}/0", field.name), visitor),
            None => visit(inner, own, &format!("{pointer}/{}", field.name), visitor),
        }
    }
    // The events of a stream are recorded with the next progress notification.
    if let Some(events) = value["delivered"].get(0) {
        visit(message, events, &format!("{pointer}/delivered/0"), visitor);
    }
}

/// Another value of a field than `old`.
fn changed(field: &Field, old: &Value) -> Value {
    let new = match field.kind {
        Kind::Bool => json!(old != true),
        Kind::Message(_) => json!({}),
        Kind::Enum(names) => json!(names.iter().find(|(name, _)| old != name).unwrap().0),
        Kind::String | Kind::Bytes => json!("other"),
        Kind::Int64 | Kind::Uint32 | Kind::Uint64 => json!(123_456),
    };
    if field.is_list { json!([new]) } else { new }
}

#[test]
fn every_method_and_field_is_sent_and_compared() {
    let mut missing = Missing::new();
    for Signature { name, request, response, .. } in Signature::all() {
        missing.insert(("sent", name.clone()));
        require_fields("sent", request, &mut missing);
        require_fields("compared", response, &mut missing);
    }
    missing.retain(|(_, name)| {
        !EXCEPTIONS.iter().flat_map(|(starts, _)| *starts).any(|it| name.starts_with(it))
    });
    for seed in 1..=RUNS_MAX {
        let mut candidates = Candidates::default();
        for turn in turns_of(seed) {
            for (at, call) in turn.calls.iter().enumerate().filter(|(_, call)| call.is_answered()) {
                let Signature { request, response, .. } =
                    Signature::all().iter().find(|method| method.name == call.method).unwrap();
                missing.remove(&("sent", call.method.clone()));
                visit(request, &call.request, "", &mut |name, _, _, value| {
                    if !value.is_null() {
                        missing.remove(&("sent", name));
                    }
                });
                let Some(answer) = &call.response else { continue };
                visit(response, answer, "", &mut |name, pointer, field, old| {
                    let is_noticed = |new: Value| {
                        let mut turn = turn.clone();
                        turn.calls[at].response.as_mut().unwrap().pointer_mut(pointer).unwrap()[field.name] =
                            new;
                        candidates.clone().follow(&turn).is_err()
                    };
                    let open = ("compared", name);
                    if missing.contains(&open)
                        && [changed(field, old), Value::Null].into_iter().any(is_noticed)
                    {
                        missing.remove(&open);
                    }
                });
            }
            assert_eq!(candidates.follow(&turn), Ok(()), "seed {seed}");
        }
        eprintln!("missing after seed {seed}: {missing:?}");
        if missing.is_empty() {
            return eprintln!("the seeds 1 to {seed} cover everything");
        }
    }
    panic!("never, in the seeds 1 to {RUNS_MAX}: {missing:?}; draw and compare them, or add an exception");
}
