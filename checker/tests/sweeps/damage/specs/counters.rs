//! Counters whose reads are sums of additions, linearizable ones, and those whose reads may lag.

use serde_json::Value;

use crate::damage::draw::Draw;
use crate::damage::operation::{Op, Outcome, Request, by_key, integer, number, ok, request};
use crate::damage::orders::{linearizable, sums};
use crate::damage::reference::{Guarantee, Reference};

pub(crate) struct Counter {
    is_linearizable: bool,
    is_eventual: bool,
    /// Whether an addition answers the new total.
    tells_totals: bool,
    amounts: &'static [i64],
}

impl Reference for Counter {
    type State = i128;

    fn new(spec: &str, draw: &mut Draw) -> Counter {
        let is_linearizable = spec == "linearizable-counter";
        let amounts = draw.pick(&[&[1, 2, 5][..], &[-3, -1, 2, 4], &[0, 1, 3], &[1 << 53, 1, 1 << 40]]);
        Counter {
            is_linearizable,
            is_eventual: spec.contains("-counter") && !is_linearizable,
            tells_totals: is_linearizable && draw.chance(50),
            amounts,
        }
    }

    fn request(&self, _: &i128, draw: &mut Draw) -> Request {
        if draw.chance(60) { request("add", draw.pick(self.amounts)) } else { request("read", ()) }
    }

    fn outcomes(&self, total: &i128, request: &Request) -> Vec<(Outcome, i128)> {
        let total = total + integer(&request.value).unwrap_or(0);
        vec![(if request.f == "read" || self.tells_totals { ok(number(total)) } else { ok(()) }, total)]
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![request("read", ()); 1 + usize::from(self.is_eventual)]
    }

    fn reads_may_lag(&self) -> bool {
        self.is_eventual
    }

    fn initial(&self) -> Option<Value> {
        Some(0.into())
    }

    fn acknowledged(&self) -> &'static [&'static str] {
        if self.tells_totals { &[] } else { &["add"] }
    }

    /// In a field of their own, answers are totals even if they repeat the argument.
    fn needs_own_format(&self, ops: &[Op]) -> bool {
        self.tells_totals && repeats_amounts(ops)
    }

    fn agrees(&self, op: &Op, right: &Outcome) -> bool {
        match op.request.f {
            "add" => op.outcome == *right || op.answer().and_then(integer).is_none(),
            _ => found(op).is_some_and(|total| ok(number(total)) == *right),
        }
    }
}

/// An absent counter is 0.
fn found(read: &Op) -> Option<i128> {
    read.answer().and_then(|answer| if answer.is_null() { Some(0) } else { integer(answer) })
}

fn tells_total(op: &Op) -> bool {
    op.request.f == "add" && op.answer().and_then(integer).is_some()
}

fn repeats_amounts(ops: &[Op]) -> bool {
    ops.iter().filter(|op| tells_total(op)).all(|add| add.answer() == Some(&add.request.value))
}

impl Guarantee for Counter {
    fn allows(&self, ops: &[Op]) -> bool {
        if self.is_linearizable {
            // Answers that all repeat their argument are no totals.
            let mut ops = ops.to_vec();
            if repeats_amounts(&ops) {
                ops.iter_mut().filter(|op| tells_total(op)).for_each(|add| add.outcome = ok(()));
            }
            return linearizable(self, &ops);
        }
        let is_explained = |ops: &Vec<Op>| {
            ops.iter()
                .filter(|op| op.request.f == "read" && op.is_ok())
                .all(|read| is_sum(ops, read, read.is_final || !self.is_eventual))
        };
        by_key(ops).iter().all(is_explained)
    }
}

/// Returns whether a read is the sum of some additions; if it `is_current`, among them all that had finished.
fn is_sum(ops: &[Op], read: &Op, is_current: bool) -> bool {
    let adds = ops.iter().filter(|op| op.request.f == "add" && op.may_affect(read));
    let (finished, open): (Vec<&Op>, Vec<&Op>) = adds.partition(|add| is_current && add.precedes(read));
    let amount = |add: &Op| integer(&add.request.value).expect("an amount");
    let finished: i128 = finished.into_iter().map(amount).sum();
    let sums = sums(0, open.into_iter().map(amount), |sum, amount| sum + amount);
    found(read).is_some_and(|found| sums.contains(&(found - finished)))
}
