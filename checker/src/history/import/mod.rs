//! Imports histories of other tools.
//!
//! [`mod@file`] detects the format of a file and reads it; each of the other modules reads one format.
mod ahead;
mod answers;
mod columns;
mod duration;
mod elements;
mod events;
mod field_names;
mod fields;
pub mod file;
mod function;
pub mod jepsen;
mod line;
mod log;
mod logfmt;
mod names;
mod nemesis;
mod order;
mod outcome;
mod output;
mod parse;
pub mod porcupine;
mod printed;
mod record;
pub mod sessions;
mod standard;
mod table;
mod time;
mod unnamed;
mod workload;

pub use elements::{ElementError, Elements, Notation};

#[doc(hidden)]
#[deprecated = "use `ElementError`"]
pub use ElementError as Broken;
