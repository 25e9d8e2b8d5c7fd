//! `api`: every answer against a sequential reference. It has two kinds of operations.
//!
//! A session has keys and leases of its own, and [`checker::session`] knows the right answer to each request. Sessions
//! use what `kv` cannot: leases in puts and comparisons, large values, hundreds of keys, requests that must be refused,
//! and several watches on one stream. They pause between requests, so faults and restarts fall within them.
//!
//! A turn continues the run's one sequence of [`calls`] to all services.

mod calls;
mod convert;
mod script;
mod watches;

use super::{
    Completion, Definition, Generator, Invocation, Operations, Phase, Scope, Setup, Space, Workload,
    operations,
};
use crate::driver::{Client, DriverError};
use calls::Calls;
use checker::session::{Exchange, Session};
use generator::{Purpose, rng};
use proto::etcdserverpb::CompactionRequest;
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use script::{Script, Step};
use serde_json::json;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64};
use std::time::Duration;
use watches::Watches;

const STEPS: std::ops::Range<usize> = 5..30;
/// Pause after each step, in which the watches are read.
const PAUSE: Duration = Duration::from_millis(80);
/// The same when the load is over.
const LAST_PAUSE: Duration = Duration::from_millis(2);
/// One of this many operations is a session. A session takes far longer than a turn.
const SESSION_ONE_IN: u32 = 4;

pub(crate) const DEFINITION: Definition = Definition {
    name: "api",
    about: "requests to all services; every answer, refusal and event against a sequential reference",
    judged_as: "api",
    by_default: true,
    phase: Phase::Streams,
    lasts: true,
    processes_min: 24,
    online: None,
    operations: |setup| operations_in(setup, Scope::default()),
};

pub(crate) fn operations_in(setup: Setup, mut scope: Scope) -> Box<dyn Operations> {
    let Setup { space, seed, own_store, may_compact, base, .. } = setup;
    scope.own_store = own_store;
    scope.alone &= own_store;
    let calls = Calls::new(Space::new(space.prefix(), "calls"), seed, scope);
    // The sessions would fill a small quota at an unknown time.
    let has_sessions = scope.quota_bytes == 0;
    let sessions = AtomicU64::new(0);
    let compacted = AtomicI64::new(base);
    let is_over = AtomicBool::new(false);
    operations(Api { space, may_compact, own_store, has_sessions, sessions, compacted, is_over, calls }, seed)
}

struct Api {
    space: Space,
    /// Whether sessions compact the store. Then no other workload does.
    may_compact: bool,
    /// Whether the store has no other users. Then watches may reach beyond the workload's keys.
    own_store: bool,
    has_sessions: bool,
    /// Number of sessions so far. Final operations are repeated, and each execution needs new keys.
    sessions: AtomicU64,
    /// The latest revision whose compaction was requested.
    compacted: AtomicI64,
    is_over: AtomicBool,
    calls: Calls,
}

#[derive(Clone, Copy, Debug)]
enum ApiOp {
    Session {
        seed: u32,
        steps: usize,
    },
    Turn,
    /// Reads what the calls have written, and undoes what concerns the whole cluster.
    FinalTurn,
}

struct ApiGenerator {
    rng: ChaCha8Rng,
    has_sessions: bool,
}

impl Generator for ApiGenerator {
    type Op = ApiOp;

    fn next(&mut self) -> ApiOp {
        if !self.has_sessions || !self.rng.random_ratio(1, SESSION_ONE_IN) {
            return ApiOp::Turn;
        }
        ApiOp::Session { seed: self.rng.random(), steps: self.rng.random_range(STEPS) }
    }

    fn final_reads(&self) -> Vec<ApiOp> {
        vec![ApiOp::FinalTurn, ApiOp::Session { seed: 0, steps: 0 }]
    }
}

impl Workload for Api {
    type Op = ApiOp;
    type Generator = ApiGenerator;

    fn generator(&self, seed: u64) -> ApiGenerator {
        ApiGenerator { rng: rng(seed, Purpose::Workload(DEFINITION.name)), has_sessions: self.has_sessions }
    }

    fn invocation(&self, op: &ApiOp) -> Invocation {
        let (f, value) = match op {
            ApiOp::Session { seed, steps } => ("session", json!({ "seed": seed, "steps": steps })),
            ApiOp::Turn => ("calls", json!(null)),
            ApiOp::FinalTurn => ("calls", json!("final")),
        };
        Invocation { f, key: None, value }
    }

    fn wind_down(&self) {
        self.is_over.store(true, Relaxed);
    }

    async fn execute(&self, op: &ApiOp, client: &mut Client) -> Completion {
        match *op {
            ApiOp::Session { seed, steps } => self.session(seed, steps, client).await,
            ApiOp::Turn => self.calls.take_turn(client, false).await,
            ApiOp::FinalTurn => self.calls.take_turn(client, true).await,
        }
    }
}

impl Api {
    fn pause(&self) -> Duration {
        if self.is_over.load(Relaxed) { LAST_PAUSE } else { PAUSE }
    }

    async fn session(&self, seed: u32, steps: usize, client: &mut Client) -> Completion {
        let space = Space::new(self.space.prefix(), &self.sessions.fetch_add(1, Relaxed).to_string());
        let steps = Script::new(space.clone(), seed, self.own_store).steps(steps);
        let duration = self.pause() * u32::try_from(steps.len()).expect("a session is short");
        let (clock, ends) = (client.clock(), client.clock().now() + duration);
        let (mut session, mut watches) = (Session::default(), Watches::new(space));
        match self.run(steps, &mut session.exchanges, &mut watches, client).await {
            Ok(()) => {}
            Err(error) if session.exchanges.is_empty() => {
                // Quick failures would outnumber the sessions that succeed, and so understate the availability.
                clock.sleep_until(ends).await;
                return error.of_write();
            }
            Err(error) => session.error = Some(error.to_string()),
        }
        session.compacted = (self.own_store && self.may_compact).then(|| self.compacted.load(Relaxed));
        session.watches = watches.into_logs();
        Completion::Ok(json!(session), None)
    }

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
                    let first = if from_start { exchanges.first() } else { None };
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
            watches.read(&client.clock(), self.pause(), newest).await;
        }
        watches.finish(&client.clock(), newest).await;
        Ok(())
    }
}
