//! The rules about faults: each took effect and ended, and each family touched the store.

use super::findings::{Findings, Rank};
use super::{Case, Conclusion, DoubtKind, Fate, FaultOutcome, FaultResult, Terms};
use evidence::faults::{Family, Fault, FaultSet};
use evidence::gap::{Gap, GapKind};

/// Workloads that a store should serve without any message between its nodes.
const UNCOORDINATED: [&str; 2] = ["echo", "unique-ids"];

/// Whether the gap is about a fault that took effect, and then could not be undone.
fn is_left_active(phase: usize, gap: &Gap, faults: &[FaultResult]) -> bool {
    faults
        .iter()
        .any(|fault| fault.phase == phase && Some(fault.number) == gap.fault && !fault.proof.is_null())
}

/// In a rough run, some faults may fail.
pub(super) fn each_took_effect(Case { observed, faults, .. }: &Case<'_>, findings: &mut Findings) {
    for (phase, gap) in observed.gaps() {
        if gap.kind != GapKind::FaultFailed || is_left_active(phase, gap, faults) {
            continue;
        }
        if observed.terms.is_rough() {
            findings.notes.push(gap.sentence.clone());
        } else {
            findings.doubt(
                Rank::Miss,
                DoubtKind::FaultWithoutEffect,
                format!("phase {phase}: {}", gap.sentence),
            );
        }
    }
}

pub(super) fn each_was_undone(Case { observed, faults, .. }: &Case<'_>, findings: &mut Findings) {
    for (phase, gap) in observed.gaps() {
        if gap.kind == GapKind::NotHealed || is_left_active(phase, gap, faults) {
            findings.doubt(Rank::NotUndone, DoubtKind::NotHealed, format!("phase {phase}: {}", gap.sentence));
        }
    }
}

/// The load of a benchmark has a fixed duration, which may leave faults out. The user must not have named those.
pub(super) fn each_had_its_turn(Case { observed, .. }: &Case<'_>, findings: &mut Findings) {
    if observed.bench.is_none() || observed.is_stopped() {
        return;
    }
    let all = observed.fault_outcomes().count();
    let reached = || observed.fault_outcomes().filter(|outcome| outcome.fate != Fate::NotReached);
    let count = reached().count();
    findings
        .notes
        .extend((count < all).then(|| format!("the load had time for {count} of {all} planned faults")));
    let reached: FaultSet = reached().map(|outcome| outcome.fault).collect();
    // A whole family without effect has its own doubt.
    let is_left_out =
        |fault: &Fault| !reached.contains(*fault) && reached.families().contains(&fault.family());
    if let Some(fault) = observed.terms.required.iter().find(is_left_out) {
        let sentence = format!("the load ended before {fault} began; raise --time-limit");
        findings.doubt(Rank::Miss, DoubtKind::FaultWithoutEffect, sentence);
    }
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
    fn of(Case { observed, faults, .. }: &Case<'_>) -> Fates {
        let mut fates = Fates::default();
        for (number, phase) in (1..).zip(&observed.phases) {
            for outcome @ FaultOutcome { fault, fate, .. } in &phase.faults {
                let recorded = faults.iter().find(|one| (one.phase, one.number) == (number, outcome.number));
                match (recorded.and_then(FaultResult::miss), fate) {
                    // Its step answers for it.
                    (Some(_), _) if outcome.is_ordered => fates.failed.push(*fault),
                    (Some(seen), _) => fates.missed.push((*fault, seen.to_owned())),
                    // A fault has taken effect even if it could not be undone.
                    _ if recorded.is_some_and(FaultResult::is_proved) => fates.proved.push(*fault),
                    (None, Fate::Skipped) => fates.skipped.push(*fault),
                    (None, Fate::Failed) => fates.failed.push(*fault),
                    (None, Fate::Proved | Fate::NotReached) => {}
                }
            }
        }
        fates
    }
}

