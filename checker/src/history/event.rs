//! The events of a history and their file format: one JSON object per line.
//!
//! The first line is the [`Header`], every other line an [`Event`]. Events are in the order in which the recorder wrote
//! them: an invocation is written before its request is sent, a completion after its response arrived. `i` counts from
//! 0 without gaps.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::json::Json;

/// Version of the file format, as in the header.
pub const VERSION: u32 = 1;

/// Value of [`Header::clock`] for a history that knows only the order of events within each process. Positions then say
/// nothing about the order of events of different processes.
pub(crate) const CLOCK_SESSIONS: &str = "sessions";

/// The field of a power loss's proof that names, for each node, the files that have lost data. Only the fault's end has it.
pub const LOST_FILES: &str = "lost_files";

/// Value of [`Header::clock`] for a history without times, which knows only the order of its events.
pub(crate) const CLOCK_POSITION: &str = "position";

/// The description of the run: the first line of a history.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Header {
    /// Version of the file format: [`VERSION`].
    pub v: u32,
    /// Seed of the run. It determines all choices of the generator and the nemesis.
    pub seed: u64,
    /// The workload that generated the operations. It tells the checker how to interpret them.
    pub scenario: String,
    /// The scheduled faults.
    #[serde(default)]
    pub faults: Vec<String>,
    /// The system under test, with its version if known.
    pub system: String,
    /// Number of members at the start.
    pub nodes: usize,
    /// The meaning of `t`: `monotonic_ns` for nanoseconds since the start of the run. Histories of other tools may have
    /// `position`, if only the order of events is known, or [`CLOCK_SESSIONS`].
    pub clock: String,
}

impl Header {
    /// The header of a history with real times, and without a seed, faults or known nodes.
    pub fn new(scenario: &str, system: &str) -> Header {
        Header {
            v: VERSION,
            seed: 0,
            scenario: scenario.to_owned(),
            faults: Vec::new(),
            system: system.to_owned(),
            nodes: 0,
            clock: "monotonic_ns".to_owned(),
        }
    }
}

/// The first line of a file: the header, and fields that only some histories have.
#[derive(Serialize, Deserialize)]
pub(super) struct HeaderLine {
    #[serde(flatten)]
    pub(super) header: Header,
    /// The consistency level that the store promises for its transactions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) level: Option<String>,
}

/// Number of a client that makes one call at a time. In this project's histories, a process whose operation ended in
/// `info` is never used again; its successor has a new number. If a client of another tool continues under its old
/// number, it counts as a new process from then on.
pub type ProcessId = u64;

/// One line of a history.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Event {
    /// Position in the history, counted from 0 without gaps.
    pub i: u64,
    /// Nanoseconds since the start of the run, by one monotonic clock. Never decreases.
    pub t: u64,
    /// The event itself.
    #[serde(flatten)]
    pub what: What,
}

