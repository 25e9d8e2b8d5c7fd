//! `register`: reads, writes and compare-and-swap operations on many keys, each of which is a separate register.
//!
//! Keys rotate, so the history of each key is short and can be checked exactly. Values increase within a key, so a read
//! shows which write it saw. Some of the reads are serializable. They may be stale, and are marked in the history.

use super::{Completion, Definition, Invocation, OnlineCheck, Phase, Space, Workload, operations, request};
use crate::driver::{Client, DriverError, revision};
use crate::seeded::Seeded;
use checker::online::Registers;
use generator::{Act, Purpose, Shape, Source, Weights, rng};
use proto::etcdserverpb::RangeRequest;
use proto::etcdserverpb::compare::TargetUnion;
use proto::etcdserverpb::request_op::Request;
use proto::mvccpb::KeyValue;
use serde_json::{Value, json};

pub(crate) const DEFINITION: Definition = Definition {
    name: "register",
    about: "reads, writes and compare-and-swaps of many keys; linearizability, and what serializable reads promise",
    judged_as: "register",
    by_default: true,
    phase: Phase::Writes,
    lasts: false,
    processes_min: 1,
    online: Some(OnlineCheck {
        decided_by: "windows between moments of rest",
        create: |options, _| Box::new(Registers::new(options)),
    }),
    operations: |setup| operations(Register::new(setup.space), setup.seed),
};

/// The workload.
#[derive(Clone, Debug)]
pub struct Register {
    pub(crate) space: Space,
    pub(crate) shape: Shape,
}

pub(crate) fn shape() -> Shape {
    let weights = vec![("read", 35), ("serializable", 10), ("write", 30), ("cas", 25)];
    Shape { uses_per_key: 120, ..Shape::of_etcd(Weights::Table(weights)) }
}

impl Register {
    /// Creates the workload with its keys in `space`.
    pub fn new(space: Space) -> Register {
        Register { space, shape: shape() }
    }
}

impl Workload for Register {
    type Op = (u64, Act);
    type Generator = Seeded<Self::Op>;

    fn generator(&self, seed: u64) -> Self::Generator {
        Seeded {
            source: Source::new(self.shape.clone()),
            rng: rng(seed, Purpose::Register),
            next: Source::register,
            final_reads: |source| {
                source.keys.all().map(|key| (key, Act::Read { serializable: false })).collect()
            },
        }
    }

    fn invocation(&self, (key, act): &Self::Op) -> Invocation {
        let (f, value) = match act {
            Act::Read { serializable: false } => ("read", Value::Null),
            Act::Read { serializable: true } => ("read", json!({ "serializable": true })),
            Act::Write(value) => ("write", json!(value)),
            Act::Cas { old, new } => ("cas", json!([old, new])),
        };
        Invocation { f, key: Some(format!("k{key}")), value }
    }

    async fn execute(&self, (key, act): &Self::Op, client: &mut Client) -> Completion {
        let key = self.space.key(&format!("k{key}"));
        match act {
            Act::Read { serializable } => match read(client, key, *serializable).await {
                Ok((value, rev)) => Completion::Ok(value, Some(rev)),
                Err(error) => error.of_read(),
            },
            Act::Write(value) => match write(client, key, *value).await {
                Ok(rev) => Completion::Ok(Value::Null, Some(rev)),
                Err(error) => error.of_write(),
            },
            Act::Cas { old, new } => match cas(client, key, *old, *new).await {
                Ok((swapped, rev)) => Completion::Ok(json!({ "swapped": swapped }), Some(rev)),
                Err(error) => error.of_write(),
            },
        }
    }
}

async fn read(client: &mut Client, key: String, serializable: bool) -> Result<(Value, i64), DriverError> {
    let answer = client.range(RangeRequest { serializable, ..request::get(&key) }).await?;
    let value = request::only_pair(&answer.kvs)?.map_or(Value::Null, observed);
    Ok((value, revision(answer.header.as_ref())?))
}

/// The observed value. An impossible value is recorded unchanged, and left to the checker.
fn observed(kv: &KeyValue) -> Value {
    let text = String::from_utf8_lossy(&kv.value);
    let value = text.parse::<u64>().map_or_else(|_| json!(text), |number| json!(number));
    json!({ "value": value, "mod_revision": kv.mod_revision, "version": kv.version })
}

async fn write(client: &mut Client, key: String, value: u64) -> Result<i64, DriverError> {
    let answer = client.put(request::put(&key, value)).await?;
    revision(answer.header.as_ref())
}

async fn cas(
    client: &mut Client,
    key: String,
    old: Option<u64>,
    new: u64,
) -> Result<(bool, i64), DriverError> {
    let operand = match old {
        Some(old) => TargetUnion::Value(old.to_string().into()),
        None => TargetUnion::Version(0),
    };
    let put = Request::RequestPut(request::put(&key, new));
    let answer = client.txn(request::txn(vec![request::equals(&key, operand)], [put])).await?;
    Ok((answer.succeeded, revision(answer.header.as_ref())?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_nobody_wrote_is_recorded_as_it_is() {
        let kv = |value: &'static [u8]| KeyValue {
            value: value.into(),
            mod_revision: 5,
            version: 2,
            ..KeyValue::default()
        };
        assert_eq!(observed(&kv(b"17")), json!({"value": 17, "mod_revision": 5, "version": 2}));
        assert_eq!(observed(&kv(b"?")), json!({"value": "?", "mod_revision": 5, "version": 2}));
    }
}
