//! Numbers the states and operations of a spec, and keeps the transitions between states.

use std::hash::{Hash, Hasher};

use rustc_hash::{FxHashMap, FxHasher};

use super::SequentialSpec;
use super::call::Call;

pub(crate) type StateId = u32;
/// Number of an operation's content. Operations with the same number are interchangeable.
pub(crate) type Class = u32;

/// This bit marks the result of a step with several next states.
pub(crate) const SEVERAL: StateId = 1 << 31;
const ILLEGAL: u32 = u32::MAX;
/// Number of cached transitions at which the cache is cleared.
const STEPS_MAX: usize = 1 << 20;

/// Assigns numbers to values in the order of their first appearance.
#[derive(Debug)]
pub(crate) struct Interner<T> {
    values: Vec<T>,
    /// For each hash the newest value, and for each value the previous one with the same hash.
    heads: FxHashMap<u64, u32>,
    before: Vec<u32>,
}

const NONE: u32 = u32::MAX;

impl<T: Eq + Hash> Interner<T> {
    pub(crate) fn new() -> Interner<T> {
        Interner { values: Vec::new(), heads: FxHashMap::default(), before: Vec::new() }
    }

    pub(crate) fn number(&mut self, value: T) -> u32 {
        let mut hasher = FxHasher::default();
        value.hash(&mut hasher);
        let hash = hasher.finish();
        let head = self.heads.get(&hash).copied().unwrap_or(NONE);
        let mut at = head;
        while at != NONE {
            if self.values[at as usize] == value {
                return at;
            }
            at = self.before[at as usize];
        }
        let number = u32::try_from(self.values.len()).expect("memory ends before 2^32 states");
        self.values.push(value);
        self.before.push(head);
        self.heads.insert(hash, number);
        number
    }

    pub(crate) fn get(&self, number: u32) -> &T {
        &self.values[number as usize]
    }

    pub(crate) fn values(&self) -> &[T] {
        &self.values
    }

    /// Drops all values except the given ones, which get new numbers.
    pub(crate) fn keep_only(&mut self, kept: &mut [u32])
    where
        T: Clone,
    {
        let old = std::mem::replace(self, Interner::new());
        kept.iter_mut().for_each(|number| *number = self.number(old.get(*number).clone()));
    }

    pub(crate) fn len(&self) -> usize {
        self.values.len()
    }
}

/// The calls on one part as the search sees them: all are numbers, so one search serves every spec.
pub(crate) trait Problem {
    fn calls(&self) -> usize;
    fn invoked(&self, call: usize) -> u64;
    fn returned(&self, call: usize) -> Option<u64>;
    fn class(&self, call: usize) -> Class;
    fn is_read_only(&self, class: Class) -> bool;
    /// The place among the writes that the response tells.
    fn place(&self, call: usize) -> Option<i64>;
    /// The state after an operation; `None` if its response is impossible.
    fn step(&mut self, state: StateId, class: Class) -> Option<StateId>;
    /// The states for which a result with [`SEVERAL`] stands.
    fn choices(&self, _several: StateId) -> &[StateId] {
        &[]
    }
    /// Whether only steps tell about the operations, so that no shortcut has come before the search.
    fn is_opaque(&self) -> bool {
        false
    }
    /// Announces the open operations and the next calls after `done` returns, so that their steps can be fetched together.
    fn expect(
        &mut self,
        _done: u64,
        _open: &mut dyn Iterator<Item = Class>,
        _next: &mut dyn Iterator<Item = usize>,
    ) {
    }
    /// Calls that write, in the order that the search tries first.
    fn guessed_order(&self) -> &[usize] {
        &[]
    }
    /// Announces batches of steps: the first in `state`, and each other in the state after the first step of the previous batch.
    /// Returns the states of the batches that were fetched.
    fn walk(&mut self, _state: StateId, _batches: Vec<Vec<Class>>) -> Vec<StateId> {
        Vec::new()
    }
    fn states(&self) -> usize;
    /// Drops all states except the given ones, which get new numbers.
    fn keep_only(&mut self, kept: &mut [StateId]);
}

/// The calls and states of a spec, with their numbers.
pub(super) struct Table<'a, S: SequentialSpec> {
    spec: &'a S,
    calls: &'a [Call<S::Op>],
    states: Interner<S::State>,
    classes: Interner<S::Op>,
    read_only: Vec<bool>,
    of_calls: Vec<Class>,
}

impl<'a, S: SequentialSpec> Table<'a, S> {
    pub(super) fn new(spec: &'a S, calls: &'a [Call<S::Op>]) -> Table<'a, S> {
        let mut classes = Interner::new();
        let mut read_only = Vec::new();
        let mut of_calls = Vec::with_capacity(calls.len());
        for call in calls {
            let class = classes.number(call.op.clone());
            if class as usize == read_only.len() {
                read_only.push(spec.read_only(&call.op));
            }
            of_calls.push(class);
        }
        Table { spec, calls, states: Interner::new(), classes, read_only, of_calls }
    }

    pub(super) fn number(&mut self, state: S::State) -> StateId {
        self.states.number(state)
    }

    pub(super) fn state(&self, id: StateId) -> &S::State {
        self.states.get(id)
    }
}

impl<S: SequentialSpec> Problem for Table<'_, S> {
    fn calls(&self) -> usize {
        self.calls.len()
    }

    fn invoked(&self, call: usize) -> u64 {
        self.calls[call].invoked
    }

    fn returned(&self, call: usize) -> Option<u64> {
        self.calls[call].returned
    }

    fn class(&self, call: usize) -> Class {
        self.of_calls[call]
    }

    fn is_read_only(&self, class: Class) -> bool {
        self.read_only[class as usize]
    }

    fn place(&self, call: usize) -> Option<i64> {
        self.spec.place(&self.calls[call].op)
    }

    fn step(&mut self, state: StateId, class: Class) -> Option<StateId> {
        let next = self.spec.step(self.states.get(state), self.classes.get(class))?;
        Some(self.states.number(next))
    }

    fn states(&self) -> usize {
        self.states.len()
    }

    fn keep_only(&mut self, kept: &mut [StateId]) {
        self.states.keep_only(kept);
    }
}

/// The transitions between states that were asked for, so that a spec computes each of them once.
pub(super) struct Transitions<'p> {
    problem: &'p mut dyn Problem,
    known: FxHashMap<(StateId, Class), StateId>,
}

impl<'p> Transitions<'p> {
    pub(super) fn new(problem: &'p mut dyn Problem) -> Transitions<'p> {
        Transitions { problem, known: FxHashMap::default() }
    }

    pub(super) fn problem(&self) -> &dyn Problem {
        self.problem
    }

    pub(super) fn problem_mut(&mut self) -> &mut dyn Problem {
        self.problem
    }

    pub(super) fn step(&mut self, state: StateId, class: Class) -> Option<StateId> {
        if let Some(&next) = self.known.get(&(state, class)) {
            return (next != ILLEGAL).then_some(next);
        }
        let next = self.problem.step(state, class);
        if self.known.len() >= STEPS_MAX {
            self.known.clear();
        }
        self.known.insert((state, class), next.unwrap_or(ILLEGAL));
        next
    }

    /// Drops all states except the given ones, which get new numbers.
    pub(super) fn keep_only(&mut self, kept: &mut [StateId]) {
        self.problem.keep_only(kept);
        self.known.clear();
    }
}
