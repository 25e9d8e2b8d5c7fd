//! Decodes `txn` on registers: `["w", key, value]` and `["r", key, found]`. The result of a read is a value, null, or
//! `{"value": .., "mod_revision": ..}` from a store with revisions.

use std::sync::Arc;

use serde_json::Value;

use super::append::{parts, steps};
use super::{Answered, REVISIONS, Start, read, unknown, wrong};
use crate::history::event::CLOCK_SESSIONS;
use crate::history::lint::{Problem, ProblemKind};
use crate::history::{History, Operation};
use crate::isolation::registers::{RegisterAccess, Registers};
use crate::isolation::txns::{NEVER, Span};

/// Decodes a history of transactions on registers.
///
/// # Errors
/// The values that do not fit the workload.
pub fn registers(history: &History) -> Result<Registers, Vec<Problem>> {
    let (registers, first) = Start::of(history).decode(|start| {
        let mut registers = Registers::new(history.header().clock == CLOCK_SESSIONS);
        let mut problems = Vec::new();
        for operation in history.operations() {
            if let Err(kind) = operation_on(operation, &mut registers, start) {
                problems.push(Problem { line: None, kind });
            }
        }
        if problems.is_empty() { Ok(registers) } else { Err(problems) }
    });
    let mut registers = registers?;
    registers.first = first;
    Ok(registers)
}

fn operation_on(
    operation: &Operation,
    registers: &mut Registers,
    start: &mut Start,
) -> Result<(), ProblemKind> {
    if operation.f != "txn" {
        return Err(unknown(operation));
    }
    read(operation, |asked, answered| steps_on(operation, asked, &answered, registers, start))
}

fn steps_on(
    operation: &Operation,
    asked: &Value,
    answered: &Answered<'_>,
    registers: &mut Registers,
    start: &mut Start,
) -> Result<(), ProblemKind> {
    let asked = steps(operation, asked)?;
    let answered = match answered {
        Answered::Ok { value, .. } => Some(steps(operation, value)?),
        Answered::No => None,
    };
    if answered.is_some_and(|answered| answered.len() != asked.len()) {
        return Err(wrong(operation, "the answer has another number of steps"));
    }
    let rev = operation.rev().unwrap_or(0);
    if operation.rev().is_some() && !REVISIONS.contains(&rev) {
        return Err(wrong(operation, format!("{rev} is no revision")));
    }
    if !operation.is_fail() {
        let span = Span {
            id: operation.id,
            process: operation.process,
            invoked: operation.invoked.i,
            returned: operation.returned().map_or(NEVER, |moment| moment.i),
        };
        registers.begin(span, rev);
    }
    for (index, step) in asked.iter().enumerate() {
        let answer = answered.map(|answered| &answered[index]);
        step_on(operation, step, answer, registers, start)?;
    }
    Ok(())
}

fn step_on(
    operation: &Operation,
    asked: &Value,
    answered: Option<&Value>,
    registers: &mut Registers,
    start: &mut Start,
) -> Result<(), ProblemKind> {
    let (name, key, argument) = parts(operation, asked)?;
    let answer = match answered.map(|answered| (answered, parts(operation, answered))) {
        Some((_, Ok((other, same, answer)))) if (other, same) == (name, key) => Some(answer),
        Some((answered, Ok(_))) => return Err(wrong(operation, format!("{answered} answers {asked}"))),
        Some((_, Err(kind))) => return Err(kind),
        None => None,
    };
    let key = registers.txns.key(&Arc::from(key));
    match (name, answer) {
        ("w", _) => {
            let value = start.wrote(argument);
            if answer.is_some_and(|answer| start.wrote(answer) != value) {
                return Err(wrong(operation, format!("the answer writes something else than {argument}")));
            }
            if operation.is_fail() {
                registers.aborted.push((key, value, operation.id));
            } else {
                registers.txns.step(RegisterAccess::Write { key, value });
            }
        }
        ("r", None) => {}
        ("r", Some(answer)) => {
            let (found, rev) = found(operation, answer, start)?;
            registers.txns.step(RegisterAccess::Read { key, found, rev });
        }
        _ => return Err(wrong(operation, format!("no step is called `{name}`"))),
    }
    Ok(())
}

/// Returns a value and the revision at which it was written; 0 if the response does not tell it.
fn found(operation: &Operation, answer: &Value, start: &Start) -> Result<(Option<i64>, i64), ProblemKind> {
    let Some(rev) = answer.get("mod_revision") else { return Ok((start.found(answer), 0)) };
    let rev = rev.as_i64().filter(|rev| REVISIONS.contains(rev));
    // An absent key has no revision.
    let value = answer.get("value").filter(|value| !value.is_null() || rev == Some(0));
    let read = value.zip(rev).map(|(value, rev)| (start.found(value), rev));
    read.ok_or_else(|| {
        wrong(operation, format!("a read finds a value, with its revision or not, not {answer}"))
    })
}
