//! Sleeps, alarms, POSIX timers and `timerfd`.

use super::clock::{MILLISECOND, NEVER, SECOND};
use super::descriptor::{Descriptor, abstract_address};
use super::state::{Call, Machine, Mailbox, On, SLACK, Step, Timer, TimerKind};
use super::sys::{self, Pid, fail};
use super::tracee::Unit;
use nix::libc;
use std::io::{self, Read};

/// Go's monitor thread would wake up every 20 µs. C libraries use `clock_nanosleep`.
const NANOSLEEP_MIN: i64 = MILLISECOND;

impl Machine {
    pub fn sleep(&mut self, call: &mut Call) -> io::Result<Step> {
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

    pub fn alarm(&mut self, call: &mut Call) -> io::Result<Step> {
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
                Ok(Step::Return((left + SECOND - 1) / SECOND))
            }
        }
    }

    pub fn create_timer(&mut self, call: &mut Call) -> io::Result<Step> {
        if call.number == libc::SYS_timerfd_create {
            let mailbox = self.create_mailbox(call, call.int(1))?;
            self.add_timer(call.pid, TimerKind::Descriptor(mailbox), call.int(0));
            return Ok(Step::Return(mailbox.descriptor as i64));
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

    pub fn use_timer(&mut self, call: &mut Call) -> io::Result<Step> {
        let has_descriptor = matches!(call.number, libc::SYS_timerfd_settime | libc::SYS_timerfd_gettime);
        let socket = has_descriptor.then(|| self.descriptor(call.pid, call.args[0])).transpose()?;
        let is_meant = |timer: &Timer| match (timer.kind, &socket) {
            (TimerKind::Descriptor(mailbox), Some(socket)) => mailbox.inode == socket.stat.st_ino,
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
                socket.as_ref().map(take_expirations).transpose()?;
                let is_absolute = call.int(1) & libc::TIMER_ABSTIME != 0;
                self.exchange_timer(call, index, [call.args[2], call.args[3]], Unit::Timespec, is_absolute)
            }
        }
    }

    fn add_timer(&mut self, pid: Pid, kind: TimerKind, clock: i32) -> usize {
        // A descriptor that is used again has been closed.
        self.timers.retain(|timer| match (timer.kind, kind) {
            (TimerKind::Descriptor(old), TimerKind::Descriptor(new)) => {
                timer.pid != pid || old.descriptor != new.descriptor
            }
            _ => true,
        });
        self.timers.push(Timer { pid, kind, clock, due: NEVER, interval: 0 });
        self.timers.len() - 1
    }

    fn time_left(&self, index: usize) -> i64 {
        if self.timers[index].due == NEVER { 0 } else { (self.timers[index].due - self.clock.now()).max(1) }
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
        let timer = &mut self.timers[index];
        if let Some(interval) = call.memory().read_time(new, unit)? {
            timer.interval = interval;
            timer.due = match call.memory().read_time(new + 16, unit)? {
                None | Some(0) => NEVER,
                Some(time) if is_absolute => time - self.clock.origin(timer.clock),
                Some(time) => self.clock.now() + time,
            };
        }
        if old != 0 {
            call.memory().write_time(old, before[0], unit)?;
            call.memory().write_time(old + 16, before[1], unit)?;
        }
        Ok(Step::Return(0))
    }

    /// Returns the time of the next expiry.
    pub fn fire_timers(&mut self) -> io::Result<i64> {
        let now = self.clock.now();
        while let Some(index) = self.timers.iter().position(|timer| timer.due <= now) {
            let Timer { pid, kind, due, interval, .. } = self.timers[index];
            let count = 1 + (now - due).checked_div(interval).unwrap_or(0);
            self.timers[index].due = if interval == 0 { NEVER } else { due + count * interval };
            match kind {
                TimerKind::Alarm => self.signal(pid, libc::SIGALRM)?,
                TimerKind::Posix { signal: 0, .. } => {}
                TimerKind::Posix { signal, .. } if self.queue_signal(pid, signal) => {}
                TimerKind::Posix { signal, thread, value, .. } => {
                    sys::kill_as_timer(pid, thread, signal, value);
                    self.note_signal(pid, thread);
                }
                TimerKind::Descriptor(mailbox) => match self.open_mailbox(pid, mailbox) {
                    Some(socket) => {
                        _ = socket.write_some(&(take_expirations(&socket)? + count).to_ne_bytes())?
                    }
                    None => _ = self.timers.remove(index),
                },
            }
        }
        Ok(self.timers.iter().map(|timer| timer.due).min().unwrap_or(NEVER))
    }

    /// The flags of `timerfd` and `signalfd` have the values of those of sockets.
    pub fn create_mailbox(&mut self, call: &Call, flags: i32) -> io::Result<Mailbox> {
        let args = [libc::AF_UNIX as u64, (libc::SOCK_DGRAM | flags) as u64, 0];
        let descriptor = self.substitute(call, libc::SYS_socket, args)?;
        let copy = self.descriptor(call.pid, descriptor)?;
        let address = abstract_address(&format!("mailbox {}", copy.stat.st_ino))?;
        copy.socket().bind(&address)?;
        copy.socket().connect(&address)?;
        self.mailbox(call.pid, descriptor)
    }

    pub fn mailbox(&mut self, pid: Pid, descriptor: u64) -> io::Result<Mailbox> {
        Ok(Mailbox { descriptor, inode: self.descriptor(pid, descriptor)?.stat.st_ino })
    }

    /// `None` if the process has closed it.
    pub fn open_mailbox(&mut self, pid: Pid, mailbox: Mailbox) -> Option<Descriptor> {
        self.descriptor(pid, mailbox.descriptor).ok().filter(|socket| socket.stat.st_ino == mailbox.inode)
    }
}

fn take_expirations(socket: &Descriptor) -> io::Result<i64> {
    let mut count = [0; 8];
    if socket.is_ready(libc::POLLIN)? {
        (&socket.file).read_exact(&mut count)?;
    }
    Ok(i64::from_ne_bytes(count))
}
