//! The replicated state of the server: keys and their history, leases, users, members and alarms. This crate serves
//! `assay-server`, and is not meant for use as a library.
//!
//! Applying a command is a pure function of the state and the command, so members that applied the same log hold the
//! same data.

#[macro_use]
mod planted;

pub mod alarm;
pub mod auth;
pub mod backup;
pub mod cluster;
pub mod codec;
pub mod lease;
pub mod mvcc;
#[cfg(feature = "plant")]
pub mod plant;
pub mod pool;
pub mod state_machine;

use proto::{self, error};
