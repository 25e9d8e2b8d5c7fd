//! The containers of a compose file that was written without this program, as the hosts of nodes.
//!
//! Compose creates all services as a project of its own, so that it decides what the files mean. The containers of nodes
//! are then created again with fixed addresses, and with disks if faults need them. The files
//! are not changed.

mod blueprint;
mod config;
mod firewall;
mod lack;
mod links;
mod namespace;
mod others;
mod pinning;
mod readiness;
mod scripts;
mod setup;
mod volume;
mod whole;

pub use config::Replica;
pub use setup::Setup;
pub use whole::Containers;
