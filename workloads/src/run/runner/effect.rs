//! Whether the faults of a run touched the store.

use super::cause::lack_of_service;
use super::collected::Collected;
use super::spec::RunSpec;
use crate::cluster::faults::{self, DiskTrouble, Family, Fault, FaultSet, PowerLoss, Reach};
use crate::report::{Conclusion, Doubt, DoubtKind, FaultResult, NodeResult, Results};
use checker::History;
use checker::history::Operation;
use checker::sort::SharedSort;
use std::ops::Range;

/// This number of undisturbed requests shows that a fault has missed.
const UNDISTURBED_MIN: usize = 5;
/// With so many undisturbed requests for each slow one, a busy machine explains the slow ones.
const UNDISTURBED_PER_SLOW: usize = 5;
/// A request that takes this long, in s, or half of the fault's time, may have been held up by the fault.
const DELAY_MIN_S: f64 = 0.5;
/// Workloads that a store should serve without any message between its nodes.
const UNCOORDINATED: [&str; 2] = ["echo", "unique-ids"];

/// Adds to each proof what the nemesis or the clients have seen on the store's side.
pub(super) fn add_reach(
    faults: &mut [FaultResult],
    summary: &faults::Summary,
    history: &History,
    members: &[NodeResult],
) {
    let members: Vec<_> = members.iter().map(|node| &*node.name).collect();
    for fault in faults.iter_mut().filter(|fault| fault.proof.is_object()) {
        let Some(in_force) = summary.in_force.get(&fault.number) else { continue };
        let undo_s = fault.start_s + in_force.as_secs_f64();
        let reach = missed_clients(fault, undo_s, history.operations(), &members)
            .or_else(|| summary.reaches.get(&fault.number).cloned())
            .or_else(|| missed_memory(fault, undo_s, history.operations()));
        if let Some(reach) = reach {
            reach.add_to(&mut fault.proof);
        }
    }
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

/// The faults of all phases, by what became of them.
#[derive(Default)]
struct Fates {
    proved: Vec<Fault>,
    skipped: Vec<Fault>,
    /// These have a doubt or a note already.
    failed: Vec<Fault>,
    missed: Vec<(Fault, String)>,
}

impl Fates {
    fn of(collected: &Collected, results: &Results) -> Fates {
        let mut fates = Fates::default();
        for (phase, (_, outcome)) in (1..).zip(&collected.phases) {
            for faults::FaultRecord { planned, result, .. } in &outcome.faults.outcomes {
                let recorded = results
                    .faults
                    .iter()
                    .find(|fault| (fault.phase, fault.number) == (phase, planned.number));
                match (recorded.and_then(FaultResult::miss), result) {
                    // Its step answers for it.
                    (Some(_), _) if planned.is_ordered => fates.failed.push(planned.fault),
                    (Some(seen), _) => fates.missed.push((planned.fault, seen.to_owned())),
                    // A fault has taken effect even if it could not be undone.
                    _ if recorded.is_some_and(FaultResult::is_proved) => fates.proved.push(planned.fault),
                    (None, faults::Result::Skipped) => fates.skipped.push(planned.fault),
                    (None, faults::Result::Failed { .. }) => fates.failed.push(planned.fault),
                    (None, faults::Result::Proved { .. } | faults::Result::NotReached) => {}
                }
            }
        }
        fates
    }
}

/// Tells which faults never touched the store. That is a doubt if no fault did. In a run that is not rough it is also one if
/// the user named them, or if a whole family missed.
pub(super) fn report(spec: &RunSpec, collected: &Collected, are_steps_reached: bool, results: &mut Results) {
    let Fates { proved, skipped, failed, mut missed } = Fates::of(collected, results);
    let proved = FaultSet::from_iter(proved);
    let is_strict = !spec.is_rough();
    // Maelstrom's challenges ask for availability in partitions, also of nodes that only use its services.
    let may_be_silent =
        spec.may_be_brief || results.workloads.iter().all(|one| UNCOORDINATED.contains(&&*one.name));
    let has_ended_early = collected.lacks_answers
        || results.verdict == Conclusion::Anomaly
        || collected.checks.iter().any(|check| check.verdict != Conclusion::Valid);
    let is_member = |node: &serde_json::Value| collected.nodes.iter().any(|member| *node == member.name);
    let hits_only_others = |fault: &FaultResult| {
        fault.value["nodes"].as_array().is_some_and(|hit| !hit.is_empty() && !hit.iter().any(is_member))
    };
    let spares_members = is_strict
        && spec.scenario.is_none()
        && !proved.is_empty()
        && results.faults.iter().all(hits_only_others);
    let mut report = |is_doubt: bool, text: String| {
        if is_doubt {
            results.doubt(Doubt::new(DoubtKind::FaultWithoutEffect, text))
        } else {
            results.note_untested(&text)
        }
    };
    let planned = spec.faults_to_inject().into_iter().collect::<FaultSet>().families();
    let mut missing = &planned - &proved.families();
    let is_required = |fault: Fault| is_strict && spec.required.contains(fault);

    missed.shared_sort_by_key(|(fault, _)| *fault);
    missed.dedup_by_key(|(fault, _)| *fault);
    for (fault, seen) in missed.iter().filter(|(fault, _)| !proved.contains(*fault)) {
        // A sound server in a sound setup often needs no more memory for a while.
        let lacks_family = missing.contains(&fault.family()) && fault.family() != Family::Memory;
        let is_doubt = proved.is_empty() || is_required(*fault) || is_strict && lacks_family;
        let is_excused = may_be_silent && fault.family() == Family::Partition;
        report(is_doubt && !is_excused, format!("{fault} missed the store: {seen}"));
    }
    for fault in missed.iter().map(|(fault, _)| fault).chain(failed.iter().filter(|_| is_strict)) {
        missing.remove(&fault.family());
    }
    for &family in &missing {
        let why = match skipped.iter().find(|fault| fault.family() == family) {
            Some(fault) => format!("{fault} {}", why_skipped(*fault, spec)),
            None if has_ended_early => "the run ended before its turn".to_owned(),
            None if spec.faults.iter().any(|fault| fault.compacts() && fault.family() == family) => {
                "raise --time-limit; faults that compact the store also need at least two workloads"
                    .to_owned()
            }
            None => "a longer --time-limit gives it more chances".to_owned(),
        };
        let is_named = spec.faults_named || spec.required.families().contains(&family);
        report(
            is_strict && is_named || proved.is_empty(),
            format!("no fault of the kind {family} took effect; {why}"),
        );
    }
    // Shrinking may have removed all faults from the plan of a replay.
    if spec.rough.is_some() && planned.is_empty() && spec.replay.is_none() {
        report(true, "a rough run needs a fault; name some with --faults".to_owned());
    }
    // A step that must touch the store has its own doubt.
    let has_only_optional_misses = are_steps_reached && spec.scenario.is_some() && !failed.is_empty();
    if (spec.has_optional_steps() || has_only_optional_misses) && proved.is_empty() {
        report(true, "no fault of the steps took effect; see steps.txt".to_owned());
    }
    if spares_members {
        report(
            false,
            "faults on the nodes that get requests: all have hit others; raise --time-limit".to_owned(),
        );
    }
    let is_test = spec.scenario.as_ref().is_some_and(|steps| steps.text.is_none());
    if is_test
        && spec.faults_to_prepare().into_iter().any(Fault::needs_disks)
        && !proved.iter().any(Fault::needs_disks)
    {
        report(false, "faults of disks: the run has prepared them, but no step has injected one".to_owned());
    }
    let is_untold = |fault: &Fault| !proved.contains(*fault) && !missing.contains(&fault.family());
    for fault in FaultSet::from_iter(skipped).iter().filter(is_untold) {
        report(is_required(fault), format!("{fault} was planned, but {}", why_skipped(fault, spec)));
    }
}

fn why_skipped(fault: Fault, spec: &RunSpec) -> &'static str {
    if spec.fault_at.is_some() {
        "waited in vain for the event of --fault-at; compare it with the nodes' logs and messages"
    } else if fault.family() == Family::Message {
        "found no message between the nodes; raise --rate, or leave the fault out if the nodes send none"
    } else if spec.overlap > 1 {
        "found no free node or no suitable moment; lower --overlap"
    } else if fault.family() == Family::Syscall || matches!(fault, Fault::PowerLossAt(_)) {
        "waited in vain for its system call; raise --rate, or leave the fault out if the server makes no such call"
    } else {
        "found no suitable moment; a longer --time-limit gives it more chances"
    }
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
