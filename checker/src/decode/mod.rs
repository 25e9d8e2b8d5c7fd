//! Converts the JSON of a history to the typed operations of its workload. Values that do not fit become a [`Problem`],
//! and a history with problems is never reported as valid.
mod append;
pub(crate) mod bank;
mod conditional;
mod counter;
pub(crate) mod kafka;
mod known_list;
mod kv;
pub(crate) mod lock;
mod objects;
mod refusal;
mod register;
mod registers;
mod serializable;
mod set;
mod start;
mod whole_sets;

use serde_json::Value;

pub use append::append;
pub(crate) use append::{lists, steps_of};
pub(crate) use conditional::conditional;
pub use counter::counter;
pub(crate) use counter::{additions, totals};
pub use kv::kv;
pub(crate) use kv::{kv_op, serializable as is_serializable};
pub(crate) use objects::{found_empty, multi_register_from, repeats_steps};
pub use objects::{log, members, multi_register, mutex, queue, strings};
pub(crate) use refusal::Refusal;
pub use register::register;
pub(crate) use register::{refusal_op, register_from, register_op};
pub use registers::registers;
pub(crate) use serializable::served_by_one;
pub use set::set;
pub(crate) use start::Start;
pub(crate) use whole_sets::whole_sets;

use crate::history::event::OpError;
use crate::history::lint::{Problem, ProblemKind};
use crate::history::{History, Operation, Outcome};
use crate::linearizability::Call;

/// The valid revisions of a store. Arithmetic on them cannot overflow.
const REVISIONS: std::ops::Range<i64> = 1..1 << 60;

/// The decoded operations of a history.
#[derive(Clone, Debug)]
pub struct Decoded<Op> {
    /// Linearizable operations that took effect or may have.
    pub calls: Vec<Call<Op>>,
    /// Serializable reads with a response, which may be stale.
    pub serializable: Vec<Call<Op>>,
    /// Operations that certainly failed.
    pub failed: Vec<Call<Op>>,
    /// Values that do not fit the workload.
    pub problems: Vec<Problem>,
}

impl<Op> Decoded<Op> {
    /// Takes the reads that failed since their key does not exist for reads of the empty object.
    fn accept_absent_reads(&mut self, history: &History) {
        let answered = self.calls.len();
        self.calls.extend(self.failed.extract_if(.., |call| history.operation(call.id).is_answered_read()));
        if self.calls.len() > answered {
            self.calls.sort_by_key(|call| call.id);
        }
    }
}

enum Answered<'a> {
    Ok { value: &'a Value, rev: Option<i64> },
    No,
}

/// The decoded content of an operation, and whether it is a serializable read.
struct Typed<Op> {
    op: Op,
    serializable: bool,
}

/// Decodes all operations of a history. `typed` gets each operation with its request and response.
fn decode<Op>(
    history: &History,
    mut typed: impl FnMut(&Operation, &Value, Answered<'_>) -> Result<Typed<Op>, ProblemKind>,
) -> Decoded<Op> {
    decode_each(history, |operation| read(operation, |asked, answered| typed(operation, asked, answered)))
}

fn decode_each<Op>(
    history: &History,
    typed: impl FnMut(&Operation) -> Result<Typed<Op>, ProblemKind>,
) -> Decoded<Op> {
    let mut calls = Vec::new();
    let decoded = decode_into(history.operations(), typed, |call| calls.push(call));
    Decoded { calls, ..decoded }
}

/// Decodes operations. `take` gets those that took effect or may have, instead of the result.
fn decode_into<Op>(
    operations: &[Operation],
    mut typed: impl FnMut(&Operation) -> Result<Typed<Op>, ProblemKind>,
    mut take: impl FnMut(Call<Op>),
) -> Decoded<Op> {
    let mut decoded =
        Decoded { calls: Vec::new(), serializable: Vec::new(), failed: Vec::new(), problems: Vec::new() };
    for operation in operations {
        if let Some(rev) = operation.rev().filter(|rev| !REVISIONS.contains(rev)) {
            let kind = wrong(operation, format!("{rev} is no revision"));
            decoded.problems.push(Problem { line: None, kind });
            continue;
        }
        let typed = match typed(operation) {
            Ok(typed) => typed,
            Err(kind) => {
                decoded.problems.push(Problem { line: None, kind });
                continue;
            }
        };
        let call = Call::new(operation, typed.op);
        match &operation.outcome {
            Outcome::Fail { .. } => decoded.failed.push(call),
            Outcome::Ok { .. } if typed.serializable => decoded.serializable.push(call),
            Outcome::Info { .. } if typed.serializable => {}
            Outcome::Ok { .. } | Outcome::Info { .. } => take(call),
        }
    }
    decoded
}

/// Calls `look` with an operation's request and response.
fn read<T>(operation: &Operation, look: impl FnOnce(&Value, Answered<'_>) -> T) -> T {
    let asked = operation.value.read();
    match &operation.outcome {
        Outcome::Ok { value, rev, .. } => look(&asked, Answered::Ok { value: &value.read(), rev: *rev }),
        Outcome::Fail { .. } | Outcome::Info { .. } => look(&asked, Answered::No),
    }
}

fn wrong(operation: &Operation, why: impl Into<String>) -> ProblemKind {
    ProblemKind::WrongValue { op: operation.id, why: why.into() }
}

fn unknown(operation: &Operation) -> ProblemKind {
    ProblemKind::UnknownFunction { f: operation.f.clone() }
}

/// Formats an error for a witness.
pub(crate) fn error_text(error: &OpError) -> String {
    if error.text.is_empty() { error.kind.clone() } else { format!("{}: {}", error.kind, error.text) }
}
