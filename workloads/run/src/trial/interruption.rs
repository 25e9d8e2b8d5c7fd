//! Ends a child process that runs a cluster.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::time::{Duration, Instant};

/// Time in which an interrupted command must heal its faults and end its nodes. Then it is killed.
pub const GRACE: Duration = Duration::from_secs(60);

#[derive(Default)]
pub struct Interruption {
    last_signal: Option<Instant>,
}

impl Interruption {
    /// The first call asks the child to end. A call after [`GRACE`] kills it, and its cluster ends with it.
    pub fn signal(&mut self, pid: u32) {
        let signal = match self.last_signal {
            None => Signal::SIGTERM,
            Some(sent) if sent.elapsed() > GRACE => Signal::SIGKILL,
            Some(_) => return,
        };
        self.last_signal = Some(Instant::now());
        // It fails only if the process has ended.
        let _ = kill(Pid::from_raw(pid.cast_signed()), signal);
    }
}
