//! Futexes. Their users must expect needless wake-ups, so the supervisor wakes too many threads where that is simpler.

use super::state::{Call, Machine, On, Step, Wait};
use crate::kernel::sys::fail;
use crate::kernel::tracee::Unit;
use nix::libc;
use std::io;

const PAGE: u64 = 4096;

impl Machine {
    pub(crate) fn futex(&mut self, call: &mut Call) -> io::Result<Step> {
        let [address, _, value, timeout, _, bits] = call.args;
        let operation = call.int(1) & libc::FUTEX_CMD_MASK;
        let is_shared = call.int(1) & libc::FUTEX_PRIVATE_FLAG == 0;
        let has_bits = matches!(operation, libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET);
        let bits = if has_bits { bits as u32 } else { u32::MAX };
        if bits == 0 || !address.is_multiple_of(4) {
            return fail(libc::EINVAL);
        }
        match operation {
            libc::FUTEX_CMP_REQUEUE
                if u32::from_ne_bytes(call.memory().read(address)?) != call.args[5] as u32 =>
            {
                return fail(libc::EAGAIN);
            }
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => {}
            libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET => {
                return Ok(self.wake(call, bits, is_shared, call.int(2)));
            }
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
                return Ok(self.wake(call, bits, is_shared, i32::MAX));
            }
            _ => return self.refuse(call, "futexes with priority inheritance or WAKE_OP", libc::ENOSYS),
        }
        if call.progress > 0 {
            return Ok(Step::Return(0));
        }
        let mut timeout = call.memory().read_time(timeout, Unit::Timespec)?;
        if u32::from_ne_bytes(call.memory().read(address)?) != value as u32 {
            return fail(libc::EAGAIN);
        }
        if let Some(time) = timeout.as_mut().filter(|_| has_bits) {
            let is_monotonic = call.int(1) & libc::FUTEX_CLOCK_REALTIME == 0;
            *time -= call.began
                + self.clock.origin(if is_monotonic { libc::CLOCK_MONOTONIC } else { libc::CLOCK_REALTIME });
        }
        match call.deadline(timeout) {
            deadline if deadline <= self.clock.now() => fail(libc::ETIMEDOUT),
            // Without a timeout, the kernel decides whether the call restarts.
            _ if self.has_signal(call, None)? => timeout.map_or(Ok(Step::Pass), |_| fail(libc::EINTR)),
            deadline => Step::wait(deadline, On::Futex { address, bits, is_shared }),
        }
    }

    /// Wakes the threads that have waited longest. Another process may map a shared futex anywhere, but at the same offset in a page.
    fn wake(&mut self, call: &Call, wanted: u32, crosses_processes: bool, most: i32) -> Step {
        let mut woken = 0;
        while woken < most.max(1) || crosses_processes {
            let waiters = self.threads.values_mut().filter(|thread| match thread.wait {
                Some(Wait { on: On::Futex { address, bits, is_shared }, .. }) if bits & wanted != 0 => {
                    thread.pid == call.pid && address == call.args[0]
                        || crosses_processes && is_shared && address % PAGE == call.args[0] % PAGE
                }
                _ => false,
            });
            let Some(first) = waiters.min_by_key(|thread| thread.call.as_ref().map(|call| call.began)) else {
                break;
            };
            first.wait = None;
            first.call.iter_mut().for_each(|call| call.progress = 1);
            woken += 1;
        }
        Step::Return(woken.min(most.max(1)).into())
    }
}
