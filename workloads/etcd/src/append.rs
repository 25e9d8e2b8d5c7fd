//! `append`: transactions that read lists and append to them.
//!
//! A transaction first reads all its lists in one transaction of the store. If it appends, a second transaction writes
//! the longer lists. It is guarded by the revisions of all lists that were read, including those that are only read. So
//! a transaction takes effect at a single revision, or not at all, and a list shows the order in which its elements
//! were appended. Appended numbers increase within a list, so they are unique. After Kingsbury and Alvaro, "Elle:
//! Inferring Isolation Anomalies from Experimental Observations".

use super::list::{self, List};
use super::{Completion, Definition, Invocation, OnlineCheck, Phase, Space, Workload, operations, request};
use crate::driver::{Client, DriverError, revision};
use crate::seeded::Seeded;
use checker::online;
use generator::{Purpose, Shape, Source, Step, Weights, rng};
use proto::etcdserverpb::ResponseOp;
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::response_op::Response;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(crate) const DEFINITION: Definition = Definition {
    name: "append",
    about: "transactions that read lists and append to them; strict serializability",
    judged_as: "append",
    by_default: true,
    phase: Phase::Writes,
    lasts: false,
    processes_min: 1,
    online: Some(OnlineCheck { decided_by: "longest reads", create: |_, _| Box::new(online::Lists::new()) }),
    operations: |setup| operations(Append::new(setup.space), setup.seed),
};

/// The workload.
#[derive(Clone, Debug)]
pub struct Append {
    pub(crate) space: Space,
    pub(crate) shape: Shape,
}

pub(crate) fn shape() -> Shape {
    Shape { keys: 3, uses_per_key: 50, ..Shape::of_etcd(Weights::Coin(["append", "r"], 0.5)) }
}

impl Append {
    /// Creates the workload with its keys in `space`.
    pub fn new(space: Space) -> Append {
        Append { space, shape: shape() }
    }
}

impl Workload for Append {
    type Op = Vec<Step>;
    type Generator = Seeded<Self::Op>;

    fn generator(&self, seed: u64) -> Self::Generator {
        Seeded {
            source: Source::new(self.shape.clone()),
            rng: rng(seed, Purpose::Append),
            next: Source::transaction,
            final_reads: Source::final_transactions,
        }
    }

    fn invocation(&self, op: &Self::Op) -> Invocation {
        Invocation { f: "txn", key: None, value: op.iter().map(asked).collect() }
    }

    async fn execute(&self, op: &Self::Op, client: &mut Client) -> Completion {
        let (read, read_rev) = match self.read(op, client).await {
            Ok(read) => read,
            Err(error) => return error.of_read(),
        };
        let (value, written) = apply(op, &read);
        if written.is_empty() {
            return Completion::Ok(value, Some(read_rev));
        }
        let unchanged = read.iter().map(|(key, list)| list::unchanged(&self.space, key, list.mod_revision));
        let puts = written.iter().map(|(key, items)| list::put(&self.space, key, items));
        match request::put_if(client, unchanged.collect(), puts.collect()).await {
            Ok(Some(rev)) => Completion::Ok(value, Some(rev)),
            Ok(None) => Completion::failed("guard", "a list changed after it was read"),
            Err(error) => error.of_write(),
        }
    }
}

fn key(step: &Step) -> String {
    format!("k{}", step.key)
}

fn asked(step: &Step) -> Value {
    json!([if step.written.is_some() { "append" } else { "r" }, key(step), step.written])
}

/// The lists that a transaction touches, by key.
type Lists = BTreeMap<String, List>;

impl Append {
    /// Reads all lists of the transaction at a single revision.
    async fn read(&self, op: &[Step], client: &mut Client) -> Result<(Lists, i64), DriverError> {
        let mut keys: Vec<String> = op.iter().map(key).collect();
        keys.sort();
        keys.dedup();
        if let [key] = &keys[..] {
            let answer = client.range(request::get(&self.space.key(key))).await?;
            let (list, rev) = List::of_range(&answer)?;
            return Ok((Lists::from([(key.clone(), list)]), rev));
        }
        let range = |key: &String| Request::RequestRange(request::get(&self.space.key(key)));
        let answer = client.txn(request::txn(Vec::new(), keys.iter().map(range))).await?;
        if answer.responses.len() != keys.len() {
            let text = format!("{} answers to {} ranges", answer.responses.len(), keys.len());
            return Err(DriverError::Malformed { text });
        }
        let mut lists = Lists::new();
        for (key, ResponseOp { response }) in keys.iter().zip(&answer.responses) {
            let Some(Response::ResponseRange(range)) = response else {
                return Err(DriverError::Malformed { text: "a range was answered as something else".into() });
            };
            lists.insert(key.clone(), List::of(&range.kvs)?);
        }
        Ok((lists, revision(answer.header.as_ref())?))
    }
}

/// The result of the transaction, and the lists that it must write.
fn apply(op: &[Step], read: &Lists) -> (Value, BTreeMap<String, Vec<u64>>) {
    let mut written: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    let result = |step: &Step| {
        let key = key(step);
        let before = || read.get(&key).map(|list| list.items.clone()).unwrap_or_default();
        let Some(value) = step.written else {
            // A read includes earlier appends of its own transaction.
            return json!(["r", key, written.get(&key).cloned().unwrap_or_else(before)]);
        };
        written.entry(key.clone()).or_insert_with(before).push(value);
        asked(step)
    };
    (op.iter().map(result).collect(), written)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_sees_its_own_appends() {
        let op = [None, Some(8), None, Some(9)].map(|written| Step { key: 1, written });
        let lists = Lists::from([("k1".to_string(), List { items: vec![3], mod_revision: 5 })]);
        let (value, written) = apply(&op, &lists);
        let want = json!([["r", "k1", [3]], ["append", "k1", 8], ["r", "k1", [3, 8]], ["append", "k1", 9]]);
        assert_eq!(value, want);
        assert_eq!(written, BTreeMap::from([("k1".to_string(), vec![3, 8, 9])]));
    }
}
