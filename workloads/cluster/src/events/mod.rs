//! Events of a running cluster, and the wait for one. Scenarios and `--fault-at` act at them.
//!
//! A message, a connection and a call to the disk do not go on until their [`Sighting`] is dropped.

mod calls;
mod kinds;
mod logs;
mod names;
mod watch;

pub use calls::DiskCall;
pub use kinds::Kinds;
pub use logs::Logs;
pub use names::without_numbers;
pub use watch::{Awaited, Event, Sighting, Watch, message_of};
