//! Runs concurrent clients against a reference, which may mistreat one effect.

use super::draw::Draw;
use super::operation::{Op, Outcome, Request};
use super::reference::Reference;

const CLIENTS_MAX: usize = 3;
const INFO_PERCENT: usize = 8;
const FAIL_PERCENT: usize = 6;
const LAG_PERCENT: usize = 40;
/// An error that says nothing about the state.
pub(crate) const UNAVAILABLE: &str = "unavailable";

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Mistake {
    Dropped,
    Doubled,
    /// The effect follows that of a later request.
    Delayed,
    /// The effect goes to another object.
    Misplaced,
    /// The request fails, and has its effect.
    Denied,
    /// The answer comes from an earlier state.
    Stale,
    /// The object returns to an earlier state.
    RolledBack,
}

impl Mistake {
    pub(crate) const ALL: [Mistake; 7] = [
        Mistake::Dropped,
        Mistake::Doubled,
        Mistake::Delayed,
        Mistake::Misplaced,
        Mistake::Denied,
        Mistake::Stale,
        Mistake::RolledBack,
    ];
}

struct Execution<'a, R: Reference> {
    reference: &'a R,
    draw: &'a mut Draw,
    keys: Vec<Option<String>>,
    /// All states of each key; the last is the current one.
    states: Vec<Vec<R::State>>,
    ops: Vec<Op>,
    position: usize,
    /// The mistake that is still to be made, and the first operation that it may hit.
    mistake: Option<(Mistake, usize)>,
    /// Requests that take effect after their completion, with their keys.
    late: Vec<(usize, Request)>,
}

/// Returns a history; `None` if it gave no occasion for the mistake.
pub(crate) fn execute<R: Reference>(
    reference: &R,
    draw: &mut Draw,
    mistake: Option<Mistake>,
) -> Option<Vec<Op>> {
    let keys = reference.keys(draw);
    let count = 5 + draw.below(4) + 2 * keys.len();
    let clients = 1 + draw.below(CLIENTS_MAX);
    let mistake = mistake.map(|mistake| (mistake, draw.below(count - 2)));
    let states = vec![vec![R::State::default()]; keys.len()];
    let mut run =
        Execution { reference, draw, keys, states, ops: Vec::new(), position: 0, mistake, late: Vec::new() };
    run.ask_each_object(&reference.first_requests(), false);
    run.load(run.ops.len() + count, clients);
    run.ask_each_object(&reference.final_requests(), true);
    reference.record(&mut run.ops);
    run.mistake.is_none().then_some(run.ops)
}

impl<R: Reference> Execution<'_, R> {
    fn load(&mut self, count: usize, clients: usize) {
        // For each client its process, and its open operation with whether that was served.
        let mut open: Vec<(usize, Option<(usize, bool)>)> =
            (0..clients).map(|client| (client, None)).collect();
        while self.ops.len() < count || open.iter().any(|(_, op)| op.is_some()) {
            let (process, op) = &mut open[self.draw.below(clients)];
            *op = match *op {
                None if self.ops.len() < count => {
                    let key = self.draw.below(self.keys.len());
                    let request = self.reference.request(&self.state(key), self.draw);
                    Some((self.invoke(*process, key, request, false), false))
                }
                None => None,
                Some((index, false)) => {
                    self.serve_unreliably(index);
                    Some((index, true))
                }
                Some((index, true)) => {
                    self.ops[index].ended = self.next_position();
                    *process += if self.ops[index].outcome == Outcome::Info { clients } else { 0 };
                    None
                }
            };
        }
    }

    fn ask_each_object(&mut self, requests: &[Request], is_final: bool) {
        let process = self.ops.iter().map(|op| op.process + 1).max().unwrap_or(0);
        for key in 0..self.keys.len() {
            for request in requests {
                let index = self.invoke(process, key, request.clone(), is_final);
                self.ops[index].outcome = self.serve(index);
                self.ops[index].ended = self.next_position();
            }
        }
    }

    fn next_position(&mut self) -> usize {
        self.position += 1;
        self.position - 1
    }

    fn state(&self, key: usize) -> R::State {
        self.states[key].last().expect("an initial state").clone()
    }

    fn key_of(&self, index: usize) -> usize {
        self.keys.iter().position(|key| *key == self.ops[index].key).expect("a known key")
    }

    fn invoke(&mut self, process: usize, key: usize, request: Request, is_final: bool) -> usize {
        let (key, invoked) = (self.keys[key].clone(), self.next_position());
        self.ops.push(Op {
            process,
            key,
            request,
            outcome: Outcome::Info,
            invoked,
            ended: invoked,
            is_final,
        });
        self.ops.len() - 1
    }

    fn serve_unreliably(&mut self, index: usize) {
        if self.draw.chance(FAIL_PERCENT) {
            self.ops[index].outcome = Outcome::Fail(UNAVAILABLE);
        } else if !self.draw.chance(INFO_PERCENT) {
            self.ops[index].outcome = self.serve(index);
            if self.draw.chance(50)
                && let Some((key, request)) = self.late.pop()
            {
                self.apply(key, &request);
            }
        } else {
            // A request without an answer takes effect now, later or never.
            let (key, request) = (self.key_of(index), self.ops[index].request.clone());
            match self.draw.below(3) {
                0 => self.apply(key, &request),
                1 => self.late.push((key, request)),
                _ => {}
            }
        }
    }

    fn step(&mut self, state: &R::State, request: &Request) -> (Outcome, R::State) {
        self.draw.any(self.reference.outcomes(state, request)).expect("each request has an outcome")
    }

    fn apply(&mut self, key: usize, request: &Request) {
        let (_, next) = self.step(&self.state(key), request);
        self.states[key].push(next);
    }

    fn serve(&mut self, index: usize) -> Outcome {
        let (key, request) = (self.key_of(index), self.ops[index].request.clone());
        let state = self.state(key);
        let (mut outcome, next) = self.step(&state, &request);
        let earlier = self.draw.any(self.states[key].iter().filter(|earlier| **earlier != state)).cloned();
        let changes = next != state;
        let may_lag = self.reference.reads_may_lag() && !self.ops[index].is_final;
        match (self.mistake.filter(|(_, from)| index >= *from).map(|(mistake, _)| mistake), earlier) {
            (Some(Mistake::Dropped), _) if changes => {}
            (Some(Mistake::Doubled), _) if changes => {
                self.states[key].push(next);
                self.apply(key, &request);
            }
            (Some(Mistake::Delayed), _) if changes => self.late.insert(0, (key, request)),
            (Some(Mistake::Misplaced), _) if changes && self.keys.len() > 1 => {
                self.apply((key + 1) % self.keys.len(), &request);
            }
            (Some(Mistake::Denied), _) if changes => {
                self.states[key].push(next);
                outcome = Outcome::Fail(UNAVAILABLE);
            }
            (Some(Mistake::Stale), Some(earlier)) => {
                self.states[key].push(next);
                outcome = self.step(&earlier, &request).0;
            }
            (Some(Mistake::RolledBack), Some(earlier)) => self.states[key].push(earlier),
            (_, Some(earlier)) if !changes && may_lag && self.draw.chance(LAG_PERCENT) => {
                let (old, same) = self.step(&earlier, &request);
                return if same == earlier { old } else { outcome };
            }
            _ => {
                self.states[key].push(next);
                return outcome;
            }
        }
        self.mistake = None;
        outcome
    }
}
