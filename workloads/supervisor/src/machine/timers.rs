//! Sleeps, alarms, POSIX timers and `timerfd`.

use super::clock::is_time_of_day;
use super::mailboxes::silence;
use super::state::{Call, Machine, Mailbox, On, SLACK, Step, Timer, TimerKind};
use crate::kernel::descriptor::Descriptor;
use crate::kernel::sys::{self, Pid, fail};
use crate::kernel::time::{MILLISECOND, NEVER, SECOND};
use crate::kernel::tracee::{Tracee, Unit};
use crate::plant::is_planted;
use nix::libc;
use std::io;

/// Go's monitor thread would wake up every 20 µs. C libraries use `clock_nanosleep`.
const NANOSLEEP_MIN: i64 = MILLISECOND;

impl Machine {
    pub(crate) fn sleep(&mut self, call: &mut Call) -> io::Result<Step> {
        let has_clock = call.number == libc::SYS_clock_nanosleep;
        let args = &call.args[if has_clock { 2 } else { 0 }..];
        let is_absolute = has_clock && call.int(1) & libc::TIMER_ABSTIME != 0;
        let end = match call.memory().read_time(args[0], Unit::Timespec)? {
            None => return fail(libc::EFAULT),
            Some(time) if is_absolute => time - self.clock.origin(call.int(0)),
            Some(time) => call.began + time,
        };
        let deadline = end.max(call.began + if has_clock { 0 } else { NANOSLEEP_MIN }) + SLACK;
        if deadline <= self.clock.now() {
            return Ok(Step::Return(0));
        }
        if !self.has_signal(call, None)? {
            return Step::wait(deadline, On::Time);
        }
        if !is_absolute {
            call.memory().write_time(args[1], end - self.clock.now(), Unit::Timespec)?;
        }
        fail(libc::EINTR)
    }

    pub(crate) fn alarm(&mut self, call: &mut Call) -> io::Result<Step> {
        let [first, second, third, ..] = call.args;
        // Timers of CPU time never expire.
        if call.number != libc::SYS_alarm && call.int(0) != libc::ITIMER_REAL {
            let old = if call.number == libc::SYS_setitimer { third } else { second };
            return call.memory().write_words(old, [0; 4]).map(|()| Step::Return(0));
        }
        let found =
            self.timers.iter().position(|timer| timer.pid == call.pid && timer.kind == TimerKind::Alarm);
        let index =
            found.unwrap_or_else(|| self.add_timer(call.pid, TimerKind::Alarm, libc::CLOCK_MONOTONIC));
        match call.number {
            libc::SYS_setitimer => self.exchange_timer(call, index, [second, third], Unit::Timeval, false),
            libc::SYS_getitimer => self.exchange_timer(call, index, [0, second], Unit::Timeval, false),
            _ => {
                let left = self.time_left(index);
                let timer = &mut self.timers[index];
                timer.due =
                    if call.int(0) == 0 { NEVER } else { call.began + i64::from(first as u32) * SECOND };
                timer.interval = 0;
                // The kernel rounds, but never to 0.
                Ok(Step::Return(((left + SECOND / 2) / SECOND).max(left.min(1))))
            }
        }
    }

    pub(crate) fn create_timer(&mut self, call: &mut Call) -> io::Result<Step> {
        if call.number == libc::SYS_timerfd_create {
            let (libc::CLOCK_REALTIME | libc::CLOCK_MONOTONIC | libc::CLOCK_BOOTTIME) = call.int(0) else {
                return fail(libc::EINVAL);
            };
            let (descriptor, inode) = self.create_mailbox(call, call.int(1), Mailbox::Timer)?;
            self.add_timer(call.pid, TimerKind::Descriptor(inode), call.int(0));
            return Ok(Step::Return(descriptor as i64));
        }
        // The kernel checks the arguments and gives the id. Its own timer is never set.
        self.execute(call)?;
        let id = i32::from_ne_bytes(call.memory().read(call.args[2])?);
        let [value, signal, thread] = match call.args[1] {
            0 => [id as u64, libc::SIGALRM as u64, 0],
            event => call.memory().read_words(event)?,
        };
        let notify = (signal >> 32) as i32;
        let counts_cpu =
            matches!(call.int(0), ..0 | libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID);
        let signal = if notify == libc::SIGEV_NONE || counts_cpu { 0 } else { signal as i32 };
        let thread = (notify == libc::SIGEV_THREAD_ID).then_some(thread as Pid);
        self.add_timer(call.pid, TimerKind::Posix { id, signal, thread, value }, call.int(0));
        Ok(Step::Pass)
    }

