//! Chooses the next thread, and runs it for a turn.

use super::calls::{self, Trap};
use super::clock::READ;
use super::state::{Call, Machine, On, Step, Thread, Wait};
use crate::kernel::descriptor::poll_entry;
use crate::kernel::interruptions;
use crate::kernel::ptrace::{self, Report, Stop, Until};
use crate::kernel::sys::{self, Pid};
use crate::kernel::time::{MICROSECOND, MILLISECOND, NEVER};
use crate::kernel::tracee::Tracee;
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
    pub(crate) fn run(mut self, job: &Job) -> io::Result<Outcome> {
        let stop_at = job.stop_at.map_or(NEVER, |time| time.as_nanos() as i64);
        let mut runnable = Vec::new();
        while self.outcome.status.is_none() && !self.is_released && self.clock.now() < stop_at {
            if interruptions::take_termination() {
                self.signal(self.root, libc::SIGTERM)?;
            }
            let next = self.fire_timers()?.min(self.advance_network()?);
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
            let has_call = thread.call.is_some();
            let is_in_kernel = |wait: &Wait| matches!(wait.on, On::Restart | On::Vfork(_));
            assert!(
                thread.wait.as_ref().is_none_or(|wait| has_call != is_in_kernel(wait)),
                "thread {tid} waits outside of a call"
            );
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
        let &Thread { pid, host, ref wait, is_paused, .. } = &self.threads[&tid];
        assert!(wait.is_none() && !is_paused, "thread {tid} gets a turn, but cannot run");
        assert!(
            self.unclaimed.iter().all(|tid| !self.threads.contains_key(tid)),
            "a known thread is unclaimed"
        );
        let Some(extra_uptime) = self.processes[&pid].extra_uptime else {
            self.clock.shift(0, 0);
            return self.run_thread(tid);
        };
        let of_host = &self.hosts[&host];
        self.clock.shift(extra_uptime + of_host.lead(self.clock.now()), of_host.offset);
        let result = self.run_thread(tid);
        let of_host = self.hosts.entry(host).or_default();
        of_host.note_turn(self.clock.has_read_time_of_day(), self.clock.has_read_monotonic());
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
            match self.resume(tid, Until::AnyEvent, std::mem::take(&mut signal))? {
                Stop::Trap => {
                    let is_timed = self.enter(tid, stops > FREE_CALLS_MAX)?;
                    if is_timed && self.schedule.random_ratio(1, PREEMPT_ONE_IN) {
                        self.thread(tid)?.call.iter_mut().for_each(|call| call.file = None);
                        break;
                    }
                }
                // The next turn sets the clocks, which differ if the process has just become a server.
                Stop::Exec => return self.on_exec(tid),
                Stop::Clone { is_vfork } => self.on_clone(tid, is_vfork)?,
                Stop::Signal(pending) => {
                    self.clock.advance(READ);
                    let cycles = self.clock.read(libc::CLOCK_MONOTONIC) * CYCLES_PER_NS;
                    signal = on_signal(Tracee(tid), pending, cycles as u64)?;
                    if signal == 0 && stops > FREE_CALLS_MAX {
                        self.clock.advance(MILLISECOND);
                        break;
                    }
                }
                Stop::SystemCall | Stop::Group | Stop::Interrupt => {}
            }
        }
        Ok(())
    }

    /// Takes note of the call at whose entry a thread has stopped. Returns whether it is timed.
    fn enter(&mut self, tid: Pid, must_be_timed: bool) -> io::Result<bool> {
        let began = self.clock.now();
        let mut call = Box::new(Call::new(tid, self.thread(tid)?, Tracee(tid).registers()?, began));
        let is_timed = must_be_timed
            || match calls::lookup(call.number).0 {
                Trap::Free => false,
                Trap::TimedOnStreams => {
                    call.file = self.descriptor(call.pid, call.args[0]).ok();
                    !call.file.as_ref().is_some_and(|file| file.is(libc::S_IFREG))
                }
                Trap::Timed => true,
            };
        if is_timed {
            let event = Event {
                time_ns: began as u64,
                host: call.host,
                thread: tid as u32,
                call: call.number as u32,
            };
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
        let is_server = self.is_server(call.pid);
        if is_server {
            let lead = self.hosts[&call.host].lead(self.clock.now());
            call.began -= lead - call.lead.replace(lead).unwrap_or(lead);
        }
        let is_delayed = call.delayed_until > self.clock.now();
        let step = if is_delayed {
            Step::wait(call.delayed_until, On::Time)
        } else {
            calls::lookup(call.number).1(self, &mut call)
        };
        match step {
            Ok(Step::Pass) => Ok(()),
            Ok(Step::Return(value)) => answer(&call, value),
            Ok(Step::Wait(mut wait)) => {
                assert!(wait.deadline > call.began, "call {} waits for a time before its start", call.number);
                assert_eq!(
                    call.is_executed.get(),
                    matches!(wait.on, On::Restart),
                    "call {} waits at its exit",
                    call.number
                );
                call.file = None;
                // The handler then decides again, so a wake-up that comes too early does no harm.
                if is_server && !is_delayed && !matches!(wait.on, On::Restart) {
                    wait.deadline = self.hosts[&call.host].reaches(self.clock.now(), wait.deadline);
                }
                let thread = self.thread(call.tid)?;
                if !is_delayed {
                    thread.busy_calls = 0;
                    thread.idle_calls = 0;
                }
                thread.call = (!matches!(wait.on, On::Restart)).then_some(call);
                thread.wait = Some(wait);
                Ok(())
            }
            // The kernel may find another error first.
            Err(error) if error.raw_os_error() == Some(libc::EBADF) && !call.is_executed.get() => Ok(()),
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
            ignore_ended(Tracee(tid).resume(Until::AnyEvent, 0))?;
        }
        while self.outcome.status.is_none() {
            if interruptions::take_termination() {
                sys::kill(self.root, None, libc::SIGTERM);
            }
            match ptrace::wait() {
                Ok((tid, Report::Stopped(stop))) => {
                    let signal = if let Stop::Signal(pending) = stop {
                        on_signal(Tracee(tid), pending, sys::cycles())
                    } else {
                        Ok(0)
                    };
                    ignore_ended(signal.and_then(|signal| Tracee(tid).resume(Until::AnyEvent, signal)))?;
                }
                Ok((tid, Report::Ended(status))) => self.note_status(tid, status),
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
            Tracee(tid).detach()?;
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
    call.memory().set_registers(&libc::user_regs_struct {
        orig_rax: u64::MAX,
        rax: result as u64,
        ..call.registers
    })
}

/// Returns the signal that the thread gets: none if it has only read the trapped cycle counter.
fn on_signal(thread: Tracee, signal: i32, cycles: u64) -> io::Result<i32> {
    if signal != libc::SIGSEGV {
        return Ok(signal);
    }
    let mut registers = thread.registers()?;
    registers.rip += match thread.read(registers.rip) {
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
    thread.set_registers(&registers).map(|()| 0)
}
