//! One part of a history as a problem for the search. Asks the model for steps in batches, and remembers them.

use std::rc::Rc;

use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::session::{Failure, Session, quoted};
use crate::budget::{Budget, Stop};
use crate::history::{History, OpId};
use crate::linearizability::{
    CALLS_AHEAD, Call, Class, Configuration, End, Interner, Problem, SEVERAL, StateId, explore,
};

/// So many steps of a process are all asked twice, and then those of one batch in [`REPEATED_EVERY`].
const REPEATED_FIRST: usize = 20_000;
const REPEATED_EVERY: usize = 16;
/// States with longer text, in bytes, get no steps that the search may never need.
const SMALL_STATE: usize = 1000;
const FEW_STATES: usize = 8;

/// The JSON text of a state.
pub(super) type State = Rc<str>;

/// A state, and the operations of unknown outcome that have led to it.
pub(super) type Start = (State, Vec<OpId>);

pub(super) enum Explored {
    /// The configurations at the end.
    Order(Vec<Start>),
    /// An operation that is impossible in all these states.
    DeadEnd(OpId, Vec<State>),
    Stopped(Stop, u64),
}

#[derive(Deserialize)]
struct Initial {
    states: Vec<Box<RawValue>>,
}

/// The next states for each operation of a batch. Go writes an empty list as null.
type Successors = Vec<Option<Vec<Box<RawValue>>>>;

#[derive(Deserialize)]
struct Answer<T> {
    next: T,
}

struct CallKind {
    is_read: bool,
    is_fail: bool,
    is_info: bool,
}

pub(super) struct Steps<'a> {
    pub(super) session: &'a mut Session,
    /// Text and kind of each class of operations.
    texts: Interner<String>,
    kinds: Vec<CallKind>,
    pub(super) initial: Vec<Start>,
    states: Interner<State>,
    /// The results of steps with [`SEVERAL`] next states.
    choices: Interner<Vec<StateId>>,
    known: FxHashMap<(StateId, Class), Option<StateId>>,
    /// The batches that were not repeated yet.
    batches: Vec<(StateId, Vec<Class>)>,
}

