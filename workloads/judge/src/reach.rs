//! Whether a fault touched the store, as far as its clients can tell.

use super::cause::lack_of_service;
use super::{Check, ERASING, FaultResult, Observations, WorkloadResult, recorded_faults};
use checker::History;
use checker::history::{Operation, writes};
use checker::verdict::LOST;
use evidence::faults::{DiskTrouble, Fault, PowerLoss, Reach};
use std::ops::Range;
use std::time::Duration;

/// This number of undisturbed requests shows that a fault has missed.
const UNDISTURBED_MIN: usize = 5;
/// With so many undisturbed requests for each slow one, a busy machine explains the slow ones.
const UNDISTURBED_PER_SLOW: usize = 5;
/// A request that takes this long, in s, or half of the fault's time, may have been held up by the fault.
const DELAY_MIN_S: f64 = 0.5;

/// The faults in a history of this phase. Each proof also has what the nemesis or the clients have seen on the store's side.
pub fn faults(observed: &Observations, phase: usize, history: &History) -> Vec<FaultResult> {
    let mut faults = recorded_faults(history, phase);
    let Some(seen) = observed.phases.get(phase - 1) else { return faults };
    let members: Vec<_> = observed.nodes.iter().map(String::as_str).collect();
    for fault in faults.iter_mut().filter(|fault| fault.proof.is_object()) {
        let Some(in_force) = seen.in_force.get(&fault.number) else { continue };
        let undo_s = fault.start_s + in_force.as_secs_f64();
        let reach = missed_clients(fault, undo_s, history.operations(), &members)
            .or_else(|| seen.reaches.get(&fault.number).cloned())
            .or_else(|| missed_memory(fault, undo_s, history.operations()))
            .or_else(|| missed_restore(fault, undo_s, history.operations()));
        if let Some(reach) = reach {
            reach.add_to(&mut fault.proof);
        }
    }
    faults
}

/// Withdraws the miss of each fault after which the workload found earlier writes gone. A store that holds its writes in a buffer has
/// changed no file, and still loses them. Only clients that were served without the fault's nodes show a miss despite a loss.
pub(super) fn credit_losses(
    observed: &Observations,
    faults: &mut [FaultResult],
    operations: &[Operation],
    workload: &WorkloadResult,
) {
    let members: Vec<_> = observed.nodes.iter().map(String::as_str).collect();
    for fault in faults.iter_mut().filter(|fault| fault.miss().is_some() && ERASING.contains(&&*fault.f)) {
        let in_force =
            observed.phases.get(fault.phase - 1).and_then(|phase| phase.in_force.get(&fault.number));
        let undo_s = fault.start_s + in_force.map_or(0.0, Duration::as_secs_f64);
        if workload.checks.iter().any(|check| has_lost_across(check, fault.start_s))
            && missed_clients(fault, undo_s, operations, &members).is_none()
        {
            Reach::Touched("acknowledged writes from before it were gone afterwards".to_owned())
                .add_to(&mut fault.proof);
        }
    }
}

/// Whether a write from before `at_s` is missing later: in the final reads, or in a witness, if a later write has replaced it.
fn has_lost_across(check: &Check, at_s: f64) -> bool {
    let is_at_end = match check.loss_span_s() {
        Some([first_s, _]) => first_s <= at_s,
        // The losses of a counter have no time.
        None => check.counts.get(LOST) > Some(&0) || check.lacking().next().is_some(),
    };
    let mut spans = check.anomalies.iter().filter_map(|anomaly| anomaly.span_s);
    is_at_end || spans.any(|[from_s, to_s]| (from_s..to_s).contains(&at_s))
}

