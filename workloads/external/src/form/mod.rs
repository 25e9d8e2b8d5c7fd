//! The four forms of a store behind the protocol. Other code asks a [`Form`], and never which one it has.

mod channel;
mod compose;
mod parts;
mod pods;
mod program;
mod system;

pub use channel::Channel;
pub(crate) use compose::Compose;
pub use parts::CrashImages;
pub(crate) use parts::{Form, Ground, Inputs, Parts};
pub(crate) use pods::Pods;
pub(crate) use system::System;
