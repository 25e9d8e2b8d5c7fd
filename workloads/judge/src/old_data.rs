//! Recognises the queues and locks of an earlier run, which would look like anomalies. Other objects are read before the
//! load, but no request reads these without changing them.

use super::findings::{Findings, Rank};
use super::{DoubtKind, Part};
use checker::History;
use checker::history::{Operation, Outcome};
use std::collections::BTreeMap;

/// A lock that is refused so often, and never granted, has a holder from before the run.
const REFUSALS_MIN: usize = 5;

/// Returns whether the history is worth a check.
pub(super) fn store_was_empty(part: &Part, history: &History, findings: &mut Findings) -> bool {
    let Some(found) = find(history) else { return true };
    findings.doubt(Rank::Process, DoubtKind::NoStore, format!("{}: {found}", part.name));
    false
}

/// Describes the data that the store had before the run.
fn find(history: &History) -> Option<String> {
    let found = match history.header().scenario.as_str() {
        "queue" | "total-queue" => old_element(history.operations()),
        "try-lock" => old_holder(history.operations()),
        _ => None,
    }?;
    Some(format!("the store was not empty before the run: {found}; begin with an empty one"))
}

/// The first element that came out of a queue, if this run had not put it in.
fn old_element(operations: &[Operation]) -> Option<String> {
    let has_element =
        |take: &&Operation| take.f == "dequeue" && take.answer().is_some_and(|found| !found.is_null());
    let mut first_takes: BTreeMap<&str, &Operation> = BTreeMap::new();
    for take in operations.iter().filter(has_element) {
        first_takes.entry(take.key.as_deref()?).or_insert(take);
    }
    first_takes.into_iter().find_map(|(key, take)| {
        let element = take.answer()?;
        let mut earlier = operations.iter().take_while(|operation| Some(operation.invoked) < take.returned());
        let is_own = earlier.any(|put| put.f == "enqueue" && put.key == take.key && put.value == *element);
        (!is_own).then(|| {
            format!("queue {key} first gave the element {element}, which this run had not sent to it (unless the adapter or the store mixes up queues)")
        })
    })
}

fn old_holder(operations: &[Operation]) -> Option<String> {
    // `None` for a lock that may have been granted.
    let mut refusals: BTreeMap<&str, Option<usize>> = BTreeMap::new();
    for acquire in operations.iter().filter(|operation| operation.f == "acquire") {
        let count = refusals.entry(acquire.key.as_deref()?).or_insert(Some(0));
        *count = match &acquire.outcome {
            Outcome::Fail { error, .. } => {
                count.map(|count| count + usize::from(evidence::gap::is_answer(&error.kind)))
            }
            Outcome::Ok { .. } | Outcome::Info { .. } => None,
        };
    }
    let (key, _) = refusals.iter().find(|(_, count)| **count >= Some(REFUSALS_MIN))?;
    Some(format!("lock {key} was held throughout, and by no holder of this run"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::history::event::{Event, Header, OpError, What};
    use serde_json::Value;

    /// Each call has a function, an argument, and an answer unless it is refused.
    fn is_old(scenario: &str, calls: &[(&str, Value, Option<Value>)]) -> bool {
        let events = calls.iter().cloned().flat_map(|(f, value, answer)| {
            let key = Some("0".to_owned());
            let error = OpError { kind: "precondition_failed".into(), text: String::new() };
            let end = match answer {
                Some(answer) => {
                    What::Ok { p: 0, f: f.into(), key: key.clone(), value: answer.into(), rev: None }
                }
                None => What::Fail { p: 0, f: f.into(), key: key.clone(), error },
            };
            [What::Invoke { p: 0, node: None, f: f.into(), key, value: value.into() }, end]
        });
        let events = (0..).zip(events).map(|(i, what)| Event { i, t: i, what });
        find(&History::new(Header::new(scenario, "any"), events)).is_some()
    }

    #[test]
    fn only_the_first_element_can_be_an_old_one() {
        let put = ("enqueue", Value::from(1), Some(Value::Null));
        let take = |element: u64| ("dequeue", Value::Null, Some(element.into()));
        assert!(is_old("queue", &[put.clone(), take(7), take(1)]));
        assert!(!is_old("queue", &[put, take(1), take(7)]));
    }

    #[test]
    fn lock_that_was_granted_once_has_no_old_holder() {
        let mut calls = vec![("acquire", Value::from(1), None); REFUSALS_MIN];
        assert!(is_old("try-lock", &calls));
        assert!(!is_old("try-lock", &calls[1..]));
        calls.push(("acquire", Value::from(2), Some(Value::Null)));
        assert!(!is_old("try-lock", &calls));
    }
}
