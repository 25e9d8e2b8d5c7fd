//! `epoll_wait`, `poll` and `select`. The supervisor waits on copies of the descriptors, and the kernel then fills in the result.

use super::state::{Call, Machine, On, Step, Wait};
use crate::kernel::descriptor::poll_entry;
use crate::kernel::sys::{self, fail};
use crate::kernel::time::MILLISECOND;
use crate::kernel::tracee::Unit;
use nix::libc;
use std::io;

/// After so many polls in vain without a timeout, the next one waits a millisecond, so that time passes in a busy loop.
const IDLE_POLLS_MAX: u32 = 4;
/// The default of `fs.nr_open`.
const DESCRIPTORS_MAX: u32 = 1 << 20;

enum Polled {
    /// The kernel will not block: a descriptor is ready or invalid, or a signal is pending.
    Ready,
    TimedOut,
    Waits(Wait),
}

fn milliseconds(timeout: i32) -> Option<i64> {
    (timeout >= 0).then(|| i64::from(timeout) * MILLISECOND)
}

impl Machine {
    pub(crate) fn epoll_wait(&mut self, call: &mut Call) -> io::Result<Step> {
        let timeout = match call.number {
            libc::SYS_epoll_pwait2 => call.memory().read_time(call.args[3], Unit::Timespec)?,
            _ => milliseconds(call.int(3)),
        };
        let mask = (call.number != libc::SYS_epoll_wait).then_some(call.args[4]);
        Ok(match self.await_any(call, &[(call.int(0), libc::POLLIN)], timeout, mask)? {
            Polled::Ready => Step::Pass,
            Polled::TimedOut => Step::Return(0),
            Polled::Waits(wait) => Step::Wait(wait),
        })
    }

    pub(crate) fn poll(&mut self, call: &mut Call) -> io::Result<Step> {
        let count @ ..=DESCRIPTORS_MAX = call.args[1] as u32 else { return fail(libc::EINVAL) };
        let mut entries = vec![[0; 8]; count as usize];
        call.memory().read_into(call.args[0], entries.as_flattened_mut())?;
        let wanted = entries
            .iter()
            .map(|entry| u64::from_ne_bytes(*entry))
            .map(|entry| (entry as i32, (entry >> 32) as i16));
        let wanted: Vec<_> = wanted.filter(|(descriptor, _)| *descriptor >= 0).collect();
        if call.number == libc::SYS_ppoll {
            return self.count_down(call, &wanted, call.args[2], Unit::Timespec, Some(call.args[3]));
        }
        Ok(match self.await_any(call, &wanted, milliseconds(call.int(2)), None)? {
            Polled::Ready => Step::Pass,
            Polled::TimedOut => {
                entries.iter_mut().for_each(|entry| entry[6..].fill(0));
                call.memory().write(call.args[0], entries.as_flattened())?;
                Step::Return(0)
            }
            Polled::Waits(wait) => Step::Wait(wait),
        })
    }

    pub(crate) fn select(&mut self, call: &mut Call) -> io::Result<Step> {
        let count @ ..=DESCRIPTORS_MAX = call.args[0] as u32 else { return fail(libc::EINVAL) };
        let mut wanted = Vec::new();
        // The third set is for urgent data, which the virtual network does not carry.
        for (&address, events) in
            call.args[1..].iter().zip([libc::POLLIN, libc::POLLOUT]).filter(|(set, _)| **set != 0)
        {
            let mut set = vec![0; count.div_ceil(8) as usize];
            call.memory().read_into(address, &mut set)?;
            let members = (0..count as usize).filter(|number| set[number / 8] >> (number % 8) & 1 == 1);
            wanted.extend(members.map(|number| (number as i32, events)));
        }
        if call.number == libc::SYS_select {
            return self.count_down(call, &wanted, call.args[4], Unit::Timeval, None);
        }
        let [mask] = if call.args[5] == 0 { [0] } else { call.memory().read_words(call.args[5])? };
        self.count_down(call, &wanted, call.args[4], Unit::Timespec, Some(mask))
    }

    /// For calls that write the rest of their timeout back.
    fn count_down(
        &mut self,
        call: &Call,
        wanted: &[(i32, i16)],
        address: u64,
        unit: Unit,
        mask: Option<u64>,
    ) -> io::Result<Step> {
        let timeout = call.memory().read_time(address, unit)?;
        if let Polled::Waits(wait) = self.await_any(call, wanted, timeout, mask)? {
            return Ok(Step::Wait(wait));
        }
        if let Some(timeout @ 1..) = timeout {
            call.memory().write_time(address, 0, unit)?;
            // Only a rest of the timeout takes a second stop.
            if let rest @ 1.. = call.began + timeout - self.clock.now() {
                self.finish(call)?;
                call.memory().write_time(address, rest, unit)?;
            }
        }
        Ok(Step::Pass)
    }

    fn await_any(
        &mut self,
        call: &Call,
        wanted: &[(i32, i16)],
        mut timeout: Option<i64>,
        mask: Option<u64>,
    ) -> io::Result<Polled> {
        self.update_signal_queues(call)?;
        let mut files = Vec::new();
        for &(descriptor, events) in wanted {
            match self.file(call.pid, descriptor as u64) {
                Err(error) if error.raw_os_error() == Some(libc::EBADF) => return Ok(Polled::Ready),
                file => files.push((file?, events)),
            }
        }
        let mut entries: Vec<_> = files.iter().map(|(file, events)| poll_entry(file, *events)).collect();
        if sys::poll(&mut entries)? || self.has_signal(call, mask)? {
            return Ok(Polled::Ready);
        }
        if timeout == Some(0) {
            let thread = self.thread(call.tid)?;
            thread.idle_calls += 1;
            if thread.idle_calls <= IDLE_POLLS_MAX {
                return Ok(Polled::TimedOut);
            }
            timeout = Some(MILLISECOND);
        }
        Ok(match call.deadline(timeout) {
            deadline if deadline <= self.clock.now() => Polled::TimedOut,
            deadline => Polled::Waits(Wait { deadline, on: On::Descriptors(files) }),
        })
    }
}
