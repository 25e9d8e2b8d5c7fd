//! Queues and stacks.

use serde_json::Value;

use crate::damage::draw::Draw;
use crate::damage::operation::{Op, Outcome, Request, by_key, ok, request};
use crate::damage::orders::has_order;
use crate::damage::reference::{Guarantee, Reference};

const EMPTY: &str = "empty";

pub(crate) struct Queue {
    spec: &'static str,
    put: &'static str,
    take: &'static str,
    has_unique_elements: bool,
    /// Whether a take from an empty queue fails, instead of answering null.
    refuses: bool,
}

impl Reference for Queue {
    type State = Vec<Value>;

    fn new(spec: &'static str, draw: &mut Draw) -> Queue {
        let (put, take) = if spec == "stack" { ("push", "pop") } else { ("enqueue", "dequeue") };
        Queue { spec, put, take, has_unique_elements: draw.chance(70), refuses: draw.chance(30) }
    }

    fn request(&self, _: &Vec<Value>, draw: &mut Draw) -> Request {
        match draw.below(10) {
            0..6 => request(self.put, if self.has_unique_elements { draw.fresh() } else { draw.value() }),
            6..9 => request(self.take, ()),
            _ => request("drain", ()),
        }
    }

    fn outcomes(&self, queue: &Vec<Value>, request: &Request) -> Vec<(Outcome, Vec<Value>)> {
        let take = |place: usize| {
            let mut rest = queue.clone();
            (ok(rest.remove(place)), rest)
        };
        match (request.f, self.spec) {
            ("enqueue" | "push", _) => {
                vec![(ok(()), [&queue[..], std::slice::from_ref(&request.value)].concat())]
            }
            ("drain", "stack") => vec![(ok(queue.iter().rev().cloned().collect::<Value>()), Vec::new())],
            ("drain", _) => vec![(ok(queue.clone()), Vec::new())],
            _ if queue.is_empty() => {
                vec![(if self.refuses { Outcome::Fail(EMPTY) } else { ok(()) }, Vec::new())]
            }
            (_, "fifo-queue") => vec![take(0)],
            (_, "stack") => vec![take(queue.len() - 1)],
            _ => (0..queue.len()).map(take).collect(),
        }
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![request("drain", ())]
    }

    fn refusals(&self, f: &str) -> &'static [&'static str] {
        if f == self.take { &[EMPTY] } else { &[] }
    }

    fn acknowledged(&self) -> &'static [&'static str] {
        &["enqueue", "push"]
    }

    fn agrees(&self, op: &Op, right: &Outcome) -> bool {
        op.outcome == *right || finds_nothing(&op.outcome) && finds_nothing(right)
    }
}

fn finds_nothing(outcome: &Outcome) -> bool {
    *outcome == ok(()) || *outcome == Outcome::Fail(EMPTY)
}

impl Guarantee for Queue {
    fn allows(&self, ops: &[Op]) -> bool {
        let mut drained = ops.iter().filter_map(|op| op.answer()?.as_array()).flatten();
        if drained.any(Value::is_null) && self.puts(ops, &Value::Null).is_empty() {
            return false;
        }
        by_key(ops).iter().all(|ops| {
            let single = self.without_drains(ops);
            match self.spec {
                "queue" | "total-queue" => self.has_sources(&single) && self.loses_nothing(ops, &single),
                _ => has_order(self, &single, |one, other| {
                    let is_same_drain = single[one].invoked == single[other].invoked;
                    single[one].precedes(&single[other]) || is_same_drain && one < other
                }),
            }
        })
    }
}

impl Queue {
    /// Replaces each drain by its takes, of which the last finds nothing.
    fn without_drains(&self, ops: &[Op]) -> Vec<Op> {
        let puts = ops.iter().filter(|op| op.request.f == self.put).count();
        let takes = |op: &Op| match &op.outcome {
            _ if op.request.f != "drain" => vec![op.clone()],
            outcome => {
                let outcomes = match outcome {
                    Outcome::Ok(taken, _) => {
                        taken.as_array().into_iter().flatten().cloned().map(ok).chain([ok(())]).collect()
                    }
                    Outcome::Fail(_) => Vec::new(),
                    Outcome::Info => vec![Outcome::Info; puts],
                };
                outcomes
                    .into_iter()
                    .map(|outcome| Op { request: request(self.take, ()), outcome, ..op.clone() })
                    .collect()
            }
        };
        ops.iter().flat_map(takes).collect()
    }

    fn puts<'a>(&self, ops: &'a [Op], element: &Value) -> Vec<&'a Op> {
        ops.iter().filter(|op| op.request.f == self.put && op.request.value == *element).collect()
    }

    fn takes<'a>(&self, ops: &'a [Op], element: &Value) -> Vec<&'a Op> {
        ops.iter().filter(|op| op.request.f == self.take && op.answer() == Some(element)).collect()
    }

    /// Returns whether each element came out at most as often as it had been put in, or at all for `total-queue`.
    fn has_sources(&self, ops: &[Op]) -> bool {
        let taken = ops.iter().filter(|op| op.request.f == self.take && !finds_nothing(&op.outcome));
        taken.filter_map(|take| Some((take, take.answer()?))).all(|(take, element)| {
            let sources = self.puts(ops, element).into_iter().filter(|put| put.may_affect(take)).count();
            let times =
                self.takes(ops, element).into_iter().filter(|other| other.ended <= take.ended).count();
            sources >= if self.spec == "total-queue" { 1 } else { times }
        })
    }

    /// Returns whether the elements came out that were acknowledged before the queue was empty for the last time. Each take
    /// without an answer excuses one.
    fn loses_nothing(&self, ops: &[Op], single: &[Op]) -> bool {
        let is_acknowledged =
            |put: &Op, empty: &Op| put.request.f == self.put && put.is_ok() && put.precedes(empty);
        // A single take may overlook elements, which then come out later.
        let overlooks = |empty: &Op| {
            let puts = single.iter().filter(|put| is_acknowledged(put, empty));
            puts.flat_map(|put| self.takes(single, &put.request.value)).any(|take| empty.precedes(take))
        };
        let is_drain = |op: &&Op| op.request.f == "drain" && op.is_ok();
        let last =
            ops.iter().rfind(|op| is_drain(op) || op.request.f == self.take && finds_nothing(&op.outcome));
        let last = last.filter(|last| is_drain(last) || !overlooks(last)).or(ops.iter().rfind(is_drain));
        let Some(empty) = last else { return true };
        let mut missing: Vec<&Value> =
            single.iter().filter(|put| is_acknowledged(put, empty)).map(|put| &put.request.value).collect();
        for element in single.iter().filter(|op| op.request.f == self.take).filter_map(Op::answer) {
            if let Some(place) = missing.iter().position(|missing| *missing == element) {
                missing.remove(place);
            }
        }
        missing.len()
            <= single.iter().filter(|op| op.request.f == self.take && op.outcome == Outcome::Info).count()
    }
}
