//! The requests that steps ask a workload for.

use serde_json::{Map, Value};

/// A request in the words of a step.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Wanted {
    /// `write`, `read`, `any`, or a function of the workload.
    pub kind: String,
    /// The scenario's own name for a key.
    pub key: Option<String>,
    /// The whole request, for a workload of a model.
    pub body: Option<Map<String, Value>>,
}

impl Wanted {
    pub(crate) fn of_kind(kind: &str) -> Wanted {
        Wanted { kind: kind.to_owned(), ..Wanted::default() }
    }
}

/// Why a workload has no such request, with the remedy.
#[derive(Clone, Debug)]
pub struct Impossible(pub String);
