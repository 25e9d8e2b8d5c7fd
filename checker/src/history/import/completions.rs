//! Transactions of which only the completions were recorded, as in Elle's examples. Such a file tells the order within each
//! process, but no real time, since any transaction may have begun before all others.

use super::super::event::CLOCK_SESSIONS;
use super::super::text::NULL;
use super::super::{History, Json};
use super::line::{Client, Line};
use super::words::Kind;

/// Returns the request of the transaction that an event completes; `None` for any other event.
pub(super) fn request(line: &Line) -> Option<Json> {
    if line.kind == Kind::Invoke || line.f.as_deref().is_some_and(|f| f != "txn") {
        return None;
    }
    let step = |[name, key, value]: [&str; 3]| {
        format!("[{name},{key},{}]", if name == "\"r\"" { NULL } else { value })
    };
    let steps: Vec<_> = line.value.triples()?.into_iter().map(step).collect();
    Some(Json::from_parts(format!("[{}]", steps.join(","))))
}

/// Puts an invocation before each transaction, if the file has none. Returns whether it did.
pub(super) fn add_invocations(lines: &mut Vec<(u64, Line)>) -> bool {
    if lines.iter().any(|(_, line)| line.kind == Kind::Invoke) {
        return false;
    }
    let count = lines.len();
    for (number, mut line) in std::mem::take(lines) {
        if let Some(value) = request(&line) {
            if line.client == Client::Unnamed {
                line.call = Some(lines.len().to_string());
            }
            let others = std::mem::take(&mut line.others);
            lines.push((
                number,
                Line { kind: Kind::Invoke, value, answer: None, error: None, others, ..line.clone() },
            ));
        }
        lines.push((number, line));
    }
    lines.len() > count
}

pub(super) fn without_real_time(mut history: History) -> History {
    CLOCK_SESSIONS.clone_into(&mut history.header.clock);
    history.conventions.omits_first_writes = false;
    let assumed =
        "the file has only completions, so the order within each process counts, and real time does not";
    history.origin_mut().assumptions.push(assumed.to_owned());
    history
}
