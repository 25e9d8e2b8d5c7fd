//! Readings in which the store did not begin empty. The checks of registers infer their initial values themselves.

use crate::terminal::shell_word;
use std::cmp::Reverse;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::reading::Reading;
use crate::history::accesses::{self, elements};
use crate::history::codes::whole;
use crate::history::event::OpError;
use crate::history::{History, Operation, Outcome};
use crate::workloads::Spec;

/// As the initial value of sets and queues, it stands for all elements that no call has added.
const ANY: &str = "any";
/// Maximum number of starts of a counter that are tried.
const STARTS_MAX: usize = 8;

/// A collection had elements at the start.
pub(super) fn as_filled(history: &History) -> Option<Reading> {
    if history.is_start_known() {
        return None;
    }
    let (other, example) = without_initial(history, |_| true)?;
    Some(Reading {
        assumes: format!("the store held elements such as {} from the start", example?),
        remedy: format!("pass --initial {ANY}"),
        history: other,
    })
}

/// A counter had a value at the start; the likeliest comes first. A negative one would explain lost additions, and no test begins so.
pub(super) fn as_counted(history: &History) -> impl Iterator<Item = Reading> {
    let is_open = history.spec().is_counter() && !history.is_start_known();
    let starts = if is_open { of_counter(history) } else { Vec::new() };
    starts.into_iter().filter(|start| *start > 0).map(|start| Reading {
        history: history.clone().with_initial(start.into()),
        assumes: format!("the counter began at {start}"),
        remedy: format!("pass --initial {start}"),
    })
}

/// Jepsen's tests begin with an empty store. So its files suggest another start only if that shows from the first answer on: several totals of a
/// counter are too high by the same amount, or the first element that leaves a queue was never put in.
pub(super) fn of_tool(history: &History) -> impl Iterator<Item = Reading> {
    let is_take = |call: &&Operation| matches!(&*call.f, "dequeue" | "pop" | "drain");
    let answers = history.operations().iter().filter(is_take).filter_map(Operation::answer);
    let first = answers.filter_map(|answer| elements(&answer.read()).first().cloned()).next();
    let is_unwritten = |element: Value| {
        let mut puts = history.operations().iter().filter(|call| !is_take(call));
        puts.all(|put| history.codes().number(&put.value.read()) != history.codes().number(&element))
    };
    let has_totals = history.operations().iter().filter(|call| call.f == "read" && call.is_ok()).count() > 1;
    has_totals
        .then(|| as_counted(history))
        .into_iter()
        .flatten()
        .chain(first.is_some_and(is_unwritten).then(|| as_filled(history)).flatten())
}

/// The values for `--initial` that the first answers suggest. There are several if the objects seem to have begun differently.
pub(crate) fn likely_starts(history: &History) -> Vec<Value> {
    use Spec::*;
    match history.spec() {
        _ if history.is_start_known() => Vec::new(),
        Register | Txn | RwRegister | MultiRegister | VersionedRegister | EtagRegister => unwritten(history),
        spec if spec.is_counter() => {
            of_counter(history).into_iter().take(1).filter(|start| *start != 0).map(Value::from).collect()
        }
        _ => as_filled(history).map(|_| ANY.into()).into_iter().collect(),
    }
}

pub(crate) fn flag_for_start(start: &Value) -> String {
    format!("--initial {}", if *start == ANY { ANY.to_owned() } else { shell_word(&start.to_string()) })
}

/// Removes the initial elements from the answers of sets or queues: those in a list, or with [`ANY`] all that no call has added.
/// Returns `None` for another spec or value.
pub(in crate::history::import) fn with_elements(history: &History, initial: &Value) -> Option<History> {
    let listed: Option<FxHashSet<i64>> = match initial {
        Value::Array(elements) => {
            Some(elements.iter().map(|element| history.codes().number(element)).collect())
        }
        any if *any == ANY => None,
        _ => return None,
    };
    let is_listed = |element| listed.as_ref().is_none_or(|listed| listed.contains(&element));
    let (mut other, _) = without_initial(history, is_listed)?;
    let origin = other.origin_mut();
    origin.start_known = true;
    origin.unjudged.push("whether the initial elements were kept".to_owned());
    Some(other)
}

/// Without appends, texts are registers.
pub(super) fn of_texts(history: &History) -> Option<Reading> {
    if history.spec() != Spec::Strings || history.operations().iter().any(|call| call.f == "append") {
        return None;
    }
    let first = unwritten(history).into_iter().next()?;
    Some(Reading {
        assumes: format!("the initial value was {first}"),
        remedy: format!("pass --spec register {}", flag_for_start(&first)),
        history: history.clone().with_scenario("register").with_initial(first),
    })
}

