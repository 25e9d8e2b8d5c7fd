//! Objects that grow at their end: logs and strings.

use serde_json::Value;

use crate::damage::draw::Draw;
use crate::damage::operation::{Op, Outcome, Request, integer, ok, repeats_arguments, request};
use crate::damage::orders::linearizable;
use crate::damage::reference::{Guarantee, Reference};

pub(crate) struct Log {
    tells_offsets: bool,
}

impl Reference for Log {
    type State = Vec<Value>;

    fn new(_: &str, draw: &mut Draw) -> Log {
        Log { tells_offsets: draw.chance(70) }
    }

    fn request(&self, log: &Vec<Value>, draw: &mut Draw) -> Request {
        match draw.below(4) {
            0 => request("append", draw.value()),
            1 => request("append", draw.fresh()),
            _ => request("read", draw.below(log.len() + 1)),
        }
    }

    fn outcomes(&self, log: &Vec<Value>, request: &Request) -> Vec<(Outcome, Vec<Value>)> {
        let mut next = log.clone();
        if request.f == "read" {
            let offset = request.value.as_u64().expect("an offset");
            return vec![(ok(log.get(offset as usize).cloned()), next)];
        }
        next.push(request.value.clone());
        vec![(ok(self.tells_offsets.then_some(log.len())), next)]
    }

    fn acknowledged(&self) -> &'static [&'static str] {
        if self.tells_offsets { &[] } else { &["append"] }
    }

    fn needs_own_format(&self, ops: &[Op]) -> bool {
        repeats_arguments(ops, "append")
    }

    fn agrees(&self, op: &Op, right: &Outcome) -> bool {
        op.outcome == *right || op.request.f == "append" && op.outcome == ok(())
    }
}

impl Guarantee for Log {
    fn allows(&self, ops: &[Op]) -> bool {
        linearizable(self, ops)
    }
}

pub(crate) struct Strings;

fn text(value: &Value) -> String {
    integer(value)
        .map_or_else(|| value.as_str().unwrap_or_default().to_owned(), |integer| integer.to_string())
}

impl Reference for Strings {
    type State = String;

    fn new(_: &str, _: &mut Draw) -> Strings {
        Strings
    }

    fn request(&self, _: &String, draw: &mut Draw) -> Request {
        let piece = text(&if draw.chance(50) { draw.value() } else { draw.fresh() });
        match draw.below(5) {
            0 => request("put", piece),
            1 | 2 => request("append", piece),
            _ => request("get", ()),
        }
    }

    fn outcomes(&self, held: &String, request: &Request) -> Vec<(Outcome, String)> {
        vec![match request.f {
            "get" => (ok(held.clone()), held.clone()),
            "put" => (ok(()), text(&request.value)),
            _ => (ok(()), held.clone() + &text(&request.value)),
        }]
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![request("get", ())]
    }

    fn acknowledged(&self) -> &'static [&'static str] {
        &["put", "append"]
    }

    fn agrees(&self, op: &Op, right: &Outcome) -> bool {
        op.request.f != "get" || op.answer().is_some_and(|found| ok(text(found)) == *right)
    }
}

impl Guarantee for Strings {
    fn allows(&self, ops: &[Op]) -> bool {
        linearizable(self, ops)
    }
}
