//! Kills a running server instead of its n-th call, or holds it there, on real time. strace would count each thread and each kind of call apart.

use crate::failpoint::{Match, Tally};
use crate::kernel::interruptions;
use crate::kernel::ptrace::{self, Orphan, Report, Stop, Until};
use crate::kernel::sys::{self, Pid};
use crate::kernel::tracee::Tracee;
use crate::{Action, Failpoint};
use nix::libc;
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::{SigHandler, Signal, signal};
use std::collections::BTreeSet;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

/// The tracer is a process of its own, since a parent would take the stops of its tracees for their ends. It is a fork without a
/// program, so that it works for every user of this library.
#[expect(unsafe_code, reason = "code between fork and exec")]
pub(crate) fn command(failpoint: Failpoint, pids: Vec<Pid>, report: PathBuf) -> Command {
    let trace = move || {
        set_pdeathsig(Signal::SIGKILL)?;
        // SAFETY: it installs no handler. That of the parent would run at each stop of a tracee.
        unsafe { signal(Signal::SIGCHLD, SigHandler::SigDfl) }?;
        interruptions::catch()?;
        let descriptors = numbers_in("/proc/self/fd")?;
        attach(&pids)?;
        // The parent's files must not stay open. Its `spawn` returns when one of them closes.
        for descriptor in descriptors {
            // SAFETY: this function does not return, so their owners never use them again.
            unsafe { libc::close(descriptor) };
        }
        let status = i32::from(watch(&failpoint, &report).is_err());
        // SAFETY: it ends the process without the parent's handlers.
        unsafe { libc::_exit(status) }
    };
    let mut command = Command::new("true");
    // SAFETY: it makes system calls and allocates, which glibc and musl allow in a forked child.
    unsafe { command.pre_exec(trace) };
    command
}

fn numbers_in(folder: &str) -> io::Result<Vec<i32>> {
    Ok(fs::read_dir(folder)?.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect())
}

/// Attaches to all threads, also to those that start meanwhile.
fn attach(pids: &[Pid]) -> io::Result<()> {
    let mut seen = BTreeSet::new();
    let mut outcome = sys::fail(libc::ESRCH);
    loop {
        let threads = pids.iter().flat_map(|pid| numbers_in(&format!("/proc/{pid}/task"))).flatten();
        let new: Vec<Pid> = threads.filter(|tid| seen.insert(*tid)).collect();
        if new.is_empty() {
            return outcome;
        }
        for thread in new.into_iter().map(Tracee) {
            // A thread may have ended, or be traced already through its creator.
            outcome = outcome.or(thread.seize(Orphan::GoesOn).and_then(|()| thread.interrupt()));
        }
    }
}

/// Returns after the kill, after SIGTERM, or when no tracee is left. The kernel then detaches all threads.
fn watch(failpoint: &Failpoint, report: &Path) -> io::Result<()> {
    let mut tally = Tally::default();
    // The thread that is held at the exit of its call, and that call.
    let mut finishing = None;
    let mut report = fs::File::create(report)?;
    // One write, so that the harness reads whole lines.
    let mut tell = |line: String| report.write_all((line + "\n").as_bytes());
    while !interruptions::take_termination() {
        let (thread, stop) = match ptrace::wait() {
            Ok((tid, Report::Stopped(stop))) => (Tracee(tid), stop),
            Ok((_, Report::Ended(_))) => continue,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(error),
        };
        if stop == Stop::SystemCall {
            if let Some((_, call)) = finishing.take_if(|(tid, _)| *tid == thread.0) {
                tell(call)?;
                continue;
            }
            match (entered_call(&mut tally, failpoint, thread), failpoint.action) {
                (None, _) => {}
                (Some(Match::Unaffected(line)), _) => tell(line)?,
                (Some(Match::Hit(call)), Action::HoldAfter) => finishing = Some((thread.0, call)),
                (Some(Match::Hit(call)), Action::HoldBefore) => {
                    tell(call)?;
                    continue;
                }
                (Some(Match::Hit(call)), Action::Kill | Action::Fail | Action::Delay(_)) => {
                    // The kernel skips the call of a thread that is killed at its entry.
                    sys::kill(thread.0, None, libc::SIGKILL);
                    return tell(call);
                }
            }
        }
        // It fails if the thread has been killed.
        let _ = match stop {
            Stop::Group => thread.listen(),
            Stop::Signal(signal) => thread.resume(Until::SystemCall, signal),
            _ => thread.resume(Until::SystemCall, 0),
        };
    }
    Ok(())
}

fn entered_call(tally: &mut Tally, failpoint: &Failpoint, thread: Tracee) -> Option<Match> {
    // The kernel presets this result at the entry. Source: ptrace(2), "Syscall-stops".
    let registers = thread.registers().ok().filter(|registers| registers.rax as i32 == -libc::ENOSYS)?;
    tally.observe(failpoint, thread, registers.orig_rax as i64, &ptrace::arguments(&registers))
}
