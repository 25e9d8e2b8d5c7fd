//! Runs programs that speak Maelstrom's protocol: JSON messages, one per line, on standard input and output.
//!
//! [`run`] starts a process per node and carries all messages between nodes, clients and services itself. So it can
//! delay, lose, duplicate and reorder them, and cut links. It also kills and pauses the processes. The answers to the
//! clients become a history that `checker` judges.
//!
//! The programs are either the nodes themselves, or adapters that pass the requests on to the servers of a [`System`].
//!
//! The protocol is described in `doc/protocol.md`, `doc/workloads.md` and `doc/services.md` of
//! <https://github.com/jepsen-io/maelstrom>.

mod calls;
mod clients;
mod complaint;
mod compose_file;
mod conditions;
mod containers;
mod deployment;
mod drain;
mod error_code;
mod fault;
mod final_reads;
mod first_reads;
mod links;
mod message;
mod nemesis;
mod network;
mod node;
mod output;
mod process;
mod record;
mod run;
mod servers;
mod services;
mod system;
mod toml_file;
mod workload;

pub use complaint::{Complaint, ComplaintKind};
pub use conditions::{Conditions, Latency};
pub use fault::Fault;
pub use run::{Config, Outcome, RunError, run};
pub use system::{Level, System, TEMPLATE, TEMPLATE_ASSAY, TEMPLATE_ETCD, TEMPLATE_PROGRAMS};
pub use toml_file::SystemError;
pub use workload::{Mix, WorkloadName, Workloads};
