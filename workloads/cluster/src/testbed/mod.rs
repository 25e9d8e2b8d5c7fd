//! A store on hosts, and everything that faults can do to it.
//!
//! [`Hosts`] and [`Server`] know where nodes run, and a [`Database`] knows the store. A [`Testbed`] joins them, so that the
//! nemesis and the run loop need to know neither.

mod backups;
mod child;
mod client;
mod clocks;
mod database;
mod failpoint;
pub mod gate;
mod handle;
mod hosts;
mod lacks;
mod launch;
mod resources;
mod roster;
mod script;
mod shifts;
mod tracer;
mod traffic;
mod versions;

pub use crate::linux::disk::Disk;
pub use crate::linux::disk::work::Work;
pub use crate::linux::process::{last_lines, log_arrivals};
pub use backups::{BackupLoad, Backups};
pub use child::Process;
pub use client::Client;
pub use database::{Admin, Custom, Database, Limits, Members, SnapshotParts, View};
pub use evidence::faults::Need;
pub(crate) use failpoint::{Armed, Failpoint, Tampering};
pub(crate) use failpoint::{HAS_OWN_TRACER, OPENS, READS, SENDS, Scope};
pub use handle::{Layout, Testbed};
pub(crate) use hosts::Tap;
pub use hosts::{Hosts, Launcher, Port, Server};
pub use launch::{Launch, Talk};
pub use roster::{Roster, SPARES, Standing};
pub use script::{RunAs, Script};
pub(crate) use shifts::Shift;
pub use traffic::Traffic;
pub use traffic::Treatment;
pub(crate) use traffic::{Action, Rule, Types};
pub use versions::{Rollback, Version, VersionChange, Versions};
