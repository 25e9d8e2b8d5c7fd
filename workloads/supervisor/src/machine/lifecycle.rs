//! Lets threads run to their next stop, and follows their starts and ends.

use super::clock::VDSO;
use super::state::{Call, Machine, On, Process, Step, Thread, TimerKind, Wait};
use crate::kernel::ptrace::{self, Report, Stop, Until};
use crate::kernel::sys::{self, Pid, fail};
use crate::kernel::time::{MILLISECOND, NEVER};
use crate::kernel::tracee::Tracee;
use nix::libc::{self, user_regs_struct};
use rand::RngExt;
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::ExitStatus;

/// Results with which the kernel restarts an interrupted call. Source: Linux, include/linux/errno.h.
const ERESTARTSYS: i32 = 512;
const ERESTARTNOHAND: i32 = 514;
/// The code segment of 64-bit programs.
const USER_CS: u64 = 0x33;
/// The two bytes of the instruction `syscall`.
const SYSCALL: u64 = 0x050f;
/// Time between two tries to get a lock of the kernel.
const LOCK_RETRY: i64 = 5 * MILLISECOND;
/// A server that fails so soon after a refusal probably needs the feature.
const REFUSAL_EFFECT: i64 = 100 * MILLISECOND;

impl Machine {
    /// Returns the thread's next stop, or `ESRCH` if it ends.
    pub(crate) fn resume(&mut self, tid: Pid, until: Until, signal: i32) -> io::Result<Stop> {
        let pid = self.thread(tid)?.pid;
        // It fails if the thread was killed from outside. Its end is reported next.
        let _ = Tracee(tid).resume(until, signal);
        while self.threads.contains_key(&tid) {
            match self.next_stop(tid)? {
                Some((stopped, stop)) if stopped == tid => return Ok(stop),
                // A thread that starts a program takes over the id of its process.
                Some((stopped, Stop::Exec)) if stopped == pid => {
                    let thread = self.threads.remove(&tid);
                    self.threads.extend(thread.map(|thread| (pid, thread)));
                    self.on_exec(pid)?;
                }
                Some((stopped, stop)) => {
                    assert!(
                        !self.threads.contains_key(&stopped),
                        "thread {stopped} has run beside {tid}: {stop:?}"
                    )
                }
                None => {}
            }
        }
        fail(libc::ESRCH)
    }

    /// Waits for one report of the kernel, and returns it if it is a stop.
    fn next_stop(&mut self, running: Pid) -> io::Result<Option<(Pid, Stop)>> {
        if let Some(complaint) = self.watchdog.complaint(running, self.clock.now()) {
            let &mut Thread { pid, host, .. } = self.thread(running)?;
            let name = Tracee(pid).name();
            return Err(io::Error::other(format!("a thread of `{name}` on {host} {complaint}")));
        }
        let (tid, report) = match ptrace::wait() {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => return Ok(None),
            report => report.map_err(sys::fatal("waiting for a thread"))?,
        };
        self.watchdog.note_stop();
        match report {
            Report::Ended(status) => self.on_end(tid, status).map(|()| None),
            Report::Stopped(stop) => {
                if !self.threads.contains_key(&tid) {
                    self.unclaimed.insert(tid);
                }
                Ok(Some((tid, stop)))
            }
        }
    }

    /// Lets a thread go on to the exit of its call.
    pub(crate) fn finish(&mut self, call: &Call) -> io::Result<()> {
        assert!(!call.is_executed.replace(true), "call {} is executed twice", call.number);
        let stop = self.resume(call.tid, Until::SystemCall, 0)?;
        assert_eq!(stop, Stop::SystemCall, "call {} has not returned", call.number);
        Ok(())
    }

    /// Has the kernel execute a call that does not block, and returns its result.
    pub(crate) fn execute(&mut self, call: &Call) -> io::Result<u64> {
        if call.number != call.registers.orig_rax as i64 {
            return self.substitute(call, call.number, &call.args);
        }
        self.result(call)
    }

