//! Changes each answer of a sound history in turn. The brute-force definition must allow every change that still passes,
//! and forbid every change that is an anomaly.
//!
//! `ASSAY_ANSWERS=N` sets the number of histories for each spec and level. Without it, one history gets a sample of its changes.

use std::collections::BTreeSet;

use checker::isolation::levels::all_names;
use serde_json::Value;

use super::execution::UNAVAILABLE;
use super::operation::{Op, Outcome, integer, number};
use super::subject::{Judged, Subject, Variant, is_read, levels};
use super::{selected_specs, specs};
use crate::support::random_histories::variable;

/// Returns the values that differ from this one in one place.
fn neighbours(value: &Value) -> Vec<Value> {
    let mut all = Vec::new();
    match value {
        Value::Bool(flag) => all.push((!flag).into()),
        // A step of a transaction repeats its request, apart from the result of a read.
        Value::Array(step) if matches!(value[0].as_str(), Some("r" | "w" | "append")) => {
            if let [name, key, found] = &step[..]
                && name == "r"
            {
                all.extend(
                    neighbours(found).into_iter().map(|found| vec![name.clone(), key.clone(), found].into()),
                );
            }
        }
        Value::Array(parts) => {
            for (at, part) in parts.iter().enumerate() {
                let changed = neighbours(part).into_iter().map(|part| vec![part]);
                for instead in changed.chain([Vec::new(), vec![part.clone(); 2]]) {
                    all.push([&parts[..at], &instead, &parts[at + 1..]].concat().into());
                }
            }
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                all.extend(neighbours(field).into_iter().map(|field| {
                    let mut changed = value.clone();
                    changed[name] = field;
                    changed
                }));
            }
        }
        Value::Null => all.push(1.into()),
        Value::Number(_) | Value::String(_) => {
            all.extend(
                integer(value).into_iter().flat_map(|old| [old - 1, old + 1, old + 86_400]).map(number),
            );
            all.push(Value::Null);
        }
    }
    all
}

/// Returns the neighbours of an answer, the older and newer answers to the same request, and the errors that deny its effect.
/// An operation that did not succeed gets the answer of another one.
fn other_outcomes(op: &Op, Subject { ops, definition, acknowledged, .. }: &Subject) -> Vec<Outcome> {
    let Outcome::Ok(answer, revision) = &op.outcome else {
        let is_alike = |other: &&Op| other.is_ok() && other.request.f == op.request.f;
        return ops.iter().find(is_alike).map(|other| other.outcome.clone()).into_iter().collect();
    };
    let without_reason = (!is_read(&op.request)).then_some(UNAVAILABLE);
    let refusals = definition.errors(op.request.f).iter().copied().chain(without_reason).map(Outcome::Fail);
    if acknowledged.contains(&op.request.f) {
        return refusals.collect();
    }
    let mut answers = neighbours(answer);
    for other in ops.iter().filter(|other| other.request == op.request).filter_map(Op::answer) {
        if other != answer && !answers.contains(other) {
            answers.push(other.clone());
        }
    }
    answers.into_iter().map(|answer| Outcome::Ok(answer, *revision)).chain(refusals).collect()
}

#[test]
fn changed_answer_passes_only_if_the_definition_allows_it() {
    let first = variable("ASSAY_SEED").unwrap_or(0);
    let is_sample = variable("ASSAY_ANSWERS").is_none();
    let count = variable("ASSAY_ANSWERS").unwrap_or(1) as usize;
    let mut wrong = Vec::new();
    let mut unreached: BTreeSet<&str> = all_names().collect();
    for (spec, tests) in selected_specs() {
        for (level, first) in levels(spec).into_iter().zip((first..).step_by(count)) {
            let mut changes = 0;
            let mut passed = 0;
            let draw = |seed| {
                let subject = (tests.subject)(spec, seed, Variant::sound(level));
                let subject = subject.expect("a sound history needs no occasion");
                // A read that lags may break the level.
                (level.is_none() || subject.definition.accepts(&subject.ops)).then_some((seed, subject))
            };
            for (seed, subject) in (first..).filter_map(draw).take(count) {
                for (at, op) in subject.ops.iter().enumerate() {
                    let outcomes = other_outcomes(op, &subject);
                    let stride = if is_sample { outcomes.len() / 2 + 1 } else { 1 };
                    for outcome in outcomes.into_iter().skip(at % stride).step_by(stride) {
                        let mut ops = subject.ops.clone();
                        ops[at].outcome = outcome;
                        let judged @ Judged { verdict, .. } = subject.judge(&ops);
                        changes += 1;
                        passed += u32::from(verdict == "valid");
                        if verdict == "unknown" {
                            continue;
                        }
                        unreached.remove(level.unwrap_or_default());
                        if (verdict == "valid") != subject.definition.accepts(&ops)
                            && !wrong.contains(&(*spec, level))
                        {
                            let outcome = &ops[at].outcome;
                            println!("{spec}, seed {seed}, {level:?}: {op:?} is {verdict} with {outcome:?}");
                            println!("{}", judged.text());
                            wrong.push((*spec, level));
                        }
                    }
                }
            }
            println!(
                "{spec:<22}{:<38}{passed:>7} of {changes:>7} changed answers pass",
                level.unwrap_or_default()
            );
            if changes == 0 || passed == changes && !is_sample {
                println!("no answer of {spec} matters");
                wrong.push((*spec, level));
            }
        }
    }
    assert_eq!(wrong, [], "the checker contradicts the definitions of these specs and levels");
    if selected_specs().count() == specs::ALL.len() {
        assert_eq!(unreached, BTreeSet::new(), "no changed answer was decided at these levels");
    }
}
