//! Readings in which the store did not begin empty. The checks of registers infer their initial values themselves.

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::super::mapping::quoted;
use super::reading::Reading;
use crate::history::accesses::{self, elements};
use crate::history::codes::whole;
use crate::history::event::OpError;
use crate::history::{History, Operation, Outcome};
use crate::sort::SharedSort;
use crate::workloads::Spec;

/// A collection had elements at the start.
pub(super) fn as_filled(history: &History) -> Option<Reading> {
    match history.spec() {
        _ if history.is_start_known() => None,
        Spec::Set | Spec::GSet => of_sets(history),
        spec if spec.is_queue() || spec == Spec::Stack => of_queues(history),
        _ => None,
    }
}

/// A counter had a value at the start. A negative one would explain lost additions, and no test begins so.
pub(super) fn as_counted(history: &History) -> Option<Reading> {
    let is_open = history.spec().is_counter() && !history.is_start_known();
    let start = is_open.then(|| of_counter(history)).flatten().filter(|start| *start > 0)?;
    Some(Reading {
        history: history.clone().with_initial(start.into()),
        assumes: format!("the counter began at {start}"),
        remedy: format!("pass --initial {start}"),
    })
}

/// The history with the initial value that its first answers suggest, and the flag that sets this value.
pub(crate) fn with_likely_start(history: &History) -> Option<(History, String)> {
    use Spec::*;
    let start = match history.spec() {
        _ if history.is_start_known() => None,
        Register | Txn | RwRegister | MultiRegister | VersionedRegister | EtagRegister => unwritten(history),
        spec if spec.is_counter() => of_counter(history).filter(|start| *start != 0).map(Value::from),
        _ => None,
    }?;
    let flag = format!("--initial {}", quoted(&start.to_string()));
    Some((history.clone().with_initial(start), flag))
}

/// Without appends, texts are registers.
pub(super) fn of_texts(history: &History) -> Option<Reading> {
    if history.spec() != Spec::Strings || history.operations().iter().any(|call| call.f == "append") {
        return None;
    }
    let first = unwritten(history)?;
    Some(Reading {
        assumes: format!("the initial value was {first}"),
        remedy: format!("pass --spec register --initial {}", quoted(&first.to_string())),
        history: history.clone().with_scenario("register").with_initial(first),
    })
}

/// The first value that a register showed before any write of it had begun.
fn unwritten(history: &History) -> Option<Value> {
    let mut begins = FxHashMap::default();
    for call in history.operations() {
        for (key, value) in accesses::writes(call) {
            begins.entry((key, history.codes().number(&value))).or_insert(call.invoked.i);
        }
    }
    history.operations().iter().find_map(|call| {
        let returned = call.returned()?.i;
        let swapped = (call.f == "cas" && call.is_ok() && !accesses::writes(call).is_empty())
            .then(|| (call.key.clone().unwrap_or_default(), call.value.read()[0].clone()));
        let mut found = accesses::reads(call).into_iter().chain(swapped);
        let is_unwritten = |(key, value): &(String, Value)| {
            let begun = begins.get(&(key.clone(), history.codes().number(value)));
            !value.is_null() && *value != "" && begun.is_none_or(|at| returned < *at)
        };
        found.find(is_unwritten).map(|(_, value)| value)
    })
}

/// The highest start at which no total of the first counter is below the sum of the additions before it.
fn of_counter(history: &History) -> Option<i64> {
    let key = &history.operations().first()?.key;
    let calls = || history.operations().iter().filter(|call| call.key == *key && call.is_ok());
    let amount = |call: &Operation| whole(&call.value.read()).filter(|_| call.f == "add");
    let mut sums: Vec<(u64, i64)> =
        calls().filter_map(|call| Some((call.returned()?.i, amount(call)?))).collect();
    sums.shared_sort();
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
    if history.spec() == Spec::GCounter {
        calls().rev().find_map(start)
    } else {
        calls().filter_map(start).min()
    }
}

/// The elements that no call has added, and that every read of their set shows.
fn of_sets(history: &History) -> Option<Reading> {
    let added = added(history);
    let mut initial: FxHashMap<&Option<String>, FxHashSet<i64>> = FxHashMap::default();
    for read in history.operations().iter().filter(|call| call.f == "read") {
        let Some(answer) = read.answer() else { continue };
        let answer = answer.read();
        let found = elements(&answer).iter().map(|element| history.codes().number(element));
        let found: FxHashSet<i64> = found.filter(|element| !added.contains(element)).collect();
        initial
            .entry(&read.key)
            .and_modify(|common| common.retain(|one| found.contains(one)))
            .or_insert(found);
    }
    without_initial(history, &["read"], |key, element| initial[key].contains(&element))
}

/// The elements that no call has added. Each may come out once.
fn of_queues(history: &History) -> Option<Reading> {
    let mut seen = added(history);
    without_initial(history, &["dequeue", "pop", "drain"], |_, element| seen.insert(element))
}

fn added(history: &History) -> FxHashSet<i64> {
    let additions =
        history.operations().iter().filter(|call| matches!(&*call.f, "add" | "write" | "enqueue" | "push"));
    additions.map(|call| history.codes().number(&call.value.read())).collect()
}

/// Removes the initial elements from the answers to these functions.
fn without_initial(
    history: &History,
    functions: &[&str],
    mut is_initial: impl FnMut(&Option<String>, i64) -> bool,
) -> Option<Reading> {
    let mut other = history.clone();
    let mut example = None;
    for call in other.operations_mut().iter_mut().filter(|call| functions.contains(&&*call.f)) {
        let Outcome::Ok { at, value, .. } = &mut call.outcome else { continue };
        let mut stays = |element: &Value| {
            let is_initial = !element.is_null() && is_initial(&call.key, history.codes().number(element));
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
    Some(Reading {
        assumes: format!("the store held elements such as {} from the start", example?),
        remedy: "record their additions before the other calls".to_owned(),
        history: other,
    })
}
