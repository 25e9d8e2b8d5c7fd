//! The logic of a member: Raft, and the requests that wait for it. It uses no clock, disk, network or threads, so the
//! server and the simulator run exactly the same code.
//!
//! A [`Replica`] decides how to handle proposals and reads: append them, forward them to the leader (once), keep them
//! until there is a leader, or refuse them. An [`Applier`] applies committed entries and determines which requests they
//! answer. [`Turn::begin`] and [`Unsaved::finish`] put the work of a turn in order, [`ImagePolicy`] decides when the state
//! is written, [`LogWindow`] when entries leave the memory, and [`office`] handles leases.
mod apply;
mod command;
mod core;
mod image_policy;
mod log_window;
pub(crate) mod office;
pub(crate) mod peer;
mod reads;
#[cfg(test)]
mod tests;
mod traced;
mod turn;

pub use self::core::{Input, Turn};
pub(crate) use self::core::{Replica, Settings};
pub(crate) use apply::{Answers, Applier, Batch};
pub use command::command;
pub(crate) use image_policy::{ImagePolicy, command_bytes};
pub(crate) use log_window::LogWindow;
pub use peer::{Outgoing, PeerMessage, Refusal, Tag};
pub use reads::Decided;
pub use traced::Recorder;
pub use turn::{Host, Unsaved};
