//! Checks a history while it is recorded, in bounded memory, and finds the first anomaly soon after it happened.
//!
//! Each part of the state is checked independently, one window at a time. A window ends when the part has no open
//! operations other than those of unknown outcome. Then all operations of the window are decided, and only the possible
//! states and their used operations are kept ([`QuiescentState`]). So memory depends on how long a part is continuously
//! busy, not on the duration of the run. Operations that touch several parts are not supported.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::SequentialSpec;
use super::call::Call;
use super::search::{DeadEnd, Decision, QuiescentState, search_between};
use crate::budget::{Budget, Stop};
use crate::history::OpId;

/// A result of the online check.
#[derive(Clone, Debug, PartialEq)]
pub enum OnlineResult<Op, State> {
    /// No order explains the responses on a part.
    Anomaly {
        /// The part.
        part: String,
        /// The point at which every order fails.
        stuck: DeadEnd<State>,
        /// The operations of the window, and earlier ones that may have taken effect in it.
        calls: Vec<Call<Op>>,
        /// The possible configurations at the beginning of the window.
        began: Vec<QuiescentState<State>>,
    },
    /// A part can no longer be checked.
    Undecided {
        /// The part.
        part: String,
        /// The exhausted resource.
        stop: Stop,
    },
}

/// A check that runs while the history is recorded.
pub struct OnlineSearch<'s, S: SequentialSpec> {
    spec: &'s S,
    budget: Budget,
    window_max: usize,
    parts: BTreeMap<String, Window<S>>,
    decided: u64,
}

struct Window<S: SequentialSpec> {
    /// Invocation positions of the open operations.
    open: FxHashMap<OpId, u64>,
    /// Operations since the last border.
    calls: Vec<Call<S::Op>>,
    /// Earlier operations of unknown outcome that may have taken effect or may still do so.
    infos: Vec<Call<S::Op>>,
    borders: Vec<QuiescentState<S::State>>,
    /// Whether the part was undecided once. Later operations then allow no conclusion.
    lost: bool,
}

impl<'s, S: SequentialSpec> OnlineSearch<'s, S> {
    /// Starts a check. A part is given up if it has more than `window_max` operations without an idle moment between
    /// them.
    pub fn new(spec: &'s S, budget: Budget, window_max: usize) -> OnlineSearch<'s, S> {
        OnlineSearch { spec, budget, window_max, parts: BTreeMap::new(), decided: 0 }
    }

    /// Records the invocation of an operation on a part; `at` is its position.
    pub fn invoked(&mut self, part: &str, id: OpId, at: u64) {
        let spec = self.spec;
        let window = match self.parts.get_mut(part) {
            Some(window) => window,
            None => self.parts.entry(part.to_owned()).or_insert_with(|| Window::new(spec)),
        };
        window.open.insert(id, at);
    }

    /// Records the response to an operation; `at` is its position.
    pub fn returned(
        &mut self,
        part: &str,
        id: OpId,
        op: S::Op,
        at: u64,
    ) -> Option<OnlineResult<S::Op, S::State>> {
        let window = self.parts.get_mut(part)?;
        let invoked = window.open.remove(&id)?;
        window.calls.push(Call { id, op, invoked, returned: Some(at) });
        self.settle(part)
    }

    /// Records that an operation's outcome will stay unknown: it may take effect at any time, or never.
    pub fn lost(&mut self, part: &str, id: OpId, op: S::Op) -> Option<OnlineResult<S::Op, S::State>> {
        let window = self.parts.get_mut(part)?;
        let invoked = window.open.remove(&id)?;
        if !self.spec.read_only(&op) {
            window.calls.push(Call { id, op, invoked, returned: None });
        }
        self.settle(part)
    }

    /// Records that an operation certainly took no effect.
    pub fn failed(&mut self, part: &str, id: OpId) -> Option<OnlineResult<S::Op, S::State>> {
        self.parts.get_mut(part)?.open.remove(&id)?;
        self.settle(part)
    }

    /// Returns the number of operations decided.
    pub fn decided(&self) -> u64 {
        self.decided
    }

    /// Returns the number of operations held in memory.
    pub fn held(&self) -> usize {
        self.parts.values().map(|window| window.open.len() + window.calls.len() + window.infos.len()).sum()
    }

    /// Decides the window if it ends here.
    fn settle(&mut self, part: &str) -> Option<OnlineResult<S::Op, S::State>> {
        let window = self.parts.get_mut(part)?;
        if window.lost {
            window.calls.clear();
            return None;
        }
        if !window.open.is_empty() {
            if window.calls.len() < self.window_max {
                return None;
            }
            window.give_up();
            return Some(OnlineResult::Undecided { part: part.to_owned(), stop: Stop::States });
        }
        let mut calls = std::mem::take(&mut window.infos);
        self.decided += window.calls.len() as u64;
        calls.append(&mut window.calls);
        match search_between(self.spec, &window.borders, &calls, &self.budget) {
            Ok(borders) => {
                window.infos = calls.into_iter().filter(|call| call.returned.is_none()).collect();
                window.borders = borders;
                window.forget_used();
                // Free the memory of an idle part: there may be many parts that are never used again.
                window.infos.shrink_to_fit();
                window.borders.shrink_to_fit();
                window.open = FxHashMap::default();
                None
            }
            Err(Decision::Illegal(stuck)) => {
                let began = std::mem::take(&mut window.borders);
                window.give_up();
                Some(OnlineResult::Anomaly { part: part.to_owned(), stuck, calls, began })
            }
            Err(Decision::Undecided { stop, .. }) => {
                window.give_up();
                Some(OnlineResult::Undecided { part: part.to_owned(), stop })
            }
            Err(Decision::Legal) => unreachable!("a legal window leads to borders"),
        }
    }
}

impl<S: SequentialSpec> Window<S> {
    fn new(spec: &S) -> Window<S> {
        let borders = vec![QuiescentState { state: spec.init(), used: Vec::new() }];
        Window { open: FxHashMap::default(), calls: Vec::new(), infos: Vec::new(), borders, lost: false }
    }

    fn give_up(&mut self) {
        self.lost = true;
        self.calls = Vec::new();
        self.infos = Vec::new();
        self.borders = Vec::new();
    }

    /// Drops operations that have taken effect in every possible configuration.
    fn forget_used(&mut self) {
        let borders = &mut self.borders;
        let everywhere = |id: &OpId| borders.iter().all(|border| border.used.contains(id));
        let (done, left): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.infos).into_iter().partition(|call| everywhere(&call.id));
        for border in borders {
            border.used.retain(|id| done.iter().all(|call| call.id != *id));
        }
        self.infos = left;
    }
}
