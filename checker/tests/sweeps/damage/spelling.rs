//! The law that spelling never decides: a file has one verdict, whatever words its errors have, unless these are known refusals.
//!
//! `ASSAY_LAWS=N` sets the number of seeds for each spec.

use std::collections::BTreeSet;

use super::execution::UNAVAILABLE;
use super::operation::{Op, Outcome};
use super::selected_specs;
use super::subject::{Subject, Variant, is_read};
use super::trial::judge;
use crate::support::random_histories::variable;

const SEEDS: u64 = 2;
const SPELLINGS: [&str; 4] = ["timeout", "ECONNRESET", "socket hang up", "连接超时"];
/// Above the processes of every drawn history.
const NEW_PROCESS: usize = 100;

/// The operations of a recorder that takes a lost answer for a failure: that of one call that took effect, or of the last read.
fn misrecorded(subject: &Subject, seed: u64, error: &'static str) -> Vec<Op> {
    let mut ops = subject.ops.clone();
    let changes: Vec<usize> =
        (0..ops.len()).filter(|at| ops[*at].is_ok() && !is_read(&ops[*at].request)).collect();
    let last_read = ops.iter().rposition(|op| is_read(&op.request)).filter(|_| seed % 4 > 1);
    for at in changes.get(seed as usize % changes.len().max(1)).copied().into_iter().chain(last_read) {
        ops[at].outcome = Outcome::Fail(UNAVAILABLE);
        ops[at].process = NEW_PROCESS + at;
    }
    for op in ops.iter_mut().filter(|op| matches!(op.outcome, Outcome::Fail(UNAVAILABLE))) {
        op.outcome = Outcome::Fail(error);
    }
    ops
}

#[test]
fn spelling_never_decides() {
    let first = variable("ASSAY_SEED").unwrap_or(0);
    let seeds = first..first + 2 * variable("ASSAY_LAWS").unwrap_or(SEEDS);
    let mut seen = BTreeSet::new();
    for ((spec, tests), seed) in selected_specs().flat_map(|spec| seeds.clone().map(move |seed| (spec, seed)))
    {
        let variant = Variant { is_broken: seed % 2 == 1, ..Variant::sound(None) };
        let Some(subject) = (tests.subject)(spec, seed, variant) else { continue };
        let mut usual = Vec::new();
        for spelling in SPELLINGS {
            let files = subject.definition.files(spec, &misrecorded(&subject, seed, spelling));
            for (at, (format, text)) in files.into_iter().enumerate() {
                // The calls with an unknown outcome have this error.
                let text = if spelling.contains(' ') { text } else { text.replace("timeout", spelling) };
                let (verdict, report) = judge(&text, None, spec, true, None, &subject.options);
                usual.extend((at == usual.len()).then_some(verdict));
                let case = format!("{spec}, seed {seed}, {format:?}, `{spelling}`:\n{text}{report}");
                assert_eq!(verdict, usual[at], "{case}");
                assert!(verdict != "anomaly" || variant.is_broken || format.defines_outcomes(), "{case}");
                seen.insert(verdict);
            }
        }
    }
    assert_eq!(seen, ["anomaly", "unknown", "valid"].into(), "from seed {first}");
}
