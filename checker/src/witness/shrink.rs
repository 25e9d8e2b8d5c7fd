//! Reduces a history that is not linearizable to a small one.
//!
//! Every step preserves this property: if the small history is not linearizable, neither was the large one. So an
//! operation that others may have observed is removed only together with all of them, unless their responses can be
//! changed to those without the operation ([`SequentialSpec::without`]). Returns after the failing one are dropped,
//! which makes the outcome of those operations unknown. Responses may lose detail ([`SequentialSpec::weaken`]).

use std::ops::Range;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::budget::{Budget, Stop};
use crate::history::OpId;
use crate::linearizability::{Call, DeadEnd, Decision, decide_part, search};
use crate::spec::SequentialSpec;

/// Number of last operations among which reads stay at first. Each removed write costs a step for every read that is left.
const RECENT: usize = 500;

/// A small history that still shows the violation.
#[derive(Clone, Debug)]
pub struct Shrunk<S: SequentialSpec> {
    /// Its operations.
    pub calls: Vec<Call<S::Op>>,
    /// Where it fails.
    pub stuck: DeadEnd<S::State>,
}

/// Removes as many operations as possible from `calls`, which fail at `stuck`, within a budget.
pub fn shrink<S: SequentialSpec>(
    spec: &S,
    calls: &[Call<S::Op>],
    stuck: DeadEnd<S::State>,
    budget: &Budget,
) -> Shrunk<S> {
    let stuck = earliest(spec, calls, stuck, &budget.part(Duration::MAX));
    let mut shrunk = Shrunk { calls: cut(calls, stuck.id), stuck };
    if !shrunk.stuck.shown_by.is_empty() {
        let shown_by: FxHashSet<OpId> = shrunk.stuck.shown_by.iter().copied().collect();
        let few: Vec<Call<S::Op>> =
            calls.iter().filter(|call| shown_by.contains(&call.id)).cloned().collect();
        let few = cut(&few, shrunk.stuck.id);
        if !shrunk.try_smaller(spec, few.clone(), budget) {
            // There are too many operations for a search, but they are a proof anyway.
            return Shrunk { calls: few, stuck: shrunk.stuck };
        }
    }
    let weak: Vec<Call<S::Op>> =
        shrunk.calls.iter().map(|call| Call { op: spec.weaken(&call.op), ..call.clone() }).collect();
    shrunk.try_smaller(spec, weak, budget);
    if let Some(old) = shrunk.calls.len().checked_sub(RECENT) {
        let (old, recent) = shrunk.calls.split_at(old);
        let writes = old.iter().filter(|call| !spec.read_only(&call.op));
        shrunk.try_smaller(spec, writes.chain(recent).cloned().collect(), budget);
    }
    let mut chunk = shrunk.calls.len().div_ceil(2);
    while chunk > 0 && budget.go_on().is_ok() {
        let before = shrunk.calls.len();
        pass(spec, &mut shrunk, chunk, budget);
        // Repeat the smallest chunk size until nothing more can be removed.
        if chunk > 1 {
            chunk = chunk.div_ceil(2);
        } else if shrunk.calls.len() == before {
            break;
        }
    }
    // Shortcuts do not report states, so run a search for them.
    if shrunk.stuck.states.is_empty()
        && let Decision::Illegal(stuck) = search(spec, &shrunk.calls, budget)
    {
        shrunk.calls = cut(&shrunk.calls, stuck.id);
        shrunk.stuck = stuck;
    }
    shrunk
}

/// Returns the first return at which no order is left. A search ends there by itself, but a shortcut reports any conflict, so
/// this bisects the history.
pub(crate) fn earliest<S: SequentialSpec>(
    spec: &S,
    calls: &[Call<S::Op>],
    mut stuck: DeadEnd<S::State>,
    budget: &Budget,
) -> DeadEnd<S::State> {
    let mut returns: Vec<_> = calls.iter().filter_map(|call| Some((call.returned?, call.id))).collect();
    returns.sort_unstable();
    let place = |id: OpId| returns.iter().position(|(_, other)| *other == id).unwrap_or(returns.len());
    let mut open = 0..if stuck.shown_by.is_empty() { 0 } else { place(stuck.id) };
    while !open.is_empty() && budget.go_on().is_ok() {
        let middle = open.start + open.len() / 2;
        match decide_part(spec, &cut_at(calls, returns[middle].0), budget).decision {
            Decision::Illegal(earlier) => {
                open.end = middle.min(place(earlier.id));
                stuck = earlier;
            }
            Decision::Legal | Decision::Undecided { .. } => open.start = middle + 1,
        }
    }
    stuck
}

