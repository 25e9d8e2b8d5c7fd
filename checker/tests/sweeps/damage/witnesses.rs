//! For every spec and level, a witness gives its anomaly by itself, and shows each operation and value that its sentence names.
//!
//! `ASSAY_LAWS=N` sets the number of seeds for each spec and level.

use std::collections::BTreeSet;

use checker::render;

use super::draw::Values;
use super::selected_specs;
use super::subject::{Variant, levels};
use crate::support::random_histories::variable;

const SEEDS: u64 = 4;
/// No count, time or revision of these short histories begins with the same digits as a value.
const FIRST_VALUE: i128 = 7_310_000;

/// The numbers of operations and the written values in a text.
fn names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|letter: char| !letter.is_ascii_digit() && letter != '#');
    words
        .filter(|word| {
            word.starts_with('#') || word.parse().is_ok_and(|value: i128| value / 1000 == FIRST_VALUE / 1000)
        })
        .collect()
}

#[test]
fn witness_proves_its_sentence() {
    let first = variable("ASSAY_SEED").unwrap_or(0);
    let count = variable("ASSAY_LAWS").unwrap_or(SEEDS);
    let mut named = 0;
    let mut unproved = Vec::new();
    for (spec, tests) in selected_specs() {
        for (level, first) in levels(spec).into_iter().zip((first..).step_by(count as usize)) {
            let variant =
                Variant { is_broken: true, values: Values::From(FIRST_VALUE), ..Variant::sound(level) };
            for seed in first..first + count {
                let Some(subject) = (tests.subject)(spec, seed, variant) else { continue };
                for anomaly in subject.judge(&subject.ops).report.verdict.anomalies() {
                    let text = render::anomaly(anomaly);
                    let (sentence, evidence) = text.split_once('\n').expect("the sentence has a line");
                    assert!(
                        names(sentence).is_subset(&names(evidence)),
                        "{spec}, seed {seed}, {level:?}:\n{text}"
                    );
                    let own = anomaly.witness.operations.iter();
                    let own: Vec<_> =
                        own.map(|operation| subject.ops[operation.id.index()].clone()).collect();
                    let alone = subject.judge(&own);
                    if !alone.report.verdict.anomalies().iter().any(|again| again.kind == anomaly.kind) {
                        unproved.push(format!(
                            "{spec}, seed {seed}, {level:?}:\n{text}\nalone:\n{}",
                            alone.text()
                        ));
                    }
                    named += names(sentence).len();
                }
            }
        }
    }
    assert!(unproved.is_empty(), "{}", unproved.join("\n"));
    assert!(named > 0 || selected_specs().count() == 1);
}
