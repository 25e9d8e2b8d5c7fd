//! Imports histories of other tools.
//!
//! [`mod@file`] detects the format of a file and reads it. All guessing about a file happens here. The result is a plain
//! [`History`](super::History), whose [`Origin`](super::Origin) lists what was assumed.
mod answers;
mod arguments;
mod bad_line;
mod choices;
mod columns;
mod completions;
pub(crate) mod conditions;
mod dates;
mod dialect;
mod digits;
mod duration;
mod elements;
mod endless;
mod etcd;
mod events;
mod field_names;
mod fields;
pub mod file;
mod forms;
mod function;
mod guards;
mod hints;
pub mod jepsen;
pub(crate) mod kinds;
mod line;
mod log;
mod logfmt;
mod maelstrom;
mod mapping;
mod names;
mod nemesis;
mod normalize;
mod number;
mod number_list;
mod objects;
mod order;
mod outcome;
mod output;
mod parse;
mod picked;
mod pipeline;
pub mod porcupine;
mod printed;
mod proposal;
pub(crate) mod readings;
mod record;
mod results;
pub mod sessions;
mod standard;
mod table;
mod time;
mod timeline;
mod totals;
mod unnamed;
mod unused;
mod verbatim;
mod versions;
mod words;
mod workload;

pub use elements::{ElementError, Elements, Notation};
pub use mapping::Mapping;

pub use crate::compat::import::*;
