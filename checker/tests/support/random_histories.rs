//! Generates small random histories. Each operation takes effect at a point between its invocation and its return, or
//! possibly never if its outcome is unknown. Then some responses are changed.

use checker::history::OpId;
use checker::history::event::{Event, What};
use checker::linearizability::Call;
use checker::spec::SequentialSpec;
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use super::script::error;

pub fn rng(seed: u64) -> ChaCha8Rng {
    ChaCha8Rng::seed_from_u64(seed)
}

/// Returns the number of histories for a differential test: a batch times `ASSAY_ROUNDS`, which the nightly sets, or else a
/// third of a batch.
pub fn rounds(batch: u64) -> u64 {
    variable("ASSAY_ROUNDS").map_or(batch / 3, |batches| batch * batches)
}

/// Returns the seeds of these histories, starting at `ASSAY_SEED`, so that a failure can be reproduced directly.
pub fn seeds(rounds: u64) -> std::ops::Range<u64> {
    let first = variable("ASSAY_SEED").unwrap_or(0);
    first..first + rounds
}

pub fn variable(name: &str) -> Option<u64> {
    let value = std::env::var(name).ok()?;
    Some(value.parse().unwrap_or_else(|_| panic!("{name} is a number, not `{value}`")))
}

pub struct Shape {
    pub calls: usize,
    pub processes: usize,
    pub info_percent: u32,
}

/// Runs `is_legal` for each seed, with a generator and one of the shapes. To prove anything, more than
/// `illegal_percent_min` and less than 90 % of its histories must be illegal.
pub fn trials(
    count: u64,
    shapes: &[Shape],
    illegal_percent_min: u64,
    mut is_legal: impl FnMut(u64, &mut ChaCha8Rng, &Shape) -> bool,
) {
    let rounds = rounds(count);
    let is_illegal = |&seed: &u64| !is_legal(seed, &mut rng(seed), &shapes[seed as usize % shapes.len()]);
    let illegal = seeds(rounds).filter(is_illegal).count() as u64;
    let is_mixed = illegal > rounds * illegal_percent_min / 100 && illegal < rounds * 9 / 10;
    assert!(is_mixed, "{illegal} of {rounds} are illegal");
}

/// A history, and the order in which its operations took effect. Operations that never did are not in that order.
pub struct Executed<Op> {
    pub calls: Vec<Call<Op>>,
    effects: Vec<usize>,
}

impl<Op: Clone> Executed<Op> {
    /// Returns a minimal set of operations for which `still` holds when only these are executed, in the same order.
    pub fn smallest<S: SequentialSpec<Op = Op>>(
        &self,
        spec: &S,
        answer: impl Fn(&S::State, &Op) -> Op,
        still: impl Fn(&[Call<Op>]) -> bool,
    ) -> Vec<Call<Op>> {
        let execute = |kept: &[bool]| {
            let (mut state, mut calls) = (spec.init(), self.calls.clone());
            for &index in self.effects.iter().filter(|index| kept[**index]) {
                if calls[index].returned.is_some() {
                    calls[index].op = answer(&state, &calls[index].op);
                }
                state = spec.step(&state, &calls[index].op).unwrap_or(state);
            }
            let mut kept = kept.iter();
            calls.retain(|_| *kept.next().expect("there is one for each"));
            calls
        };
        let all = self.calls.len();
        let mut kept = vec![true; all];
        loop {
            let before = kept.clone();
            // Operations that depend on each other, for example by a revision or value, can only be removed together.
            for (one, two) in (0..all).flat_map(|one| (one..all).map(move |two| (one, two))) {
                if kept[one] && kept[two] {
                    (kept[one], kept[two]) = (false, false);
                    let can_go = still(&execute(&kept));
                    (kept[one], kept[two]) = (!can_go, !can_go);
                }
            }
            if kept == before {
                return execute(&kept);
            }
        }
    }
}

/// Generates a history that is linearizable by construction; see [`executed`].
pub fn linearizable<S: SequentialSpec, R: Rng>(
    spec: &S,
    shape: &Shape,
    rng: &mut R,
    ask: impl FnMut(&mut R) -> S::Op,
    answer: impl FnMut(&S::State, &S::Op) -> S::Op,
) -> Vec<Call<S::Op>> {
    executed(spec, shape, rng, ask, answer).calls
}

/// Executes operations. `ask` generates one without its response, and `answer` adds the response that the state at that
/// point requires.
pub fn executed<S: SequentialSpec, R: Rng>(
    spec: &S,
    shape: &Shape,
    rng: &mut R,
    mut ask: impl FnMut(&mut R) -> S::Op,
    mut answer: impl FnMut(&S::State, &S::Op) -> S::Op,
) -> Executed<S::Op> {
    let mut state = spec.init();
    let mut calls: Vec<Call<S::Op>> = Vec::new();
    let mut effects = Vec::new();
    // Open calls: index, whether it was executed, and whether it will never return.
    let mut open: Vec<(usize, bool, bool)> = Vec::new();
    let mut at = 0;
    loop {
        let can_invoke = calls.len() < shape.calls && open.len() < shape.processes;
        if !can_invoke && open.is_empty() {
            return Executed { calls, effects };
        }
        if can_invoke && (open.is_empty() || rng.random_bool(0.5)) {
            let op = ask(rng);
            open.push((calls.len(), false, rng.random_ratio(shape.info_percent, 100)));
            calls.push(Call { id: OpId(calls.len() as u32), op, invoked: at, returned: None });
            at += 1;
            continue;
        }
        let chosen = rng.random_range(0..open.len());
        let (index, done, info) = open[chosen];
        let never = info && rng.random_bool(0.5);
        if !done && !never {
            if !info {
                calls[index].op = answer(&state, &calls[index].op);
            }
            match spec.step(&state, &calls[index].op) {
                Some(next) => state = next,
                // A read that will never get a response.
                None => assert!(info, "the answer that the state demands is legal: {:?}", calls[index]),
            }
            effects.push(index);
            open[chosen].1 = true;
        }
        // Either the operation has taken effect by now, or it never will.
        if info || rng.random_bool(0.5) {
            open.swap_remove(chosen);
            if !info {
                calls[index].returned = Some(at);
                at += 1;
            }
        }
    }
}

/// The invocations and returns in order: time, whether it is a return, and the index of the call.
pub fn timeline<Op>(calls: &[Call<Op>]) -> Vec<(u64, bool, usize)> {
    let mut order = Vec::new();
    for (index, call) in calls.iter().enumerate() {
        order.push((call.invoked, false, index));
        order.extend(call.returned.map(|at| (at, true, index)));
    }
    order.sort_unstable();
    order
}

/// Converts calls to events as they would be recorded. Each call has its own process, and the lack of a response is
/// known immediately. `describe` returns the function, the key, the request and the response.
pub fn events<Op>(
    calls: &[Call<Op>],
    describe: impl Fn(&Op) -> (&'static str, Option<String>, Value, Value),
) -> Vec<Event> {
    let mut events: Vec<Event> = Vec::new();
    let mut push = |what| events.push(Event { i: events.len() as u64, t: events.len() as u64, what });
    for (_, returns, index) in timeline(calls) {
        let (p, (f, key, request, response)) = (index as u64, describe(&calls[index].op));
        if returns {
            push(What::Ok { p, f: f.to_owned(), key, value: response.into(), rev: None });
            continue;
        }
        push(What::Invoke { p, node: None, f: f.to_owned(), key: key.clone(), value: request.into() });
        if calls[index].returned.is_none() {
            push(What::Info { p, f: f.to_owned(), key, error: error("deadline") });
        }
    }
    events
}
