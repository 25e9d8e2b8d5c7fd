//! `api`: random sessions, each on keys and leases of its own. [`checker::session`] knows the right answer to each
//! request.
//!
//! Sessions use what `kv` cannot: leases in puts and comparisons, large values, hundreds of keys, requests that must be
//! refused, and several watches on one stream. They pause between requests, so faults and restarts fall within them.

mod convert;
mod script;
mod watches;

use super::{Completion, Definition, Generator, Invocation, Phase, Space, Workload, operations};
use crate::{
    driver::{Client, DriverError},
    generator::{Purpose, rng},
};
use checker::session::{Exchange, Session};
use proto::etcdserverpb::CompactionRequest;
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use script::{Script, Step};
use serde_json::json;
use std::{
    sync::atomic::{AtomicI64, AtomicU64, Ordering::Relaxed},
    time::Duration,
};
use watches::Watches;

/// Number of random steps in a session.
const STEPS: std::ops::Range<usize> = 5..30;
/// Pause after each step, in which the watches are read.
const PAUSE: Duration = Duration::from_millis(80);

pub(crate) const DEFINITION: Definition = Definition {
    name: "api",
    about: "sessions on keys and leases of their own; every answer, refusal and event against a sequential reference",
    judged_as: "api",
    by_default: false,
    phase: Phase::Writes,
    lasts: true,
    processes_min: 24,
    online: None,
    operations: |setup| {
        let (space, may_compact, own_store) = (setup.space, setup.may_compact, setup.own_store);
        operations(
            Api {
                space,
                may_compact,
                own_store,
                sessions: AtomicU64::new(0),
                compacted: AtomicI64::new(setup.base),
            },
            setup.seed,
        )
    },
};

#[derive(Debug)]
struct Api {
    space: Space,
    may_compact: bool,
    /// Whether the store has no other users. Then watches may reach beyond the workload's keys.
    own_store: bool,
    /// Number of sessions so far. Final operations are repeated, and each execution needs new keys.
    sessions: AtomicU64,
    /// The latest revision whose compaction was requested.
    compacted: AtomicI64,
}

#[derive(Clone, Copy, Debug)]
struct SessionOp {
    seed: u32,
    steps: usize,
}

struct SessionGenerator(ChaCha8Rng);

impl Generator for SessionGenerator {
    type Op = SessionOp;

    fn next(&mut self) -> SessionOp {
        SessionOp { seed: self.0.random(), steps: self.0.random_range(STEPS) }
    }

    fn final_reads(&self) -> Vec<SessionOp> {
        vec![SessionOp { seed: 0, steps: 0 }]
    }
}

impl Workload for Api {
    type Op = SessionOp;
    type Generator = SessionGenerator;

    fn generator(&self, seed: u64) -> SessionGenerator {
        SessionGenerator(rng(seed, Purpose::Workload(DEFINITION.name)))
    }

    fn invocation(&self, op: &SessionOp) -> Invocation {
        Invocation { f: "session", key: None, value: json!({ "seed": op.seed, "steps": op.steps }) }
    }

    async fn execute(&self, op: &SessionOp, client: &mut Client) -> Completion {
        let space = Space::new(self.space.prefix(), &self.sessions.fetch_add(1, Relaxed).to_string());
        let steps = Script::new(space.clone(), op.seed, self.own_store).steps(op.steps);
        let duration = PAUSE * u32::try_from(steps.len()).expect("a session is short");
        let (clock, ends) = (client.clock(), client.clock().now() + duration);
        let (mut session, mut watches) = (Session::default(), Watches::new(space));
        match self.run(steps, &mut session.exchanges, &mut watches, client).await {
            Ok(()) => {}
            Err(error) if session.exchanges.is_empty() => {
                // Quick failures would outnumber the sessions that succeed, and so understate the availability.
                clock.sleep_until(ends).await;
                return Completion::of_write_error(&error);
            }
            Err(error) => session.error = Some(error.to_string()),
        }
        session.compacted = self.own_store.then(|| self.compacted.load(Relaxed));
        session.watches = watches.into_logs();
        Completion::Ok { value: json!(session), rev: None }
    }
}

impl Api {
    /// Carries out the steps until an error leaves the state of the session's keys unknown.
    async fn run(
        &self,
        steps: Vec<Step>,
        exchanges: &mut Vec<Exchange>,
        watches: &mut Watches,
        client: &mut Client,
    ) -> Result<(), DriverError> {
        let mut newest = 0;
        for step in steps {
            client.start_operation();
            match step {
                Step::Request(request) => {
                    let (answer, rev) = convert::send(&request, client).await?;
                    newest = newest.max(rev);
                    exchanges.push(Exchange { request, answer, rev });
                }
                Step::Watch { watch, from_start } => {
                    let first = exchanges.first().filter(|_| from_start);
                    watches.create(watch, first.map_or(newest + 1, |first| first.rev), client).await?;
                }
                Step::Cancel(id) => watches.cancel(id),
                Step::Compact if self.may_compact => {
                    self.compacted.fetch_max(newest, Relaxed);
                    // Another session may have compacted a later revision.
                    let _ = client.compact(CompactionRequest { revision: newest, physical: false }).await;
                }
                Step::Compact => {}
            }
            watches.read(&client.clock(), PAUSE, newest).await;
        }
        watches.finish(&client.clock(), newest).await;
        Ok(())
    }
}