    pub(crate) fn use_timer(&mut self, call: &mut Call) -> io::Result<Step> {
        let has_descriptor = matches!(call.number, libc::SYS_timerfd_settime | libc::SYS_timerfd_gettime);
        let socket = has_descriptor.then(|| self.descriptor(call.pid, call.args[0])).transpose()?;
        let is_meant = |timer: &Timer| match (timer.kind, &socket) {
            (TimerKind::Descriptor(inode), Some(socket)) => inode == socket.stat.st_ino,
            (TimerKind::Posix { id, .. }, None) => timer.pid == call.pid && id == call.int(0),
            _ => false,
        };
        let Some(index) = self.timers.iter().position(is_meant) else { return fail(libc::EINVAL) };
        match call.number {
            libc::SYS_timer_delete => {
                self.timers.remove(index);
                Ok(Step::Pass)
            }
            libc::SYS_timer_gettime | libc::SYS_timerfd_gettime => {
                self.exchange_timer(call, index, [0, call.args[1]], Unit::Timespec, false)
            }
            _ => {
                if call.int(1) & libc::TFD_TIMER_CANCEL_ON_SET != 0 && has_descriptor {
                    // The timer works, but a jump of the clock does not cancel it.
                    self.note_refusal(call, "TFD_TIMER_CANCEL_ON_SET")?;
                }
                let is_absolute = call.int(1) & libc::TIMER_ABSTIME != 0;
                let step = self.exchange_timer(
                    call,
                    index,
                    [call.args[2], call.args[3]],
                    Unit::Timespec,
                    is_absolute,
                )?;
                socket.iter().for_each(silence);
                Ok(step)
            }
        }
    }

    fn add_timer(&mut self, pid: Pid, kind: TimerKind, clock: i32) -> usize {
        self.timers.push(Timer {
            pid,
            kind,
            clock,
            due: NEVER,
            interval: 0,
            has_expired: false,
            follows: None,
        });
        self.timers.len() - 1
    }

    fn time_left(&self, index: usize) -> i64 {
        let Timer { due, interval, .. } = self.timers[index];
        match due - self.clock.now() {
            _ if due == NEVER => 0,
            left @ 1.. => left,
            late => late.checked_rem(interval).map_or(0, |late| interval + late),
        }
    }

    /// Sets the next expiry of a timer that is due, and returns the number of its expiries until now.
    fn wind(&mut self, index: usize) -> i64 {
        let timer = &mut self.timers[index];
        let count = 1 + (self.clock.now() - timer.due).checked_div(timer.interval).unwrap_or(0);
        timer.due = if timer.interval == 0 { NEVER } else { timer.due + count * timer.interval };
        if timer.due == NEVER {
            timer.follows = None;
        }
        timer.has_expired = false;
        count
    }

    /// `None` if the `timerfd` has not expired.
    pub(crate) fn take_expirations(&mut self, file: &Descriptor) -> Option<i64> {
        let is_due =
            |timer: &Timer| timer.mailbox() == Some(file.stat.st_ino) && timer.due <= self.clock.now();
        let index = self.timers.iter().position(is_due)?;
        silence(file);
        Some(self.wind(index))
    }

    /// Each setting is an interval and then the time until the first expiry. Either address may be null.
    fn exchange_timer(
        &mut self,
        call: &Call,
        index: usize,
        [new, old]: [u64; 2],
        unit: Unit,
        is_absolute: bool,
    ) -> io::Result<Step> {
        let before = [self.timers[index].interval, self.time_left(index)];
        let is_server = self.is_server(call.pid);
        let timer = &mut self.timers[index];
        if let Some(interval) = call.memory().read_time(new, unit)? {
            timer.due = match call.memory().read_time(new + 16, unit)? {
                None | Some(0) => NEVER,
                Some(time) if is_absolute => time - self.clock.origin(timer.clock),
                Some(time) => self.clock.now() + time,
            };
            let is_set = timer.due != NEVER;
            // Only a `timerfd` keeps its interval while it is not set.
            timer.interval = if is_set || timer.mailbox().is_some() { interval } else { 0 };
            timer.has_expired = false;
            timer.follows =
                (is_set && is_absolute && is_server && is_time_of_day(timer.clock)).then_some(call.host);
        }
        if old != 0 {
            call.memory().write_time(old, before[0], unit)?;
            call.memory().write_time(old + 16, before[1], unit)?;
        }
        Ok(Step::Return(0))
    }

    /// The index of the timer that expires next.
    fn next_timer(&self) -> Option<usize> {
        let set =
            self.timers.iter().enumerate().filter(|(_, timer)| !timer.has_expired && timer.due != NEVER);
        let order = |timer: &Timer| if is_planted("latest-timer-first") { -timer.due } else { timer.due };
        set.min_by_key(|(_, timer)| order(timer)).map(|(index, _)| index)
    }

    /// Returns the time of the next expiry.
    pub(crate) fn fire_timers(&mut self) -> io::Result<i64> {
        while let Some(index) = self.next_timer() {
            let Timer { pid, kind, due, interval, .. } = self.timers[index];
            if due > self.clock.now() {
                return Ok(due);
            }
            if let TimerKind::Descriptor(mailbox) = kind {
                // It counts further expiries when it is read.
                self.timers[index].has_expired = true;
                self.ring(mailbox);
                continue;
            }
            self.wind(index);
            match kind {
                TimerKind::Posix { signal: 0, .. } => {}
                // A timer has at most one signal pending.
                TimerKind::Posix { signal, thread, .. }
                    if interval > 0
                        && Tracee(thread.unwrap_or(pid)).pending_signals() >> (signal - 1) & 1 == 1 => {}
                TimerKind::Posix { id, signal, thread, value } => {
                    sys::kill_as_timer(pid, thread, signal, id, value);
                    self.note_signal(pid, thread);
                }
                TimerKind::Alarm | TimerKind::Descriptor(_) => self.signal(pid, libc::SIGALRM)?,
            }
        }
        Ok(NEVER)
    }
}
