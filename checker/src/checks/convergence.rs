//! After all faults are healed, all members must have the same state, and no acknowledged write may be missing.
//!
//! The check uses the states that members reported: `status` with `revision` and `raft_applied_index`, and `hashkv`
//! with `revision`, `hash` and `compact_revision`. The state machine is a function of the log, so members with the same
//! applied index must have the same state.

use std::collections::{BTreeMap, BTreeSet};

use super::context::{Context, ResultBuilder, call_of, not_observed};
use super::order::{may_have_ended, newest_acknowledged};
use crate::history::{Moment, Observation};
use crate::render::moment;
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict, Witness};

/// The latest report of each member.
type ByNode<'a, T> = BTreeMap<&'a str, T>;

#[derive(Clone, Copy, Debug)]
struct Status {
    at: Moment,
    revision: i64,
    applied: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
struct Hash {
    revision: i64,
    compacted: i64,
    hash: u64,
}

/// Returns `None` if the run was not meant to observe members: there are neither observations nor the phases for them.
pub(super) fn check(context: Context<'_>) -> Option<CheckResult> {
    let history = context.history;
    let meant = history.phases().iter().any(|phase| phase.f == "final" || phase.f == "heal");
    if history.observations().is_empty() && !meant {
        return None;
    }
    let mut builder = ResultBuilder::new("convergence");
    let healed = healed_at(context);
    let statuses = statuses(history.observations());
    let newest = statuses.iter().filter_map(|(node, all)| Some((*node, *all.last()?)));
    let last: ByNode<'_, Status> = newest.filter(|(_, status)| status.at.i >= healed).collect();
    let hashes = hashes(history.observations(), healed);
    builder.count("members", last.len());
    builder.count("observations", history.observations().len());
    let mut verdict = went_back(context, &statuses);
    verdict = verdict.merge(lost(context, &last));
    verdict = verdict.merge(agree(context, &last));
    verdict = verdict.merge(same_hash(&hashes, history.header().nodes));
    Some(builder.end("what members say of themselves", verdict))
}

/// Returns the position at which the last fault was over. Earlier observations say nothing about the final state.
fn healed_at(context: Context<'_>) -> u64 {
    let ends = context.history.faults().iter().filter_map(|fault| fault.end.map(|end| end.i));
    let phases = context.history.phases().iter().filter(|phase| phase.f == "final" || phase.f == "heal");
    ends.chain(phases.map(|phase| phase.at.i)).max().unwrap_or(0)
}

fn statuses(observations: &[Observation]) -> ByNode<'_, Vec<Status>> {
    let mut all: ByNode<'_, Vec<Status>> = BTreeMap::new();
    for Observation { at, node, f, value } in observations {
        if f != "status" {
            continue;
        }
        let Some(revision) = value.get("revision").and_then(serde_json::Value::as_i64) else { continue };
        let applied = value.get("raft_applied_index").and_then(serde_json::Value::as_u64);
        all.entry(node).or_default().push(Status { at: *at, revision, applied });
    }
    all
}

fn hashes(observations: &[Observation], since: u64) -> ByNode<'_, Hash> {
    let mut all = BTreeMap::new();
    for Observation { at, node, f, value } in observations {
        if f != "hashkv" || at.i < since {
            continue;
        }
        let number = |name: &str| value.get(name).and_then(serde_json::Value::as_i64);
        let hash = value.get("hash").and_then(serde_json::Value::as_u64);
        if let (Some(revision), Some(hash)) = (number("revision"), hash) {
            let compacted = number("compact_revision").unwrap_or(0);
            all.insert(node.as_str(), Hash { revision, compacted, hash });
        }
    }
    all
}

/// Checks that a member's revision never decreases, unless the member was killed in between.
fn went_back(context: Context<'_>, statuses: &ByNode<'_, Vec<Status>>) -> Verdict {
    let mut anomalies = Vec::new();
    for (node, all) in statuses {
        for &[before, after] in all.array_windows() {
            if after.revision >= before.revision
                || may_have_ended(context, Some(node), before.at.t, after.at.t)
            {
                continue;
            }
            let sentence = format!(
                "revision went back: {node} said {} at {} and {} at {}",
                before.revision,
                moment(before.at.t),
                after.revision,
                moment(after.at.t)
            );
            anomalies.push(observed(AnomalyKind::RevisionWentBack, sentence, Vec::new()));
        }
    }
    Verdict::of(anomalies)
}