impl<S: SequentialSpec> Shrunk<S> {
    /// Accepts a smaller history if it still fails. Returns whether it does.
    fn try_smaller(&mut self, spec: &S, calls: Vec<Call<S::Op>>, budget: &Budget) -> bool {
        match decide_part(spec, &calls, budget).decision {
            Decision::Illegal(stuck) => {
                *self = Shrunk { calls: cut(&calls, stuck.id), stuck };
                true
            }
            Decision::Legal | Decision::Undecided { .. } => false,
        }
    }
}

/// Keeps the operations that had begun when the failing one returned, and drops later returns.
pub(crate) fn cut<Op: Clone>(calls: &[Call<Op>], failing: OpId) -> Vec<Call<Op>> {
    let end = calls.iter().find(|call| call.id == failing).and_then(|call| call.returned);
    end.map_or_else(|| calls.to_vec(), |end| cut_at(calls, end))
}

/// Like [`cut`], at a position of the history.
pub(crate) fn cut_at<Op: Clone>(calls: &[Call<Op>], end: u64) -> Vec<Call<Op>> {
    let begun = calls.iter().filter(|call| call.invoked <= end);
    begun
        .map(|call| Call { returned: call.returned.filter(|returned| *returned <= end), ..call.clone() })
        .collect()
}

/// Tries to remove each run of `chunk` operations, starting with the oldest.
fn pass<S: SequentialSpec>(spec: &S, shrunk: &mut Shrunk<S>, chunk: usize, budget: &Budget) {
    let mut from = 0;
    while from < shrunk.calls.len() && budget.go_on().is_ok() {
        let to = (from + chunk).min(shrunk.calls.len());
        let Ok(kept) = without(spec, &shrunk.calls, from..to, budget) else { return };
        if kept.is_empty() || !shrunk.try_smaller(spec, kept, budget) {
            from = to;
        }
    }
}

/// A selection of the calls on one part of the state.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Users {
    All,
    /// Those on one element, or on none in particular.
    Of(Option<i64>),
}

/// Returns the calls without those in `out`. Calls that observed a removed call are removed too, or get the response
/// that they would have had without it.
fn without<S: SequentialSpec>(
    spec: &S,
    calls: &[Call<S::Op>],
    out: Range<usize>,
    budget: &Budget,
) -> Result<Vec<Call<S::Op>>, Stop> {
    // Only a call on the same part of the state can observe a write.
    let has_parts = calls.iter().all(|call| spec.touches(&call.op, &mut Vec::new()));
    let parts_of = |at: usize| {
        let mut parts = Vec::new();
        if has_parts {
            spec.touches(&calls[at].op, &mut parts);
        }
        if parts.is_empty() { vec![""] } else { parts }
    };
    let mut users: FxHashMap<(&str, Users), Vec<usize>> = FxHashMap::default();
    for at in (0..out.start).chain(out.end..calls.len()) {
        for part in parts_of(at) {
            for selection in [Users::All, Users::Of(spec.element(&calls[at].op))] {
                users.entry((part, selection)).or_default().push(at);
            }
        }
    }
    let mut kept: Vec<Option<Call<S::Op>>> = calls.iter().cloned().map(Some).collect();
    let mut gone: Vec<(usize, Call<S::Op>)> = out.filter_map(|at| Some((at, kept[at].take()?))).collect();
    let mut pace = budget.pace();
    while let Some((at, write)) = gone.pop() {
        if spec.read_only(&write.op) {
            continue;
        }
        let mut neighbours = Vec::new();
        let observers: &[Users] = match spec.element(&write.op) {
            None => &[Users::All],
            element => &[Users::Of(element), Users::Of(None)],
        };
        for part in parts_of(at) {
            for selection in observers {
                let users = users.entry((part, *selection)).or_default();
                users.retain(|user| kept[*user].is_some());
                neighbours.extend_from_slice(users);
            }
        }
        neighbours.sort_unstable();
        neighbours.dedup();
        for at in neighbours {
            pace.step()?;
            let Some(mut call) = kept[at].take() else { continue };
            match spec.without(&call.op, &write.op) {
                Some(op) => {
                    call.op = op;
                    kept[at] = Some(call);
                }
                None => gone.push((at, call)),
            }
        }
    }
    Ok(kept.into_iter().flatten().collect())
}