/// Tells which faults never touched the store. That is a doubt if no fault did. In a run that is not rough it is also one if
/// the user named them, or if a whole family missed.
pub(super) fn each_family_touched_the_store(case: &Case<'_>, findings: &mut Findings) {
    let Case { observed, workloads, faults, .. } = case;
    if observed.is_stopped() || observed.phases.is_empty() {
        return;
    }
    let terms = &observed.terms;
    let Fates { proved, skipped, failed, mut missed } = Fates::of(case);
    let proved = FaultSet::from_iter(proved);
    let is_strict = !terms.is_rough();
    // Maelstrom's challenges ask for availability in partitions, also of nodes that only use its services.
    let may_be_silent = terms.may_be_brief || workloads.iter().all(|one| UNCOORDINATED.contains(&&*one.name));
    let has_anomaly = workloads.iter().any(|workload| workload.verdict == Conclusion::Anomaly);
    let has_ended_early = observed.lacks_answers()
        || has_anomaly
        || findings.all_checks().any(|check| check.verdict != Conclusion::Valid);
    let are_steps_reached =
        findings.all_checks().all(|check| check.name != super::STEPS || check.verdict == Conclusion::Valid);
    let is_member = |node: &serde_json::Value| observed.nodes.iter().any(|member| node == member);
    let hits_only_others = |fault: &FaultResult| {
        fault.value["nodes"].as_array().is_some_and(|hit| !hit.is_empty() && !hit.iter().any(is_member))
    };
    let spares_members =
        is_strict && terms.steps.is_none() && !proved.is_empty() && faults.iter().all(hits_only_others);
    let mut report = |is_doubt: bool, text: String| {
        if is_doubt {
            findings.doubt(Rank::Miss, DoubtKind::FaultWithoutEffect, text);
        } else {
            findings.untested.push(text);
        }
    };
    let planned = terms.planned.families();
    let mut missing = &planned - &proved.families();
    let is_required = |fault: Fault| is_strict && terms.required.contains(fault);

    missed.sort_by_key(|(fault, _)| *fault);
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
            Some(fault) => format!("{fault} {}", why_skipped(*fault, terms)),
            None if has_ended_early => "the run ended before its turn".to_owned(),
            None if terms.faults.iter().any(|fault| fault.compacts() && fault.family() == family) => {
                "raise --time-limit; faults that compact the store also need at least two workloads"
                    .to_owned()
            }
            None => "a longer --time-limit gives it more chances".to_owned(),
        };
        let is_named = terms.faults_named || terms.required.families().contains(&family);
        // A run stops at its first anomaly, which needs no further fault.
        report(
            !has_anomaly && (is_strict && is_named || proved.is_empty()),
            format!("no fault of the kind {family} took effect; {why}"),
        );
    }
    // Shrinking may have removed all faults from the plan of a replay.
    if terms.has_rough_plan && planned.is_empty() && !terms.is_replay {
        report(true, "a rough run needs a fault; name some with --faults".to_owned());
    }
    // A step that must touch the store has its own doubt.
    let has_only_optional_misses = are_steps_reached && terms.steps.is_some() && !failed.is_empty();
    if (terms.steps.is_some_and(|steps| steps.is_optional) || has_only_optional_misses) && proved.is_empty() {
        report(true, "no fault of the steps took effect; see steps.txt".to_owned());
    }
    if spares_members {
        report(
            false,
            "faults on the nodes that get requests: all have hit others; raise --time-limit".to_owned(),
        );
    }
    let is_test = terms.steps.is_some_and(|steps| steps.is_test);
    if is_test && terms.prepares_disks && !proved.iter().any(Fault::needs_disks) {
        report(false, "faults of disks: the run has prepared them, but no step has injected one".to_owned());
    }
    let is_untold = |fault: &Fault| !proved.contains(*fault) && !missing.contains(&fault.family());
    for fault in FaultSet::from_iter(skipped).iter().filter(is_untold) {
        report(is_required(fault), format!("{fault} was planned, but {}", why_skipped(fault, terms)));
    }
}

fn why_skipped(fault: Fault, terms: &Terms) -> &'static str {
    if terms.has_trigger {
        "waited in vain for the event of --fault-at; compare it with the nodes' logs and messages"
    } else if fault.family() == Family::Message {
        "found no message between the nodes; raise --rate, or leave the fault out if the nodes send none"
    } else if terms.has_overlap {
        "found no free node or no suitable moment; lower --overlap"
    } else if fault.family() == Family::Syscall || matches!(fault, Fault::PowerLossAt(_)) {
        "waited in vain for its system call; raise --rate, or leave the fault out if the server makes no such call"
    } else {
        "found no suitable moment; a longer --time-limit gives it more chances"
    }
}
