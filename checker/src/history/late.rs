//! Answers that arrived after their client had given up.
//!
//! The client records a timeout, and goes on. If the answer still comes, an observation `late` names the operation and its
//! real outcome. A [`History`](super::History) has that outcome in place of the timeout, so every check judges it.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::clients::{only_reads, process_apart};
use super::event::{OpError, What};
use super::operation::{Moment, Operation, Outcome};

/// The `f` of the observation.
pub(super) const LATE: &str = "late";

/// The value of the observation.
#[derive(Debug, Serialize, Deserialize)]
struct LateAnswer {
    /// The `i` of the operation's invocation.
    invocation: u64,
    #[serde(flatten)]
    answer: StoredAnswer,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum StoredAnswer {
    Ok {
        #[serde(default)]
        value: Value,
    },
    Fail {
        error: OpError,
    },
}

/// The event for a `completion` that came late. `None` unless it is `ok` or `fail`, since `info` adds nothing to a timeout.
pub fn observation(node: &str, invocation: u64, completion: What) -> Option<What> {
    let answer = match completion {
        What::Ok { value, .. } => StoredAnswer::Ok { value: value.into() },
        What::Fail { error, .. } => StoredAnswer::Fail { error },
        _no_answer => return None,
    };
    let value = serde_json::to_value(LateAnswer { invocation, answer }).expect("it has only JSON values");
    Some(What::Observe { node: node.to_owned(), f: LATE.to_owned(), value })
}

/// Gives an operation its late outcome, and returns the operation as it was. `None` if the observation fits no operation
/// that ended without success. `earlier` is the number of late answers before this one.
pub(super) fn apply(
    operations: &mut [Operation],
    at: Moment,
    value: &Value,
    earlier: usize,
) -> Option<Operation> {
    let LateAnswer { invocation, answer } = LateAnswer::deserialize(value).ok()?;
    let index = operations.binary_search_by_key(&invocation, |operation| operation.invoked.i).ok()?;
    let operation = &mut operations[index];
    if operation.is_ok() || operation.ended().is_none() {
        return None;
    }
    let timed_out = operation.clone();
    // A process goes on after a read that timed out. The late read overlaps its later operations, so it is in no session.
    if operation.is_fail() || only_reads(operation) {
        operation.process = process_apart(operation.process, earlier as u64);
    }
    operation.outcome = match answer {
        StoredAnswer::Ok { value } => Outcome::Ok { at, value: value.into(), rev: None },
        StoredAnswer::Fail { error } => Outcome::Fail { at, error },
    };
    Some(timed_out)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::event::{Event, Header};
    use crate::{History, Options, check};
    use serde_json::json;

    fn invoke(p: u64, f: &str, value: Value) -> What {
        What::Invoke { p, node: None, f: f.into(), key: Some("k".into()), value: value.into() }
    }

    fn ok(p: u64, f: &str, value: Value) -> What {
        What::Ok { p, f: f.into(), key: Some("k".into()), value: value.into(), rev: None }
    }

    fn fail(p: u64, f: &str, kind: &str) -> What {
        What::Fail { p, f: f.into(), key: Some("k".into()), error: error(kind) }
    }

    fn error(kind: &str) -> OpError {
        OpError { kind: kind.into(), text: String::new() }
    }

    fn history(whats: impl IntoIterator<Item = What>) -> History {
        let events = (0..).zip(whats).map(|(i, what)| Event { i, t: i, what });
        History::new(Header::new("register", "any"), events)
    }

    fn verdict(history: &History) -> &'static str {
        check(history, &Options { ok_min: 1, ..Options::default() }).verdict.name()
    }

    #[test]
    fn late_read_is_judged_outside_of_its_session() {
        for (found, want) in [(1, "valid"), (2, "valid"), (3, "anomaly")] {
            let history = history([
                invoke(0, "write", json!(1)),
                ok(0, "write", Value::Null),
                invoke(0, "read", Value::Null),
                fail(0, "read", "deadline"),
                invoke(0, "write", json!(2)),
                ok(0, "write", Value::Null),
                observation("n1", 2, ok(0, "read", json!(found))).unwrap(),
            ]);
            assert_eq!(verdict(&history), want, "{found}");
            assert_ne!(history.operations()[1].process, 0);
            assert_eq!(history.client_of(&history.operations()[1]).as_deref(), Some("0"));
            assert!(history.as_clients_saw_it().operations()[1].is_fail());
        }
    }

    #[test]
    fn late_outcome_of_a_write_binds_later_reads() {
        let done = ok(0, "write", Value::Null);
        let refused = fail(0, "write", "unavailable");
        for (late, found, want) in
            [(&done, 2, "valid"), (&done, 1, "anomaly"), (&refused, 1, "valid"), (&refused, 2, "anomaly")]
        {
            let history = history([
                invoke(0, "write", json!(1)),
                ok(0, "write", Value::Null),
                invoke(0, "write", json!(2)),
                What::Info { p: 0, f: "write".into(), key: Some("k".into()), error: error("deadline") },
                observation("n1", 2, late.clone()).unwrap(),
                invoke(1, "read", Value::Null),
                ok(1, "read", json!(found)),
            ]);
            assert_eq!(verdict(&history), want, "{late:?}, then {found}");
        }
    }

    #[test]
    fn only_an_operation_that_timed_out_takes_a_late_answer() {
        let whats =
            [invoke(0, "write", json!(1)), ok(0, "write", Value::Null), invoke(0, "read", Value::Null)];
        for invocation in [0, 1, 2, 9] {
            let late = observation("n1", invocation, ok(0, "read", json!(1)));
            let with_late = history(whats.iter().cloned().chain(late));
            assert_eq!(with_late.operations(), history(whats.clone()).operations(), "{invocation}");
        }
    }
}
