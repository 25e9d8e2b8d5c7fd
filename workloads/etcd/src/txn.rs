//! `txn`: transactions that read and write several keys at once, without guards.
//!
//! Each transaction is a single request, so only the store provides isolation. Values are unique, and responses contain
//! the revision at which each value was written, so the order of versions is known.

use super::{Completion, Definition, Invocation, Phase, Space, Workload, operations, request};
use crate::driver::{Client, DriverError, revision};
use crate::seeded::Seeded;
use generator::{Purpose, Shape, Source, Step, Weights, rng};
use proto::etcdserverpb::TxnResponse;
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::response_op::Response;
use proto::mvccpb::KeyValue;
use serde_json::{Value, json};

pub(crate) const DEFINITION: Definition = Definition {
    name: "txn",
    about: "transactions that read and write several keys in one request; isolation up to strict serializability",
    judged_as: "txn",
    by_default: true,
    phase: Phase::Writes,
    lasts: false,
    processes_min: 1,
    online: None,
    operations: |setup| operations(Txn::new(setup.space), setup.seed),
};

/// The workload.
#[derive(Clone, Debug)]
pub struct Txn {
    pub(crate) space: Space,
    pub(crate) shape: Shape,
}

pub(crate) fn shape() -> Shape {
    Shape { steps: 5, ..Shape::of_etcd(Weights::Coin(["r", "w"], 0.5)) }
}

impl Txn {
    /// Creates the workload with its keys in `space`.
    pub fn new(space: Space) -> Txn {
        Txn { space, shape: shape() }
    }
}

impl Workload for Txn {
    type Op = Vec<Step>;
    type Generator = Seeded<Self::Op>;

    fn generator(&self, seed: u64) -> Self::Generator {
        Seeded {
            source: Source::new(self.shape.clone()),
            rng: rng(seed, Purpose::Txn),
            next: Source::transaction_without_rewrites,
            final_reads: Source::final_transactions,
        }
    }

    fn invocation(&self, op: &Self::Op) -> Invocation {
        Invocation { f: "txn", key: None, value: op.iter().map(asked).collect() }
    }

    async fn execute(&self, op: &Self::Op, client: &mut Client) -> Completion {
        let answer = client.txn(request::txn(Vec::new(), op.iter().map(|step| self.request(step)))).await;
        let answer = answer.and_then(|answer| Ok((values(op, &answer)?, revision(answer.header.as_ref())?)));
        let writes = op.iter().any(|step| step.written.is_some());
        match answer {
            Ok((value, rev)) => Completion::Ok(value, Some(rev)),
            Err(error) if writes => error.of_write(),
            Err(error) => error.of_read(),
        }
    }
}

fn key(step: &Step) -> String {
    format!("r{}", step.key)
}

fn asked(step: &Step) -> Value {
    json!([if step.written.is_some() { "w" } else { "r" }, key(step), step.written])
}

impl Txn {
    fn request(&self, step: &Step) -> Request {
        let key = self.space.key(&key(step));
        match step.written {
            None => Request::RequestRange(request::get(&key)),
            Some(value) => Request::RequestPut(request::put(&key, value)),
        }
    }
}

/// The result of the transaction.
fn values(op: &[Step], answer: &TxnResponse) -> Result<Value, DriverError> {
    if answer.responses.len() != op.len() {
        let text = format!("{} answers to {} requests", answer.responses.len(), op.len());
        return Err(DriverError::Malformed { text });
    }
    op.iter()
        .zip(&answer.responses)
        .map(|(step, response)| match (step.written, &response.response) {
            (None, Some(Response::ResponseRange(range))) => Ok(json!(["r", key(step), found(&range.kvs)?])),
            (Some(_), Some(Response::ResponsePut(_))) => Ok(asked(step)),
            _ => Err(DriverError::Malformed { text: "a request was answered as something else".into() }),
        })
        .collect()
}

fn found(kvs: &[KeyValue]) -> Result<Value, DriverError> {
    let Some(kv) = request::only_pair(kvs)? else { return Ok(Value::Null) };
    Ok(json!({"value": super::number(&kv.value)?, "mod_revision": kv.mod_revision}))
}