/// The content of an event.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum What {
    /// An operation begins. Written before its request is sent.
    Invoke {
        /// The process.
        p: ProcessId,
        /// The member that the process is connected to, for reports.
        #[serde(skip_serializing_if = "Option::is_none")]
        node: Option<String>,
        /// The function that is called.
        f: String,
        /// The key, if the function has one.
        #[serde(skip_serializing_if = "Option::is_none")]
        key: Option<String>,
        /// The argument of the function.
        #[serde(skip_serializing_if = "Json::is_null")]
        value: Json,
    },
    /// The operation certainly took effect, with this response.
    Ok {
        /// The process.
        p: ProcessId,
        /// The function, as in the invocation.
        f: String,
        /// The key, as in the invocation.
        #[serde(skip_serializing_if = "Option::is_none")]
        key: Option<String>,
        /// The function's result.
        #[serde(skip_serializing_if = "Json::is_null")]
        value: Json,
        /// The store's newest revision, if the response contains it.
        #[serde(skip_serializing_if = "Option::is_none")]
        rev: Option<i64>,
    },
    /// The operation certainly has no effect, now or later.
    Fail {
        /// The process.
        p: ProcessId,
        /// The function, as in the invocation.
        f: String,
        /// The key, as in the invocation.
        #[serde(skip_serializing_if = "Option::is_none")]
        key: Option<String>,
        /// The error.
        error: OpError,
    },
    /// The outcome is unknown: the operation may have taken effect, or may still do so.
    Info {
        /// The process. It is not used again.
        p: ProcessId,
        /// The function, as in the invocation.
        f: String,
        /// The key, as in the invocation.
        #[serde(skip_serializing_if = "Option::is_none")]
        key: Option<String>,
        /// The error.
        error: OpError,
    },
    /// A fault has taken effect.
    NemesisStart {
        /// The fault's name.
        f: String,
        /// Number of the fault in the run's plan; its end has the same number.
        fault: u64,
        /// The affected members and the details of the fault.
        #[serde(skip_serializing_if = "Value::is_null")]
        value: Value,
        /// Evidence that the fault took effect.
        #[serde(skip_serializing_if = "Value::is_null")]
        proof: Value,
    },
    /// A fault has been removed.
    NemesisEnd {
        /// The fault's name.
        f: String,
        /// Number of the fault in the run's plan.
        fault: u64,
        /// Evidence that the fault is gone.
        #[serde(skip_serializing_if = "Value::is_null")]
        proof: Value,
    },
    /// A fault could not be injected or removed, so the run proves less than intended.
    NemesisError {
        /// The fault's name.
        f: String,
        /// Number of the fault in the run's plan.
        fault: u64,
        /// The error.
        error: String,
    },
    /// A member's state as reported to the runner. This is not an operation.
    Observe {
        /// The member.
        node: String,
        /// The kind of observation: `status`, `hash`, ...
        f: String,
        /// The reported state.
        #[serde(skip_serializing_if = "Value::is_null")]
        value: Value,
    },
    /// A phase of the run begins: `load`, `heal`, `final`.
    Phase {
        /// Its name.
        f: String,
    },
}

/// All fields that a line may have. Events are parsed through this type, because serde would parse a tagged enum in a
/// flattened field twice, and histories are long.
#[derive(Deserialize)]
struct Line {
    i: u64,
    t: u64,
    #[serde(rename = "type")]
    kind: Kind,
    p: Option<ProcessId>,
    node: Option<String>,
    f: Option<String>,
    key: Option<String>,
    #[serde(default)]
    value: Json,
    rev: Option<i64>,
    #[serde(default)]
    error: Value,
    fault: Option<u64>,
    #[serde(default)]
    proof: Value,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
    Invoke,
    Ok,
    Fail,
    Info,
    NemesisStart,
    NemesisEnd,
    NemesisError,
    Observe,
    Phase,
}

impl<'de> Deserialize<'de> for Event {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Event, D::Error> {
        let line = Line::deserialize(deserializer)?;
        let (i, t) = (line.i, line.t);
        Ok(Event { i, t, what: line.what()? })
    }
}

impl Line {
    fn what<E: Error>(self) -> Result<What, E> {
        let Line { kind, p, node, f, key, value, rev, error, fault, proof, .. } = self;
        let f = f.ok_or_else(|| E::missing_field("f"))?;
        let process = || p.ok_or_else(|| E::missing_field("p"));
        let number = || fault.ok_or_else(|| E::missing_field("fault"));
        let why = |error: Value| match error {
            Value::Null => Err(E::missing_field("error")),
            error => OpError::deserialize(error).map_err(E::custom),
        };
        Ok(match kind {
            Kind::Invoke => What::Invoke { p: process()?, node, f, key, value },
            Kind::Ok => What::Ok { p: process()?, f, key, value, rev },
            Kind::Fail => What::Fail { p: process()?, f, key, error: why(error)? },
            Kind::Info => What::Info { p: process()?, f, key, error: why(error)? },
            Kind::NemesisStart => What::NemesisStart { f, fault: number()?, value: value.into(), proof },
            Kind::NemesisEnd => What::NemesisEnd { f, fault: number()?, proof },
            Kind::NemesisError => {
                let Value::String(error) = error else { return Err(E::missing_field("error")) };
                What::NemesisError { f, fault: number()?, error }
            }
            Kind::Observe => {
                let node = node.ok_or_else(|| E::missing_field("node"))?;
                What::Observe { node, f, value: value.into() }
            }
            Kind::Phase => What::Phase { f },
        })
    }
}

/// The reason why an operation did not end in `ok`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OpError {
    /// Short machine-readable kind: `deadline`, `unavailable`, `too_many_requests`, ...
    pub kind: String,
    /// The system's own error message.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
}