/// A miss if clients were served as usual although the fault left them no way to a server until `undo_s`.
fn missed_clients(
    fault: &FaultResult,
    undo_s: f64,
    operations: &[Operation],
    members: &[&str],
) -> Option<Reach> {
    let hit: Vec<&str> = fault.value["nodes"].as_array()?.iter().filter_map(|node| node.as_str()).collect();
    let kind = fault.value["fault"].as_str()?.parse().ok()?;
    let (state, remedy) = match kind {
        Fault::Client(_) => {
            ("its port was blocked", "make the adapter connect to its own node, at $IP and $PORT")
        }
        // Otherwise a client library may have used another node.
        Fault::Kill(_)
        | Fault::Stop(_)
        | Fault::Pause(_)
        | Fault::Vanish(_)
        | Fault::Delete(_)
        | Fault::Power(PowerLoss::All)
        | Fault::Disk(DiskTrouble::PowerLoss)
            if members.iter().all(|member| hit.contains(member)) =>
        {
            ("no server of this run could answer", "make the adapter ask the server at $IP and $PORT")
        }
        _ => return None,
    };
    // A client may turn to another node, and a deleted pod returns by itself. Otherwise even a slow answer shows a miss.
    let may_recover = matches!(kind, Fault::Client(_) | Fault::Delete(_));
    let delay_s = DELAY_MIN_S.min((undo_s - fault.start_s) / 2.0);
    let mut served = Vec::new();
    let mut disturbed = Vec::new();
    let mut slow = 0;
    // An echo has no data for a server, so an adapter may answer it alone.
    for (request, span) in
        requests(operations, &hit, fault.act_s()..undo_s).filter(|(one, _)| one.f != "echo")
    {
        let is_held = span.end - span.start >= delay_s && (may_recover || span.end >= undo_s);
        if is_held || lack_of_service(request).is_some() {
            disturbed.push(request);
            // With a slow adapter, the last requests outlast any fault.
            slow +=
                usize::from(may_recover || span.end < undo_s || span.start < fault.start_s.midpoint(undo_s));
        } else if span.start >= fault.start_s && span.end < undo_s {
            served.push(request);
        }
    }
    // An adapter may answer some functions without a server, so only the same function shows that the way was open.
    let is_chance = |request: &&Operation| {
        let first =
            served.iter().find(|other| other.f == request.f && (!may_recover || other.node == request.node));
        first.is_some_and(|first| {
            !may_recover || first.invoked.t < request.invoked.t && lack_of_service(request).is_none()
        })
    };
    let count = served.len();
    (is_usual(count, slow) && disturbed.iter().all(is_chance)).then(|| {
        Reach::Missed(format!("{count} requests to {} were served while {state}; {remedy}", hit.join(", ")))
    })
}

/// A miss if a server that survived a memory limit also served as usual. The kernel does not count failed allocations.
/// The kill that ends the fault at `undo_s` is no effect of the limit.
fn missed_memory(fault: &FaultResult, undo_s: f64, operations: &[Operation]) -> Option<Reach> {
    let Fault::Memory(_) = fault.value["fault"].as_str()?.parse().ok()? else { return None };
    let hit: Vec<&str> = fault.value["nodes"].as_array()?.iter().filter_map(|node| node.as_str()).collect();
    let [mut fast, mut slow] = [0; 2];
    for (request, span) in requests(operations, &hit, fault.act_s()..undo_s) {
        let is_slow = span.end.min(undo_s) - span.start >= DELAY_MIN_S;
        let is_unserved = if span.end < undo_s { lack_of_service(request).is_some() } else { is_slow };
        if is_unserved {
            return None;
        }
        slow += usize::from(is_slow);
        fast += usize::from(!is_slow);
    }
    is_usual(fast, slow).then(|| {
        Reach::Missed(format!(
            "{} served every request with the memory that it had; raise --fault-time or --rate",
            hit.join(", ")
        ))
    })
}

/// A miss if a restore through a running server had no write to undo, so that a script without any effect would pass. Before another
/// restore, Assay itself removes the data.
fn missed_restore(fault: &FaultResult, undo_s: f64, operations: &[Operation]) -> Option<Reach> {
    if fault.proof["restores_online"] != true {
        return None;
    }
    let is_later = |one: &&Operation| (fault.start_s..undo_s).contains(&seconds(one.invoked.t));
    let has_write = operations.iter().filter(is_later).any(|one| one.is_ok() && !writes(one).is_empty());
    (!has_write).then(|| {
        Reach::Missed(
            "no write succeeded between the backup and its restore, so nothing shows the restore; write in that time, or raise --rate"
                .to_owned(),
        )
    })
}

fn is_usual(undisturbed: usize, slow: usize) -> bool {
    undisturbed >= UNDISTURBED_MIN.max(slow * UNDISTURBED_PER_SLOW)
}

