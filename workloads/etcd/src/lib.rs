//! Workloads: operations on the store, and how their results are recorded. There is one module per workload, with its
//! [`Definition`]; [`WorkloadName`] lists them.
//!
//! A part of the program `assay`, and not meant to be used alone.
//!
//! A workload is independent of faults and due times, which the runner controls.

mod api;
mod append;
mod bank;
mod definition;
pub mod driver;
mod election;
mod kv;
mod kv_convert;
mod kv_generator;
mod kv_seen;
mod lease;
mod list;
mod lock;
mod name;
mod operation;
mod register;
mod request;
mod roles;
pub mod scenario;
mod seeded;
mod set;
mod txn;
mod watch;

pub use append::Append;
pub use bank::Bank;
pub use checker::calls::Scope;
pub(crate) use definition::{Definition, OnlineCheck};
pub use definition::{Phase, Setup, TxnRevisions, WatchPace};
pub use election::Election;
pub use generator::{Completion, Invocation};
pub use kv::Kv;
pub use lease::Lease;
pub use lock::Lock;
pub use name::WorkloadName;
pub use operation::{Operation, Operations, operations};
pub use register::Register;
pub use roles::Roles;
pub use set::Set;
pub use txn::Txn;
pub use watch::Watch;

use crate::driver::{Client, DriverError};
use serde_json::Value;
use std::fmt::Debug;
use std::future::Future;

/// The outcome of a read whose revision is not recorded.
fn read_completion(found: Result<Value, DriverError>) -> Completion {
    found.map_or_else(|error| error.of_read(), |value| Completion::Ok(value, None))
}

/// Generates the operations of a workload, derived from the run's seed and, for operands that should match, from
/// observed data.
pub trait Generator: Send + 'static {
    /// Type of the operations.
    type Op;

    /// The next operation.
    fn next(&mut self) -> Self::Op;

    /// Reads that together cover all written data. Every member executes them after all faults have been healed. A
    /// workload without reads returns operations whose answers show what the load has done.
    fn final_reads(&self) -> Vec<Self::Op>;

    /// Operations that resolve uncertainties left by the load. Each is attempted once, by any member, before the final
    /// reads.
    fn last_looks(&self) -> Vec<Self::Op> {
        Vec::new()
    }
}

/// A workload, shared by all processes.
pub trait Workload: Send + Sync + 'static {
    /// Type of the operations.
    type Op: Clone + Debug + Send + Sync + 'static;
    /// Type of the generator.
    type Generator: Generator<Op = Self::Op>;

    /// Creates the generator for the run with this seed.
    fn generator(&self, seed: u64) -> Self::Generator;

    /// The invocation of an operation, as recorded.
    fn invocation(&self, op: &Self::Op) -> Invocation;

    /// Announces that only the final reads follow. Long operations then end early.
    fn wind_down(&self) {}

    /// Executes an operation with requests to one member. Requests are not retried after an error.
    fn execute(&self, op: &Self::Op, client: &mut Client) -> impl Future<Output = Completion> + Send;
}

/// The key space of a workload: a separate prefix, so that several workloads can share a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Space(String);

impl Space {
    /// Creates the key space of `workload` in the run named `run`, which may be empty if the run started the store.
    pub fn new(run: &str, workload: &str) -> Space {
        Space(format!("{run}{workload}/"))
    }

    /// Converts the workload's `key` to the store's key.
    pub fn key(&self, key: &str) -> String {
        format!("{}{key}", self.0)
    }

    /// The prefix of all keys.
    pub fn prefix(&self) -> &str {
        &self.0
    }

    /// Converts the store's key to the workload's key.
    ///
    /// # Errors
    /// [`DriverError::Malformed`] for a key outside this key space.
    pub fn strip(&self, key: &[u8]) -> Result<String, DriverError> {
        let name = std::str::from_utf8(key).ok().and_then(|key| key.strip_prefix(&self.0));
        name.map(str::to_owned).ok_or_else(|| DriverError::Malformed {
            text: format!("`{}` is none of the keys under `{}`", String::from_utf8_lossy(key), self.0),
        })
    }

    /// The exclusive end of the range that covers all keys.
    pub fn end(&self) -> String {
        // The prefix ends with `/`, and `0` is the character after it.
        format!("{}0", self.0.trim_end_matches('/'))
    }
}

fn number(value: &[u8]) -> Result<i64, DriverError> {
    let number = std::str::from_utf8(value).ok().and_then(|text| text.parse().ok());
    number.ok_or_else(|| DriverError::Malformed {
        text: format!("`{}` is not a number", String::from_utf8_lossy(value)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_space_ends_where_its_prefix_does() {
        let space = Space::new("", "kv");
        assert_eq!((space.prefix(), space.end().as_str()), ("kv/", "kv0"));
        assert!(space.key("a").starts_with(space.prefix()) && space.key("\u{10ffff}") < space.end());
    }

    #[test]
    fn a_failed_read_had_no_effect_but_a_failed_write_may_have() {
        let lost = DriverError::Lost { text: "reset".into() };
        let refused = DriverError::Refused { text: "refused".into() };
        assert!(matches!(lost.of_read(), Completion::Fail(_)));
        assert!(matches!(lost.of_write(), Completion::Info(_)));
        assert!(matches!(refused.of_write(), Completion::Fail(_)));
    }
}
