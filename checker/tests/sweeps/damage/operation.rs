//! The operations of a generated history. They share no type with the checker.

use serde_json::Value;

/// Marks the digits of an integer beyond 64 bits, which a [`Value`] cannot hold. Files have the bare digits.
const HUGE: char = '#';

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Request {
    pub f: &'static str,
    pub value: Value,
}

pub(crate) fn request(f: &'static str, value: impl Into<Value>) -> Request {
    Request { f, value: value.into() }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Outcome {
    /// The answer, and the store's revision.
    Ok(Value, Option<i64>),
    Fail(&'static str),
    Info,
}

pub(crate) fn ok(answer: impl Into<Value>) -> Outcome {
    Outcome::Ok(answer.into(), None)
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Op {
    pub process: usize,
    pub key: Option<String>,
    pub request: Request,
    pub outcome: Outcome,
    /// Positions of the invocation and the completion. No two events of a history share one.
    pub invoked: usize,
    pub ended: usize,
    pub is_final: bool,
}

impl Op {
    pub(crate) fn answer(&self) -> Option<&Value> {
        match &self.outcome {
            Outcome::Ok(answer, _) => Some(answer),
            Outcome::Fail(_) | Outcome::Info => None,
        }
    }

    pub(crate) fn is_ok(&self) -> bool {
        self.answer().is_some()
    }

    pub(crate) fn is_fail(&self) -> bool {
        matches!(self.outcome, Outcome::Fail(_))
    }

    /// Returns whether the operation was certainly over when the other one began.
    pub(crate) fn precedes(&self, other: &Op) -> bool {
        self.outcome != Outcome::Info && self.ended < other.invoked
    }

    /// Returns whether the other operation may have seen an effect of this one.
    pub(crate) fn may_affect(&self, other: &Op) -> bool {
        !self.is_fail() && self.invoked < other.ended
    }
}

/// Returns whether each answer to a function repeats its argument. Other tools acknowledge a call in that way.
pub(crate) fn repeats_arguments(ops: &[Op], f: &str) -> bool {
    let mut calls = ops.iter().filter(|op| op.request.f == f && op.is_ok()).peekable();
    calls.peek().is_some() && calls.all(|op| op.answer() == Some(&op.request.value))
}

pub(crate) fn by_key(ops: &[Op]) -> Vec<Vec<Op>> {
    let keys: std::collections::BTreeSet<&Option<String>> = ops.iter().map(|op| &op.key).collect();
    keys.into_iter().map(|key| ops.iter().filter(|op| op.key == *key).cloned().collect()).collect()
}

pub(crate) fn number(number: i128) -> Value {
    i64::try_from(number).map_or_else(|_| format!("{HUGE}{number}").into(), Value::from)
}

/// The inverse of [`number`].
pub(crate) fn integer(value: &Value) -> Option<i128> {
    value.as_i64().map(i128::from).or_else(|| value.as_str()?.strip_prefix(HUGE)?.parse().ok())
}
