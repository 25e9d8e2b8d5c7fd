//! Signals. The kernel delivers them when their thread runs; the supervisor ends its wait, and does pauses and kills itself.

use super::state::{Call, Machine, On, Step};
use crate::kernel::sys::{self, Pid, fail};
use crate::kernel::time::NEVER;
use crate::kernel::tracee::{Tracee, Unit};
use nix::{libc, unistd};
use std::io;

const IGNORED_BY_DEFAULT: u64 =
    bit(libc::SIGCHLD) | bit(libc::SIGURG) | bit(libc::SIGWINCH) | bit(libc::SIGCONT);

const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

impl Machine {
    pub(crate) fn signal(&mut self, pid: Pid, signal: i32) -> io::Result<()> {
        match signal {
            libc::SIGSTOP | libc::SIGCONT => {
                self.threads_of(pid).for_each(|thread| thread.is_paused = signal == libc::SIGSTOP);
            }
            libc::SIGKILL => {
                sys::kill(pid, None, signal);
                self.reap(pid)?;
            }
            _ => {
                let thread = self.first_thread(pid, signal);
                sys::kill(pid, thread, signal);
                self.note_signal(pid, thread);
            }
        }
        Ok(())
    }

    /// The thread to which a signal for a process must be directed. The kernel prefers the first one, and Python relies on that. But
    /// it does so only if that thread is not stopped.
    fn first_thread(&mut self, pid: Pid, signal: i32) -> Option<Pid> {
        let has_choice = self.threads_of(pid).count() > 1;
        (has_choice && Tracee(pid).status(["SigBlk"], 16)[0] & bit(signal) == 0).then_some(pid)
    }

    /// Wakes the threads that may have to take a signal.
    pub(crate) fn note_signal(&mut self, pid: Pid, only: Option<Pid>) {
        for (tid, thread) in &mut self.threads {
            if thread.pid == pid && only.is_none_or(|only| only == *tid) {
                thread.is_signalled = true;
                thread.wake();
            }
        }
    }

    /// Whether a signal interrupts a call, which may have its own set of blocked signals.
    pub(crate) fn has_signal(&mut self, call: &Call, mask: Option<u64>) -> io::Result<bool> {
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

    pub(crate) fn kill(&mut self, call: &mut Call) -> io::Result<Step> {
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
        if call.int(0) == -1 {
            return targets
                .into_iter()
                .try_for_each(|pid| self.signal(pid, call.int(1)))
                .map(|()| Step::Return(0));
        }
        self.signal_from(call, &targets, call.int(1))
    }

    pub(crate) fn kill_by_descriptor(&mut self, call: &mut Call) -> io::Result<Step> {
        // Source: proc(5), `/proc/PID/fdinfo`.
        let info = call.memory().proc_file(&format!("fdinfo/{}", call.int(0)));
        let pid = info.lines().find_map(|line| line.strip_prefix("Pid:")?.trim().parse().ok());
        match (pid.filter(|pid| self.processes.contains_key(pid)), call.int(1)) {
            (Some(pid), signal @ 1..=64) => self.signal_from(call, &[pid], signal),
            _ => Ok(Step::Pass),
        }
    }

    /// The caller sends the signal itself where it can, so that the receiver learns its id.
    fn signal_from(&mut self, call: &Call, targets: &[Pid], signal: i32) -> io::Result<Step> {
        let is_imitated = matches!(signal, libc::SIGKILL | libc::SIGSTOP | libc::SIGCONT);
        let is_directed = targets.iter().any(|pid| self.first_thread(*pid, signal).is_some());
        match *targets {
            [pid] if is_directed && !is_imitated => {
                self.note_signal(pid, Some(pid));
                self.substitute(call, libc::SYS_tgkill, &[pid as u64, pid as u64, signal as u64])?;
            }
            _ if is_directed || is_imitated => {
                targets.iter().try_for_each(|pid| self.signal(*pid, signal))?
            }
            _ => {
                targets.iter().for_each(|pid| self.note_signal(*pid, None));
                return Ok(Step::Pass);
            }
        }
        Ok(Step::Return(0))
    }

    /// The caller itself sends these signals, since glibc checks their sender.
    pub(crate) fn kill_one(&mut self, call: &mut Call) -> io::Result<Step> {
        let index = usize::from(matches!(call.number, libc::SYS_tgkill | libc::SYS_rt_tgsigqueueinfo));
        let [tid, signal] = [call.int(index), call.int(index + 1)];
        let pid = self.thread(tid)?.pid;
        if matches!(signal, libc::SIGKILL | libc::SIGSTOP | libc::SIGCONT) {
            return self.signal(pid, signal).map(|()| Step::Return(0));
        }
        self.note_signal(pid, (call.number != libc::SYS_rt_sigqueueinfo).then_some(tid));
        Ok(Step::Pass)
    }

    pub(crate) fn wait_for_signal(&mut self, call: &mut Call) -> io::Result<Step> {
        let mut deadline = NEVER;
        if call.number == libc::SYS_rt_sigtimedwait {
            if call.memory().pending_signals() & call.memory().read_words::<1>(call.args[0])?[0] != 0 {
                return Ok(Step::Pass);
            }
            deadline = call.deadline(call.memory().read_time(call.args[2], Unit::Timespec)?);
        }
        // The kernel itself may have sent one that the thread has blocked so far.
        self.thread(call.tid)?.is_signalled = true;
        if self.has_signal(call, (call.number == libc::SYS_rt_sigsuspend).then_some(call.args[0]))? {
            return Ok(Step::Pass);
        }
        if deadline <= self.clock.now() { fail(libc::EAGAIN) } else { Step::wait(deadline, On::Time) }
    }
}
