//! Checks the assumptions that all checks make about a history. A history that violates one is never reported as valid.

use std::fmt;

use serde::Serialize;
use serde_json::Value;

use super::event::ProcessId;
use super::json::Json;
use super::operation::{OpId, Operation};
use super::text::cut_middle;
use super::{History, evidence};
use crate::workloads::{self, Spec};

/// Checks that the history starts with an empty store: no response that arrived before the first write began may show
/// content. If the store is `shared`, its revisions may come from other clients.
pub fn check(history: &History, shared: bool) -> Vec<Problem> {
    // The check of registers infers their initial values.
    if history.origin().is_foreign() && history.spec() == Spec::Register {
        return Vec::new();
    }
    // Only a model knows the answers of its empty store.
    if history.header().scenario == "model" {
        return Vec::new();
    }
    // An empty counter shows 0, and the check finds every other early answer.
    if history.spec().is_counter() {
        return Vec::new();
    }
    let operations = history.operations();
    let writes = |operation: &&Operation| !matches!(operation.f.as_str(), "read" | "range");
    // An operation that certainly failed wrote nothing.
    let first = operations.iter().filter(writes).find(|operation| !operation.is_fail());
    let first_write = first.map_or(u64::MAX, |operation| operation.invoked.i);
    let early = operations.iter().take_while(|operation| operation.invoked.i < first_write);
    let shows = early.filter(|operation| operation.returned().is_some_and(|at| at.i < first_write));
    let base = history.base_revision().unwrap_or(1);
    let problem = |operation: &Operation| {
        let saw = match operation.rev() {
            Some(rev) if rev > base && !shared => format!("revision {rev}"),
            Some(_) | None => content(&operation.answer()?.read())?,
        };
        // A read of a failed write's value is reported by the workload's own check.
        let returned = operation.returned()?.i;
        let begun = operations.iter().take_while(|other| other.invoked.i <= returned);
        let failed = begun.filter(|other| other.is_fail()).filter(writes);
        if failed.map(would_write).any(|value| Some(&value) == operation.answer()) {
            return None;
        }
        Some(Problem { line: None, kind: ProblemKind::StartsNonEmpty { op: operation.id, saw } })
    };
    shows.filter_map(problem).take(1).collect()
}

/// Returns problems if too few operations succeeded for a meaningful verdict.
pub fn too_few(history: &History, ok_min: u64) -> Vec<Problem> {
    evidence::missing(history, ok_min)
}

/// Returns the value that a write of a register would have written.
fn would_write(operation: &Operation) -> Json {
    match &*operation.value.read() {
        Value::Array(pair) => pair.get(1).cloned().unwrap_or_default().into(),
        _ => operation.value.clone(),
    }
}

/// Returns the content that a response shows, if any.
fn content(answer: &Value) -> Option<String> {
    match answer {
        Value::Null | Value::Bool(_) => None,
        Value::Array(elements) if elements.is_empty() => None,
        // Steps of a transaction: the workload's own check knows the writes.
        Value::Array(elements) if elements.iter().all(Value::is_array) => None,
        Value::Object(fields) => match fields.get("range") {
            Some(range) => (range.get("count").and_then(Value::as_i64) > Some(0)).then(|| range.to_string()),
            None => fields.contains_key("value").then(|| answer.to_string()),
        },
        Value::Number(_) | Value::String(_) | Value::Array(_) => Some(answer.to_string()),
    }
}

/// A violated assumption.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Problem {
    /// The line in the file, from 1, if the problem concerns a single line.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<u64>,
    /// The kind of problem.
    pub kind: ProblemKind,
}

