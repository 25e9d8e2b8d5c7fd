//! The virtual clock, in memory that every process shares with the supervisor. Times are in ns since the start.
#![expect(unsafe_code, reason = "machine code, and shared memory")]

use crate::kernel::sys;
use crate::kernel::time::SECOND;
use nix::libc;
use std::io;
use std::mem::offset_of;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64};
use std::time::Duration;

/// Cost of a reading, so that no two are equal.
pub(crate) const READ: i64 = 50;

const PAGE: usize = 4096;
/// The address of the vDSO in every process: below the libraries, and in the range that sanitizers leave to the program.
pub(crate) const VDSO: u64 = 0x7e90_0000_0000;
/// The address of 16 zero bytes: an empty string, or a timeout of 0.
pub(crate) const ZEROS: u64 = VDSO + PAGE as u64 - 16;
/// Readings between two stops. A loop that only watches the clock must let other threads run.
const FREE_READS: i64 = 1000;
/// Programs subtract durations from the monotonic clock, so it does not start at zero.
const UPTIME: i64 = 100_000 * SECOND;
const TIMES_OF_DAY: u32 = 1 << libc::CLOCK_REALTIME
    | 1 << libc::CLOCK_REALTIME_COARSE
    | 1 << libc::CLOCK_REALTIME_ALARM
    | 1 << libc::CLOCK_TAI;

#[repr(C)]
struct Shared {
    now: AtomicI64,
    free_reads: AtomicI64,
    /// The running process's clock readings at time 0.
    uptime: AtomicI64,
    time_of_day: AtomicI64,
    has_read_time_of_day: AtomicBool,
    has_read_monotonic: AtomicBool,
}

std::arch::global_asm!(
    include_str!("vdso.s"),
    page = const PAGE,
    read_ns = const READ,
    times_of_day = const TIMES_OF_DAY,
    now = const offset_of!(Shared, now),
    free_reads = const offset_of!(Shared, free_reads),
    uptime = const offset_of!(Shared, uptime),
    time_of_day = const offset_of!(Shared, time_of_day),
    has_read_time_of_day = const offset_of!(Shared, has_read_time_of_day),
    has_read_monotonic = const offset_of!(Shared, has_read_monotonic),
);

unsafe extern "C" {
    safe static ASSAY_VDSO: [u8; PAGE];
}

pub(crate) fn is_time_of_day(clock: i32) -> bool {
    TIMES_OF_DAY.unbounded_shr(clock.cast_unsigned()) & 1 == 1
}

pub(crate) struct Clock {
    /// The id of the memory, for `shmat`.
    pub segment: u64,
    /// In ns since 1970.
    epoch: i64,
    shared: &'static Shared,
}

impl Clock {
    pub(crate) fn new(epoch: Duration) -> io::Result<Clock> {
        let (segment, start) = sys::share_memory(2 * PAGE)?;
        // SAFETY: the two pages are new, zeroed and never detached.
        let shared = unsafe {
            start.cast::<[u8; PAGE]>().write(ASSAY_VDSO);
            &*start.add(PAGE).cast()
        };
        Ok(Clock { segment, epoch: epoch.as_nanos() as i64, shared })
    }

    pub(crate) fn now(&self) -> i64 {
        self.shared.now.load(Relaxed)
    }

    /// The time of day of a moment on a clock that no fault has moved: seconds since 1970, and ns.
    pub(crate) fn date(&self, time: i64) -> [i64; 2] {
        [(self.epoch + time) / SECOND, (self.epoch + time) % SECOND]
    }

    pub(crate) fn advance(&self, by: i64) {
        assert!(by >= 0, "virtual time would go back by {} ns", -by);
        self.shared.now.store(self.now() + by, Relaxed);
    }

    /// Sets the clocks for the process that runs next.
    pub(crate) fn shift(&self, uptime: i64, time_of_day: i64) {
        self.shared.uptime.store(UPTIME + uptime, Relaxed);
        self.shared.time_of_day.store(self.epoch + time_of_day, Relaxed);
        self.shared.has_read_time_of_day.store(false, Relaxed);
        self.shared.has_read_monotonic.store(false, Relaxed);
    }

    /// The running process's reading of a clock at time 0. Clocks of CPU time run like the monotonic one.
    pub(crate) fn origin(&self, clock: i32) -> i64 {
        if !is_time_of_day(clock) {
            self.shared.has_read_monotonic.store(true, Relaxed);
            return self.shared.uptime.load(Relaxed);
        }
        self.shared.has_read_time_of_day.store(true, Relaxed);
        self.shared.time_of_day.load(Relaxed)
    }

    pub(crate) fn read(&self, clock: i32) -> i64 {
        self.origin(clock) + self.now()
    }

    pub(crate) fn has_read_time_of_day(&self) -> bool {
        self.shared.has_read_time_of_day.load(Relaxed)
    }

    pub(crate) fn has_read_monotonic(&self) -> bool {
        self.shared.has_read_monotonic.load(Relaxed)
    }

    /// The monotonic clock of the harness, which no fault moves.
    pub(crate) fn uptime(&self) -> Duration {
        Duration::from_nanos((UPTIME + self.now()) as u64)
    }

    /// Returns whether the earlier ones were used up.
    pub(crate) fn grant_reads(&self) -> bool {
        self.shared.free_reads.swap(FREE_READS, Relaxed) < 0
    }

    /// Makes every reading a system call.
    pub(crate) fn deny_reads(&self) {
        self.shared.free_reads.store(0, Relaxed);
    }
}
