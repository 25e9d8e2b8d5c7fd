//! Operations (an invocation with its completion, if any) and faults (a start with its end, if any).

use std::fmt;

use serde::Serialize;
use serde_json::Value;

use super::event::{LOST_FILES, OpError, ProcessId};
use super::json::Json;

/// Identifier of an operation in its history: the number of its invocation, from 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct OpId(pub u32);

impl OpId {
    /// Returns the operation's index in [`History::operations`](super::History::operations).
    pub fn index(self) -> usize {
        self.0 as usize
    }
}

impl fmt::Display for OpId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

/// When an event was recorded. The position `i` determines the order; the time `t` is for reports.
///
/// An invocation is recorded before its request is sent, and a completion after its response arrived. So a completion
/// with a smaller `i` than an invocation certainly preceded it in real time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Moment {
    /// Position of the event in the history.
    pub i: u64,
    /// Nanoseconds since the start of the run.
    pub t: u64,
}

/// One logical call: the process, the request and the outcome.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Operation {
    /// Its identifier.
    pub id: OpId,
    /// The process that invoked it.
    pub process: ProcessId,
    /// The member that the process was connected to, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The function.
    pub f: String,
    /// The key, if the function has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The argument.
    #[serde(skip_serializing_if = "Json::is_null")]
    pub value: Json,
    /// When it was invoked.
    pub invoked: Moment,
    /// The outcome.
    pub outcome: Outcome,
}

/// The outcome of an operation.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Outcome {
    /// The operation certainly took effect.
    Ok {
        /// When the response arrived.
        at: Moment,
        /// The response.
        #[serde(skip_serializing_if = "Json::is_null")]
        value: Json,
        /// The store's revision, if the response contains it.
        #[serde(skip_serializing_if = "Option::is_none")]
        rev: Option<i64>,
    },
    /// The operation certainly took no effect.
    Fail {
        /// When the error occurred.
        at: Moment,
        /// The error.
        error: OpError,
    },
    /// Unknown: the operation may take effect at any time after its invocation, or never.
    Info {
        /// When the error occurred; `None` if the history ends before the operation does.
        #[serde(skip_serializing_if = "Option::is_none")]
        at: Option<Moment>,
        /// The error.
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<OpError>,
    },
}

impl Operation {
    /// Returns when the operation was certainly over; `None` if it may still take effect.
    pub fn returned(&self) -> Option<Moment> {
        match &self.outcome {
            Outcome::Ok { at, .. } | Outcome::Fail { at, .. } => Some(*at),
            Outcome::Info { .. } => None,
        }
    }

    /// Returns when the process stopped waiting for the operation, regardless of the outcome.
    pub fn ended(&self) -> Option<Moment> {
        match &self.outcome {
            Outcome::Ok { at, .. } | Outcome::Fail { at, .. } => Some(*at),
            Outcome::Info { at, .. } => *at,
        }
    }

    /// Returns the response, if there is one.
    pub fn answer(&self) -> Option<&Json> {
        match &self.outcome {
            Outcome::Ok { value, .. } => Some(value),
            Outcome::Fail { .. } | Outcome::Info { .. } => None,
        }
    }

    /// Returns the revision in the response.
    pub fn rev(&self) -> Option<i64> {
        match &self.outcome {
            Outcome::Ok { rev, .. } => *rev,
            Outcome::Fail { .. } | Outcome::Info { .. } => None,
        }
    }

    /// Returns whether the operation certainly took effect.
    pub fn is_ok(&self) -> bool {
        matches!(self.outcome, Outcome::Ok { .. })
    }

    /// Returns whether the operation certainly took no effect.
    pub fn is_fail(&self) -> bool {
        matches!(self.outcome, Outcome::Fail { .. })
    }

    /// Returns whether the outcome is unknown.
    pub fn is_info(&self) -> bool {
        matches!(self.outcome, Outcome::Info { .. })
    }
}

/// A fault, from its injection to its removal.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Fault {
    /// Its number in the run's plan.
    pub number: u64,
    /// Its name.
    pub f: String,
    /// The affected members and the details of the fault.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub value: Value,
    /// When it had taken effect.
    pub start: Moment,
    /// When it was removed; `None` if it never was.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub end: Option<Moment>,
    /// Evidence that it took effect.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub proof: Value,
    /// Errors while it was injected or removed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<String>,
}

impl Fault {
    /// `undoing` is the proof of its end.
    pub(super) fn close(&mut self, at: Moment, undoing: &Value) {
        self.end = Some(at);
        if let Some((proof, files)) = self.proof.as_object_mut().zip(undoing.get(LOST_FILES)) {
            proof.insert(LOST_FILES.to_owned(), files.clone());
        }
    }

    /// The time from the injection to `start`. A fault is recorded only when its proof is complete.
    pub(crate) fn proving_ns(&self) -> u64 {
        self.proof["proved_after_ms"].as_u64().unwrap_or(0).saturating_mul(1_000_000)
    }

    /// Returns whether the fault was active at any time between two times (nanoseconds, both inclusive).
    pub fn overlaps(&self, from_t: u64, to_t: u64) -> bool {
        self.start.t <= to_t && self.end.is_none_or(|end| end.t >= from_t)
    }
}