/// The problems that a history can have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "problem", rename_all = "snake_case")]
pub enum ProblemKind {
    /// `i` is not consecutive: events are missing or out of order.
    Gap {
        /// The expected position.
        want: u64,
        /// The position found.
        found: u64,
    },
    /// `t` is less than before.
    TimeGoesBack {
        /// The largest earlier time, in ns.
        before_ns: u64,
        /// The time found, in ns.
        now_ns: u64,
    },
    /// A process invokes an operation while its last one is open.
    TwoAtOnce {
        /// The process.
        process: ProcessId,
        /// The open operation.
        open: OpId,
    },
    /// A process is used again after an operation with unknown outcome. Only earlier versions report this; now such a
    /// client counts as a new process.
    ActsAfterInfo {
        /// The process.
        process: ProcessId,
        /// The line of its `info`.
        since_line: u64,
    },
    /// A completion without an invocation.
    CompletionWithoutInvocation {
        /// The process.
        process: ProcessId,
    },
    /// A completion has another function or key than its invocation.
    CompletesAnother {
        /// The process.
        process: ProcessId,
        /// Function and key of the invocation.
        invoked: String,
        /// Function and key of the completion.
        completed: String,
    },
    /// A fault ends without having started.
    FaultEndsUnstarted {
        /// Its number.
        fault: u64,
    },
    /// The header names an unknown workload.
    UnknownScenario {
        /// Its name.
        scenario: String,
    },
    /// The workload has no such function.
    UnknownFunction {
        /// The function.
        f: String,
    },
    /// An argument or a response does not fit the function.
    WrongValue {
        /// The operation.
        op: OpId,
        /// The mismatch.
        why: String,
    },
    /// The store was not empty before the first write began.
    StartsNonEmpty {
        /// The operation that read the content.
        op: OpId,
        /// The content that it read.
        saw: String,
    },
    /// Reads found other kinds of values than writes wrote, such as text instead of numbers.
    OtherKind {
        /// Kinds of the written values.
        written: String,
        /// Kinds of the values that reads found.
        found: String,
    },
    /// The last line of the file was cut off during a write.
    TornLine {
        /// Its length in bytes.
        bytes: usize,
        /// Why it cannot be parsed.
        why: String,
    },
    /// The given initial value does not fit the workload.
    WrongInitial {
        /// The given value.
        value: String,
        /// The kind of value that the workload needs.
        wanted: String,
    },
    /// Too few operations succeeded for a meaningful verdict.
    TooFew {
        /// The kind of operation.
        what: String,
        /// The number found.
        found: u64,
        /// The number needed.
        least: u64,
    },
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(line) = self.line {
            write!(f, "line {line}: ")?;
        }
        let mut text = self.kind.to_string();
        cut_middle(&mut text);
        f.write_str(&text)
    }
}

impl fmt::Display for ProblemKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Gap { want, found } => write!(f, "event {found} stands where event {want} should"),
            Self::TimeGoesBack { before_ns, now_ns } => {
                write!(f, "time goes back from {before_ns} ns to {now_ns} ns")
            }
            Self::TwoAtOnce { process, open } => {
                write!(f, "process {process} invokes while its operation {open} is open")
            }
            Self::ActsAfterInfo { process, since_line } => write!(
                f,
                "process {process} acts again after line {since_line}, where its operation ended in info"
            ),
            Self::CompletionWithoutInvocation { process } => {
                write!(f, "process {process} completes an operation that it has not invoked")
            }
            Self::CompletesAnother { process, invoked, completed } => {
                write!(f, "process {process} invoked `{invoked}` and completes `{completed}`")
            }
            Self::FaultEndsUnstarted { fault } => write!(f, "fault {fault} ends and never started"),
            Self::UnknownScenario { scenario } if scenario == "unknown" => {
                write!(
                    f,
                    "no workload has these functions; say what they mean, as in --map function.read=NAME, or \
                     --map function.ignore=NAME for calls that change and read nothing, or choose a workload with --spec: {}",
                    workloads::names()
                )
            }
            Self::UnknownScenario { scenario } if scenario == "model" => {
                f.write_str("a model judges this history; name it with --model. Built-in checks need --spec")
            }
            Self::UnknownScenario { scenario } => {
                write!(f, "no check knows the workload `{scenario}`; there are {}", workloads::names())
            }
            Self::UnknownFunction { f: name } => write!(f, "the workload has no function `{name}`"),
            Self::WrongValue { op, why } => write!(f, "operation {op}: {why}"),
            Self::StartsNonEmpty { op, saw } => {
                write!(f, "the store was not empty at the start: operation {op} saw {saw}")
            }
            Self::OtherKind { written, found } => write!(
                f,
                "reads find {found}, but {written} were written, so that they cannot be compared; record both in one form"
            ),
            Self::TornLine { bytes, why } => write!(f, "the last line is cut after {bytes} bytes: {why}"),
            Self::WrongInitial { value, wanted } => {
                write!(f, "the initial value of this workload is {wanted}, not {value}")
            }
            Self::TooFew { what, found, least } => {
                let count = match found {
                    0 if what.starts_with("of ") => "none".to_owned(),
                    0 => "no".to_owned(),
                    found => format!("only {found}"),
                };
                write!(f, "{count} {what}; at least {least} needed for a verdict")
            }
        }
    }
}
