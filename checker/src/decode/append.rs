//! Decodes `txn` with reads and appends on lists by key.

use std::borrow::Cow;
use std::fmt::Display;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::thread;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::known_list::KnownList;
use super::{Decoded, Typed, decode_each, decode_into, unknown, wrong};
use crate::history::codes::Codes;
use crate::history::event::CLOCK_SESSIONS;
use crate::history::lint::{Problem, ProblemKind};
use crate::history::text::{string, triple};
use crate::history::{History, Json, Operation};
use crate::isolation::txns::Lists;
use crate::linearizability::Call;
use crate::spec::append::{ListStep, ListTxn};

/// Number of operations that pay for another thread.
const OPERATIONS_PER_THREAD: usize = 2000;

/// Decodes a history of the `append` workload.
pub fn append(history: &History) -> Decoded<ListTxn> {
    decode_each(history, typed_txn(history))
}

/// Like [`append`], but converts each transaction at once, so that the lists are in memory only once.
///
/// # Errors
/// The values that do not fit the workload.
pub(crate) fn lists(history: &History, threads: usize) -> Result<Lists, Vec<Problem>> {
    let decode = |operations: &[Operation]| {
        let mut lists = Lists::default();
        let add = |call: Call<ListTxn>| lists.add(&call, history.operation(call.id).process);
        let Decoded { failed, problems, .. } = decode_into(operations, typed_txn(history), add);
        (lists, failed, problems)
    };
    let share = history.operations().len().div_ceil(threads.max(1)).max(OPERATIONS_PER_THREAD);
    let mut shares = history.operations().chunks(share);
    let first = shares.next().unwrap_or_default();
    let (mut lists, failed, problems) = thread::scope(|scope| {
        let others: Vec<_> = shares.map(|operations| scope.spawn(|| decode(operations))).collect();
        let mut all = decode(first);
        for other in others {
            let (lists, failed, problems) = other.join().unwrap_or_else(|panic| resume_unwind(panic));
            all.0.extend(&lists);
            all.1.extend(failed);
            all.2.extend(problems);
        }
        all
    });
    if !problems.is_empty() {
        return Err(problems);
    }
    lists.sessions_only = history.header().clock == CLOCK_SESSIONS;
    failed.iter().for_each(|call| lists.add_failed(call));
    Ok(lists)
}

fn typed_txn(history: &History) -> impl FnMut(&Operation) -> Result<Typed<ListTxn>, ProblemKind> {
    let mut keys: FxHashMap<Arc<str>, KnownList> = FxHashMap::default();
    move |operation| {
        if operation.f != "txn" {
            return Err(unknown(operation));
        }
        let asked = texts(operation, &operation.value)?;
        let answered = operation.answer().map(|answer| texts(operation, answer)).transpose()?;
        if answered.as_ref().is_some_and(|answered| answered.len() != asked.len()) {
            return Err(wrong(operation, "the answer has another number of steps"));
        }
        let mut txn = Vec::with_capacity(asked.len());
        for (at, asked) in asked.into_iter().enumerate() {
            let answer = answered.as_ref().map(|answered| answered[at]);
            txn.push(typed_step(operation, asked, answer, &mut keys, history.codes())?);
        }
        Ok(Typed { op: ListTxn(txn), serializable: false })
    }
}

/// Name, key and argument of a step as JSON text. Lists make up most of a history, so no tree is built of them.
type StepText<'a> = [&'a str; 3];

fn texts<'a>(operation: &Operation, value: &'a Json) -> Result<Vec<StepText<'a>>, ProblemKind> {
    value.triples().ok_or_else(|| {
        let malformed = value.parts().and_then(|mut steps| steps.find(|step| triple(step).is_none()));
        malformed.map_or_else(|| no_array(operation), |step| no_step(operation, step))
    })
}

fn shown(step: StepText<'_>) -> String {
    format!("[{}]", step.join(","))
}

fn no_array(operation: &Operation) -> ProblemKind {
    wrong(operation, "a transaction is an array of steps")
}

fn typed_step(
    operation: &Operation,
    asked: StepText<'_>,
    answered: Option<StepText<'_>>,
    keys: &mut FxHashMap<Arc<str>, KnownList>,
    codes: &Codes,
) -> Result<ListStep, ProblemKind> {
    let (name, key, argument) = text_parts(operation, asked)?;
    let answer = match answered {
        Some([answered_name, answered_key, answer]) if [answered_name, answered_key] == asked[..2] => {
            Some(answer)
        }
        Some(answered) => {
            let (answered_name, answered_key, answer) = text_parts(operation, answered)?;
            if (&answered_name, &answered_key) != (&name, &key) {
                return Err(wrong(operation, format!("{} answers {}", shown(answered), shown(asked))));
            }
            Some(answer)
        }
        None => None,
    };
    let known = match keys.get_mut(&*key) {
        Some(known) => known,
        None => keys.entry(Arc::from(&*key)).or_insert_with_key(|key| KnownList::new(key.clone())),
    };
    let key = known.key.clone();
    match &*name {
        "append" => {
            let element = codes.number_of_text(argument);
            if answer.is_some_and(|answer| answer != argument && codes.number_of_text(answer) != element) {
                return Err(wrong(operation, format!("the answer appends something else than {argument}")));
            }
            Ok(ListStep::Append { key, element })
        }
        "r" => Ok(ListStep::Read {
            key,
            found: answer.map(|list| found(operation, list, known, codes)).transpose()?,
        }),
        _ => Err(wrong(operation, format!("no step is called `{name}`"))),
    }
}

fn text_parts<'a>(
    operation: &Operation,
    step @ [name, key, argument]: StepText<'a>,
) -> Result<(Cow<'a, str>, Cow<'a, str>, &'a str), ProblemKind> {
    let (name, key) = string(name).zip(string(key)).ok_or_else(|| no_step(operation, shown(step)))?;
    Ok((name, key, argument))
}

fn no_step(operation: &Operation, step: impl Display) -> ProblemKind {
    wrong(operation, format!("a step is [name, key, argument], not {step}"))
}

fn found(
    operation: &Operation,
    list: &str,
    known: &mut KnownList,
    codes: &Codes,
) -> Result<Vec<i64>, ProblemKind> {
    // An absent list is empty.
    if list == "null" {
        return Ok(Vec::new());
    }
    known.decode(list, codes).ok_or_else(|| wrong(operation, format!("a read finds an array, not {list}")))
}

pub(super) fn steps<'a>(operation: &Operation, value: &'a Value) -> Result<&'a [Value], ProblemKind> {
    value.as_array().map(Vec::as_slice).ok_or_else(|| no_array(operation))
}

pub(super) fn parts<'a>(
    operation: &Operation,
    step: &'a Value,
) -> Result<(&'a str, &'a str, &'a Value), ProblemKind> {
    match step.as_array().map(Vec::as_slice) {
        Some([Value::String(name), Value::String(key), argument]) => Ok((name, key, argument)),
        Some(_) | None => Err(no_step(operation, step)),
    }
}

/// Returns the name, key and argument of each step of a transaction.
pub(crate) fn steps_of<'a>(
    operation: &Operation,
    value: &'a Value,
) -> Result<Vec<(&'a str, &'a str, &'a Value)>, ProblemKind> {
    steps(operation, value)?.iter().map(|step| parts(operation, step)).collect()
}
