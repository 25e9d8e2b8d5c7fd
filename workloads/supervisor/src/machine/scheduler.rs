//! Chooses the next thread, and runs it for a turn.

use super::calls::{self, Trap};
use super::clock::{MICROSECOND, MILLISECOND, NEVER, READ, SECOND};
use super::descriptor::poll_entry;
use super::state::{Call, Machine, On, Step, Wait};
use super::sys::{self, Pid};
use super::tracee::Tracee;
use super::watchdog;
use crate::{Event, Job, Outcome, Stopped};
use nix::sched::sched_setaffinity;
use nix::{libc, unistd};
use rand::RngExt;
use rand::seq::IndexedRandom;
use std::io;
use std::time::Duration;

const CALL_COST: i64 = 2 * MICROSECOND;
/// Odds that a timed call ends the turn before it is handled.
const PREEMPT_ONE_IN: u32 = 10;
/// Limit of calls without a wait. A thread beyond it probably polls, so each further call takes a millisecond.
const BUSY_CALLS_MAX: u32 = 5000;
/// Limit of free calls in a turn. The next one is timed.
const FREE_CALLS_MAX: u32 = 20_000;
/// The virtual processor has 3 GHz.
const CYCLES_PER_NS: i64 = 3;

impl Machine {
    pub fn run(mut self, job: &Job) -> io::Result<Outcome> {
        let stop_at = job.stop_at.map_or(NEVER, |time| time.as_nanos() as i64);
        let mut runnable = Vec::new();
        while self.outcome.status.is_none() && !self.is_released && self.clock.now() < stop_at {
            if watchdog::take_termination() {
                self.signal(self.root, libc::SIGTERM)?;
            }
            let next = self.fire_timers()?.min(self.network.advance(self.clock.now())?);
            let next = next.min(self.deliver_datagrams()).min(self.find_runnable(&mut runnable)?);
            match runnable.choose(&mut self.schedule) {
                Some(&tid) => ignore_ended(self.turn(tid))?,
                None if next == NEVER => return Err(io::Error::other("all threads wait without a timeout")),
                None => self.clock.advance(next.min(stop_at) - self.clock.now()),
            }
        }
        self.trace.flush().map_err(sys::fatal("writing the trace"))?;
        if self.is_released {
            self.run_freely()?;
        } else if self.outcome.status.is_none() {
            self.leave_servers_stopped()?;
        }
        let simulated = Duration::from_nanos(self.clock.now() as u64);
        Ok(Outcome { simulated, calls: self.trace.calls, hash: self.trace.hash, ..self.outcome })
    }

    /// Ends the waits that are over, and returns the next deadline.
    fn find_runnable(&mut self, runnable: &mut Vec<Pid>) -> io::Result<i64> {
        runnable.clear();
        let now = self.clock.now();
        let mut next = NEVER;
        let mut entries = Vec::with_capacity(64);
        let mut owners = Vec::with_capacity(64);
        for (&tid, thread) in &mut self.threads {
            match &thread.wait {
                _ if thread.is_paused => {}
                Some(Wait { deadline, on }) if *deadline > now => {
                    next = next.min(*deadline);
                    if let On::Descriptors(files) = on {
                        entries.extend(files.iter().map(|(file, events)| poll_entry(file, *events)));
                        owners.resize(entries.len(), tid);
                    }
                }
                Some(_) | None => {
                    thread.wait = None;
                    runnable.push(tid);
                }
            }
        }
        if sys::poll(&mut entries)? {
            for (_, tid) in entries.iter().zip(owners).filter(|(entry, _)| entry.revents != 0) {
                runnable.extend(self.thread(tid)?.wait.take().map(|_| tid));
            }
        }
        Ok(next)
    }

