//! Laws that hold for the verdict of every spec and level. They need no judge: each compares two verdicts of the checker.
//!
//! `ASSAY_LAWS=N` sets the number of seeds for each spec and level.

use std::collections::{BTreeMap, BTreeSet};

use checker::isolation::levels::{all_names, implies};

use super::draw::{KEYS, Values};
use super::evidence::{is_drained_unseen, is_written_and_unread};
use super::execution::UNAVAILABLE;
use super::operation::{Op, Outcome, by_key, ok};
use super::subject::{Judged, Subject, Variant, is_read, levels};
use super::{selected_specs, specs};
use crate::support::random_histories::variable;

const SEEDS: u64 = 2;
/// Above the processes of every drawn history.
const NEW_PROCESS: usize = 100;

struct Case<'a> {
    spec: &'static str,
    subject: Subject,
    verdict: &'static str,
    variant: Variant,
    /// Draws the same history in another variant.
    redraw: &'a dyn Fn(Variant) -> Option<Subject>,
}

/// Tries a law on sound and broken histories. The law returns a changed history whose verdict violates it.
fn assert_law(law: impl Fn(Case<'_>) -> Option<Judged>) {
    let first = variable("ASSAY_SEED").unwrap_or(0);
    let count = variable("ASSAY_LAWS").unwrap_or(SEEDS);
    let mut verdicts = BTreeMap::<&str, u64>::new();
    let mut violations = BTreeMap::<&str, u64>::new();
    for (spec, tests) in selected_specs() {
        for (level, first) in levels(spec).into_iter().zip((first..).step_by(count as usize)) {
            for seed in first..first + count {
                let variant = Variant { is_broken: seed % 2 == 1, ..Variant::sound(level) };
                let redraw = &|variant| (tests.subject)(spec, seed, variant);
                let Some(subject) = redraw(variant) else { continue };
                let judged @ Judged { verdict, .. } = subject.judge(&subject.ops);
                *verdicts.entry(verdict).or_default() += 1;
                if let Some(changed) = law(Case { spec, subject, verdict, variant, redraw }) {
                    if !violations.contains_key(spec) {
                        println!("{spec}, seed {seed}, {level:?}: {verdict} became {}", changed.verdict);
                        println!("{}\n{}", judged.text(), changed.text());
                    }
                    *violations.entry(spec).or_default() += 1;
                }
            }
        }
    }
    println!("histories from seed {first}: {verdicts:?}");
    assert_eq!(violations, BTreeMap::new());
    assert!(verdicts.contains_key("valid"));
}

#[test]
fn laws_reach_every_level() {
    let reached: BTreeSet<&str> = specs::ALL.iter().flat_map(|(spec, _)| levels(spec)).flatten().collect();
    assert_eq!(reached, all_names().collect());
}

#[test]
fn unknown_outcome_never_accuses() {
    assert_law(|Case { subject, verdict, .. }| {
        if verdict != "valid" {
            return None;
        }
        let without_answer = |at: usize| {
            let mut ops = subject.ops.clone();
            ops[at].outcome = Outcome::Info;
            // A client without an answer goes on as a new process.
            for later in ops[at + 1..].iter_mut().filter(|op| op.process == subject.ops[at].process) {
                later.process = NEW_PROCESS;
            }
            subject.judge(&ops)
        };
        (0..subject.ops.len()).map(without_answer).find(|changed| changed.verdict == "anomaly")
    });
}

#[test]
fn failed_final_reads_are_no_evidence() {
    assert_law(|Case { subject, .. }| {
        let mut ops = subject.ops.clone();
        ops.iter_mut().filter(|op| op.is_final).for_each(|op| op.outcome = Outcome::Fail(UNAVAILABLE));
        let is_unread = by_key(&ops).iter().any(|ops| is_written_and_unread(ops));
        Some(subject.judge(&ops)).filter(|changed| is_unread && changed.verdict == "valid")
    });
}

#[test]
fn retry_does_not_replace_an_unanswered_drain() {
    assert_law(|Case { subject, .. }| {
        let at = subject.ops.iter().rposition(|op| op.is_final && op.request.f == "drain")?;
        let end = subject.ops.iter().map(|op| op.ended).max()?;
        let mut ops = subject.ops.clone();
        let nothing = ok(Vec::<u8>::new());
        ops.push(Op {
            process: NEW_PROCESS,
            outcome: nothing,
            invoked: end + 1,
            ended: end + 2,
            ..ops[at].clone()
        });
        ops[at].outcome = Outcome::Info;
        let is_unseen = by_key(&ops).iter().any(|ops| is_drained_unseen(ops));
        Some(subject.judge(&ops)).filter(|changed| is_unseen && changed.verdict == "valid")
    });
}

/// Moves the events apart, which leaves room between them.
fn stretched(ops: &[Op], origin: usize) -> Vec<Op> {
    ops.iter()
        .map(|op| Op { invoked: origin + 3 * op.invoked, ended: origin + 3 * op.ended, ..op.clone() })
        .collect()
}

#[test]
fn unanswered_read_changes_no_verdict() {
    assert_law(|Case { subject, verdict, .. }| {
        let with_copy = |at: usize| {
            let mut ops = stretched(&subject.ops, 0);
            let invoked = ops[at].invoked + 1;
            let outcome = if at.is_multiple_of(2) { Outcome::Info } else { Outcome::Fail(UNAVAILABLE) };
            ops.insert(
                at + 1,
                Op { process: NEW_PROCESS, outcome, invoked, ended: invoked + 1, ..ops[at].clone() },
            );
            subject.judge(&ops)
        };
        let reads = (0..subject.ops.len()).filter(|at| is_read(&subject.ops[*at].request));
        reads.map(with_copy).find(|changed| changed.verdict != verdict)
    });
}

#[test]
fn numbers_of_processes_and_origin_of_time_change_no_verdict() {
    assert_law(|Case { subject, verdict, .. }| {
        let mut ops = stretched(&subject.ops, 1 << 40);
        ops.iter_mut().for_each(|op| op.process = 7 * (NEW_PROCESS - op.process));
        Some(subject.judge(&ops)).filter(|changed| changed.verdict != verdict)
    });
}

#[test]
fn names_of_keys_and_types_of_values_change_no_verdict() {
    assert_law(|Case { subject, verdict, variant, redraw, .. }| {
        let of_keys = KEYS[1..].iter().map(|keys| Variant { keys: *keys, ..variant });
        let of_values = [Values::Texts, Values::From(1 << 64)].map(|values| Variant { values, ..variant });
        // The order of keys or values decides some answers, and then the seed gives another history.
        let shape = |op: &Op| (op.request.f, op.invoked, op.ended, op.is_ok());
        let others = of_keys.chain(of_values).filter_map(redraw);
        others.filter(|other| other.ops.iter().map(shape).eq(subject.ops.iter().map(shape))).find_map(
            |other| {
                Some(other.judge(&other.ops)).filter(|changed| {
                    changed.verdict != verdict
                        && other.definition.accepts(&other.ops) == subject.definition.accepts(&subject.ops)
                })
            },
        )
    });
}

#[test]
fn stronger_level_never_improves_a_verdict() {
    assert_law(|Case { spec, mut subject, verdict, variant, .. }| {
        let level = variant.level?;
        let is_stronger = |other: &Option<&str>| match *other {
            Some("session-guarantees") => level != "read-after-write",
            Some(other) => implies(other, level),
            // Registers and sets are linearizable by default.
            None => spec != "g-set",
        };
        let at_level = |stronger| {
            subject.options.model = stronger;
            subject.judge(&subject.ops)
        };
        let rank = |verdict| ["valid", "unknown", "anomaly"].iter().position(|name| *name == verdict);
        levels(spec)
            .into_iter()
            .filter(is_stronger)
            .map(at_level)
            .find(|changed| rank(changed.verdict) < rank(verdict))
    });
}
