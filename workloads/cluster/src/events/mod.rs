//! Events of a running cluster, and the wait for one. Scenarios and `--fault-at` act at them.
//!
//! A message, a connection and a call to the disk do not go on until their [`Sighting`] is dropped.

mod calls;
mod leader;
mod logs;
mod names;
mod passed;
mod watch;

pub use evidence::disk_call::DiskCall;
pub use evidence::kinds::Kinds;
pub use leader::await_leader;
pub use logs::Logs;
pub use names::without_numbers;
pub use passed::{Passed, Sort, distinct};
pub use watch::{Awaited, Event, Sighting, Watch, message_of};
