//! The reading that texts had an initial value. The checks of registers and counters infer theirs themselves.

use rustc_hash::FxHashMap;

use super::reading::Reading;
use crate::history::{History, Operation};
use crate::workloads::Spec;

/// Without appends, texts are registers. They began with the first value that was read before any put of it.
pub(super) fn of_texts(history: &History) -> Option<Reading> {
    let calls = |f: &'static str| history.operations().iter().filter(move |call| call.f == f);
    if history.spec() != Spec::Strings || calls("append").next().is_some() {
        return None;
    }
    let mut begins = FxHashMap::default();
    for put in calls("put") {
        begins.entry(put.value.as_str()).or_insert(put.invoked.i);
    }
    let unwritten = |get: &Operation| {
        let returned = get.returned()?.i;
        let text = get.answer()?.as_str().filter(|text| !text.is_empty())?;
        begins.get(&Some(text)).is_none_or(|at| returned < *at).then(|| text.to_owned())
    };
    let first = calls("get").find_map(unwritten)?;
    Some(Reading {
        assumes: format!("the initial value was {first:?}"),
        remedy: "pass --spec register, and that value as --initial".to_owned(),
        history: history.clone().with_scenario("register").with_initial(first.into()),
    })
}
