//! Sets that only grow, also with reads that may lag, and sets whose elements are also removed.

use serde_json::Value;

use crate::damage::draw::Draw;
use crate::damage::operation::{Op, Outcome, Request, by_key, ok, request};
use crate::damage::orders::linearizable;
use crate::damage::quorum::{Level, set_has_level};
use crate::damage::reference::{Guarantee, Reference};

pub(crate) struct Set {
    functions: Vec<&'static str>,
    has_unique_elements: bool,
    is_eventual: bool,
    /// Whether `add` and `remove` tell if they changed the set.
    tells_changes: bool,
    level: Option<Level>,
}

/// Returns the elements in one order, with their duplicates. Null is a set that does not exist yet.
fn sorted(elements: &Value) -> Option<Vec<Value>> {
    let mut elements = if elements.is_null() { Vec::new() } else { elements.as_array()?.clone() };
    elements.sort_by_key(Value::to_string);
    Some(elements)
}

impl Reference for Set {
    type State = Vec<Value>;

    fn new(spec: &str, draw: &mut Draw) -> Set {
        let functions = match spec {
            "members" if draw.chance(50) => vec!["add", "add", "remove", "contains", "read"],
            "members" => vec!["add", "add", "remove", "contains", "contains"],
            "comments" => vec!["write", "read"],
            _ => vec!["add", "read"],
        };
        let removes = spec == "members";
        Set {
            functions,
            is_eventual: matches!(spec, "g-set" | "broadcast"),
            has_unique_elements: !removes && draw.chance(60),
            tells_changes: removes && draw.chance(60),
            level: None,
        }
    }

    fn request(&self, _: &Vec<Value>, draw: &mut Draw) -> Request {
        match draw.pick(&self.functions) {
            "read" => request("read", ()),
            f => request(f, if self.has_unique_elements { draw.fresh() } else { draw.value() }),
        }
    }

    fn outcomes(&self, elements: &Vec<Value>, request: &Request) -> Vec<(Outcome, Vec<Value>)> {
        let was_there = elements.contains(&request.value);
        let told = |changed: bool| if self.tells_changes { ok(changed) } else { ok(()) };
        let mut others: Vec<Value> =
            elements.iter().filter(|other| **other != request.value).cloned().collect();
        vec![match request.f {
            "read" => (ok(elements.clone()), elements.clone()),
            "contains" => (ok(was_there), elements.clone()),
            "remove" => (told(was_there), others),
            _ => {
                others.push(request.value.clone());
                others.sort_by_key(Value::to_string);
                (told(!was_there), others)
            }
        }]
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![
            request("read", ());
            usize::from(self.functions.contains(&"read")) + usize::from(self.reads_may_lag())
        ]
    }

    fn reads_may_lag(&self) -> bool {
        self.is_eventual || self.level.is_some_and(Level::allows_lag)
    }

    fn at_level(self, level: &'static str) -> Set {
        Set { level: Some(Level::named(level)), ..self }
    }

    fn acknowledged(&self) -> &'static [&'static str] {
        if self.tells_changes { &[] } else { &["add", "write", "remove"] }
    }

    fn agrees(&self, op: &Op, right: &Outcome) -> bool {
        match (op.request.f, op.answer()) {
            ("read", Some(found)) => sorted(found).is_some_and(|found| ok(found) == *right),
            ("add" | "remove", Some(Value::Null)) => true,
            _ => op.outcome == *right,
        }
    }
}

impl Guarantee for Set {
    fn allows(&self, ops: &[Op]) -> bool {
        match self.level {
            Some(level) => by_key(ops).iter().all(|ops| set_has_level(ops, level)),
            None if self.is_eventual => by_key(ops).iter().all(|ops| converges(ops)),
            None => linearizable(self, ops),
        }
    }
}

/// Returns whether reads have only elements that were added, each once, and final reads have all that were acknowledged or
/// read before.
fn converges(ops: &[Op]) -> bool {
    let known = |op: &Op| match op.request.f {
        "read" => op.answer().and_then(sorted).unwrap_or_default(),
        _ => Vec::from_iter(op.is_ok().then(|| op.request.value.clone())),
    };
    ops.iter().filter(|op| op.request.f == "read" && op.is_ok()).all(|read| {
        let Some(found) = read.answer().and_then(sorted) else { return false };
        let is_added = |element: &Value| {
            ops.iter().any(|add| add.request == request("add", element.clone()) && add.may_affect(read))
        };
        let mut due = ops.iter().filter(|op| read.is_final && op.precedes(read)).flat_map(known);
        found.iter().all(is_added)
            && found.windows(2).all(|pair| pair[0] != pair[1])
            && due.all(|element| found.contains(&element))
    })
}
