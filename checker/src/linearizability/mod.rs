//! Checks linearizability: is there an order of the operations, consistent with real time, that explains every
//! response?
//!
//! [`split`] divides a history into independent parts. [`decide_parts`] decides the parts, several at a time, with the
//! first layer that can: a shortcut of the spec ([`SequentialSpec::shortcut`]; for registers [`unique`]), otherwise
//! [`search`], which is exact for any spec within a [`Budget`](crate::budget::Budget). [`stateright`] is an independent
//! implementation for comparison.

mod backtrack;
mod call;
mod frontier;
mod online;
mod parts;
mod search;
mod spec;
pub mod stateright;
mod table;
mod trail;
pub mod unique;

pub use call::Call;
pub use online::{OnlineResult, OnlineSearch};
pub use parts::{Decided, Layer, Part, decide_part, decide_parts, split};
pub(crate) use search::DeadEnd;
pub(crate) use search::{CALLS_AHEAD, Configuration, End, WIDTH_FIRST, explore};
pub use search::{Decision, search, search_from_width};
pub use spec::SequentialSpec;
pub(crate) use table::{Class, Interner, Problem, SEVERAL, StateId};
pub(crate) use trail::longest_order;
