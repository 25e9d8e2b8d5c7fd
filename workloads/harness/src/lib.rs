//! The run loop. It knows neither the store nor where its nodes run.
//!
//! Meant for users too, who can run a store of their own by implementing [`Driver`] and [`Load`].
//!
//! ```text
//! load -> first audit -> faults, until the plan has ended -> heal -> settle -> second audit -> final reads -> settle
//! ```
//!
//! A [`Load`] draws the operations of one workload and executes them. [`Clients`] send them when they are due, and record
//! them. A [`Phase`] runs some of these beside the nemesis, on the store behind a [`Driver`], and returns every [`Gap`] in
//! the evidence that a verdict needs.
//!
//! # Example
//! Three clients use a register in memory, without faults, and the checker judges their history.
//!
//! ```
//! use checker::history::event::{Header, ProcessId, VERSION};
//! use checker::{History, Options, check, history::recorder::Recorder};
//! use cluster::{faults::Plan, testbed::Testbed};
//! use harness::{Clients, Completion, Driver, Flag, Invocation, Job, Load, Phase, Settings, Show};
//! use serde_json::{Value, json};
//! use std::sync::atomic::{AtomicU64, Ordering};
//! use std::{sync::Arc, time::Duration};
//! use tokio::sync::Mutex;
//!
//! #[derive(Clone)]
//! enum Op {
//!     Read,
//!     Write(u64),
//! }
//!
//! #[derive(Default)]
//! struct Register {
//!     drawn: AtomicU64,
//!     value: Mutex<Option<u64>>,
//! }
//!
//! impl Load for Register {
//!     // A real store has its connection here.
//!     type Client = ();
//!     type Op = Op;
//!     const FAILS_OVER: bool = false;
//!
//!     fn open(&self, _node: usize, _process: ProcessId, _deadline: Duration) {}
//!
//!     fn next(&self) -> Op {
//!         // Each value is new, so a read tells which write it saw.
//!         let number = self.drawn.fetch_add(1, Ordering::Relaxed);
//!         if number % 2 == 0 { Op::Write(number) } else { Op::Read }
//!     }
//!
//!     fn invocation(op: &Op) -> Invocation {
//!         let key = Some("k".to_owned());
//!         match op {
//!             Op::Read => Invocation { f: "read", key, value: Value::Null },
//!             Op::Write(value) => Invocation { f: "write", key, value: json!(value) },
//!         }
//!     }
//!
//!     // A real client never retries, and returns `Completion::Info` after a timeout.
//!     async fn execute(&self, op: &Op, _client: &mut ()) -> Completion {
//!         let mut stored = self.value.lock().await;
//!         let answer = match op {
//!             Op::Read => stored.map_or(Value::Null, |value| json!({ "value": value })),
//!             Op::Write(value) => {
//!                 *stored = Some(*value);
//!                 Value::Null
//!             }
//!         };
//!         Completion::Ok(answer, None)
//!     }
//!
//!     fn is_turned_away(_client: &(), _completion: &Completion) -> bool {
//!         false
//!     }
//!
//!     fn final_reads(&self) -> Vec<Op> {
//!         vec![Op::Read]
//!     }
//!
//!     fn last_write(&self) -> Option<Op> {
//!         Some(Op::Write(self.drawn.fetch_add(1, Ordering::Relaxed)))
//!     }
//! }
//!
//! struct InMemory;
//!
//! impl Driver for InMemory {
//!     fn testbed(&self) -> Option<&Arc<Testbed>> {
//!         None
//!     }
//!
//!     fn final_limit(&self, _had_faults: bool) -> Duration {
//!         Duration::from_secs(5)
//!     }
//! }
//!
//! # #[tokio::main(flavor = "current_thread", start_paused = true)]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let folder = tempfile::tempdir()?;
//! let path = folder.path().join("history.jsonl");
//! let header = Header {
//!     v: VERSION,
//!     seed: 0,
//!     scenario: "register".into(),
//!     faults: Vec::new(),
//!     system: "mine".into(),
//!     nodes: 0,
//!     clock: "monotonic_ns".into(),
//! };
//! let recorder = Arc::new(Recorder::create(&path, &header)?);
//! let show: Show = Arc::new(|_event| {});
//! let stop = Flag::new();
//! let mut settings = Settings::new(vec!["n1".into()], recorder, show.clone(), stop.clone());
//! settings.rate_per_s = 100;
//! settings.processes = 3;
//! let jobs: Vec<Arc<dyn Job>> = vec![Arc::new(Clients::new(Register::default(), settings))];
//! let duration = Duration::from_secs(1);
//! let plan = Plan::again(Vec::new(), duration);
//!
//! let phase = Phase { driver: &InMemory, jobs, plan, duration, show, interrupt: &stop, stop: &stop };
//! assert_eq!(phase.run().await.gaps, []);
//! let report = check(&History::load(&path)?, &Options::default());
//! assert_eq!(report.verdict.name(), "valid");
//! # Ok(())
//! # }
//! ```

pub mod activity;
mod adopt;
mod audit;
mod backup_load;
mod clients;
mod completion;
mod coverage;
mod driver;
mod ending;
mod fault_client;
mod job;
mod load;
pub mod memory;
mod open_loop;
mod ordered;
mod phase;
mod phase_checks;
pub mod scenario;
#[cfg(test)]
mod tests;
mod wait;
mod wanted;

pub use clients::{Clients, Process, Settings, Show};
pub use completion::{NOT_SENT, is_service};
pub use driver::{Driver, Unsettled};
pub use ending::{is_permanent, text as error_text};
pub use evidence::gap::{Gap, GapKind};
pub use generator::{Completion, Invocation};
pub use job::Job;
pub use load::Load;
pub use open_loop::Sent;
pub use phase::{Phase, PhaseResult};
pub use tokio_util::sync::CancellationToken as Flag;
pub use wait::{Wait, Waiting, Waits};
pub use wanted::{Impossible, Wanted};
