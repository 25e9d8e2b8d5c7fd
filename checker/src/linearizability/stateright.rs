//! Compares with another implementation: stateright's `LinearizabilityTester` on the same spec.
//!
//! The tester enumerates interleavings without memoization, so it suits only small histories of tens of operations. It
//! shares no code with [`search`](super::search()), so it can be used to test the search.

use std::cell::{Cell, RefCell};

use std::rc::Rc;

use ::stateright::semantics::{ConsistencyTester, LinearizabilityTester, SequentialSpec as Reference};
use rustc_hash::FxHashMap;

use super::SequentialSpec;
use super::call::Call;
use crate::budget::{Budget, Stop};

/// Stack size: the tester's recursion is as deep as the history is long.
const STACK_BYTES_PER_CALL: usize = 8 << 10;
const STACK_BYTES_MIN: usize = 8 << 20;
const STEPS_PER_LOOK: u32 = 256;

/// Returns whether stateright's tester finds an order.
///
/// # Errors
/// [`Stop`] if the budget ran out first.
pub fn decide<S: SequentialSpec>(spec: &S, calls: &[Call<S::Op>], budget: &Budget) -> Result<bool, Stop> {
    let mut events: Vec<Event> = Vec::new();
    for (index, call) in calls.iter().enumerate() {
        if call.returned.is_none() && spec.read_only(&call.op) {
            continue;
        }
        events.push((call.invoked, false, index));
        events.extend(call.returned.map(|returned| (returned, true, index)));
    }
    with_stack_for(
        calls.len(),
        Box::new(|| {
            let init = Rc::new(spec.init());
            let states = RefCell::new((vec![init.clone()], FxHashMap::from_iter([(init, 0)])));
            ask(events, calls.len(), budget, &|state, call| {
                let (states, numbers) = &mut *states.borrow_mut();
                let next = Rc::new(spec.step(&states[state], &calls[call].op)?);
                Some(*numbers.entry(next.clone()).or_insert_with(|| {
                    states.push(next);
                    states.len() - 1
                }))
            })
        }),
    )
}

fn with_stack_for(
    calls: usize,
    ask: Box<dyn FnOnce() -> Result<bool, Stop> + Send + '_>,
) -> Result<bool, Stop> {
    let tester = std::thread::Builder::new().stack_size(STACK_BYTES_MIN + STACK_BYTES_PER_CALL * calls);
    std::thread::scope(|scope| match tester.spawn_scoped(scope, ask) {
        Ok(handle) => handle.join().unwrap_or(Err(Stop::States)),
        Err(_) => Err(Stop::States),
    })
}

/// Position in the history, whether the event is a return, and the index of the call.
type Event = (u64, bool, usize);

/// Maps a numbered state and a call to the number of the next state. With numbers, the tester is compiled only once and
/// not for each spec.
type Step<'a> = &'a dyn Fn(usize, usize) -> Option<usize>;

fn ask(mut events: Vec<Event>, calls: usize, budget: &Budget, step: Step<'_>) -> Result<bool, Stop> {
    let watch = Rc::new(BudgetGuard { budget, stop: Cell::new(None), steps: Cell::new(0) });
    let mut tester = LinearizabilityTester::new(Adapter { step, state: 0, watch: watch.clone() });
    events.sort();
    // A thread of the tester runs one call at a time, so each call takes the lowest idle thread.
    let mut busy: Vec<bool> = Vec::new();
    let mut thread_of = vec![0; calls];
    for (_, returns, index) in events {
        if returns {
            busy[thread_of[index]] = false;
            let told = tester.on_return(thread_of[index], ());
            assert!(
                told.is_ok(),
                "a call returns once, on the thread that it was invoked on: {:?}",
                told.err()
            );
        } else {
            let thread = busy.iter().position(|busy| !busy).unwrap_or(busy.len());
            busy.resize(busy.len().max(thread + 1), false);
            busy[thread] = true;
            thread_of[index] = thread;
            let told = tester.on_invoke(thread, index);
            assert!(told.is_ok(), "a free thread may invoke: {:?}", told.err());
        }
    }
    let consistent = tester.is_consistent();
    match watch.stop.get() {
        // After a stop, a negative result means nothing.
        Some(stop) if !consistent => Err(stop),
        Some(_) | None => Ok(consistent),
    }
}

/// Makes every further step fail once the budget is exhausted, so that the recursion unwinds.
struct BudgetGuard<'a> {
    budget: &'a Budget,
    stop: Cell<Option<Stop>>,
    steps: Cell<u32>,
}

impl BudgetGuard<'_> {
    fn goes_on(&self) -> bool {
        if self.stop.get().is_some() {
            return false;
        }
        self.steps.set(self.steps.get().wrapping_add(1));
        if self.steps.get().is_multiple_of(STEPS_PER_LOOK) {
            self.stop.set(self.budget.go_on().err());
        }
        self.stop.get().is_none()
    }
}

#[derive(Clone)]
struct Adapter<'a> {
    step: Step<'a>,
    state: usize,
    watch: Rc<BudgetGuard<'a>>,
}

impl Reference for Adapter<'_> {
    type Op = usize;
    type Ret = ();

    fn invoke(&mut self, call: &usize) {
        // The tester calls this only for in-flight calls, which may always take effect.
        self.is_valid_step(call, &());
    }

    fn is_valid_step(&mut self, call: &usize, _answer: &()) -> bool {
        let next = if self.watch.goes_on() { (self.step)(self.state, *call) } else { None };
        self.state = next.unwrap_or(self.state);
        next.is_some()
    }
}
