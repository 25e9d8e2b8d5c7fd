//! Says which faults have reached the leader, and which failovers followed. None of this changes the verdict.

use super::findings::Findings;
use super::{Case, Conclusion, Fact, FaultOutcome};
use evidence::faults::{Family, Takeover};
use std::collections::BTreeSet;
use std::time::Duration;

/// A fault that hit the leader, or any node of a store without a known leader.
struct Tried<'a> {
    phase: usize,
    fault: &'a FaultOutcome,
    takeover: &'a Takeover,
    lasted: Duration,
}

impl Tried<'_> {
    /// Whether it should have shown a failover. Without a known leader, only an added fault was given the time for that.
    fn is_vain(&self) -> bool {
        self.takeover.after.is_none() && (self.takeover.is_leader_known || self.fault.is_added)
    }
}

fn tried<'a>(case: &Case<'a>) -> Vec<Tried<'a>> {
    let mut all = Vec::new();
    for (number, phase) in (1..).zip(&case.observed.phases) {
        for fault in &phase.faults {
            let seen = phase.takeovers.get(&fault.number).zip(phase.in_force.get(&fault.number));
            all.extend(seen.map(|(takeover, &lasted)| Tried { phase: number, fault, takeover, lasted }));
        }
    }
    all
}

/// Whether the other nodes have ever served while a fault may have held the leader.
pub(super) fn was_seen(case: &Case<'_>) -> bool {
    let tried = tried(case);
    let is_vain = |one: &Tried<'_>| one.is_vain() && one.fault.is_added;
    tried
        .iter()
        .any(|one| one.takeover.after.is_some() && (one.takeover.is_leader_known || one.fault.is_added))
        && !tried.iter().any(|one| is_vain(one) && !one.takeover.is_leader_known)
}

/// The time from each fault until clients had their writes taken by another node. The line `failovers` and the words `no failover`
/// both follow from this list.
///
/// If no leader is known, and a fault on some node has stopped all writes, that node led. Faults on the others then show nothing.
fn failovers<'a>(tried: &'a [Tried<'_>], stalled: &[String]) -> Vec<(&'a Tried<'a>, Duration)> {
    let may_depose = |Takeover { is_leader_known, nodes, .. }: &Takeover| {
        *is_leader_known || stalled.is_empty() || nodes.iter().any(|node| stalled.contains(node))
    };
    let deposing = tried.iter().filter(|one| may_depose(one.takeover));
    deposing.filter_map(|one| Some((one, one.takeover.after.or(one.takeover.late)?))).collect()
}

fn families<'a>(tried: impl IntoIterator<Item = &'a Tried<'a>>) -> Vec<String> {
    let all: BTreeSet<Family> = tried.into_iter().map(|one| one.fault.fault.family()).collect();
    all.iter().map(Family::to_string).collect()
}

pub(super) fn are_told(case @ Case { observed, .. }: &Case<'_>, findings: &mut Findings) {
    let mut tried = tried(case);
    let is_leader_known = tried.iter().any(|one| one.takeover.is_leader_known);
    // The leader of a program shows only after a while. Earlier faults may have hit any node.
    tried.retain(|one| one.takeover.is_leader_known == is_leader_known);
    let unknown_leaders = tried.iter().filter(|one| !is_leader_known && one.is_vain());
    let stalled = BTreeSet::from_iter(unknown_leaders.flat_map(|one| one.takeover.nodes.clone()));
    let stalled: Vec<_> = stalled.into_iter().collect();
    let failovers = failovers(&tried, &stalled);
    // An anomaly may have ended the run before any fault had the time for a failover.
    let has_anomaly = case.workloads.iter().any(|workload| workload.verdict == Conclusion::Anomaly);
    let has_had_time = |one: &Tried<'_>| !has_anomaly || one.fault.is_added;
    if !failovers.is_empty() || tried.iter().any(|one| is_leader_known || has_had_time(one)) {
        let faults = if is_leader_known || failovers.is_empty() {
            families(tried.iter().filter(|one| stalled.is_empty() || one.is_vain()))
        } else {
            families(failovers.iter().map(|(one, _)| *one))
        };
        let times_ms = failovers.iter().map(|(_, time)| time.as_millis() as u64).collect();
        findings.facts.push(Fact::Failovers { faults, is_leader_known, times_ms, stalled: stalled.clone() });
    }
    tell_rivals(case, &tried, findings);
    if observed.is_stopped() {
        return;
    }
    let spared: BTreeSet<Family> =
        observed.phases.iter().flat_map(|phase| &phase.spared).map(|fault| fault.family()).collect();
    findings.left_out.extend(spared.iter().map(|family| {
        format!("a {family} of the leader that lasts beyond its failover; the run could not add one")
    }));
    let has_outlasted = |family: Family| {
        is_leader_known
            && tried.iter().any(|one| one.fault.fault.family() == family && one.takeover.after.is_some())
    };
    let vain = || tried.iter().filter(|one| one.is_vain() && !has_outlasted(one.fault.fault.family()));
    if let Some(longest) = vain().map(|one| one.lasted).max()
        && observed.terms.has_failover
        && vain().any(has_had_time)
    {
        let what = if failovers.is_empty() {
            findings.facts.push(Fact::NoFailover);
            "a failover"
        } else if failovers.iter().all(|(one, _)| one.takeover.after.is_none()) {
            "a failover before the end of its fault"
        } else {
            "some failovers"
        };
        let of_file = if observed.terms.store.has_system_file && failovers.is_empty() {
            "; if it has none, write `failover = false` in its system file"
        } else {
            ""
        };
        findings.left_out.push(format!(
            "{what}: no other node took over during {}, for up to {:.1} s; if the store needs longer, set --fault-time{of_file}",
            families(vain()).join(", "),
            longest.as_secs_f64()
        ));
    }
}

/// Many sound leaders notice only later that they have been replaced, so this is told only beside an anomaly.
fn tell_rivals(Case { workloads, faults, .. }: &Case<'_>, tried: &[Tried<'_>], findings: &mut Findings) {
    if workloads.iter().all(|workload| workload.verdict != Conclusion::Anomaly) {
        return;
    }
    for Tried { phase, fault, takeover, .. } in tried {
        let recorded = faults.iter().find(|one| (one.phase, one.number) == (*phase, fault.number));
        if let Some([old, new]) = &takeover.rivals
            && let Some((after, recorded)) = takeover.after.zip(recorded)
        {
            let at_s = recorded.start_s + after.as_secs_f64();
            findings
                .facts
                .push(Fact::Rivals { nodes: [old.clone(), new.clone()], at_ms: (at_s * 1e3) as u64 });
        }
    }
}
