//! A spec with another initial state.

use super::SequentialSpec;
use crate::linearizability::Call;

/// Behaves like `spec`, with `state` as the initial state.
#[derive(Clone, Debug)]
pub(crate) struct StartsAt<S: SequentialSpec> {
    pub(crate) spec: S,
    pub(crate) state: S::State,
}

// `shortcut` is not forwarded, because it assumes the spec's own initial state.
impl<S: SequentialSpec> SequentialSpec for StartsAt<S> {
    type State = S::State;
    type Op = S::Op;

    fn init(&self) -> S::State {
        self.state.clone()
    }

    fn step(&self, state: &S::State, op: &S::Op) -> Option<S::State> {
        self.spec.step(state, op)
    }

    fn read_only(&self, op: &S::Op) -> bool {
        self.spec.read_only(op)
    }

    fn touches<'a>(&self, op: &'a S::Op, parts: &mut Vec<&'a str>) -> bool {
        self.spec.touches(op, parts)
    }

    fn observes(&self, op: &S::Op, write: &S::Op) -> bool {
        self.spec.observes(op, write)
    }

    fn element(&self, op: &S::Op) -> Option<i64> {
        self.spec.element(op)
    }

    fn without(&self, op: &S::Op, write: &S::Op) -> Option<S::Op> {
        self.spec.without(op, write)
    }

    fn weaken(&self, op: &S::Op) -> S::Op {
        self.spec.weaken(op)
    }

    fn alike(&self, calls: &[Call<S::Op>]) -> Option<Vec<Call<S::Op>>> {
        self.spec.alike(calls)
    }

    fn fewer(&self, calls: &[Call<S::Op>]) -> Option<Vec<Call<S::Op>>> {
        self.spec.fewer(calls)
    }

    fn place(&self, op: &S::Op) -> Option<i64> {
        self.spec.place(op)
    }

    fn describe(&self, state: &S::State) -> String {
        self.spec.describe(state)
    }
}