/// The first value that each register showed, if no write of it had begun; without repetitions.
fn unwritten(history: &History) -> Vec<Value> {
    let mut begins = FxHashMap::default();
    for call in history.operations().iter().filter(|call| !call.is_fail()) {
        for (key, value) in accesses::writes(call) {
            begins.entry((key, history.codes().number(&value))).or_insert(call.invoked.i);
        }
    }
    let mut keys = FxHashSet::default();
    let mut codes = FxHashSet::default();
    let mut starts = Vec::new();
    for (call, returned) in history.operations().iter().filter_map(|call| Some((call, call.returned()?.i))) {
        let swapped = (call.f == "cas" && call.is_ok() && !accesses::writes(call).is_empty())
            .then(|| (call.key.clone().unwrap_or_default(), call.value.read()[0].clone()));
        for (key, value) in accesses::reads(call).into_iter().chain(swapped) {
            let code = history.codes().number(&value);
            let is_unwritten = begins.get(&(key.clone(), code)).is_none_or(|begun| returned < *begun);
            if !value.is_null() && value != "" && is_unwritten && keys.insert(key) && codes.insert(code) {
                starts.push(value);
            }
        }
    }
    starts
}

/// The starts of the first counter that its totals suggest. A total less the additions that had ended before is the start, unless other
/// additions took effect meanwhile. So the first calls give the candidates, and those that more calls agree with come first.
fn of_counter(history: &History) -> Vec<i64> {
    let key = history.operations().first().map(|first| &first.key);
    let calls = || history.operations().iter().filter(|call| Some(&call.key) == key && call.is_ok());
    let amount = |call: &Operation| if call.f == "add" { whole(&call.value.read()) } else { None };
    let mut sums: Vec<(u64, i64)> =
        calls().filter_map(|call| Some((call.returned()?.i, amount(call)?))).collect();
    sums.sort();
    for at in 1..sums.len() {
        sums[at].1 = sums[at].1.saturating_add(sums[at - 1].1);
    }
    let start = |call: &Operation| {
        let found = match amount(call) {
            Some(amount) => history.conventions.totals.after(call)?.checked_sub(amount)?,
            None => whole(&call.answer()?.read())?,
        };
        let before = &sums[..sums.partition_point(|(end, _)| *end < call.invoked.i)];
        found.checked_sub(before.last().map_or(0, |(_, sum)| *sum))
    };
    // Earlier reads of an eventual counter may lag.
    let suggested: Vec<i64> = match history.spec() {
        Spec::GCounter => calls().rev().find_map(start).into_iter().collect(),
        _ => calls().filter_map(start).take(2 * STARTS_MAX).collect(),
    };
    let mut starts = suggested.clone();
    starts.sort_by_key(|start| (Reverse(suggested.iter().filter(|other| *other == start).count()), *start));
    starts.dedup();
    starts.truncate(STARTS_MAX);
    starts
}

/// Removes the elements that `may_be_initial` and that no call has added from the answers of sets or queues, and returns the first of them
/// too. All reads of a set must show such an element, and it may leave a queue once. Returns `None` for other specs.
fn without_initial(
    history: &History,
    may_be_initial: impl Fn(i64) -> bool,
) -> Option<(History, Option<Value>)> {
    let spec = history.spec();
    if !matches!(spec, Spec::Set | Spec::GSet | Spec::Stack) && !spec.is_queue() {
        return None;
    }
    let code = |element: &Value| history.codes().number(element);
    let additions =
        history.operations().iter().filter(|call| matches!(&*call.f, "add" | "write" | "enqueue" | "push"));
    let mut explained: FxHashSet<i64> = additions.map(|call| code(&call.value.read())).collect();
    let mut in_all_reads: FxHashMap<&Option<String>, FxHashSet<i64>> = FxHashMap::default();
    for read in history.operations().iter().filter(|call| call.f == "read") {
        let Some(answer) = read.answer() else { continue };
        let found: FxHashSet<i64> =
            elements(&answer.read()).iter().map(code).filter(|one| !explained.contains(one)).collect();
        in_all_reads
            .entry(&read.key)
            .and_modify(|common| common.retain(|one| found.contains(one)))
            .or_insert(found);
    }
    let mut other = history.clone();
    let mut example = None;
    for call in other
        .operations_mut()
        .iter_mut()
        .filter(|call| matches!(&*call.f, "read" | "dequeue" | "pop" | "drain"))
    {
        let Outcome::Ok { at, value, .. } = &mut call.outcome else { continue };
        let mut stays = |element: &Value| {
            let is_initial = !element.is_null()
                && may_be_initial(code(element))
                && match &*call.f {
                    "read" => in_all_reads[&call.key].contains(&code(element)),
                    _ => explained.insert(code(element)),
                };
            if is_initial {
                example.get_or_insert_with(|| element.clone());
            }
            !is_initial
        };
        if matches!(&*call.f, "read" | "drain") {
            value.edit(|list| list.as_array_mut().into_iter().for_each(|list| list.retain(&mut stays)));
        } else if !stays(&value.read()) {
            let error = OpError { kind: "aborted".to_owned(), text: String::new() };
            call.outcome = Outcome::Fail { at: *at, error };
        }
    }
    Some((other, example))
}
