//! The interface between the search for an order and the specifications.

use std::fmt::Debug;
use std::hash::Hash;

use super::{Call, unique};
use crate::budget::{Budget, Stop};

/// The behaviour of a correct system that runs one operation at a time.
pub trait SequentialSpec: Sync {
    /// The state of the system.
    type State: Clone + Debug + Eq + Hash + Send + Sync;
    /// A request, with its response if there was one.
    type Op: Clone + Debug + Eq + Hash + Send + Sync;

    /// Returns the initial state.
    fn init(&self) -> Self::State;

    /// Returns the state after `op`; `None` if the response would be different in this state. An operation without a
    /// response that would be rejected leaves the state unchanged.
    fn step(&self, state: &Self::State, op: &Self::Op) -> Option<Self::State>;

    /// Returns whether `op` never changes the state.
    fn read_only(&self, op: &Self::Op) -> bool;

    /// Adds the names of the state's parts that `op` reads or writes. Returns `false` if the state has no parts.
    /// Operations that share no part, not even indirectly through other operations, are independent: a history is legal
    /// if and only if each such group is (locality; Horn and Kroening, "Faster linearizability checking via
    /// P-compositionality", FORTE 2015).
    fn touches<'a>(&self, op: &'a Self::Op, parts: &mut Vec<&'a str>) -> bool;

    /// Returns whether the response of `op` may depend on `write` having taken effect, or on its having done so at most
    /// once. Must be `true` unless that is certainly not the case: if a legal history loses `write` and all operations
    /// that may have observed it, it must still be legal.
    fn observes(&self, op: &Self::Op, write: &Self::Op) -> bool;

    /// Returns the one element of a collection that `op` is about, if there is one. Operations on different elements must not
    /// observe each other.
    fn element(&self, _op: &Self::Op) -> Option<i64> {
        None
    }

    /// Returns `op` with the response that it would have had without `write`, in a legal history. `None` if that is
    /// unknown, so that `op` must be removed together with `write`.
    fn without(&self, op: &Self::Op, write: &Self::Op) -> Option<Self::Op> {
        (!self.observes(op, write)).then(|| op.clone())
    }

    /// Returns the operation with a less specific response, which is legal wherever `op` is.
    fn weaken(&self, op: &Self::Op) -> Self::Op {
        op.clone()
    }

    /// Decides the calls on one part faster than a search could; `None` if these calls do not allow it.
    ///
    /// # Errors
    /// [`Stop`] if the budget ends before.
    fn shortcut(&self, _calls: &[Call<Self::Op>], _budget: &Budget) -> Result<Option<unique::Answer>, Stop> {
        Ok(None)
    }

    /// Returns an equivalent set of calls on one part, in which calls that no response can distinguish are made equal.
    /// The search then tries only one of the equal calls. `None` if there is nothing to gain.
    fn alike(&self, _calls: &[Call<Self::Op>]) -> Option<Vec<Call<Self::Op>>> {
        None
    }

    /// Returns the calls without some of those with unknown outcome. If the result is legal, so are `calls`. `None` if
    /// there is nothing to gain.
    fn fewer(&self, _calls: &[Call<Self::Op>]) -> Option<Vec<Call<Self::Op>>> {
        None
    }

    /// Returns the position of `op` among the operations that change the same part, if the response tells it. Higher
    /// positions are later.
    fn place(&self, _op: &Self::Op) -> Option<i64> {
        None
    }

    /// Describes the state briefly, for a witness.
    fn describe(&self, state: &Self::State) -> String;
}
