//! The rules about the run itself: it has reached the store, and has come to its end.

use super::findings::{Findings, Rank};
use super::{Case, DoubtKind, Incident, Part};
use evidence::gap::GapKind;

pub(super) const CHECKER_FAILED: &str = "the checker failed; its message is on stderr";

pub(super) fn run_was_completed(Case { observed, workloads, .. }: &Case<'_>, findings: &mut Findings) {
    for incident in &observed.incidents {
        match incident {
            Incident::NoStore(why) => findings.doubt(Rank::Process, DoubtKind::NoStore, why),
            Incident::LostHost(loss) => {
                let sentence = format!("a host was lost, so nothing is judged: {loss}");
                findings.doubt(Rank::Process, DoubtKind::NoStore, sentence);
            }
            Incident::StoreFull(why) => findings.doubt(Rank::Interrupted, DoubtKind::StoreFull, why),
            Incident::HarnessFailed(error) => failure(format!("the harness failed: {error}"), findings),
            Incident::Interrupted => {
                let sentence = "the run was interrupted: faults are healed and all processes ended";
                findings.doubt(Rank::Interrupted, DoubtKind::Interrupted, sentence);
            }
        }
    }
    for (phase, gap) in observed.gaps().filter(|(_, gap)| gap.kind == GapKind::Harness) {
        failure(format!("phase {phase}: {}", gap.sentence), findings);
    }
    for part in observed.parts.iter().filter(|part| part.sent.is_none() && observed.bench.is_none()) {
        failure(format!("{}: the load did not come to its end", part.name), findings);
    }
    if workloads.is_empty() {
        findings.doubt(Rank::Symptom, DoubtKind::NoStore, "no operation was done");
    }
}

/// The figures of a benchmark may be those of its generator or its adapters.
pub(super) fn figures_are_the_stores(Case { observed, .. }: &Case<'_>, findings: &mut Findings) {
    for flaw in observed.bench.iter().flat_map(|bench| &bench.flaws) {
        findings.doubt(Rank::Symptom, DoubtKind::HarnessError, flaw);
    }
}

pub(super) fn history_is_unreadable(part: &Part, error: &str, findings: &mut Findings) {
    failure(format!("{}: its history cannot be read: {error}", part.name), findings);
}

pub(super) fn checker_has_failed(part: &Part, findings: &mut Findings) {
    failure(format!("{}: {CHECKER_FAILED}", part.name), findings);
}

fn failure(sentence: String, findings: &mut Findings) {
    findings.doubt(Rank::Harness, DoubtKind::HarnessError, sentence);
}
