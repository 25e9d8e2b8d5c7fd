//! The production Raft core as a model: all behaviour within bounds, explored exhaustively or in random walks.
//!
//! The transition function is [`raft::Raft::step`] itself; no part of the algorithm is duplicated here. The model only
//! chooses the events of the environment: when elections start, which message arrives next and how often, when a write
//! reaches the disk, and which node crashes and restarts from its disk.
//!
//! - The network is the set of all messages ever sent or, with [`Bounds::window`], of the newest ones of each link.
//!   Each may be delivered at any time and repeatedly, which covers loss, duplication, delay and reordering. Without a
//!   window there are too many states to exhaust; random walks work without one.
//! - A write to disk is a separate step ([`Act::Persist`]); a crash before it loses the write.
//! - Time is abstracted: any node may campaign whenever the bounds allow it.
//! - The content of snapshots is not modelled: a snapshot at an index equals the result of the entries up to it.
//!
//! Two searches use the same model. [`RaftModel`] is a stateright model, for its explorer and as a reference.
//! [`Search`] and [`Walks`] are implemented here and cache the core's effect on each node state. Both find the same
//! number of states.
mod action;
mod bounds;
mod cache;
mod cluster;
mod delivery;
mod effect;
mod explore;
mod local;
mod network;
mod observer;
mod possible;
mod properties;
mod replay;
mod script;
mod search;
mod shrink;
mod state;
mod tables;
#[cfg(test)]
mod tests;
mod violation;
mod visited;
mod walk;

pub use action::{Act, Action, Reconfiguration};
pub use bounds::{Bounds, Named};
pub use explore::Explored;
pub(crate) use properties::ALWAYS;
pub use replay::{Replay, Replayed};
pub use script::{Script, ScriptError};
pub use search::{Counterexample, End, Progress, Report, Search};
pub use shrink::shrink;
pub use state::{RaftModel, State};
pub use violation::PropertyViolation;
pub use walk::{WalkReport, Walks};