    /// The same for another call in its place, with other first arguments. The handler must then answer, which restores the
    /// registers.
    pub(crate) fn substitute(&mut self, call: &Call, number: i64, first: &[u64]) -> io::Result<u64> {
        let mut args = call.args;
        args[..first.len()].copy_from_slice(first);
        call.memory().set_registers(&ptrace::with_call(&call.registers, number, args))?;
        self.result(call)
    }

    fn result(&mut self, call: &Call) -> io::Result<u64> {
        self.finish(call)?;
        match call.memory().registers()?.rax as i64 {
            error @ -4095..0 => fail(-error as i32),
            result => Ok(result as u64),
        }
    }

    /// Executes a call of which only the kernel knows whether it blocks. With a pending interrupt, it returns instead.
    fn attempt(&mut self, call: &Call, retry_at: i64) -> io::Result<Step> {
        call.memory().interrupt()?;
        let Err(error) = self.execute(call) else { return Ok(Step::Pass) };
        match error.raw_os_error() {
            Some(ERESTARTSYS..=ERESTARTNOHAND) => {}
            Some(libc::EINTR) => {
                call.memory()
                    .set_registers(&user_regs_struct { rax: -ERESTARTNOHAND as u64, ..call.registers })?;
            }
            _ => return Err(error),
        }
        if self.has_signal(call, None)? { Ok(Step::Pass) } else { Step::wait(retry_at, On::Restart) }
    }

    pub(crate) fn lock(&mut self, call: &mut Call) -> io::Result<Step> {
        if call.number == libc::SYS_semtimedop && call.args[3] != 0 {
            return self.refuse(call, "semtimedop", libc::ENOSYS);
        }
        self.attempt(call, self.clock.now() + LOCK_RETRY)
    }

    pub(crate) fn wait_for_child(&mut self, call: &mut Call) -> io::Result<Step> {
        let options = call.int(if call.number == libc::SYS_wait4 { 2 } else { 3 });
        if options & libc::WNOHANG == 0 { self.attempt(call, NEVER) } else { Ok(Step::Pass) }
    }

    pub(crate) fn on_clone(&mut self, tid: Pid, is_vfork: bool) -> io::Result<()> {
        let child = Tracee(tid).new_thread()?;
        while !self.unclaimed.remove(&child) {
            self.next_stop(tid)?;
            self.thread(tid)?;
        }
        let &mut Thread { mut pid, host, .. } = self.thread(tid)?;
        if !Path::new(&format!("/proc/{pid}/task/{child}")).exists() {
            let parent = self.process(pid)?;
            let signal_queues = parent.signal_queues.clone();
            let process = Process { signal_queues, ..Process::new(child, tid, parent.extra_uptime)? };
            self.processes.insert(child, process);
            pid = child;
        }
        self.threads.insert(child, Thread::new(pid, host));
        self.thread(tid)?.wait = is_vfork.then_some(Wait { deadline: NEVER, on: On::Vfork(child) });
        Ok(())
    }

    fn end_vfork(&mut self, pid: Pid) {
        for thread in self.threads.values_mut() {
            thread.wait.take_if(|wait| matches!(wait.on, On::Vfork(child) if child == pid));
        }
    }

    /// Gives a new program the virtual vDSO, and seeded bytes for its hash keys. Source: getauxval(3).
    pub(crate) fn on_exec(&mut self, pid: Pid) -> io::Result<()> {
        self.resume(pid, Until::SystemCall, 0)?;
        self.end_vfork(pid);
        self.timers.retain(|timer| timer.pid != pid || !matches!(timer.kind, TimerKind::Posix { .. }));
        let memory = Tracee(pid);
        let start = memory.registers()?;
        if start.cs != USER_CS || self.attach_clock(pid, &start)? != VDSO {
            return Err(io::Error::other(format!(
                "`{}` cannot get the virtual clock; it must be a 64-bit program, and stay in its IPC namespace",
                memory.name()
            )));
        }
        // The stack holds the number of arguments, two lists that end with zero, and then the auxiliary vector.
        let mut address = start.rsp + 8;
        for _ in 0..2 {
            while memory.read_words(address)? != [0] {
                address += 8;
            }
            address += 8;
        }
        loop {
            match memory.read_words(address)? {
                [libc::AT_NULL, _] => return Ok(()),
                [libc::AT_SYSINFO_EHDR, _] => memory.write_words(address + 8, [VDSO])?,
                [libc::AT_RANDOM, bytes] => memory.write(bytes, &self.entropy.random::<[u8; 16]>())?,
                _ => {}
            }
            address += 16;
        }
    }

