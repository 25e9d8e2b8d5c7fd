//! Notices on the real clock that virtual time has stopped.

use crate::kernel::interruptions;
use crate::kernel::sys::Pid;
use crate::kernel::time::MILLISECOND;
use crate::kernel::tracee::Tracee;
use std::io;

/// CPU time that a thread may use between two stops. Real time would depend on the load of the machine.
const SPIN_S: u64 = 5;
/// Time that a thread may sleep in the kernel, other than for the disk.
const BLOCKED_S: u32 = 3;
/// In this time, the virtual clock must advance by `PROGRESS_MIN`.
const STANDSTILL_S: u32 = 60;
const PROGRESS_MIN: i64 = 10 * MILLISECOND;
/// The unit of CPU time in `/proc`, on x86-64.
const TICKS_PER_S: u64 = 100;

#[derive(Default)]
pub(crate) struct Watchdog {
    /// The thread's CPU time at the first tick since the last stop.
    first_ticks: Option<u64>,
    blocked_s: u32,
    progress: i64,
    standstill_s: u32,
}

impl Watchdog {
    pub(crate) fn start() -> io::Result<Watchdog> {
        interruptions::catch().map(|()| Watchdog::default())
    }

    pub(crate) fn note_stop(&mut self) {
        self.first_ticks = None;
        self.blocked_s = 0;
    }

    /// The end of a sentence about the running thread, if it holds up the machine.
    pub(crate) fn complaint(&mut self, tid: Pid, now: i64) -> Option<String> {
        if !interruptions::take_tick() {
            return None;
        }
        self.standstill_s += 1;
        if now >= self.progress + PROGRESS_MIN {
            self.progress = now;
            self.standstill_s = 0;
        }
        // From the state on; then the 12th and 13th are CPU times. Source: proc(5).
        let stat = Tracee(tid).proc_file("stat");
        let fields: Vec<&str> = stat.rsplit_once(") ")?.1.split(' ').collect();
        let ticks: u64 = fields.get(11..13)?.iter().flat_map(|field| field.parse::<u64>()).sum();
        self.blocked_s = if fields[0] == "S" { self.blocked_s + 1 } else { 0 };
        if ticks >= *self.first_ticks.get_or_insert(ticks) + SPIN_S * TICKS_PER_S {
            Some(format!(
                "has computed for {SPIN_S} s without a system call, so no other thread can run; if it spins, let it sleep or yield"
            ))
        } else if self.blocked_s >= BLOCKED_S {
            let call = Tracee(tid).proc_file("syscall");
            let number = call.split(' ').next()?;
            Some(format!("waits in system call {number}, which virtual time does not handle"))
        } else {
            (self.standstill_s >= STANDSTILL_S).then(|| {
                format!("computes so much that the virtual clock has stood still for {STANDSTILL_S} s")
            })
        }
    }
}
