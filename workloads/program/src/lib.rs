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

mod adapter;
#[doc(hidden)]
pub mod adapter_check;
mod calls;
mod compat;
mod complaint;
mod completion;
mod compose_file;
mod conditions;
mod config_file;
mod connections;
mod console;
mod containers;
mod converge;
mod crash_patterns;
mod drain;
mod endpoints;
mod error;
mod error_code;
mod executable;
mod exports;
mod first_reads;
mod form;
mod generator;
mod identity;
mod input;
mod journal;
mod late;
mod links;
mod loan;
mod message;
mod model;
mod named_files;
mod namespace;
mod network;
mod output;
mod placement;
mod pods;
mod program;
mod programs;
mod requests;
mod requirements;
mod router;
mod schema;
mod scripted;
mod scripts;
mod sdk_files;
mod server_choice;
mod services;
mod shared;
mod start;
mod store;
mod subject;
mod support;
mod system_file;
mod system_keys;
mod template;
mod toml_file;
mod unused_keys;
mod wide;
mod workload;

#[expect(deprecated, reason = "released names")]
pub use compat::Config;
#[expect(deprecated, reason = "released names")]
pub use compat::Fault;
#[expect(deprecated, reason = "released names")]
pub use compat::Outcome;
#[expect(deprecated, reason = "released names")]
pub use compat::System;
#[expect(deprecated, reason = "released names")]
pub use compat::run;
pub use complaint::{Complaint, ComplaintKind};
pub use conditions::{Conditions, Latency};
#[doc(hidden)]
pub use endpoints::Endpoints;
pub use error::RunError;
#[doc(hidden)]
pub use form::Channel;
pub use generator::Generator;
#[doc(hidden)]
pub use identity::Identity;
pub use journal::{Fate, Journaled, read_journal};
pub use loan::Loan;
#[doc(hidden)]
pub use model::MODEL_LIBRARY;
#[doc(hidden)]
pub use model::Model;
#[doc(hidden)]
pub use model::ready_models;
#[doc(hidden)]
pub use placement::Placement;
pub use program::Program;
#[doc(hidden)]
pub use sdk_files::AssertionFile;
pub use store::{Remarks, Store};
pub use subject::Subject;
pub use system_file::SystemFile;
pub use system_keys::Level;
pub use template::{TEMPLATE, TEMPLATE_ASSAY, TEMPLATE_ETCD, TEMPLATE_PROGRAMS};
pub use toml_file::SystemError;
#[doc(hidden)]
pub use toml_file::suggestion;
#[doc(hidden)]
pub use workload::Chosen;
#[doc(hidden)]
pub use workload::Source;
#[doc(hidden)]
pub use workload::Tables;
pub use workload::{Mix, Overrides, Topology, WorkloadName, Workloads};
