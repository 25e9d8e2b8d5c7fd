//! Transactions on lists and registers, at every level.

use std::collections::BTreeMap;

use checker::Options;
use checker::isolation::levels::{STRONGEST, names};
use serde_json::{Value, json};

use super::super::draw::Draw;
use super::super::isolation::{has_level, steps};
use super::super::operation::{Op, Outcome, Request, request};
use super::super::reference::{Guarantee, Reference};
use super::etcd::header;

pub(crate) struct Transactions {
    lists: bool,
    level: &'static str,
    keys: [&'static str; 2],
    /// Whether answers have revisions, as those of etcd have.
    revisions: bool,
}

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Store {
    /// Number of transactions that wrote.
    commits: i64,
    /// The values that were written to each key, each with its revision.
    keys: BTreeMap<String, Vec<(Value, i64)>>,
}

impl Reference for Transactions {
    type State = Store;

    fn new(spec: &'static str, draw: &mut Draw) -> Transactions {
        let revisions = matches!(spec, "append" | "txn") && draw.chance(50);
        let level = draw.any(names()).filter(|_| !revisions && draw.chance(80)).unwrap_or(STRONGEST);
        Transactions { lists: spec.ends_with("append"), level, keys: draw.keys, revisions }
    }

    fn request(&self, _: &Store, draw: &mut Draw) -> Request {
        let only_reads = draw.chance(20);
        let steps = (0..1 + draw.below(3)).map(|_| {
            let key = draw.pick(&self.keys);
            if only_reads || draw.chance(60) {
                return json!(["r", key, null]);
            }
            let value = Some(draw.fresh()).filter(|value| !(self.revisions && value.is_null()));
            json!([if self.lists { "append" } else { "w" }, key, value.unwrap_or_else(|| draw.fresh())])
        });
        request("txn", steps.collect::<Value>())
    }

    fn outcomes(&self, state: &Store, request: &Request) -> Vec<(Outcome, Store)> {
        let mut next = state.clone();
        next.commits += i64::from(writes(request));
        let revision = 1 + next.commits;
        let answer = steps(&request.value).iter().map(|step| {
            let key = step[1].as_str().expect("a key");
            if step[0] != "r" {
                next.keys.entry(key.to_owned()).or_default().push((step[2].clone(), revision));
                return step.clone();
            }
            let values = next.keys.get(key).map_or(&[][..], Vec::as_slice);
            let found = match values.last() {
                _ if self.lists => values.iter().map(|(value, _)| value.clone()).collect(),
                Some((value, written)) if self.revisions => json!({"value": value, "mod_revision": written}),
                last => last.map_or(Value::Null, |(value, _)| value.clone()),
            };
            json!(["r", key, found])
        });
        vec![(Outcome::Ok(answer.collect(), self.revisions.then_some(revision)), next)]
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![request("txn", self.keys.map(|key| json!(["r", key, null])).to_vec())]
    }

    fn keys(&self, _: &mut Draw) -> Vec<Option<String>> {
        vec![None]
    }

    fn is_well_formed(&self, changed: &Op, _: &Op) -> bool {
        let fits = |(asked, answer): (&Value, &Value)| match steps(answer) {
            [name, key, found] if (name, key) == (&asked[0], &asked[1]) && name == "r" => {
                found.is_null()
                    || found.is_array() == self.lists && found.is_object() == (self.revisions && !self.lists)
            }
            _ => asked == answer,
        };
        let asked = steps(&changed.request.value);
        changed
            .answer()
            .map(steps)
            .is_none_or(|answer| answer.len() == asked.len() && asked.iter().zip(answer).all(fits))
    }

    fn needs_own_format(&self, _: &[Op]) -> bool {
        self.revisions
    }

    fn at_level(self, level: &'static str) -> Transactions {
        Transactions { level, revisions: self.revisions && level == STRONGEST, ..self }
    }

    fn options(&self, options: Options) -> Options {
        Options { model: Some(self.level), ..options }
    }
}

fn writes(request: &Request) -> bool {
    steps(&request.value).iter().any(|step| step[0] != "r")
}

impl Guarantee for Transactions {
    /// Revisions must give the serial order: a transaction that writes has a revision of its own, and one that reads
    /// follows the writer of its revision.
    fn allows(&self, ops: &[Op]) -> bool {
        let mut revisions: Vec<Option<i64>> = ops.iter().map(header).collect();
        let mut plain = ops.to_vec();
        for op in &mut plain {
            let Outcome::Ok(Value::Array(answer), _) = &mut op.outcome else { continue };
            for step in answer.iter_mut().filter(|step| step[2].get("mod_revision").is_some()) {
                let write = json!(["w", step[1], step[2]["value"]]);
                let told = step[2]["mod_revision"].as_i64();
                let writer = ops.iter().position(|op| steps(&op.request.value).contains(&write));
                if writer
                    .zip(told)
                    .is_none_or(|(writer, told)| *revisions[writer].get_or_insert(told) != told)
                {
                    return false;
                }
                step[2] = write[2].clone();
            }
        }
        // Readers of one revision see the same state, so each may do the reads of all.
        let readers: Vec<Op> =
            plain.iter().filter(|op| header(op).is_some() && !writes(&op.request)).cloned().collect();
        for op in plain.iter_mut().filter(|op| !writes(&op.request)) {
            let (revision, invoked) = (header(op), op.invoked);
            for other in readers.iter().filter(|other| header(other) == revision && other.invoked != invoked)
            {
                op.request.value = [steps(&op.request.value), steps(&other.request.value)].concat().into();
                let answers = [&*op, other].map(|op| op.answer().map_or(&[][..], steps));
                op.outcome = Outcome::Ok(answers.concat().into(), revision);
            }
        }
        let before = |one: usize, other: usize| match revisions[one].zip(revisions[other]) {
            Some((first, second)) => first < second || first == second && writes(&ops[one].request),
            None => false,
        };
        has_level(&plain, self.lists, self.level, before)
    }

    /// Another write may replace that of a register, so only an absent register counts.
    fn ends_without_a_write(&self, ops: &[Op]) -> bool {
        let mut reads = ops.iter().filter(|op| op.is_final).filter_map(Op::answer).flat_map(steps);
        reads.any(|read| {
            let acknowledged = ops.iter().filter(|op| op.is_ok()).flat_map(|op| steps(&op.request.value));
            let mut writes = acknowledged.filter(|step| step[0] != "r" && step[1] == read[1]);
            if self.lists {
                return writes.any(|append| !steps(&read[2]).contains(&append[2]));
            }
            let erasure = json!(["w", read[1], null]);
            let may_be_erased = ops.iter().any(|op| steps(&op.request.value).contains(&erasure));
            read[2].is_null() && writes.next().is_some() && !may_be_erased
        })
    }
}
