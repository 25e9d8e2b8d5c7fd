//! Processes on this machine: trees of them, their output, and their states.

mod arrivals;
mod cleanup;
mod descriptors;
pub mod janitor;
mod log;
mod orphans;
mod peers;
mod state;
mod tree;
mod watchdog;

pub use arrivals::TimedLog;
pub use arrivals::log_arrivals;
pub use cleanup::Cleanup;
pub use descriptors::{
    listening_process, open_files, owns_listener, tcp_listeners, udp_listeners, written_files,
};
pub use log::last_lines;
pub use log::{Output, log_tail};
pub use orphans::{has_ended, orphans};
pub use peers::has_outside_peer;
pub use state::{Ended, ProcessState};
pub use tree::pause_with_descendants;
pub(crate) use tree::{SIGNAL_TIMEOUT, Tree, state};
pub use watchdog::mark_prefix;
