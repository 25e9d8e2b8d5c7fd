//! The rule about the user's promise: the hosts could inject all of its faults.

use super::findings::{Findings, Rank};
use super::{Case, DoubtKind};

pub(super) fn was_testable(Case { observed, .. }: &Case<'_>, findings: &mut Findings) {
    if let Some(sentence) = &observed.terms.unmet_promise {
        findings.doubt(Rank::Miss, DoubtKind::FaultUnavailable, sentence);
    }
}
