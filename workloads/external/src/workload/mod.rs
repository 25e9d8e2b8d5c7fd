//! The workloads of the protocol: which requests clients send, how answers are recorded, and as which workload `checker`
//! judges the history.

mod amounts;
mod bank;
mod chosen;
mod commits;
mod counter;
mod definition;
mod echo;
mod file;
mod generated;
mod grow_only_set;
mod idempotency;
mod kafka;
mod lin_kv;
mod lock;
mod mix;
mod name;
mod overrides;
mod queue;
mod repeats;
#[cfg(test)]
mod tests;
mod topology;
mod txn;
mod unique_ids;

pub(crate) use chosen::Guarantee;
pub use chosen::{Chosen, Source};
use definition::{ProtocolWorkload, as_written, field_or};
pub(crate) use definition::{Request, Sender};
pub use file::Tables;
pub(crate) use generated::failure_of;
pub use mix::Mix;
pub(crate) use mix::abridge;
pub use name::WorkloadName;
pub use overrides::Overrides;
pub use topology::Topology;
