//! The rules about the audits: the nodes served before the first fault, and as widely after healing.

use super::findings::{Findings, Rank};
use super::{Case, DoubtKind, Fact};
use evidence::gap::GapKind;

pub(super) fn first_was_served(Case { observed, .. }: &Case<'_>, findings: &mut Findings) {
    for (phase, gap) in observed.gaps().filter(|(_, gap)| gap.kind == GapKind::NotServed) {
        findings.doubt(Rank::TooLittle, DoubtKind::HardlyServed, format!("phase {phase}: {}", gap.sentence));
    }
    if observed.phases.iter().any(|phase| phase.has_sole_server) {
        findings.untested.push(
            "the data of followers: one node served at a time, and the others refused every request; if they should serve, \
             see their errors in the report"
                .to_owned(),
        );
    }
}

pub(super) fn second_was_served(Case { observed, .. }: &Case<'_>, findings: &mut Findings) {
    for (phase, gap) in observed.gaps() {
        if matches!(gap.kind, GapKind::Unread(_) | GapKind::NotSettled) {
            let remedy = gap.node.as_ref().map(|node| {
                format!("; the log of {node} may tell why, and --final-reads gives it more time")
            });
            let sentence = format!("phase {phase}: {}{}", gap.sentence, remedy.unwrap_or_default());
            findings.doubt(Rank::NotSettled, DoubtKind::NotSettled, sentence);
        }
    }
    for phase in &observed.phases {
        findings.notes.extend_from_slice(&phase.slow_recoveries);
        findings
            .facts
            .extend(phase.waited_in_vain.map(|waited| Fact::WaitedInVain { seconds: waited.as_secs() }));
    }
}
