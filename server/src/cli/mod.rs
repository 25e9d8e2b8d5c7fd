//! The command line of `assay-server`: etcd's flags, `ETCD_*` variables and configuration file, and tools for
//! snapshots.
//!
//! An etcd flag that has no effect here is either harmless and named in a warning, or refused with a reason, so that
//! operators do not rely on a missing feature.

mod config_file;
mod etcd_flags;
mod feature_gates;
mod program;
mod restore;
mod setting;
mod snapshot;
mod yaml;

pub use crate::flags::{ConnectionFlags, Flags, PeerFlags};
pub use program::main;
