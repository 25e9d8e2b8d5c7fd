//! Sets of numbers with add, remove and contains, which are also read as a whole.

use std::sync::Arc;

use rustc_hash::FxHashSet;

use super::SequentialSpec;
use super::members::{Members, MembersAction};
use super::shared::SharedMap;
use crate::linearizability::Call;

/// A separate set for each part, initially empty.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WholeSet;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct WholeSetOp {
    /// The set, or the element if no call reads its whole set.
    pub(crate) part: Arc<str>,
    pub(crate) action: WholeSetAction,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum WholeSetAction {
    On(i64, MembersAction),
    /// The elements found, in ascending order.
    Read(Vec<i64>),
}

impl SequentialSpec for WholeSet {
    type State = SharedMap<i64, ()>;
    type Op = WholeSetOp;

    fn init(&self) -> Self::State {
        SharedMap::default()
    }

    fn step(&self, state: &Self::State, op: &WholeSetOp) -> Option<Self::State> {
        let mut next = state.clone();
        match &op.action {
            WholeSetAction::Read(found) => {
                return state.iter().map(|(element, ())| element).eq(found).then_some(next);
            }
            WholeSetAction::On(element, action) => {
                let was_there = state.get(element).is_some();
                match (was_there, Members::after(was_there, *action)?) {
                    (false, true) => next.insert(*element, ()),
                    (true, false) => next.remove(element)?,
                    _ => {}
                }
            }
        }
        Some(next)
    }

    fn read_only(&self, op: &WholeSetOp) -> bool {
        match op.action {
            WholeSetAction::On(_, action) => action.is_read(),
            WholeSetAction::Read(_) => true,
        }
    }

    fn touches<'a>(&self, op: &'a WholeSetOp, parts: &mut Vec<&'a str>) -> bool {
        parts.push(&op.part);
        true
    }

    fn observes(&self, op: &WholeSetOp, write: &WholeSetOp) -> bool {
        self.without(op, write).as_ref() != Some(op)
    }

    fn element(&self, op: &WholeSetOp) -> Option<i64> {
        match op.action {
            WholeSetAction::On(element, _) => Some(element),
            WholeSetAction::Read(_) => None,
        }
    }

    /// An element leaves the history with all calls on it.
    fn without(&self, op: &WholeSetOp, write: &WholeSetOp) -> Option<WholeSetOp> {
        let mut op = op.clone();
        match (&mut op.action, &write.action) {
            (WholeSetAction::On(element, _), WholeSetAction::On(gone, _)) if element == gone => return None,
            (WholeSetAction::Read(found), WholeSetAction::On(gone, _)) => {
                found.retain(|element| element != gone)
            }
            _ => {}
        }
        Some(op)
    }

    /// Leaves out the unanswered changes of elements that no answer shows in the set. Such a change cannot explain any answer.
    fn alike(&self, calls: &[Call<WholeSetOp>]) -> Option<Vec<Call<WholeSetOp>>> {
        use MembersAction::*;
        let mut present: FxHashSet<i64> = FxHashSet::default();
        for call in calls {
            match &call.op.action {
                WholeSetAction::Read(found) => present.extend(found),
                WholeSetAction::On(_, Add(None)) if call.returned.is_none() => {}
                WholeSetAction::On(element, Add(_) | Remove(Some(true)) | Contains(true)) => {
                    _ = present.insert(*element)
                }
                WholeSetAction::On(..) => {}
            }
        }
        let is_needed = |call: &&Call<WholeSetOp>| {
            call.returned.is_some()
                || matches!(call.op.action, WholeSetAction::On(element, _) if present.contains(&element))
        };
        Some(calls.iter().filter(is_needed).cloned().collect())
    }

    fn describe(&self, state: &Self::State) -> String {
        format!("{:?}", state.iter().map(|(element, ())| element).collect::<Vec<_>>())
    }
}
