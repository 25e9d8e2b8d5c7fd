//! Registers: single ones, several at once, and those that are written once.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::damage::draw::Draw;
use crate::damage::isolation::steps;
use crate::damage::operation::{Op, Outcome, Request, by_key, ok, repeats_arguments, request};
use crate::damage::orders::linearizable;
use crate::damage::quorum::{Access, Found, Level, register_has_level};
use crate::damage::reference::{Guarantee, Reference};

const MISMATCH: &str = "precondition_failed";
const ABSENT: &str = "key_does_not_exist";

pub(crate) struct Register {
    functions: Vec<&'static str>,
    has_unique_values: bool,
    /// Whether a `cas` that does not swap fails, instead of answering `false`.
    refuses: bool,
    /// Whether a `delete` tells if there was a value.
    tells_deletions: bool,
    level: Option<Level>,
}

impl Reference for Register {
    /// Null if the register is absent.
    type State = Value;

    fn new(_: &str, draw: &mut Draw) -> Register {
        let mut functions = vec!["read", "read", "write"];
        functions.extend(["cas", "cas", "delete", "getset"].into_iter().filter(|_| draw.chance(50)));
        let [has_unique_values, refuses, tells_deletions] = [(); 3].map(|()| draw.chance(60));
        Register { functions, has_unique_values, refuses, tells_deletions, level: None }
    }

    fn keys(&self, draw: &mut Draw) -> Vec<Option<String>> {
        let count = 1 + draw.below(2);
        draw.keys[..count].iter().map(|key| Some((*key).to_owned())).collect()
    }

    fn request(&self, held: &Value, draw: &mut Draw) -> Request {
        let new = if self.has_unique_values { draw.fresh() } else { draw.value() };
        match draw.pick(&self.functions) {
            "cas" => {
                request("cas", json!([if draw.chance(60) { held.clone() } else { draw.similar() }, new]))
            }
            f @ ("read" | "delete") => request(f, ()),
            f => request(f, new),
        }
    }

    fn outcomes(&self, held: &Value, request: &Request) -> Vec<(Outcome, Value)> {
        let (value, same) = (request.value.clone(), held.clone());
        let mut outcomes = vec![match request.f {
            "read" => (ok(held.clone()), same),
            "getset" => (ok(held.clone()), value),
            "delete" if self.tells_deletions => (ok(!held.is_null()), Value::Null),
            "cas" if value[0] == *held => (ok(true), value[1].clone()),
            "cas" if self.refuses => (Outcome::Fail(MISMATCH), same),
            "cas" => (ok(false), same),
            _ => (ok(()), value),
        }];
        if held.is_null() && self.refusals(request.f).contains(&ABSENT) {
            outcomes.push((Outcome::Fail(ABSENT), Value::Null));
        }
        outcomes
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![request("read", ()); 1 + usize::from(self.level.is_some())]
    }

    fn reads_may_lag(&self) -> bool {
        self.level.is_some_and(Level::allows_lag)
    }

    fn at_level(self, level: &'static str) -> Register {
        Register { level: Some(Level::named(level)), ..self }
    }

    fn refusals(&self, f: &str) -> &'static [&'static str] {
        match f {
            "cas" if self.refuses => &[MISMATCH, ABSENT],
            "read" if self.refuses => &[ABSENT],
            _ => &[],
        }
    }

    fn acknowledged(&self) -> &'static [&'static str] {
        if self.tells_deletions { &["write"] } else { &["write", "delete"] }
    }

    fn initial(&self) -> Option<Value> {
        Some(Value::Null)
    }

    fn needs_own_format(&self, ops: &[Op]) -> bool {
        repeats_arguments(ops, "getset")
    }

    fn agrees(&self, op: &Op, right: &Outcome) -> bool {
        match (op.request.f, op.answer()) {
            ("cas", Some(Value::Null)) => *right == ok(true),
            ("cas", Some(Value::Bool(false))) => *right == ok(false) || *right == Outcome::Fail(MISMATCH),
            ("delete", Some(Value::Null)) => true,
            _ => op.outcome == *right,
        }
    }
}