/// Checks that every member has reached the newest acknowledged revision at the end.
fn lost(context: Context<'_>, last: &ByNode<'_, Status>) -> Verdict {
    let Some((operation, rev)) = newest_acknowledged(&context) else { return Verdict::Valid };
    let lagging = last.iter().filter(|(_, status)| status.revision < rev);
    let behind: Vec<(&str, i64)> = lagging.map(|(node, status)| (*node, status.revision)).collect();
    if behind.is_empty() {
        return Verdict::Valid;
    }
    let said: Vec<String> =
        behind.iter().map(|(node, revision)| format!("{node} is at revision {revision}")).collect();
    let sentence = format!(
        "lost write: {} was answered with revision {rev}, and at the end, with all \
         faults healed, {}",
        call_of(operation),
        said.join(", ")
    );
    Verdict::of(vec![context.anomaly(AnomalyKind::LostRevision, sentence, &[operation.id])])
}

/// Checks that members with the same applied index have the same revision.
fn agree(context: Context<'_>, last: &ByNode<'_, Status>) -> Verdict {
    let nodes = context.history.header().nodes;
    if last.len() < nodes {
        let missing = nodes - last.len();
        return not_observed(format!("the status of {missing} of {nodes} members after the last fault"));
    }
    let revisions: BTreeSet<i64> = last.values().map(|status| status.revision).collect();
    let applied: BTreeSet<Option<u64>> = last.values().map(|status| status.applied).collect();
    let lines: Vec<String> = last
        .iter()
        .map(|(node, Status { at, revision, applied })| {
            let applied = applied.map_or("unknown".to_owned(), |index| index.to_string());
            format!("{node}: revision {revision} at applied index {applied}, {}", moment(at.t))
        })
        .collect();
    match (applied.len(), revisions.len()) {
        (0 | 1, 0 | 1) => Verdict::Valid,
        (1, _) if !applied.contains(&None) => {
            let sentence = format!("members differ after the same log: at the end: {}", lines.join("; "));
            Verdict::of(vec![observed(AnomalyKind::Divergence, sentence, lines)])
        }
        _ => not_observed(format!(
            "all members at one applied index after the last fault ({})",
            lines.join("; ")
        )),
    }
}

/// Checks that members with the same revision and compacted revision have the same hash.
fn same_hash(hashes: &ByNode<'_, Hash>, nodes: usize) -> Verdict {
    let mut groups: BTreeMap<(i64, i64), BTreeMap<u64, Vec<&str>>> = BTreeMap::new();
    for (node, Hash { revision, compacted, hash }) in hashes {
        groups.entry((*revision, *compacted)).or_default().entry(*hash).or_default().push(node);
    }
    let mut anomalies = Vec::new();
    for ((revision, compacted), by_hash) in &groups {
        if by_hash.len() > 1 {
            let lines: Vec<String> =
                by_hash.iter().map(|(hash, nodes)| format!("{}: hash {hash}", nodes.join(", "))).collect();
            let sentence = format!(
                "members differ: at revision {revision}, compacted at {compacted}, their hashes differ: {}",
                lines.join("; ")
            );
            anomalies.push(observed(AnomalyKind::Divergence, sentence, lines));
        }
    }
    if !anomalies.is_empty() {
        return Verdict::of(anomalies);
    }
    if hashes.len() < nodes {
        let missing = nodes - hashes.len();
        return not_observed(format!("the hash of {missing} of {nodes} members after the last fault"));
    }
    if groups.len() > 1 {
        let revisions: Vec<String> =
            groups.keys().map(|(revision, compacted)| format!("{revision}/{compacted}")).collect();
        return not_observed(format!("the hashes of all members at one revision ({})", revisions.join(", ")));
    }
    Verdict::Valid
}

fn observed(kind: AnomalyKind, sentence: String, because: Vec<String>) -> Anomaly {
    Anomaly { kind, sentence, witness: Witness { because, ..Witness::default() } }
}
