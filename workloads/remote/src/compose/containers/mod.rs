//! The containers of a compose file that was written without this program, as the hosts of nodes.
//!
//! Compose resolves the user's files into one `config`. From that, `setup` derives the file of a project that shares no name,
//! network, volume, folder or image with the user's own. Compose creates and starts the containers of that project. The faults act
//! on them through the engine.

mod addresses;
mod builds;
mod clocks;
mod config;
mod contents;
mod copies;
mod derived;
mod description;
mod disk_helper;
mod dockerfile;
mod files;
mod firewall;
mod isolation;
mod lack;
mod likely;
mod links;
mod mapping;
mod mounts;
mod namespace;
mod networks;
mod others;
mod outline;
mod readiness;
mod recreate;
mod reset;
mod resolved;
mod route;
mod scripts;
mod services;
mod setup;
mod shaping;
mod starter;
mod volume;
mod whole;

pub use config::{Replica, Survey};
pub use disk_helper::{SUBCOMMAND as DISK_HELPER, note as disk_helper_note, serve as serve_disk};
pub use files::{Files, Variables};
pub use likely::Likely;
pub use outline::Outline;
pub use setup::Setup;
pub use whole::Containers;