    /// Runs `shmat` in place of the program's first instruction, and returns its result.
    fn attach_clock(&mut self, pid: Pid, start: &user_regs_struct) -> io::Result<u64> {
        let [code] = Tracee(pid).read_words(start.rip)?;
        Tracee(pid).poke(start.rip, SYSCALL)?;
        let [rax, rdi, rsi, rdx] = [libc::SYS_shmat as u64, self.clock.segment, VDSO, libc::SHM_EXEC as u64];
        Tracee(pid).set_registers(&user_regs_struct { rax, rdi, rsi, rdx, ..*start })?;
        // It stops at the entry and at the exit. A new program has no handlers, so a signal runs no code in between.
        for _ in 0..2 {
            let mut signal = 0;
            loop {
                match self.resume(pid, Until::SystemCall, std::mem::take(&mut signal))? {
                    Stop::SystemCall => break,
                    Stop::Signal(pending) => signal = pending,
                    _ => {}
                }
            }
        }
        let result = Tracee(pid).registers()?.rax;
        Tracee(pid).poke(start.rip, code)?;
        Tracee(pid).set_registers(start).map(|()| result)
    }

    pub(crate) fn exit(&mut self, call: &mut Call) -> io::Result<Step> {
        if call.number == libc::SYS_exit && self.threads_of(call.pid).count() > 1 {
            // The kernel would report the end of the first thread only after all others.
            return if call.tid == call.pid { Step::wait(NEVER, On::Time) } else { Ok(Step::Pass) };
        }
        call.memory().resume(Until::AnyEvent, 0)?;
        self.reap(call.pid).map(|()| Step::Pass)
    }

    /// Waits until all threads of a dying process have ended.
    pub(crate) fn reap(&mut self, pid: Pid) -> io::Result<()> {
        while self.threads.contains_key(&pid) {
            self.next_stop(pid)?;
        }
        Ok(())
    }

    pub(crate) fn note_status(&mut self, tid: Pid, status: ExitStatus) {
        if tid == self.root {
            self.outcome.status = status.code().or(status.signal().map(|signal| 128 + signal));
        }
    }

    fn on_end(&mut self, tid: Pid, status: ExitStatus) -> io::Result<()> {
        self.note_status(tid, status);
        let Some(Thread { pid, .. }) = self.threads.remove(&tid) else { return Ok(()) };
        // The kernel has changed the futex on which another thread may join this one.
        self.threads_of(pid).for_each(Thread::wake);
        if tid == pid {
            let process = self.processes.remove(&pid).expect("each thread has its process");
            // A parent that ignores SIGCHLD leaves no zombie to ask.
            let creator = self.threads.get(&process.creator);
            let parent =
                creator.map_or_else(|| Tracee(pid).status(["PPid"], 10)[0] as Pid, |thread| thread.pid);
            // Other processes may have inherited a `timerfd`.
            self.timers.retain(|timer| timer.pid != pid || timer.mailbox().is_some());
            if let Some((feature, time)) = process.refusal
                && self.clock.now() < time + REFUSAL_EFFECT
                && process.extra_uptime.is_some()
                && !status.success()
                && status.signal() != Some(libc::SIGKILL)
            {
                self.outcome.fatal_refusal = Some(feature);
            }
            self.end_vfork(pid);
            self.note_signal(parent, None);
        } else if status.signal().is_some() {
            self.reap(pid)?;
        }
        let orphans =
            self.processes.iter().filter(|(_, child)| child.creator == tid && child.death_signal != 0);
        let orphans: Vec<_> = orphans.map(|(pid, child)| (*pid, child.death_signal)).collect();
        orphans.into_iter().try_for_each(|(pid, signal)| self.signal(pid, signal))
    }
}
