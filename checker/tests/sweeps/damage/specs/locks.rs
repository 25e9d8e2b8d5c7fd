//! Locks: with fencing tokens, and with holders whose refusals count.

use std::cell::RefCell;

use serde_json::Value;

use crate::damage::draw::Draw;
use crate::damage::execution::UNAVAILABLE;
use crate::damage::operation::{Op, Outcome, Request, by_key, integer, number, ok, request};
use crate::damage::orders::{has_order, linearizable};
use crate::damage::reference::{Guarantee, Reference};

const REFUSED: &str = "precondition_failed";

pub(crate) struct Mutex {
    /// The token before the first one, if an `acquire` answers a fencing token.
    tokens_after: Option<i128>,
    names_tokens: bool,
}

impl Reference for Mutex {
    /// Whether the lock is held, and how often it was acquired.
    type State = (bool, i128);

    fn new(_: &str, draw: &mut Draw) -> Mutex {
        Mutex {
            tokens_after: draw.pick(&[None, None, Some(10), Some(1 << 53), Some(1 << 64)]),
            names_tokens: draw.chance(80),
        }
    }

    fn request(&self, (is_held, _): &(bool, i128), draw: &mut Draw) -> Request {
        request(if *is_held == draw.chance(85) { "release" } else { "acquire" }, ())
    }

    fn outcomes(&self, &(is_held, count): &(bool, i128), request: &Request) -> Vec<(Outcome, (bool, i128))> {
        vec![match (request.f, is_held) {
            ("acquire", false) => {
                (ok(self.tokens_after.map(|first| number(first + count + 1))), (true, count + 1))
            }
            ("release", true) => (ok(()), (false, count)),
            _ => (Outcome::Fail(UNAVAILABLE), (is_held, count)),
        }]
    }

    fn acknowledged(&self) -> &'static [&'static str] {
        if self.tokens_after.is_some() { &["release"] } else { &["acquire", "release"] }
    }

    fn answer_field(&self, f: &str) -> Option<&'static str> {
        (f == "acquire" && self.tokens_after.is_some() && self.names_tokens).then_some("fence")
    }

    /// Among tokens, other tools record a refusal as null.
    fn needs_own_format(&self, ops: &[Op]) -> bool {
        self.tokens_after.is_some() && ops.iter().any(|op| op.request.f == "acquire" && op.outcome == ok(()))
    }

    fn agrees(&self, _: &Op, right: &Outcome) -> bool {
        matches!(right, Outcome::Ok(..))
    }
}

impl Guarantee for Mutex {
    fn allows(&self, ops: &[Op]) -> bool {
        by_key(ops).iter().all(|ops| {
            // Equal tokens must each precede the other, which no order allows.
            let token = |index: usize| ops[index].answer().and_then(integer);
            let is_lower = |one, other| token(one).zip(token(other)).is_some_and(|(low, high)| low <= high);
            has_order(self, ops, |one, other| {
                ops[one].precedes(&ops[other]) || one != other && is_lower(one, other)
            })
        })
    }
}

pub(crate) struct TryLock {
    holders: RefCell<Vec<Value>>,
}

impl Reference for TryLock {
    type State = Option<Value>;

    fn new(_: &str, _: &mut Draw) -> TryLock {
        TryLock { holders: RefCell::default() }
    }

    fn keys(&self, draw: &mut Draw) -> Vec<Option<String>> {
        vec![draw.chance(50).then(|| draw.keys[0].to_owned())]
    }

    fn request(&self, holder: &Option<Value>, draw: &mut Draw) -> Request {
        let mut holders = self.holders.borrow_mut();
        let releasing = match draw.below(10) {
            0..5 => holder.clone(),
            5 => draw.any(holders.iter().cloned()),
            _ => None,
        };
        releasing.map(|holder| request("release", holder)).unwrap_or_else(|| {
            holders.push(draw.fresh());
            request("acquire", holders.last().cloned())
        })
    }

    fn outcomes(&self, holder: &Option<Value>, request: &Request) -> Vec<(Outcome, Option<Value>)> {
        vec![match (request.f, holder) {
            ("acquire", None) => (ok(()), Some(request.value.clone())),
            ("release", Some(holder)) if *holder == request.value => (ok(()), None),
            _ => (Outcome::Fail(REFUSED), holder.clone()),
        }]
    }

    fn refusals(&self, _: &str) -> &'static [&'static str] {
        &[REFUSED]
    }

    fn acknowledged(&self) -> &'static [&'static str] {
        &["acquire", "release"]
    }
}

impl Guarantee for TryLock {
    fn allows(&self, ops: &[Op]) -> bool {
        linearizable(self, ops)
    }
}