impl Guarantee for Register {
    fn allows(&self, ops: &[Op]) -> bool {
        let Some(level) = self.level else { return linearizable(self, ops) };
        by_key(ops).iter().all(|ops| register_has_level(&Vec::from_iter(ops.iter().map(access)), level))
    }
}

fn access(op: &Op) -> Access<'_> {
    let Request { f, value } = &op.request;
    let is = |value: &Value| Some(Found::Value(value.clone()));
    let is_not = |value: &Value| Some(Found::OtherThan(value.clone()));
    let new = (*f != "read").then(|| if *f == "cas" { value[1].clone() } else { value.clone() });
    let (found, wrote) = match (*f, &op.outcome) {
        (_, Outcome::Fail(ABSENT)) | ("delete", Outcome::Ok(Value::Bool(false), _)) => {
            (is(&Value::Null), None)
        }
        ("cas", Outcome::Fail(MISMATCH) | Outcome::Ok(Value::Bool(false), _)) => (is_not(&value[0]), None),
        (_, Outcome::Fail(_)) => (None, None),
        ("read" | "getset", Outcome::Ok(answer, _)) => (is(answer), new),
        ("cas", Outcome::Ok(..)) => (is(&value[0]), new),
        ("delete", Outcome::Ok(Value::Bool(true), _)) => (is_not(&Value::Null), new),
        _ => (None, new),
    };
    Access { op, found, wrote }
}

type Registers = BTreeMap<String, Value>;

/// Executes steps that read and write.
fn transact(registers: &Registers, steps: &Value) -> Vec<(Outcome, Registers)> {
    let (mut registers, mut steps) = (registers.clone(), steps.clone());
    for step in steps.as_array_mut().expect("a list of steps") {
        let key = step[1].as_str().expect("a key").to_owned();
        if step[0] == "w" {
            _ = registers.insert(key, step[2].clone())
        } else {
            step[2] = registers.get(&key).cloned().unwrap_or_default()
        }
    }
    vec![(ok(steps), registers)]
}

/// Beside the steps of its request, a transaction or a read without a result looks like one that found nothing.
fn lacks_an_answer(ops: &[Op]) -> bool {
    let mut steps = ops.iter().filter_map(|op| op.answer()?.as_array()).flatten();
    ops.iter().any(|op| op.outcome == ok(())) || steps.any(|step| *step == json!(["r", step[1]]))
}

pub(crate) struct MultiRegister;

impl Reference for MultiRegister {
    type State = Registers;

    fn new(_: &str, _: &mut Draw) -> MultiRegister {
        MultiRegister
    }

    fn keys(&self, _: &mut Draw) -> Vec<Option<String>> {
        vec![None]
    }

    fn request(&self, _: &Registers, draw: &mut Draw) -> Request {
        let (keys, count) = (draw.keys, 1 + draw.below(3));
        let step = |_| {
            if draw.chance(50) {
                json!(["w", draw.pick(&keys), draw.value()])
            } else {
                json!(["r", draw.pick(&keys), null])
            }
        };
        request("txn", (0..count).map(step).collect::<Value>())
    }

    fn outcomes(&self, registers: &Registers, request: &Request) -> Vec<(Outcome, Registers)> {
        transact(registers, &request.value)
    }

    fn initial(&self) -> Option<Value> {
        Some(Value::Null)
    }

    fn needs_own_format(&self, ops: &[Op]) -> bool {
        lacks_an_answer(ops)
    }

    fn agrees(&self, op: &Op, right: &Outcome) -> bool {
        let mut steps = op.request.value.as_array().into_iter().flatten();
        op.outcome == *right || op.outcome == ok(()) && steps.all(|step| step[0] == "w")
    }
}

