//! The host's part of a run in containers: creates, monitors and removes them.
mod docker;
mod fresh_image;
mod front;
pub(super) mod helper;
mod leftovers;
mod owner;
pub(super) mod parent;
mod parked_list;
pub(super) mod parking;
mod project;
pub(super) mod removal;
mod rootless;
mod shared;
mod subnet;
mod watchdog;

pub(super) use docker::{Compose, docker};
pub use front::Front;
pub(super) use front::socket;
pub use leftovers::sweep;
pub(super) use project::Project;
pub use rootless::join_rootless_daemon;
pub use subnet::free_subnet;
pub(super) use subnet::{Subnet, exhausted, free, is_routed, used as used_subnets};
pub(super) use watchdog::Watchdog;
pub use watchdog::{SUBCOMMAND as WATCHDOG, watch};
