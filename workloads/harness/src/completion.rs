//! The end of an operation, and what it shows about its node.

use crate::is_answer;
use checker::history::event::{OpError, ProcessId, What};
use serde_json::Value;

/// The kind of error of an operation that was drawn, but not sent. It is not in the history.
pub const NOT_SENT: &str = "not_sent";

/// How an operation ended.
#[derive(Clone, Debug, PartialEq)]
pub enum Completion {
    /// It took effect, at this revision if the store has revisions.
    Ok(Value, Option<i64>),
    /// It certainly had no effect.
    Fail(OpError),
    /// It may have an effect.
    Info(OpError),
}

/// Whether a node that works has turned the request away, as a follower does.
pub(crate) fn is_refusal(completion: &Completion) -> bool {
    matches!(completion, Completion::Fail(error) if ["unavailable", "abort"].contains(&&*error.kind))
}

/// Whether the store itself has answered.
pub(crate) fn is_service(completion: &Completion) -> bool {
    match completion {
        Completion::Ok(..) => true,
        Completion::Fail(error) => is_answer(&error.kind),
        Completion::Info(_) => false,
    }
}

impl Completion {
    pub fn into_event(self, p: ProcessId, f: &str, key: Option<String>) -> What {
        let f = f.to_owned();
        match self {
            Completion::Ok(value, rev) => What::Ok { p, f, key, value: value.into(), rev },
            Completion::Fail(error) => What::Fail { p, f, key, error },
            Completion::Info(error) => What::Info { p, f, key, error },
        }
    }
}
