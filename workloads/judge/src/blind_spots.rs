//! Says in a result what could make its verdict mislead. None of this changes the verdict.

use super::findings::Findings;
use super::{Case, Checked, FaultResult, early_timeout};
use crate::words::cut;
use checker::history::{Operation, Outcome};
use checker::{AnomalyKind, History};
use evidence::faults::{Family, Fault, Target};
use std::collections::BTreeSet;

/// The families whose faults end a server and start it again.
const RESTARTING: [&str; 3] = ["kill", "stop", "vanish"];
/// Maximum length of a quoted error, in characters.
const CRASH_CHARS_MAX: usize = 240;
/// A single wrong error code in an adapter is enough for that anomaly.
const REFUSED_WRITE: &str = "a refused write took effect, so the adapter may be at fault: a timeout, a redirect or \"not the \
    leader\" after sending needs code 13. To tell, run `assay check-adapter`, and look the write's error up in the store's \
    manual: the store is wrong only if it promises no effect";
const REPEATED_ELEMENT: &str = "the load adds some elements twice, and a set must have each only once; if the store keeps a \
    list on purpose, use --load adds-per-element=1";
const REPEATED_REQUEST: &str = "each element stands for one idempotency key, so a request that was sent again with its key has taken effect twice";

pub(super) fn of_adapter(
    Checked { observed, history, workload, .. }: &mut Checked<'_>,
    findings: &mut Findings,
) {
    let store = &observed.terms.store;
    if !store.has_etcd_api {
        findings.notes.extend(first_crash(history, &store.log));
    }
    if store.lacks_ready_script {
        findings.untested.extend(bypass(history));
    }
    let kinds = [AnomalyKind::FailedOpObserved, AnomalyKind::G1a].map(|kind| kind.to_string());
    let mut anomalies = workload.checks.iter().flat_map(|check| &check.anomalies);
    if store.has_adapters && anomalies.any(|anomaly| kinds.contains(&anomaly.kind)) {
        findings.advice.push(REFUSED_WRITE.to_owned());
    }
    if store.has_adapters && observed.terms.is_round && early_timeout::is_seen(history) {
        findings.left_out.push(early_timeout::LATE_EFFECTS.to_owned());
    }
}

/// Quotes the first answer with the error `crash`, which is usually an exception in the program.
fn first_crash(history: &History, log: &str) -> Option<String> {
    let (operation, error) = history.operations().iter().find_map(|operation| match &operation.outcome {
        Outcome::Fail { error, .. } | Outcome::Info { error: Some(error), .. } => {
            (error.kind == "crash" && !error.text.is_empty()).then_some((operation, error))
        }
        Outcome::Ok { .. } | Outcome::Info { error: None, .. } => None,
    })?;
    Some(format!(
        "the first error with code 13 (outcome unknown) was {node}'s answer to `{}`: {:?}; see nodes/{node}.{log}",
        operation.f,
        cut(&error.text, CRASH_CHARS_MAX),
        node = operation.node.as_deref()?
    ))
}

/// Describes the first node whose requests were served while its server was down. Its adapter turns to other servers, so its answers
/// do not show that its own server serves after a restart.
fn bypass(history: &History) -> Option<String> {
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

/// The faults that a workload cannot show.
pub(super) fn of_workload(
    Checked { observed, part, history, workload, .. }: &mut Checked<'_>,
    findings: &mut Findings,
) {
    let operations = history.operations();
    let terms = &observed.terms;
    if part.name == "total-queue" && terms.has_built_in_checks {
        findings
            .untested
            .push("how often an element is delivered; `queue` demands a single delivery".to_owned());
    }
    let duplicate = AnomalyKind::DuplicateElement.to_string();
    let mut anomalies = workload.checks.iter().flat_map(|check| &check.anomalies);
    if anomalies.any(|anomaly| anomaly.kind == duplicate) && has_repeat(operations) {
        findings
            .advice
            .push(if part.name == "idempotency" { REPEATED_REQUEST } else { REPEATED_ELEMENT }.to_owned());
    }
    let is_asserted = observed
        .phases
        .iter()
        .filter_map(|phase| phase.played.as_ref())
        .any(|played| !played.violations.is_empty());
    if is_asserted && operations.iter().any(|operation| operation.f == "cas" && operation.is_fail()) {
        findings.notes.push(
            "a drawn `cas` may rightly be refused; if the failed `assert` is on one, assert a `write`"
                .to_owned(),
        );
    }
}

fn has_repeat(operations: &[Operation]) -> bool {
    let mut added = BTreeSet::new();
    let mut additions = operations.iter().filter(|operation| operation.f == "add" && operation.is_ok());
    additions.any(|addition| !added.insert(addition.value.read().to_string()))
}

pub(super) fn of_faults(Case { observed, faults, workloads, .. }: &Case<'_>, findings: &mut Findings) {
    let terms = &observed.terms;
    if observed.is_stopped() || observed.bench.is_some() || workloads.is_empty() {
        return;
    }
    if !terms.is_round && terms.steps.is_none() {
        // Nodes without a failover may be shards, of which each has its own data.
        let members = if terms.has_failover && observed.nodes.len() > 1 { &[][..] } else { &observed.nodes };
        let spared = [members, &observed.other_nodes].map(|nodes| never_killed(faults, nodes)).concat();
        if !spared.is_empty() {
            let can_hit_any = |fault: Fault| {
                fault.family() == Family::Kill
                    && !matches!(fault, Fault::Kill(Target::Leader | Target::Follower))
            };
            let remedy = if terms.faults.iter().any(can_hit_any) {
                "raise --time-limit"
            } else {
                "add `kill-one` to the faults"
            };
            findings.untested.push(format!("a kill of {}; {remedy}", spared.join(", ")));
        }
    }
    if terms.store.kills_some && !terms.faults.contains(Fault::Kill(Target::All)) && observed.nodes.len() > 1
    {
        let remedy = "`--faults kill-all` tells whether the data survives that";
        findings.untested.push(format!("`kill` never hits all nodes at once; {remedy}"));
    }
}

/// Empty for a run without kills.
fn never_killed<'a>(faults: &[FaultResult], members: &'a [String]) -> Vec<&'a str> {
    let kills = faults.iter().filter(|fault| fault.f.starts_with("kill"));
    let killed: Vec<_> = kills.filter_map(|fault| fault.value["nodes"].as_array()).flatten().collect();
    let is_spared = |member: &&str| !killed.is_empty() && killed.iter().all(|node| *node != member);
    members.iter().map(String::as_str).filter(is_spared).collect()
}

pub(super) fn of_bench(Case { observed, availability, .. }: &Case<'_>, findings: &mut Findings) {
    let has_objectives = observed.bench.as_ref().is_some_and(|bench| bench.has_objectives);
    if has_objectives && observed.terms.store.has_adapters && availability.served < availability.due {
        let what = "answers that come after the adapter's own timeout; keep that above the objectives";
        findings.left_out.push(what.to_owned());
    }
}