    fn turn(&mut self, tid: Pid) -> io::Result<()> {
        let pid = self.thread(tid)?.pid;
        let host = self.thread(tid)?.host;
        let extra_uptime = self.process(pid)?.extra_uptime;
        let offset_s = extra_uptime.map_or(0, |_| self.hosts[&host].offset_s);
        self.clock.shift(extra_uptime.unwrap_or(0), offset_s * SECOND);
        let result = self.run_thread(tid);
        if extra_uptime.is_some() && self.clock.has_read_time_of_day() {
            self.hosts.entry(host).or_default().was_read = true;
        }
        result
    }

    fn run_thread(&mut self, tid: Pid) -> io::Result<()> {
        let mut signal = 0;
        for stops in 0.. {
            if let Some(call) = self.thread(tid)?.call.take() {
                self.handle(call)?;
            }
            let thread = self.thread(tid)?;
            if thread.wait.is_some() || thread.is_paused || self.is_released {
                break;
            }
            let status = self.resume(tid, libc::PTRACE_CONT, std::mem::take(&mut signal))?;
            match status >> 16 {
                libc::PTRACE_EVENT_SECCOMP => {
                    let is_timed = self.enter(tid, stops > FREE_CALLS_MAX)?;
                    if is_timed && self.schedule.random_ratio(1, PREEMPT_ONE_IN) {
                        break;
                    }
                }
                // The next turn sets the clocks, which differ if the process has just become a server.
                libc::PTRACE_EVENT_EXEC => return self.on_exec(tid),
                libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK => self.on_clone(tid, false)?,
                libc::PTRACE_EVENT_VFORK => self.on_clone(tid, true)?,
                0 => {
                    self.clock.advance(READ);
                    signal = on_signal(
                        tid,
                        status,
                        (self.clock.read(libc::CLOCK_MONOTONIC) * CYCLES_PER_NS) as u64,
                    )?;
                    if signal == 0 && stops > FREE_CALLS_MAX {
                        self.clock.advance(MILLISECOND);
                        break;
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Takes note of the call at whose entry a thread has stopped. Returns whether it is timed.
    fn enter(&mut self, tid: Pid, must_be_timed: bool) -> io::Result<bool> {
        let registers = sys::registers(tid)?;
        let libc::user_regs_struct { orig_rax, rdi, rsi, rdx, r10, r8, r9, .. } = registers;
        let began = self.clock.now();
        let thread = self.thread(tid)?;
        let mut call = Box::new(Call {
            tid,
            pid: thread.pid,
            host: thread.host,
            number: orig_rax as i64,
            args: [rdi, rsi, rdx, r10, r8, r9],
            registers,
            began,
            delayed_until: 0,
            progress: 0,
        });
        let is_timed = must_be_timed
            || match calls::lookup(call.number).0 {
                Trap::Free => false,
                Trap::TimedOnStreams => {
                    !self.descriptor(call.pid, rdi).is_ok_and(|file| file.is(libc::S_IFREG))
                }
                Trap::Timed | Trap::IfAnyBit(..) | Trap::IfEither(..) => true,
            };
        if is_timed {
            let event =
                Event { time_ns: began as u64, host: call.host, thread: tid as u32, call: orig_rax as u32 };
            self.trace.append(event).map_err(sys::fatal("writing the trace"))?;
            self.clock.advance(CALL_COST);
            let is_idle = self.clock.grant_reads() || call.number == libc::SYS_sched_yield;
            let thread = self.thread(tid)?;
            thread.busy_calls += 1;
            if must_be_timed || thread.busy_calls > BUSY_CALLS_MAX {
                call.delayed_until = began + MILLISECOND;
            } else if is_idle {
                thread.idle_calls += 1;
                call.delayed_until = began + MILLISECOND.min(10 * MICROSECOND * i64::from(thread.idle_calls));
            }
        }
        match self.tamper(&mut call)? {
            Some(errno) => answer(&call, -i64::from(errno))?,
            None => self.thread(tid)?.call = Some(call),
        }
        Ok(is_timed)
    }

    fn handle(&mut self, mut call: Box<Call>) -> io::Result<()> {
        let is_delayed = call.delayed_until > self.clock.now();
        let step = if is_delayed {
            Step::wait(call.delayed_until, On::Time)
        } else {
            calls::lookup(call.number).1(self, &mut call)
        };
        match step {
            Ok(Step::Pass) => Ok(()),
            Ok(Step::Return(value)) => answer(&call, value),
            Ok(Step::Wait(wait)) => {
                let thread = self.thread(call.tid)?;
                if !is_delayed {
                    thread.busy_calls = 0;
                    thread.idle_calls = 0;
                }
                thread.call = (!matches!(wait.on, On::Restart)).then_some(call);
                thread.wait = Some(wait);
                Ok(())
            }
            Err(error) => answer(&call, -i64::from(error.raw_os_error().ok_or(error)?)),
        }
    }

    /// A seccomp filter cannot be removed, so the supervisor stays, and passes every call.
    fn run_freely(&mut self) -> io::Result<()> {
        self.clock.deny_reads();
        sched_setaffinity(unistd::Pid::this(), &self.cores)?;
        for (tid, thread) in std::mem::take(&mut self.threads) {
            ignore_ended(
                sched_setaffinity(unistd::Pid::from_raw(tid), &self.cores).map_err(io::Error::from),
            )?;
            // The kernel does not know of wake-ups so far.
            if let Some(call) = thread.call.filter(|call| call.number == libc::SYS_futex && call.progress > 0)
            {
                ignore_ended(answer(&call, 0))?;
            }
            ignore_ended(sys::ptrace(libc::PTRACE_CONT, tid, 0, 0))?;
        }
        while self.outcome.status.is_none() {
            if watchdog::take_termination() {
                sys::kill(self.root, None, libc::SIGTERM);
            }
            match sys::wait() {
                Ok((tid, status)) if libc::WIFSTOPPED(status) => {
                    let signal =
                        if status >> 16 == 0 { on_signal(tid, status, sys::cycles()) } else { Ok(0) };
                    ignore_ended(
                        signal.and_then(|signal| sys::ptrace(libc::PTRACE_CONT, tid, 0, signal as u64)),
                    )?;
                }
                Ok((tid, status)) => self.note_status(tid, status),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn leave_servers_stopped(&mut self) -> io::Result<()> {
        for (&tid, thread) in &self.threads {
            if !self.is_server(thread.pid) {
                continue;
            }
            if let Some(call) = &thread.call {
                answer(call, -i64::from(libc::EINTR))?;
            }
            sys::kill(thread.pid, Some(tid), libc::SIGSTOP);
            sys::ptrace(libc::PTRACE_DETACH, tid, 0, 0)?;
            if tid == thread.pid {
                self.outcome.stopped.push(Stopped { host: thread.host, pid: tid, name: Tracee(tid).name() });
            }
        }
        Ok(())
    }
}

fn ignore_ended(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.raw_os_error() == Some(libc::ESRCH) { Ok(()) } else { Err(error) })
}

/// Sets the result of a call. At its entry, the kernel then skips it.
fn answer(call: &Call, result: i64) -> io::Result<()> {
    sys::set_registers(
        call.tid,
        &libc::user_regs_struct { orig_rax: u64::MAX, rax: result as u64, ..call.registers },
    )
}

/// Returns the signal that the thread gets: none if it has only read the trapped cycle counter.
fn on_signal(tid: Pid, status: i32, cycles: u64) -> io::Result<i32> {
    let signal = libc::WSTOPSIG(status);
    if signal != libc::SIGSEGV {
        return Ok(signal);
    }
    let mut registers = sys::registers(tid)?;
    registers.rip += match Tracee(tid).read(registers.rip) {
        // rdtsc
        Ok([0x0f, 0x31, _]) => 2,
        // rdtscp also gives the core.
        Ok([0x0f, 0x01, 0xf9]) => {
            registers.rcx = 0;
            3
        }
        _ => return Ok(signal),
    };
    registers.rax = cycles & 0xffff_ffff;
    registers.rdx = cycles >> 32;
    sys::set_registers(tid, &registers).map(|()| 0)
}
