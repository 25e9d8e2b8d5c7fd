//! The host's part of a run in containers: creates, monitors and removes them.
mod docker;
mod front;
mod owner;
mod project;
mod services;
mod shared;
mod subnet;
mod watchdog;

pub use front::Front;
pub use services::Services;
pub use subnet::free_subnet;
pub use watchdog::{SUBCOMMAND as WATCHDOG, watch};
