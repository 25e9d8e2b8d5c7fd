//! Runs programs that speak Maelstrom's protocol: JSON messages, one per line, on standard input and output.
//!
//! A part of the program `assay`, and not meant to be used alone.
//!
//! A [`Subject`] is a store that such programs stand for. They are either its nodes, or adapters that pass the requests on
//! to the servers of a [`SystemFile`] or to the services of compose files. A [`Store`] runs it: it gives the nemesis a
//! testbed and the run loop its clients, and carries all messages between programs, clients and services itself.
//!
//! The protocol is described in `doc/protocol.md`, `doc/workloads.md` and `doc/services.md` of
//! <https://github.com/jepsen-io/maelstrom>.

mod activities;
pub mod adapter_check;
mod conditions;
mod error;
mod executable;
mod foreign;
mod form;
mod identity;
mod load;
mod model;
mod namespace;
mod nodes;
mod program;
mod protocol;
mod reader;
pub mod recognition;
mod start;
mod start_script;
mod store;
mod subject;
mod system_file;
mod toml_file;
mod transport;
mod unused_keys;
mod workload;

pub use conditions::{Conditions, Latency};
pub use drivers::Usage;
pub use error::RunError;
pub use form::{Channel, CrashImages};
pub use identity::Identity;
pub use load::generator::Generator;
pub use load::lookups::Lookup;
pub use model::MODEL_LIBRARY;
pub use model::Model;
pub use model::ready_models;
pub use nodes::placement::Placement;
pub use program::Program;
pub use protocol::complaint::Complaint;
pub use reader::Reader;
pub use store::{Remarks, Store};
pub use subject::Subject;
pub use system_file::SystemFile;
pub use system_file::code::CODE_ENDINGS;
pub use system_file::compose_caveat::Caveat;
pub use system_file::endpoints::Endpoints;
pub use system_file::system_keys::Level;
pub use system_file::template::{
    TEMPLATE, TEMPLATE_ASSAY, TEMPLATE_COMPOSE, TEMPLATE_ETCD, TEMPLATE_PROGRAMS,
};
pub use toml_file::SystemError;
pub use toml_file::suggestion;
pub use transport::loan::Loan;
pub use transport::sdk_files::AssertionFile;
pub use workload::Chosen;
pub use workload::Source;
pub use workload::Tables;
pub use workload::{Mix, Overrides, Topology, WorkloadName};
