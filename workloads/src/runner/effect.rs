//! Whether the faults of a run touched the store.

use super::{cause::lack_of_service, collected::Collected, spec::RunSpec};
use crate::{
    cluster::faults::{self, DiskTrouble, Family, Fault, FaultSet, PowerLoss, Reach},
    report::{Conclusion, Doubt, DoubtKind, FaultResult, NodeResult, Results},
};
use checker::{History, history::Operation, sort::SharedSort};

/// This number of undisturbed requests shows that a fault has missed.
const UNDISTURBED_MIN: usize = 5;
/// A fault holds up the first requests. After so many others, a slow one is due to a busy machine.
const UNDISTURBED_ENOUGH: usize = 20;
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
    let members = Vec::from_iter(members.iter().map(|node| &*node.name));
    for fault in faults.iter_mut().filter(|fault| fault.proof.is_object()) {
        let reach = missed_clients(fault, history.operations(), &members)
            .or_else(|| summary.reaches.get(&fault.number).cloned())
            .or_else(|| {
                let record = summary.outcomes.iter().find(|record| record.planned.number == fault.number)?;
                missed_memory(fault, record.planned.duration_ms as f64 / 1e3, history.operations())
            });
        if let Some(reach) = reach {
            reach.add_to(&mut fault.proof);
        }
    }
}

/// A miss if clients were served as usual although the fault left them no way to a server.
fn missed_clients(fault: &FaultResult, operations: &[Operation], members: &[&str]) -> Option<Reach> {
    let hit: Vec<&str> = fault.value["nodes"].as_array()?.iter().filter_map(|node| node.as_str()).collect();
    let (state, remedy) = match fault.value["fault"].as_str()?.parse().ok()? {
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
    let span = fault.start_s..fault.end_s?;
    let delay_s = DELAY_MIN_S.min((span.end - span.start) / 2.0);
    let position = |at_s: f64| operations.partition_point(|operation| seconds(operation.invoked.t) < at_s);
    let mut undisturbed = 0;
    for operation in &operations[position(fault.act_s())..position(span.end)] {
        if !operation.node.as_deref().is_some_and(|node| hit.contains(&node)) {
            continue;
        }
        let took_s = seconds(operation.ended()?.t.saturating_sub(operation.invoked.t));
        if lack_of_service(operation).is_some() || took_s >= delay_s && undisturbed < UNDISTURBED_ENOUGH {
            return None;
        }
        // The end of a fault is recorded after its proof, so late requests may have found the server again.
        undisturbed +=
            usize::from((span.start..span.start.midpoint(span.end)).contains(&seconds(operation.invoked.t)));
    }
    (undisturbed >= UNDISTURBED_MIN).then(|| {
        Reach::Missed(format!(
            "{undisturbed} requests to {} were served at once while {state}; {remedy}",
            hit.join(", ")
        ))
    })
}

/// A miss if a server that survived a memory limit also served as usual. The kernel does not count failed allocations.
/// The kill that ends the fault after `limited_s` is no effect of the limit.
fn missed_memory(fault: &FaultResult, limited_s: f64, operations: &[Operation]) -> Option<Reach> {
    let Fault::Memory(_) = fault.value["fault"].as_str()?.parse().ok()? else { return None };
    let hit: Vec<&str> = fault.value["nodes"].as_array()?.iter().filter_map(|node| node.as_str()).collect();
    let end_s = fault.end_s?.min(fault.start_s + limited_s);
    let position = |at_s: f64| operations.partition_point(|operation| seconds(operation.invoked.t) < at_s);
    let is_disturbed = |operation: &Operation| {
        let ended_s = operation.ended().map_or(end_s, |at| seconds(at.t).min(end_s));
        ended_s < end_s && lack_of_service(operation).is_some()
            || ended_s - seconds(operation.invoked.t) >= DELAY_MIN_S
    };
    let requests = Vec::from_iter(
        operations[position(fault.act_s())..position(end_s)]
            .iter()
            .filter(|operation| operation.node.as_deref().is_some_and(|node| hit.contains(&node))),
    );
    (requests.len() >= UNDISTURBED_MIN && !requests.into_iter().any(is_disturbed)).then(|| {
        Reach::Missed(format!(
            "{} served every request with the memory that it had; raise --rate or --fault-time",
            hit.join(", ")
        ))
    })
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
pub(super) fn report(spec: &RunSpec, collected: &Collected, results: &mut Results) {
    let Fates { proved, skipped, failed, mut missed } = Fates::of(collected, results);
    let proved = FaultSet::from_iter(proved);
    let is_strict = spec.rough.is_none();
    // Maelstrom's challenges ask for availability in partitions, also of nodes that only use its services.
    let may_be_silent =
        spec.may_be_brief || results.workloads.iter().all(|one| UNCOORDINATED.contains(&&*one.name));
    let has_ended_early = collected.lacks_answers
        || results.verdict == Conclusion::Anomaly
        || collected.checks.iter().any(|check| check.verdict != Conclusion::Valid);
    let mut report = |is_doubt: bool, text: String| {
        if is_doubt {
            results.doubt(Doubt::new(DoubtKind::FaultWithoutEffect, text))
        } else {
            results.notes.push(text)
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
    if !is_strict && planned.is_empty() {
        report(true, "a rough run needs a fault; name some with --faults".to_owned());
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
    use super::{super::cause::tests::request, *};
    use serde_json::json;

    #[test]
    fn service_without_a_server_is_a_miss() {
        let is_missed = |name: &str, members: &[&str], error: Option<&str>| {
            let value = json!({"fault": name, "nodes": ["n1"]});
            let fault = FaultResult { value, start_s: 1.0, end_s: Some(3.0), ..FaultResult::default() };
            let operations = (0..40).map(|at| request(at * 100, "n1", "add", error.filter(|_| at == 11)));
            missed_clients(&fault, &Vec::from_iter(operations), members).is_some()
        };
        assert!(is_missed("pause-one", &["n1"], None));
        assert!(is_missed("client-one", &["n1", "n2"], Some("precondition_failed")));
        assert!(!is_missed("pause-one", &["n1"], Some("deadline")));
        assert!(!is_missed("pause-one", &["n1", "n2"], None), "the client may use n2");
        assert!(!is_missed("cpu-one", &["n1"], None));
    }

    #[test]
    fn late_slow_request_does_not_hide_a_miss() {
        let is_missed = |slow: usize| {
            let value = json!({"fault": "pause-one", "nodes": ["n1"]});
            let fault = FaultResult { value, end_s: Some(10.0), ..FaultResult::default() };
            let mut operations = Vec::from_iter((0..100).map(|at| request(at * 100, "n1", "add", None)));
            operations[slow].outcome = operations[slow + 10].outcome.clone();
            missed_clients(&fault, &operations, &["n1"]).is_some()
        };
        assert!(is_missed(30) && !is_missed(3));
    }

    #[test]
    fn usual_service_under_a_memory_limit_is_a_miss() {
        let is_missed = |name: &str, error_at: u64| {
            let value = json!({"fault": name, "nodes": ["n1"]});
            let fault = FaultResult { value, start_s: 1.0, end_s: Some(3.0), ..FaultResult::default() };
            let operations =
                (0..40).map(|at| request(at * 100, "n1", "add", (at == error_at).then_some("crash")));
            missed_memory(&fault, 1.0, &Vec::from_iter(operations)).is_some()
        };
        assert!(is_missed("memory-one", 21), "the kill caused this error");
        assert!(!is_missed("memory-one", 19));
        assert!(!is_missed("cpu-one", 21));
    }
}