impl<'a> Steps<'a> {
    /// Loads operations, each with whether it is a read.
    pub(super) fn load(
        session: &'a mut Session,
        history: &History,
        part: &str,
        operations: &[(OpId, bool)],
    ) -> Result<(Steps<'a>, Vec<Call<Class>>), Failure> {
        let mut texts = Interner::new();
        let mut kinds = Vec::new();
        let mut calls = Vec::new();
        for &(id, is_read) in operations {
            let operation = history.operation(id);
            calls.push(Call::new(operation, texts.number(session.encode(operation))));
            if texts.len() > kinds.len() {
                kinds.push(CallKind { is_read, is_fail: operation.is_fail(), is_info: operation.is_info() });
            }
        }
        session.load(texts.values())?;
        let request = format!(r#"{{"type":"init","part":{part}}}"#);
        let Initial { states } = session.ask(&request)?;
        if states.is_empty() {
            return Err(session.failure("the model has no initial state", &request));
        }
        let steps = Steps {
            session,
            texts,
            kinds,
            initial: states.iter().map(|state| (state.get().into(), Vec::new())).collect(),
            states: Interner::new(),
            choices: Interner::new(),
            known: FxHashMap::default(),
            batches: Vec::new(),
        };
        Ok((steps, calls))
    }

    pub(super) fn is_read_only(&self, class: Class) -> bool {
        self.kinds[class as usize].is_read || self.kinds[class as usize].is_fail
    }

    /// Searches an order of calls that are sorted by id. Only an unlimited width finds all configurations at the end.
    pub(super) fn search(
        &mut self,
        starts: &[Start],
        calls: &[Call<Class>],
        width: usize,
        budget: &Budget,
    ) -> Result<Explored, Failure> {
        self.search_with_guess(starts, calls, &[], width, budget)
    }

    /// Like [`Steps::search`], but first tries the writes in the order of the indices in `guess`.
    pub(super) fn search_with_guess(
        &mut self,
        starts: &[Start],
        calls: &[Call<Class>],
        guess: &[usize],
        width: usize,
        budget: &Budget,
    ) -> Result<Explored, Failure> {
        let place = |id: &OpId| calls.binary_search_by_key(id, |call| call.id).ok();
        let numbered = |(state, used): &Start| Configuration {
            state: self.states.number(Rc::clone(state)),
            used: used.iter().filter_map(place).collect(),
        };
        let starts: Vec<Configuration> = starts.iter().map(numbered).collect();
        let mut problem = Searched {
            steps: self,
            calls,
            guess,
            budget,
            expected: Vec::new(),
            fetched: 0,
            done: 0,
            end: None,
        };
        let found = explore(&mut problem, &starts, budget, width);
        if let Some(end) = problem.end {
            return end;
        }
        let text = |id: StateId| Rc::clone(self.states.get(id));
        let start =
            |end: Configuration| (text(end.state), end.used.iter().map(|call| calls[*call].id).collect());
        Ok(match found {
            Ok(ends) => Explored::Order(ends.into_iter().map(start).collect()),
            Err(End::DeadEnd { call, states }) => {
                Explored::DeadEnd(calls[call].id, states.into_iter().map(text).collect())
            }
            Err(End::Stopped { stop, done }) => Explored::Stopped(stop, done),
        })
    }

    /// Asks for all or some of the batches again, backwards, which exposes randomness and hidden state.
    pub(super) fn repeat(&mut self, is_thorough: bool, budget: &Budget) -> Result<(), Failure> {
        let mut first = REPEATED_FIRST.saturating_sub(self.session.steps - self.known.len());
        let mut batches = std::mem::take(&mut self.batches);
        let mut number = self.session.steps;
        batches.retain(|(_, classes)| {
            number += 1;
            first = first.saturating_sub(classes.len());
            is_thorough || first > 0 || number.is_multiple_of(REPEATED_EVERY)
        });
        for (state, mut classes) in batches.into_iter().rev().take_while(|_| budget.go_on().is_ok()) {
            classes.reverse();
            for (class, second) in classes.iter().zip(self.ask(state, &classes)?) {
                let first = self.known[&(state, *class)];
                if first != second && self.meaning(first) != self.meaning(second) {
                    let [first, second] = [first, second].map(|next| quoted(&self.meaning(next)));
                    let sentence = format!("the model answered one step in two ways, {first} and {second}");
                    return Err(self.wrong_step(&sentence, state, *class));
                }
            }
        }
        Ok(())
    }

    fn ask(&mut self, state: StateId, classes: &[Class]) -> Result<Vec<Option<StateId>>, Failure> {
        let request =
            format!(r#"{{"type":"step","state":{},"operations":{classes:?}}}"#, self.states.get(state));
        let Answer { next } = self.session.ask(&request).map_err(|why| self.with_operations(why, classes))?;
        self.number_states(state, classes, next)
    }

    /// Asks for the batches of a walk, and returns the states of those that the model has answered.
    fn walk(&mut self, mut state: StateId, batches: Vec<Vec<Class>>) -> Result<Vec<StateId>, Failure> {
        let request =
            format!(r#"{{"type":"walk","state":{},"operations":{batches:?}}}"#, self.states.get(state));
        let Answer::<Vec<Successors>> { next } =
            self.session.ask(&request).map_err(|why| self.with_operations(why, &batches.concat()))?;
        let mut states = Vec::new();
        for (classes, next) in batches.into_iter().zip(next) {
            let results = self.number_states(state, &classes, next)?;
            self.remember(state, classes, &results);
            states.push(state);
            let Some(after) = results[0].filter(|after| after & SEVERAL == 0) else { break };
            state = after;
        }
        Ok(states)
    }

    fn remember(&mut self, state: StateId, classes: Vec<Class>, results: &[Option<StateId>]) {
        for (class, next) in classes.iter().zip(results) {
            self.session.steps += 1;
            self.session.refused += usize::from(next.is_none());
            self.known.insert((state, *class), *next);
        }
        self.batches.push((state, classes));
    }

    fn with_operations(&self, why: Failure, classes: &[Class]) -> Failure {
        let listed: Vec<&str> = classes.iter().map(|class| &**self.texts.get(*class)).collect();
        Failure(format!("{why}; the operations were {}", quoted(&listed.join(", "))))
    }

    /// Checks the answer to a batch, and replaces its states by their numbers.
    fn number_states(
        &mut self,
        state: StateId,
        classes: &[Class],
        next: Successors,
    ) -> Result<Vec<Option<StateId>>, Failure> {
        if next.len() != classes.len() {
            let sentence = format!("the model answered {} of {} steps", next.len(), classes.len());
            return Err(self.wrong_step(&sentence, state, classes[0]));
        }
        let mut results = Vec::with_capacity(next.len());
        for (class, next) in classes.iter().zip(next) {
            let mut ids: Vec<StateId> =
                next.iter().flatten().map(|next| self.states.number(next.get().into())).collect();
            ids.sort_unstable();
            ids.dedup();
            let next = match ids[..] {
                [] => None,
                [only] => Some(only),
                _ => Some(SEVERAL | self.choices.number(ids)),
            };
            let CallKind { is_read, is_fail, .. } = self.kinds[*class as usize];
            if (is_read || is_fail)
                && next.is_some_and(|next| next != state)
                && self.meaning(next) != self.meaning(Some(state))
            {
                let what = if is_fail { "an operation that failed" } else { "a read" };
                let sentence =
                    format!("the model changed the state to {} in {what}", quoted(&self.meaning(next)));
                return Err(self.wrong_step(&sentence, state, *class));
            }
            results.push(next);
        }
        Ok(results)
    }

    /// The states after a step, whatever the order of their fields.
    fn meaning(&self, next: Option<StateId>) -> String {
        let ids = match next {
            Some(id) if id & SEVERAL != 0 => self.choices.get(id & !SEVERAL).as_slice(),
            Some(_) | None => next.as_slice(),
        };
        let parsed = |text: &State| serde_json::from_str::<Value>(text).unwrap_or_else(|_| json!(**text));
        let mut texts: Vec<String> = ids.iter().map(|id| parsed(self.states.get(*id)).to_string()).collect();
        texts.sort();
        format!("[{}]", texts.join(", "))
    }

    fn wrong_step(&mut self, sentence: &str, state: StateId, class: Class) -> Failure {
        let step = format!("the operation {} in the state {}", self.texts.get(class), self.states.get(state));
        self.session.failure(sentence, &step)
    }
}

struct Searched<'s, 'a> {
    steps: &'s mut Steps<'a>,
    calls: &'s [Call<Class>],
    guess: &'s [usize],
    budget: &'s Budget,
    expected: Vec<Class>,
    /// Number of batches since the last return.
    fetched: usize,
    done: u64,
    /// Once it is set, every step is impossible, so that the search ends soon.
    end: Option<Result<Explored, Failure>>,
}

impl Searched<'_, '_> {
    /// Asks for a step, and for the others that the search is likely to need in that state.
    fn fetch(&mut self, state: StateId, class: Class) -> Result<(), Failure> {
        let steps = &mut *self.steps;
        // The search tries operations of unknown outcome only as a last resort.
        let is_info = |class: Class| steps.kinds[class as usize].is_info;
        let is_wanted =
            |other: &Class| is_info(*other) == is_info(class) && !steps.known.contains_key(&(state, *other));
        let mut classes = vec![class];
        self.fetched += 1;
        // Of many new states, few live until the next calls.
        let skipped = if self.fetched > FEW_STATES { CALLS_AHEAD } else { 0 };
        if steps.states.get(state).len() <= SMALL_STATE {
            classes.extend(self.expected.iter().rev().skip(skipped).copied().filter(is_wanted));
        }
        classes.sort_unstable();
        classes.dedup();
        let results = steps.ask(state, &classes)?;
        steps.remember(state, classes, &results);
        Ok(())
    }

    /// Asks the model, unless the search must end.
    fn attempt<T>(&mut self, ask: impl FnOnce(&mut Self) -> Result<T, Failure>) -> Option<T> {
        if self.end.is_some() {
            return None;
        }
        if let Err(stop) = self.budget.go_on() {
            self.end = Some(Ok(Explored::Stopped(stop, self.done)));
            return None;
        }
        ask(self).map_err(|failure| self.end = Some(Err(failure))).ok()
    }
}

impl Problem for Searched<'_, '_> {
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
        self.calls[call].op
    }

    fn is_read_only(&self, class: Class) -> bool {
        self.steps.is_read_only(class)
    }

    fn place(&self, _call: usize) -> Option<i64> {
        None
    }

    fn expect(
        &mut self,
        done: u64,
        open: &mut dyn Iterator<Item = Class>,
        next: &mut dyn Iterator<Item = usize>,
    ) {
        self.done = done;
        self.fetched = 0;
        self.expected.clear();
        self.expected.extend(open.chain(next.map(|call| self.calls[call].op)));
    }

    fn step(&mut self, state: StateId, class: Class) -> Option<StateId> {
        if !self.steps.known.contains_key(&(state, class)) {
            self.attempt(|this| this.fetch(state, class));
        }
        *self.steps.known.get(&(state, class)).filter(|_| self.end.is_none())?
    }

    fn guessed_order(&self) -> &[usize] {
        self.guess
    }

    fn walk(&mut self, state: StateId, batches: Vec<Vec<Class>>) -> Vec<StateId> {
        if !self.steps.session.can("walk") || self.steps.states.get(state).len() > SMALL_STATE {
            return Vec::new();
        }
        self.attempt(|this| this.steps.walk(state, batches)).unwrap_or_default()
    }

    fn is_opaque(&self) -> bool {
        true
    }

    fn choices(&self, several: StateId) -> &[StateId] {
        self.steps.choices.get(several & !SEVERAL)
    }

    fn states(&self) -> usize {
        self.steps.states.len()
    }

    fn keep_only(&mut self, kept: &mut [StateId]) {
        if self.end.is_none() {
            self.end = self.steps.repeat(false, self.budget).err().map(Err);
        }
        self.steps.states.keep_only(kept);
        self.steps.choices = Interner::new();
        self.steps.known.clear();
        self.steps.batches.clear();
    }
}
