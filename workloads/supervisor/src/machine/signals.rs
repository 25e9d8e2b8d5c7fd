//! Signals. The kernel delivers them when their thread runs; the supervisor ends its wait, and does pauses and kills itself.

use super::clock::NEVER;
use super::state::{Call, Machine, On, Step};
use super::sys::{self, Pid, fail};
use super::tracee::{Tracee, Unit};
use nix::{libc, unistd};
use std::io;

const IGNORED_BY_DEFAULT: u64 =
    bit(libc::SIGCHLD) | bit(libc::SIGURG) | bit(libc::SIGWINCH) | bit(libc::SIGCONT);

const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

impl Machine {
    pub fn signal(&mut self, pid: Pid, signal: i32) -> io::Result<()> {
        match signal {
            libc::SIGSTOP | libc::SIGCONT => {
                self.threads_of(pid).for_each(|thread| thread.is_paused = signal == libc::SIGSTOP);
            }
            libc::SIGKILL => {
                sys::kill(pid, None, signal);
                self.reap(pid)?;
            }
            _ if self.queue_signal(pid, signal) => {}
            _ => {
                // The kernel prefers the first thread, and Python relies on that.
                let thread = (Tracee(pid).status(["SigBlk"], 16)[0] & bit(signal) == 0).then_some(pid);
                sys::kill(pid, thread, signal);
                self.note_signal(pid, thread);
            }
        }
        Ok(())
    }

    /// Wakes the threads that may have to take a signal.
    pub fn note_signal(&mut self, pid: Pid, only: Option<Pid>) {
        for (tid, thread) in &mut self.threads {
            if thread.pid == pid && only.is_none_or(|only| only == *tid) {
                thread.is_signalled = true;
                thread.wake();
            }
        }
    }

    /// Whether a signal interrupts a call, which may have its own set of blocked signals.
    pub fn has_signal(&mut self, call: &Call, mask: Option<u64>) -> io::Result<bool> {
        let thread = self.thread(call.tid)?;
        if !thread.is_signalled {
            return Ok(false);
        }
        let [own, shared, blocked, ignored, caught] =
            call.memory().status(["SigPnd", "ShdPnd", "SigBlk", "SigIgn", "SigCgt"], 16);
        thread.is_signalled = own | shared != 0;
        let [blocked] =
            mask.filter(|mask| *mask != 0).map_or(Ok([blocked]), |mask| call.memory().read_words(mask))?;
        // A traced process keeps ignored signals pending.
        Ok((own | shared) & !(blocked | ignored | IGNORED_BY_DEFAULT & !caught) != 0)
    }

    pub fn kill(&mut self, call: &mut Call) -> io::Result<Step> {
        let group = |pid| unistd::getpgid(Some(unistd::Pid::from_raw(pid))).ok().map(unistd::Pid::as_raw);
        let is_target = |pid: &Pid| match call.int(0) {
            0 => group(*pid) == group(call.pid),
            -1 => *pid != call.pid && self.threads[pid].host == call.host,
            target @ 1.. => *pid == target,
            target => group(*pid) == target.checked_neg(),
        };
        let targets: Vec<Pid> = self.processes.keys().copied().filter(is_target).collect();
        if targets.is_empty() || !(1..=64).contains(&call.int(1)) {
            return if call.int(0) == -1 { fail(libc::ESRCH) } else { Ok(Step::Pass) };
        }
        targets.into_iter().try_for_each(|pid| self.signal(pid, call.int(1))).map(|()| Step::Return(0))
    }

    /// The caller itself sends these signals, since glibc checks their sender.
    pub fn kill_one(&mut self, call: &mut Call) -> io::Result<Step> {
        let index = usize::from(matches!(call.number, libc::SYS_tgkill | libc::SYS_rt_tgsigqueueinfo));
        let [tid, signal] = [call.int(index), call.int(index + 1)];
        let pid = self.thread(tid)?.pid;
        if matches!(signal, libc::SIGKILL | libc::SIGSTOP | libc::SIGCONT) {
            return self.signal(pid, signal).map(|()| Step::Return(0));
        }
        self.note_signal(pid, (call.number != libc::SYS_rt_sigqueueinfo).then_some(tid));
        Ok(Step::Pass)
    }

    pub fn wait_for_signal(&mut self, call: &mut Call) -> io::Result<Step> {
        let mut deadline = NEVER;
        if call.number == libc::SYS_rt_sigtimedwait {
            let [own, shared] = call.memory().status(["SigPnd", "ShdPnd"], 16);
            if (own | shared) & call.memory().read_words::<1>(call.args[0])?[0] != 0 {
                return Ok(Step::Pass);
            }
            deadline = call.deadline(call.memory().read_time(call.args[2], Unit::Timespec)?);
        }
        if self.has_signal(call, (call.number == libc::SYS_rt_sigsuspend).then_some(call.args[0]))? {
            return Ok(Step::Pass);
        }
        if deadline <= self.clock.now() { fail(libc::EAGAIN) } else { Step::wait(deadline, On::Time) }
    }

    /// A real `signalfd` is ready only for the process that has the signal, so the supervisor could not poll it.
    pub fn signalfd(&mut self, call: &mut Call) -> io::Result<Step> {
        let [signals] = call.memory().read_words(call.args[1])?;
        let mailbox = match call.int(0) {
            -1 => {
                self.create_mailbox(call, if call.number == libc::SYS_signalfd4 { call.int(3) } else { 0 })?
            }
            _ => self.mailbox(call.pid, call.args[0])?,
        };
        let queues = &mut self.process(call.pid)?.signal_queues;
        queues.retain(|(other, _)| other.descriptor != mailbox.descriptor);
        queues.push((mailbox, signals));
        Ok(Step::Return(mailbox.descriptor as i64))
    }

    /// Returns whether a `signalfd` of the process has taken the signal.
    pub fn queue_signal(&mut self, pid: Pid, signal: i32) -> bool {
        let mut queues = self.processes.get(&pid).into_iter().flat_map(|process| &process.signal_queues);
        let Some(&(mailbox, _)) = queues.find(|(_, signals)| signals & bit(signal) != 0) else {
            return false;
        };
        let mut record = [0; size_of::<libc::signalfd_siginfo>()];
        record[0] = signal as u8;
        self.open_mailbox(pid, mailbox).is_some_and(|socket| socket.write_some(&record).is_ok())
    }
}
