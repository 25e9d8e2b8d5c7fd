//! SIGTERM, and a SIGALRM each second. Both end a wait for a tracee.
#![expect(unsafe_code, reason = "a signal handler")]

use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

static HAS_TICKED: AtomicBool = AtomicBool::new(false);
static IS_TERMINATED: AtomicBool = AtomicBool::new(false);

extern "C" fn on_signal(signal: i32) {
    if signal == libc::SIGALRM { &HAS_TICKED } else { &IS_TERMINATED }.store(true, Relaxed);
}

pub(crate) fn catch() -> io::Result<()> {
    let action = SigAction::new(SigHandler::Handler(on_signal), SaFlags::empty(), SigSet::empty());
    for signal in [Signal::SIGALRM, Signal::SIGTERM] {
        // SAFETY: the handler only touches atomics.
        unsafe { sigaction(signal, &action) }?;
    }
    // SAFETY: it reads one `itimerval`.
    Errno::result(unsafe {
        libc::syscall(libc::SYS_setitimer, libc::ITIMER_REAL, &[1_u64, 0, 1, 0], 0_u64)
    })?;
    Ok(())
}

/// Whether a second has ended since the last call.
pub(crate) fn take_tick() -> bool {
    HAS_TICKED.swap(false, Relaxed)
}

/// Whether this process got SIGTERM since the last call.
pub(crate) fn take_termination() -> bool {
    IS_TERMINATED.swap(false, Relaxed)
}
