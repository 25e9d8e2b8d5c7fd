//! Changes one thing in a recorded history.

use serde_json::Value;

use super::draw::Draw;
use super::execution::UNAVAILABLE;
use super::operation::{Op, Outcome, integer, number};
use super::reference::Reference;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Change {
    /// Any part of an answer.
    Field,
    Revision,
    /// An operation gets the answer to another one of its function.
    Answer,
    /// An operation fails, with or without a reason.
    Refusal,
    /// An operation is recorded with another key.
    Key,
}

impl Change {
    /// Answers have many fields, so that change is the most frequent.
    pub(crate) const ALL: [Change; 9] = [
        Change::Field,
        Change::Field,
        Change::Field,
        Change::Field,
        Change::Revision,
        Change::Answer,
        Change::Refusal,
        Change::Refusal,
        Change::Key,
    ];

    /// Returns `None` if the history gave no occasion for the change.
    pub(crate) fn apply(
        self,
        reference: &impl Reference,
        mut ops: Vec<Op>,
        draw: &mut Draw,
    ) -> Option<Vec<Op>> {
        let spares_repetitions = draw.chance(85);
        let fits = |op: &Op| match self {
            Change::Field
                if spares_repetitions
                    && op.answer() == Some(&op.request.value)
                    && op.request.value.is_array() =>
            {
                false
            }
            Change::Field => op.is_ok() && !reference.acknowledged().contains(&op.request.f),
            Change::Revision => matches!(op.outcome, Outcome::Ok(_, Some(_))),
            Change::Answer | Change::Refusal | Change::Key => op.outcome != Outcome::Info,
        };
        let index = draw.any((0..ops.len()).filter(|index| fits(&ops[*index])))?;
        let mut op = ops[index].clone();
        match (self, &mut op.outcome) {
            (Change::Field, Outcome::Ok(answer, _)) => change_part(answer, draw),
            (Change::Revision, Outcome::Ok(_, Some(revision))) => *revision += draw.pick(&[-2, -1, 1, 2]),
            (Change::Answer, outcome) => {
                // The answer to a transaction repeats its steps.
                let has_steps = op.request.value[0].is_array();
                let is_alike =
                    |other: &Op| other.request == op.request || !has_steps && other.request.f == op.request.f;
                let others = ops.iter().filter(|other| other.is_ok() && is_alike(other));
                *outcome = draw.any(others)?.outcome.clone();
            }
            (Change::Refusal, outcome) => {
                let refusals = reference.refusals(op.request.f);
                *outcome = Outcome::Fail(draw.any(refusals.iter().chain(refusals).chain([&UNAVAILABLE]))?);
            }
            _ => {
                op.key = draw
                    .any(
                        ops.iter()
                            .filter(|other| other.key != op.key && other.key.is_some() && op.key.is_some()),
                    )?
                    .key
                    .clone()
            }
        }
        (op != ops[index] && (reference.is_well_formed(&op, &ops[index]) || draw.chance(5))).then(|| {
            ops[index] = op;
            ops
        })
    }
}

fn change_part(value: &mut Value, draw: &mut Draw) {
    if draw.chance(if value.is_array() || value.is_object() { 1 } else { 4 }) {
        *value = Value::Null;
        return;
    }
    match value {
        Value::Array(parts) => change_list(parts, draw),
        Value::Object(fields) => {
            let Some(name) = draw.any(fields.keys().cloned()) else { return };
            if draw.chance(10) { _ = fields.remove(&name) } else { change_part(&mut fields[&name], draw) }
        }
        Value::Bool(flag) => *flag = !*flag,
        _ => {
            *value = match (integer(value), draw.below(20)) {
                // The same in the lower 64 bits, and the same as a floating-point number if it is large.
                (Some(old), 0) => number(old + (1 << 64)),
                (Some(old), 1..16) => number(old + draw.pick(&[-2, -1, 1, 2])),
                _ => draw.similar(),
            }
        }
    }
}

fn change_list(parts: &mut Vec<Value>, draw: &mut Draw) {
    if parts.is_empty() {
        return parts.push(draw.similar());
    }
    let (one, other) = (draw.below(parts.len()), draw.below(parts.len()));
    // A write step only repeats its request, so reads are changed more often.
    let reads = (0..parts.len()).filter(|place| parts[*place][0] == "r");
    if let Some(read) = draw.any(reads).filter(|_| draw.chance(85)) {
        return change_part(&mut parts[read], draw);
    }
    // The parts of a step or pair have different meanings, so their number and order rarely change.
    let is_tuple = parts.iter().any(Value::is_array) && !parts.iter().all(Value::is_array)
        || matches!(parts[0].as_str(), Some("r" | "w" | "append"));
    match draw.below(if parts[one].is_array() || parts[one].is_object() { 20 } else { 5 }) {
        _ if is_tuple && draw.chance(95) => change_part(parts.last_mut().expect("a part"), draw),
        0 => _ = parts.remove(one),
        1 => parts.insert(other, parts[one].clone()),
        2 => parts.swap(one, other),
        3 if !parts[one].is_array() => parts.insert(one, draw.similar()),
        _ => match parts[one].as_array_mut() {
            Some(pair) if pair.len() == 2 && draw.chance(90) => change_part(&mut pair[draw.below(2)], draw),
            _ => change_part(&mut parts[one], draw),
        },
    }
}
