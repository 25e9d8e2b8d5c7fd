//! A replicated key-value store that speaks etcd's v3 API. This crate serves the programs `assay-server` and `assay`,
//! and is not meant for use as a library.

// For `planted!`.
#[macro_use]
extern crate store;

pub mod api;
pub mod backend;
pub mod cli;
mod client_port;
mod clock;
mod compactor;
pub mod config;
pub mod disk;
mod duration;
pub mod fake;
mod flags;
pub mod fuzz;
pub mod gateway;
mod health;
mod join;
pub mod metrics;
pub mod net;
pub mod node;
pub mod nss;
mod open_files;
#[cfg(test)]
mod plant_sites;
pub mod replica;
mod run;
mod runtime;
mod telemetry;
pub mod trace;
mod url;
pub mod watch;

pub use held_port;
pub use http2;
pub use proto::{self, error};
pub use run::run;
#[cfg(feature = "plant")]
pub use store::plant;
pub(crate) use store::{alarm, codec, lease};
pub use store::{auth, backup, cluster, mvcc, state_machine};
pub use tls;
