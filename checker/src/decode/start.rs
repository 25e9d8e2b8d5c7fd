//! Supports initial values for specs whose registers are initially absent.
//!
//! If no operation writes the initial value again, it can be treated as "absent": a read that returns it finds nothing.
//! Otherwise it must be treated as a normal value, and the spec must start with it.

use serde_json::Value;

use crate::history::History;
use crate::history::codes::Codes;

#[derive(Clone, Debug)]
pub(crate) struct Start {
    codes: Codes,
    first: Value,
    /// Whether a write of the initial value was found.
    written: bool,
    /// Whether the initial value is treated as a normal value.
    plain: bool,
}

impl Start {
    pub(crate) fn of(history: &History) -> Start {
        let first = history.initial().cloned().unwrap_or(Value::Null);
        Start { codes: history.codes().clone(), first, written: false, plain: false }
    }

    pub(crate) fn absent() -> Start {
        Start { codes: Codes::default(), first: Value::Null, written: false, plain: false }
    }

    /// Decodes a value that was read or compared; `None` if it stands for a register without a write.
    pub(crate) fn found(&self, value: &Value) -> Option<i64> {
        (self.plain || !self.is_first(value)).then(|| self.codes.number(value))
    }

    pub(crate) fn wrote(&mut self, value: &Value) -> i64 {
        self.written |= self.is_first(value);
        self.codes.number(value)
    }

    /// Runs `decode`, and runs it again if an operation wrote the initial value. In that case it also returns the
    /// number of the initial value, with which the spec must start.
    pub(crate) fn decode<T>(mut self, mut decode: impl FnMut(&mut Start) -> T) -> (T, Option<i64>) {
        let decoded = decode(&mut self);
        if !self.written {
            return (decoded, None);
        }
        self.plain = true;
        let decoded = decode(&mut self);
        (decoded, Some(self.codes.number(&self.first)))
    }

    fn is_first(&self, value: &Value) -> bool {
        match (value, &self.first) {
            (Value::Null, first) => first.is_null(),
            (_, Value::Null) => false,
            (value, first) => self.codes.number(value) == self.codes.number(first),
        }
    }
}
