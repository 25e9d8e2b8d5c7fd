//! Checks the calls of the `api` workload: one sequence of requests to all of etcd's services, sent through all members.
//!
//! The workload sends one call at a time, so a sequential reference knows the right answer. A write without an answer
//! may take effect at any later time, so the check follows every state that is still possible. An answer is wrong if it
//! fits none of them.
//!
//! The types here are shared with the workload and the simulator, and are not meant for other users.
//!
//! Source: etcd's `rpc.proto`, and <https://etcd.io/docs/v3.5/learning/api/>.

mod candidates;
mod facts;
mod json;
mod pattern;
mod record;
mod reference;
mod refusal;
#[cfg(test)]
mod tests;

pub use candidates::Candidates;
pub(crate) use candidates::Objection;
pub use record::{BEHIND_COMPACTION, Call, Caller, Failure, Scope, Turn};
