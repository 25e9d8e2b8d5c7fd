//! `set`: adds elements to sets, each of which is stored in one key.
//!
//! An add reads the set, and writes it back with one more element, guarded by the revision that it read. If another
//! process was faster, it reads again, a few times. This is a new request after a definite failure, and not a retry:
//! after an uncertain outcome, the add ends as `info`. Sets rotate, so that their values stay small.

use super::list::{self, List};
use super::{Completion, Definition, Invocation, OnlineCheck, Phase, Space, Workload, operations, request};
use crate::driver::Client;
use crate::seeded::Seeded;
use checker::online::Sets;
use generator::{Purpose, Shape, Source, Step, Weights, rng};
use serde_json::{Value, json};

const TRIES_MAX: u32 = 5;

pub(crate) const DEFINITION: Definition = Definition {
    name: "set",
    about: "adds and reads of sets; linearizability: no lost, stale or phantom elements",
    judged_as: "set",
    by_default: true,
    phase: Phase::Writes,
    lasts: false,
    processes_min: 1,
    online: Some(OnlineCheck { decided_by: "chain of reads", create: |_, _| Box::new(Sets::new()) }),
    operations: |setup| operations(Set::new(setup.space), setup.seed),
};

/// The workload.
#[derive(Clone, Debug)]
pub struct Set {
    space: Space,
}

impl Set {
    /// Creates the workload with its keys in `space`.
    pub fn new(space: Space) -> Set {
        Set { space }
    }
}

impl Workload for Set {
    type Op = Step;
    type Generator = Seeded<Self::Op>;

    fn generator(&self, seed: u64) -> Self::Generator {
        let shape = Shape { keys: 2, uses_per_key: 200, ..Shape::of_etcd(Weights::Coin(["add", "r"], 0.6)) };
        Seeded {
            source: Source::new(shape),
            rng: rng(seed, Purpose::Set),
            next: Source::any_step,
            final_reads: |source| source.keys.all().map(Step::read).collect(),
        }
    }

    fn invocation(&self, op: &Step) -> Invocation {
        let f = if op.written.is_some() { "add" } else { "read" };
        Invocation { f, key: Some(format!("s{}", op.key)), value: json!(op.written) }
    }

    async fn execute(&self, op: &Step, client: &mut Client) -> Completion {
        let key = format!("s{}", op.key);
        match op.written {
            None => self.read(&key, client).await,
            Some(element) => self.add(&key, element, client).await,
        }
    }
}

impl Set {
    async fn read(&self, key: &str, client: &mut Client) -> Completion {
        match client
            .range(request::get(&self.space.key(key)))
            .await
            .and_then(|answer| List::of_range(&answer))
        {
            Ok((List { mut items, .. }, rev)) => {
                items.sort();
                Completion::Ok(json!(items), Some(rev))
            }
            Err(error) => error.of_read(),
        }
    }

    async fn add(&self, key: &str, element: u64, client: &mut Client) -> Completion {
        for _ in 0..TRIES_MAX {
            let read = client.range(request::get(&self.space.key(key))).await;
            let List { mut items, mod_revision } = match read.and_then(|answer| List::of(&answer.kvs)) {
                Ok(list) => list,
                Err(error) => return error.of_read(),
            };
            items.push(element);
            let unchanged = list::unchanged(&self.space, key, mod_revision);
            match request::put_if(client, vec![unchanged], vec![list::put(&self.space, key, &items)]).await {
                Ok(Some(rev)) => return Completion::Ok(Value::Null, Some(rev)),
                Ok(None) => {}
                Err(error) => return error.of_write(),
            }
        }
        Completion::failed("contention", &format!("others wrote first, {TRIES_MAX} times"))
    }
}
