//! `election`: candidates create the leader's record with a lease, lead for a while, and then resign or let the lease
//! expire.
//!
//! The record's create revision is the term. Each campaign and each observation returns the leader and the term that it
//! saw.

use super::lock::{make_under_lease, release};
use super::{Completion, Definition, Generator, Invocation, Phase, Space, Workload, operations, request};
use crate::driver::{Client, DriverError};
use crate::read_completion;
use checker::answers::Leader;
use generator::{Purpose, rng};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::time::Duration;

const ELECTIONS: u64 = 2;
const TTL_S: i64 = 2;

pub(crate) const DEFINITION: Definition = Definition {
    name: "election",
    about: "campaigns and observations; one leader a term, terms never go back",
    judged_as: "election",
    by_default: true,
    phase: Phase::Streams,
    lasts: true,
    processes_min: 1,
    online: None,
    operations: |setup| operations(Election::new(setup.space), setup.seed),
};

/// The workload.
#[derive(Clone, Debug)]
pub struct Election {
    space: Space,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectionOp {
    election: String,
    act: Act,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Act {
    /// Leads for a while after a victory, and then resigns, or lets the lease expire.
    Campaign {
        candidate: i64,
        lead: Duration,
        resigns: bool,
    },
    Observe,
}

#[derive(Clone, Debug)]
pub struct ElectionGenerator {
    rng: ChaCha8Rng,
    candidates: i64,
}

impl Election {
    /// Creates the workload with its keys in `space`.
    pub fn new(space: Space) -> Election {
        Election { space }
    }
}

impl Generator for ElectionGenerator {
    type Op = ElectionOp;

    fn next(&mut self) -> ElectionOp {
        let election = format!("e{}", self.rng.random_range(0..ELECTIONS));
        if self.rng.random_bool(0.6) {
            return ElectionOp { election, act: Act::Observe };
        }
        self.candidates += 1;
        let lead = Duration::from_millis(self.rng.random_range(0..600));
        let resigns = self.rng.random_ratio(4, 5);
        ElectionOp { election, act: Act::Campaign { candidate: self.candidates, lead, resigns } }
    }

    fn final_reads(&self) -> Vec<ElectionOp> {
        (0..ELECTIONS)
            .map(|number| ElectionOp { election: format!("e{number}"), act: Act::Observe })
            .collect()
    }
}

impl Workload for Election {
    type Op = ElectionOp;
    type Generator = ElectionGenerator;

    fn generator(&self, seed: u64) -> ElectionGenerator {
        ElectionGenerator { rng: rng(seed, Purpose::Election), candidates: 0 }
    }

    fn invocation(&self, op: &ElectionOp) -> Invocation {
        let (f, value) = match &op.act {
            Act::Campaign { candidate, .. } => ("campaign", json!(candidate)),
            Act::Observe => ("observe", Value::Null),
        };
        Invocation { f, key: Some(op.election.clone()), value }
    }

    async fn execute(&self, op: &ElectionOp, client: &mut Client) -> Completion {
        let key = self.space.key(&op.election);
        match &op.act {
            Act::Observe => read_completion(observe(&key, client).await),
            Act::Campaign { candidate, lead, resigns } => {
                let lease = match client.lease_grant(TTL_S).await {
                    Ok(lease) => lease.id,
                    Err(error) => return error.of_read(),
                };
                let made = make_under_lease(client, &key, &candidate.to_string(), lease).await;
                let term = match made {
                    Ok(Some(term)) => term,
                    // The campaign was lost, so the current leader is read.
                    Ok(None) => {
                        return read_completion(observe(&key, client).await);
                    }
                    Err(error) => return error.of_write(),
                };
                tokio::time::sleep(*lead).await;
                if *resigns {
                    // If the request is lost, the lease ends the term.
                    let _ = release(client.start_operation(), &key, term).await;
                }
                Completion::Ok(json!(Leader { term, leader: *candidate }), None)
            }
        }
    }
}

/// Reads the current leader with a linearizable read.
async fn observe(key: &str, client: &mut Client) -> Result<Value, DriverError> {
    let answer = client.range(request::get(key)).await?;
    let Some(kv) = request::only_pair(&answer.kvs)? else { return Ok(Value::Null) };
    Ok(json!(Leader { term: kv.create_revision, leader: super::number(&kv.value)? }))
}
