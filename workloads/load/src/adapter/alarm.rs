//! A timer with the precision of the kernel. Those of tokio count milliseconds, which is longer than most requests take.

use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use std::io;
use std::os::fd::AsFd;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::unix::pipe::Receiver;

#[derive(Debug)]
pub(super) struct Alarm {
    timer: TimerFd,
    /// The same descriptor, registered with the runtime.
    events: Receiver,
    set_for_ns: Option<u64>,
}

impl Alarm {
    /// Call this within a runtime.
    pub(super) fn new() -> io::Result<Alarm> {
        let timer =
            TimerFd::new(ClockId::CLOCK_MONOTONIC, TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC)?;
        let events = Receiver::from_owned_fd_unchecked(timer.as_fd().try_clone_to_owned()?)?;
        Ok(Alarm { timer, events, set_for_ns: None })
    }

    /// Makes it ring after `delay` at the latest. An earlier time stays, which saves a closed loop a system call for each request.
    pub(super) fn set(&mut self, now_ns: u64, delay: Duration) {
        // A delay of zero would stop the timer.
        let delay = delay.max(Duration::from_nanos(1));
        let at_ns = now_ns + delay.as_nanos() as u64;
        if self.set_for_ns.is_none_or(|earlier| at_ns < earlier) {
            let set = self.timer.set(Expiration::OneShot(delay.into()), TimerSetTimeFlags::empty());
            set.expect("the timer is open, and the delay valid");
            self.set_for_ns = Some(at_ns);
        }
    }

    pub(super) fn poll(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.events.poll_read_ready(context).map(|_| {
            // Clears the readiness without a read. Setting the timer again resets its count.
            let _ = self.events.try_io(|| Err::<(), _>(io::ErrorKind::WouldBlock.into()));
            self.set_for_ns = None;
        })
    }
}
