//! Histories: the requests to a system, its responses, and the active faults.
//!
//! [`mod@file`] reads events from a file, [`History`] pairs them into operations, and [`lint`] tells whether the result
//! can be judged at all.
pub(crate) mod accesses;
mod assemble;
pub(crate) mod clients;
pub(crate) mod codes;
pub(crate) mod conventions;
pub mod event;
mod evidence;
pub mod file;
pub mod import;
pub(crate) mod json;
pub mod late;
pub mod lint;
pub(crate) mod numbers;
pub mod operation;
mod origin;
pub mod recorder;
pub mod restores;
pub(crate) mod text;

pub use accesses::writes;
pub use assemble::{ALL_DOWN, final_reads};
pub use assemble::{Builder, History, Observation, Phase};
pub use event::Header;
pub use file::Reader;
pub use json::Json;
pub use operation::{Fault, Moment, OpId, Operation, Outcome};
pub use origin::Origin;
