//! The start and the end of an operation, as the history records them.

use checker::history::event::{OpError, ProcessId, What};
use serde_json::Value;

/// The start of an operation.
#[derive(Clone, Debug, PartialEq)]
pub struct Invocation {
    /// Name of the function.
    pub f: &'static str,
    /// The key, if the function has one.
    pub key: Option<String>,
    /// The argument; null if there is none.
    pub value: Value,
}

/// How an operation ended.
#[derive(Clone, Debug, PartialEq)]
pub enum Completion {
    /// It took effect with this result, at this revision if the store has revisions.
    Ok(Value, Option<i64>),
    /// It certainly had no effect.
    Fail(OpError),
    /// It may have an effect.
    Info(OpError),
}

impl Completion {
    /// A [`Completion::Fail`] with this kind of error.
    pub fn failed(kind: &str, text: &str) -> Completion {
        Completion::Fail(OpError { kind: kind.into(), text: text.into() })
    }

    pub fn into_event(self, p: ProcessId, f: &str, key: Option<String>) -> What {
        let f = f.to_owned();
        match self {
            Completion::Ok(value, rev) => What::Ok { p, f, key, value: value.into(), rev },
            Completion::Fail(error) => What::Fail { p, f, key, error },
            Completion::Info(error) => What::Info { p, f, key, error },
        }
    }
}