/// The requests to `nodes` that began in `span`, each with its own span in s.
fn requests<'a>(
    operations: &'a [Operation],
    nodes: &[&str],
    span: Range<f64>,
) -> impl Iterator<Item = (&'a Operation, Range<f64>)> {
    let position = |at_s: f64| operations.partition_point(|operation| seconds(operation.invoked.t) < at_s);
    operations[position(span.start)..position(span.end)]
        .iter()
        .filter(|one| one.node.as_deref().is_some_and(|node| nodes.contains(&node)))
        .map(|one| (one, seconds(one.invoked.t)..one.ended().map_or(f64::INFINITY, |at| seconds(at.t))))
}

fn seconds(ns: u64) -> f64 {
    ns as f64 / 1e9
}

#[cfg(test)]
mod tests {
    use super::super::cause::tests::request;
    use super::*;
    use serde_json::json;

    /// Request `i` of 40 begins after `i` tenths of a second. The fault is in force for the requests 10 to 29.
    fn is_missed(
        name: &str,
        members: &[&str],
        odd: Range<u64>,
        f: &str,
        took_ms: u64,
        error: Option<&str>,
    ) -> bool {
        let value = json!({"fault": name, "nodes": ["n1"]});
        let fault = FaultResult { value, start_s: 1.0, ..FaultResult::default() };
        let mut all = Vec::from_iter((0..40).map(|at| request(at * 100, "n1", "add", None)));
        for at in odd {
            let invoked = all[at as usize].invoked;
            all[at as usize] = Operation { invoked, ..request(at * 100 + took_ms, "n1", f, error) };
        }
        missed_clients(&fault, 3.0, &all, members).or(missed_memory(&fault, 3.0, &all)).is_some()
    }

    #[test]
    fn online_restore_needs_a_write_to_undo() {
        for (is_online, at_ms, f, error, is_missed) in [
            (true, 2000, "add", None, false),
            (true, 500, "add", None, true),
            (true, 2000, "add", Some("unavailable"), true),
            (true, 2000, "read", None, true),
            (false, 2000, "read", None, false),
        ] {
            let proof = json!({"restores_online": is_online});
            let fault = FaultResult { proof, start_s: 1.0, ..FaultResult::default() };
            let operation = Operation { value: json!(7).into(), ..request(at_ms, "n1", f, error) };
            assert_eq!(missed_restore(&fault, 3.0, &[operation]).is_some(), is_missed, "{at_ms} {f}");
        }
    }

    #[test]
    fn echo_needs_no_server() {
        assert!(is_missed("pause-one", &["n1"], 0..40, "read", 0, None));
        assert!(!is_missed("pause-one", &["n1"], 0..40, "echo", 0, None));
    }

    #[test]
    fn one_slow_request_does_not_hide_a_miss() {
        for at in 10..40 {
            let is_missed =
                |name, took_ms, error| is_missed(name, &["n1"], at..at + 1, "add", took_ms, error);
            assert!(
                is_missed("pause-one", 600, None) && is_missed("pause-one", 5000, Some("deadline")),
                "{at}"
            );
            assert_eq!(
                is_missed("client-one", 600, None),
                at != 10,
                "only the first can be a failover: {at}"
            );
        }
    }

    #[test]
    fn only_usual_service_is_a_miss() {
        for (name, odd, f, took_ms, error, expected, why) in [
            ("pause-one", 10..30, "add", 600, None, true, "slow answers without a server"),
            ("pause-one", 10..30, "add", 2000, None, false, "answers after the pause"),
            ("kill-one", 15..16, "send", 0, Some("crash"), false, "only `send` needs a server"),
            ("kill-one", 15..20, "add", 0, Some("crash"), false, "a cache serves the others"),
            ("client-one", 11..12, "add", 0, Some("precondition_failed"), true, "an answer"),
            ("client-one", 15..16, "add", 900, Some("deadline"), false, "one key is on the node"),
            ("client-one", 15..20, "add", 600, None, false, "many retries on another node"),
            ("memory-one", 30..31, "add", 0, Some("crash"), true, "the kill caused the error"),
            ("memory-one", 29..30, "add", 0, Some("crash"), false, "the limit caused it"),
            ("memory-one", 11..12, "add", 600, None, true, "one slow request"),
            ("memory-one", 11..12, "add", 2000, None, false, "a request hangs"),
            ("cpu-one", 0..0, "add", 0, None, false, "the server still runs"),
        ] {
            assert_eq!(is_missed(name, &["n1"], odd, f, took_ms, error), expected, "{why}");
        }
        assert!(!is_missed("pause-one", &["n1", "n2"], 0..0, "add", 0, None), "the client may use n2");
    }
}