impl Guarantee for MultiRegister {
    fn allows(&self, ops: &[Op]) -> bool {
        linearizable(self, ops)
    }
}

/// Registers that are written once. Readers may lag, but all see the writes in one order.
pub(crate) struct LongFork {
    unwritten: std::cell::RefCell<Vec<&'static str>>,
    keys: Vec<&'static str>,
}

impl Reference for LongFork {
    type State = Registers;

    fn new(_: &str, draw: &mut Draw) -> LongFork {
        let keys = vec![draw.keys[0], draw.keys[1], "z"];
        LongFork { unwritten: keys.clone().into(), keys }
    }

    fn keys(&self, _: &mut Draw) -> Vec<Option<String>> {
        vec![None]
    }

    fn request(&self, _: &Registers, draw: &mut Draw) -> Request {
        if draw.chance(35)
            && let Some(key) = self.unwritten.borrow_mut().pop()
        {
            return request("write", json!([["w", key, 1]]));
        }
        let left_out = draw.below(self.keys.len() + 2);
        let keys = self.keys.iter().enumerate().filter(|(place, _)| *place != left_out);
        request("read", keys.map(|(_, key)| json!(["r", key, null])).collect::<Value>())
    }

    fn outcomes(&self, registers: &Registers, request: &Request) -> Vec<(Outcome, Registers)> {
        transact(registers, &request.value)
    }

    fn reads_may_lag(&self) -> bool {
        true
    }

    fn needs_own_format(&self, ops: &[Op]) -> bool {
        lacks_an_answer(ops)
    }
}

impl Guarantee for LongFork {
    fn allows(&self, ops: &[Op]) -> bool {
        let (writes, reads): (Vec<&Op>, Vec<&Op>) = ops.iter().partition(|op| op.request.f == "write");
        let is_repeated = |write: &&Op| write.answer().is_none_or(|answer| *answer == write.request.value);
        let reads: Vec<&Op> = reads.into_iter().filter(|read| read.is_ok()).collect();
        writes.iter().all(is_repeated) && self.explains(&Registers::new(), &[], &writes, &reads)
    }

    /// No read is marked as final, so this holds only if the reads show no write at all.
    fn ends_without_a_write(&self, ops: &[Op]) -> bool {
        let (writes, reads): (Vec<&Op>, Vec<&Op>) =
            ops.iter().filter(|op| op.is_ok()).partition(|op| op.request.f == "write");
        let misses = |read: &Op, write: &Op| {
            let key = &write.request.value[0][1];
            write.precedes(read) && steps(&read.request.value).iter().any(|step| step[1] == *key)
        };
        reads.iter().filter_map(|read| read.answer()).flat_map(steps).all(|step| step[2].is_null())
            && reads.iter().any(|read| writes.iter().any(|write| misses(read, write)))
    }
}

impl LongFork {
    /// Returns whether each read finds `registers`, which are the result of `done`, or a state after further writes.
    fn explains(&self, registers: &Registers, done: &[&Op], writes: &[&Op], reads: &[&Op]) -> bool {
        let finds = |read: &&Op| {
            let steps = read.request.value.as_array().into_iter().flatten();
            let keys: BTreeSet<&str> = steps.filter_map(|step| step[1].as_str()).collect();
            let mut shown =
                done.iter().filter(|write| keys.iter().any(|key| write.request.value[0][1] == *key));
            shown.all(|write| write.may_affect(read))
                && self.outcomes(registers, &read.request)[0].0 == read.outcome
        };
        let others: Vec<&Op> = reads.iter().copied().filter(|read| !finds(read)).collect();
        others.is_empty()
            || writes.iter().filter(|write| !done.contains(write)).any(|write| {
                let (_, next) = self.outcomes(registers, &write.request).remove(0);
                self.explains(&next, &[done, &[write]].concat(), writes, &others)
            })
    }
}
