//! Answers that repeat their request.

use serde_json::json;

use crate::damage::draw::Draw;
use crate::damage::operation::{Op, Outcome, Request, ok, request};
use crate::damage::reference::{Guarantee, Reference};

pub(crate) struct Echo;

impl Reference for Echo {
    type State = ();

    fn new(_: &str, _: &mut Draw) -> Echo {
        Echo
    }

    fn request(&self, (): &(), draw: &mut Draw) -> Request {
        request(
            "echo",
            if draw.chance(70) { draw.fresh() } else { json!({"a": draw.fresh(), "b": [draw.value()]}) },
        )
    }

    fn outcomes(&self, (): &(), request: &Request) -> Vec<(Outcome, ())> {
        vec![(ok(request.value.clone()), ())]
    }
}

impl Guarantee for Echo {
    fn allows(&self, ops: &[Op]) -> bool {
        ops.iter().all(|op| op.answer().is_none_or(|answer| *answer == op.request.value))
    }
}
