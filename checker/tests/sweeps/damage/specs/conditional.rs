//! Writes at an expected version, and appends at an expected length.

use serde_json::{Value, json};

use crate::damage::draw::Draw;
use crate::damage::operation::{Op, Outcome, Request, by_key, ok, request};
use crate::damage::orders::linearizable;
use crate::damage::reference::{Guarantee, Reference};

const REFUSED: &str = "precondition_failed";

pub(crate) struct Conditional {
    spec: &'static str,
    /// The version after the first write.
    first: i64,
    /// The values and opaque versions in the answers of one key.
    tags: Vec<[Value; 2]>,
}

impl Conditional {
    fn is_log(&self) -> bool {
        self.spec == "conditional-log"
    }

    /// If no answer shows the opaque version of a write, it may be any that only requests name. Returns each such choice.
    fn with_unseen_tags(&self, seen: Vec<[Value; 2]>, ops: &[Op]) -> Vec<Vec<[Value; 2]>> {
        let mut expected: Vec<&Value> = Vec::new();
        for version in ops.iter().filter(|op| !op.is_fail()).map(|op| &op.request.value["version"]) {
            let is_unseen = version.is_string() && seen.iter().all(|[_, tag]| tag != version);
            if self.spec == "etag-register" && is_unseen && !expected.contains(&version) {
                expected.push(version);
            }
        }
        let writes = ops.iter().filter(|op| !op.is_fail()).filter_map(|op| op.request.value.get("value"));
        let mut choices = vec![seen.clone()];
        for value in writes.filter(|value| seen.iter().all(|[other, _]| other != *value)) {
            for tags in choices.clone() {
                choices.extend(
                    expected.iter().map(|tag| [&tags[..], &[[value.clone(), (*tag).clone()]]].concat()),
                );
            }
        }
        choices
    }

    fn version(&self, written: &[Value]) -> Value {
        match written.last() {
            Some(last) if self.spec == "etag-register" => {
                let own = Value::from(format!("e{last}").replace(['"', '#'], ""));
                let own = if self.tags.iter().any(|[_, tag]| *tag == own) { json!([own]) } else { own };
                self.tags.iter().find(|[value, _]| value == last).map_or(own, |[_, tag]| tag.clone())
            }
            _ => (written.len() as i64 + self.first - 1).into(),
        }
    }
}

impl Reference for Conditional {
    /// The values since the last deletion.
    type State = Vec<Value>;

    fn new(spec: &'static str, _: &mut Draw) -> Conditional {
        Conditional { spec, first: 1, tags: Vec::new() }
    }

    fn request(&self, written: &Vec<Value>, draw: &mut Draw) -> Request {
        let known = if draw.chance(70) { written.len() } else { draw.below(written.len() + 1) };
        let version = self.version(&written[..known]);
        let f = if self.is_log() { "append" } else { "write" };
        match draw.below(10) {
            0 if self.spec == "versioned-register" => request("delete", json!({"version": version})),
            1 if !self.is_log() => request(f, json!({"value": draw.fresh(), "version": -1})),
            0..6 => request(f, json!({"value": draw.fresh(), "version": version})),
            _ => request("read", ()),
        }
    }

    fn outcomes(&self, written: &Vec<Value>, request: &Request) -> Vec<(Outcome, Vec<Value>)> {
        let version = self.version(written);
        let is_met = request.value["version"] == -1 || request.value["version"] == version;
        let mut next = written.clone();
        let outcome = match request.f {
            "read" if written.is_empty() => ok(()),
            "read" if self.is_log() => ok(json!({"value": written})),
            "read" => ok(json!({"value": written.last(), "version": version})),
            "delete" if written.is_empty() && !is_met => {
                return vec![(ok(()), next), (Outcome::Fail(REFUSED), Vec::new())];
            }
            _ if !is_met => Outcome::Fail(REFUSED),
            "delete" => return vec![(ok(()), Vec::new())],
            _ => {
                next.push(request.value["value"].clone());
                // A new value has neither the version of the old one nor that of an absent register.
                if [version, self.version(&[])].contains(&self.version(&next))
                    && next.last() != written.last()
                {
                    return Vec::new();
                }
                ok((self.spec == "etag-register").then(|| json!({"version": self.version(&next)})))
            }
        };
        vec![(outcome, next)]
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![request("read", ())]
    }

    fn refusals(&self, f: &str) -> &'static [&'static str] {
        if f == "read" { &[] } else { &[REFUSED] }
    }

    fn acknowledged(&self) -> &'static [&'static str] {
        &["write", "append", "delete"]
    }

    /// An answer may leave out the version.
    fn agrees(&self, op: &Op, right: &Outcome) -> bool {
        let [Outcome::Ok(answer, _), Outcome::Ok(right, _)] = [&op.outcome, right] else {
            return op.outcome == *right;
        };
        (answer["value"] == right["value"] || answer["value"] == json!([]) && right.is_null())
            && (answer["version"].is_null() || right.is_null() || answer["version"] == right["version"])
    }

    /// In other formats, an answer may be a bare value, or repeat the expected version.
    fn needs_own_format(&self, ops: &[Op]) -> bool {
        let is_odd = |op: &Op, answer: &Value| {
            !answer.is_null()
                && (!answer.is_object()
                    || answer == &json!({})
                    || op.request.f != "read" && answer["version"] == op.request.value["version"])
        };
        ops.iter().any(|op| op.answer().is_some_and(|answer| is_odd(op, answer)))
    }

    fn initial(&self) -> Option<Value> {
        (!self.is_log()).then_some(Value::Null)
    }
}

impl Guarantee for Conditional {
    fn allows(&self, ops: &[Op]) -> bool {
        let tag = |op: &Op| {
            let answer = op.answer()?;
            let value = op.request.value.get("value").unwrap_or(&answer["value"]);
            (!value.is_null() && !answer["version"].is_null())
                .then(|| [value.clone(), answer["version"].clone()])
        };
        let allows = |first| {
            by_key(ops).iter().all(|ops| {
                let mut choices =
                    self.with_unseen_tags(ops.iter().filter_map(tag).collect(), ops).into_iter();
                choices.any(|tags| linearizable(&Conditional { spec: self.spec, first, tags }, ops))
            })
        };
        let has_zero = ops.iter().filter_map(tag).any(|[_, version]| version == 0);
        allows(1) || (self.spec == "versioned-register" || has_zero) && allows(0)
    }
}
