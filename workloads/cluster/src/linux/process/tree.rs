//! A process with everything that it started. Signals reach its process group and all its descendants, because servers
//! such as PostgreSQL give each connection a process with a group of its own.

use super::watchdog;
use crate::linux::proc;
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;
use procfs_core::process::Stat;
use std::collections::BTreeSet;
use std::io;
use std::process::{Command, ExitStatus};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::process::Child;
use tokio::time::sleep;

/// Time limit for a signal to take effect.
pub(crate) const SIGNAL_TIMEOUT: Duration = Duration::from_secs(5);
/// Time between two looks at a process.
const POLL: Duration = Duration::from_millis(2);
/// Time that a server has for ending its forks after SIGTERM. PostgreSQL would wait until their clients disconnect.
const FORK_GRACE: Duration = Duration::from_secs(1);
/// The flag of a process that has executed no program since its fork: `PF_FORKNOEXEC` in Linux, include/linux/sched.h.
const FORKED: u32 = 0x40;

/// A running process with its descendants. All are killed when it is dropped.
#[derive(Debug)]
pub(crate) struct Tree {
    pub(crate) child: Child,
    /// Its id, which is also that of its process group.
    pid: Pid,
    /// The value of a variable in its environment. It identifies descendants that have left the group and lost their parent.
    mark: String,
    /// Start time in clock ticks. No descendant is older.
    started: u64,
    /// How the process ended. Its id may belong to another process then.
    status: Option<ExitStatus>,
}

impl Tree {
    /// Starts a command. `spawn` must make it the leader of a new process group.
    pub(crate) async fn spawn<F: Future<Output = io::Result<Child>>>(
        mut command: Command,
        spawn: impl FnOnce(Command) -> F,
    ) -> io::Result<Tree> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let value = format!("{}{}", watchdog::mark_prefix(), NEXT.fetch_add(1, Relaxed));
        command.env(watchdog::MARK, &value);
        let child = spawn(command).await?;
        let id = child.id().and_then(|pid| i32::try_from(pid).ok()).expect("a new child has a process id");
        let pid = Pid::from_raw(id);
        watchdog::watch(pid);
        let started = proc::stat(pid).map_or(0, |stat| stat.starttime);
        Ok(Tree { child, pid, mark: value, started, status: None })
    }

    pub(crate) fn id(&self) -> u32 {
        self.pid.as_raw().cast_unsigned()
    }

    /// Returns how the process ended, if it did. Its descendants are killed then.
    pub(crate) fn ended(&mut self) -> Option<ExitStatus> {
        if self.status.is_none() && self.is_zombie() {
            self.kill_all();
            self.status = self.child.try_wait().ok().flatten();
        }
        self.status
    }

    /// Whether the process has ended. It is not reaped, so its id stays reserved.
    fn is_zombie(&self) -> bool {
        let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
        !matches!(waitid(Id::Pid(self.pid), flags), Ok(WaitStatus::StillAlive) | Err(Errno::EINTR))
    }

    /// Sends SIGKILL to all processes or SIGTERM to the first, and waits until all have ended.
    pub(crate) async fn end(&mut self, signal: Signal, limit: Duration) -> io::Result<ExitStatus> {
        let is_visible = check_proc();
        let all = if signal == Signal::SIGKILL { self.kill_all() } else { self.members() };
        let mut signalled = if signal == Signal::SIGKILL { all.clone() } else { BTreeSet::new() };
        let begun = Instant::now();
        loop {
            for pid in self.next_to_terminate(&all, &signalled, begun.elapsed()) {
                send(pid, signal);
                signalled.insert(pid);
            }
            // A shell ends at once on SIGTERM, while the server below it still shuts down.
            let is_gone = |pid: &Pid| state(*pid).is_none_or(|state| state == 'Z');
            if all.iter().all(is_gone)
                && let Some(status) = self.ended()
            {
                return Ok(status);
            }
            if begun.elapsed() > limit {
                is_visible?;
                let text = format!("it still runs {:.0} s after {signal}", limit.as_secs_f64());
                return Err(io::Error::new(io::ErrorKind::TimedOut, text));
            }
            sleep(POLL).await;
        }
    }

    /// As under docker, the first process gets the signal, since a wrapper may have to shut the server down in order. A process that
    /// loses its parent gets it next.
    fn next_to_terminate(
        &self,
        all: &BTreeSet<Pid>,
        signalled: &BTreeSet<Pid>,
        waited: Duration,
    ) -> Vec<Pid> {
        let lives = |pid: Pid| all.contains(&pid) && state(pid).is_some_and(|state| state != 'Z');
        let is_due = |pid: &Pid| {
            *pid == self.pid
                || proc::stat(*pid).is_some_and(|stat| {
                    let parent = Pid::from_raw(stat.ppid);
                    let is_late_fork =
                        stat.flags & FORKED != 0 && signalled.contains(&parent) && waited >= FORK_GRACE;
                    is_late_fork || !lives(self.pid) && !lives(parent)
                })
        };
        all.difference(signalled).copied().filter(is_due).collect()
    }

    /// Stops or continues all processes, and waits for the effect.
    pub(crate) async fn pause(&self, pause: bool) -> io::Result<()> {
        if pause {
            check_proc()?;
        }
        let all = if pause { self.stop_all() } else { self.signal_all(Signal::SIGCONT) };
        await_pause(&all, pause).await
    }

    /// The ids of all living processes, the first one first.
    pub(crate) fn pids(&self) -> Vec<u32> {
        let others = self.members().into_iter().filter(|pid| *pid != self.pid && state(*pid) != Some('Z'));
        std::iter::once(self.id()).chain(others.map(|pid| pid.as_raw().cast_unsigned())).collect()
    }

    /// The process, its descendants, all others of its group, and all with its mark.
    fn members(&self) -> BTreeSet<Pid> {
        if self.status.is_some() {
            return BTreeSet::new();
        }
        let all = proc::pids().into_iter().map(to_pid).filter_map(|pid| Some((pid, proc::stat(pid)?)));
        let all: Vec<(Pid, Stat)> = all.filter(|(_, stat)| stat.starttime >= self.started).collect();
        let own = all
            .iter()
            .filter(|(pid, stat)| *pid == self.pid || stat.pgrp == self.pid.as_raw() || self.marks(*pid));
        let mut found: BTreeSet<Pid> = own.map(|(pid, _)| *pid).collect();
        while let Some((child, _)) =
            all.iter().find(|(pid, stat)| found.contains(&Pid::from_raw(stat.ppid)) && !found.contains(pid))
        {
            found.insert(*child);
        }
        found
    }

    fn marks(&self, pid: Pid) -> bool {
        proc::variable(pid, watchdog::MARK).is_some_and(|mark| mark == self.mark)
    }

    fn signal_all(&self, signal: Signal) -> BTreeSet<Pid> {
        let all = self.members();
        all.iter().for_each(|pid| send(*pid, signal));
        all
    }

    /// Stops all processes. A process with a pending signal cannot start others, so the last look finds no new one.
    fn stop_all(&self) -> BTreeSet<Pid> {
        if self.status.is_none() {
            // At once, since looking for the others takes a millisecond. It fails only if no process is left.
            let _ = killpg(self.pid, Signal::SIGSTOP);
        }
        let mut stopped = BTreeSet::new();
        loop {
            let new: Vec<Pid> = self.members().difference(&stopped).copied().collect();
            if new.is_empty() {
                return stopped;
            }
            new.iter().for_each(|pid| send(*pid, Signal::SIGSTOP));
            stopped.extend(new);
        }
    }

    /// Kills all processes. They are stopped first, so that none sees the end of another.
    fn kill_all(&self) -> BTreeSet<Pid> {
        let all = self.stop_all();
        all.iter().for_each(|pid| send(*pid, Signal::SIGKILL));
        if self.status.is_none() {
            // Without a free file descriptor, the list is empty, and the stopped group would stay for ever.
            let _ = killpg(self.pid, Signal::SIGKILL);
        }
        watchdog::forget(self.pid);
        all
    }
}

impl Drop for Tree {
    fn drop(&mut self) {
        if self.status.is_none() {
            self.kill_all();
        }
    }
}

/// Stops or continues a process that another program has started, with its descendants, and waits for the effect.
///
/// # Errors
/// If a process keeps its state.
pub async fn pause_with_descendants(first: u32, pause: bool) -> io::Result<()> {
    check_proc()?;
    // A parent such as `su` stops itself when it sees a stopped child. So parents stop first, and continue last.
    let all = if pause {
        proc::family(first, |pid| send(to_pid(pid), Signal::SIGSTOP))
    } else {
        let all = proc::family(first, drop);
        all.iter().rev().for_each(|pid| send(to_pid(*pid), Signal::SIGCONT));
        all
    };
    await_pause(&all.into_iter().map(to_pid).collect(), pause).await
}

/// Waits until all processes are stopped, or none is.
async fn await_pause(all: &BTreeSet<Pid>, pause: bool) -> io::Result<()> {
    let begun = Instant::now();
    // A parent of `vfork` waits in the state `D` for its child, which is stopped too.
    let fits_thread = |pid: Pid, thread: Pid| match state(thread) {
        None | Some('Z' | 'X') => true,
        Some('D') if pause => {
            all.iter().any(|child| proc::stat(*child).is_some_and(|stat| stat.ppid == pid.as_raw()))
        }
        // A tracer holds the thread. It stops as soon as it is released.
        Some('t') => true,
        Some(state) => (state == 'T') == pause,
    };
    // A thread stops only after its system call, such as a sync.
    let fits = |pid: Pid| proc::threads(pid).into_iter().map(to_pid).all(|thread| fits_thread(pid, thread));
    while let Some(other) = all.iter().find(|pid| !fits(**pid)) {
        if begun.elapsed() > SIGNAL_TIMEOUT {
            let text = format!("process {other} stays in the state {}", state(*other).unwrap_or('?'));
            return Err(io::Error::new(io::ErrorKind::TimedOut, text));
        }
        sleep(POLL).await;
    }
    Ok(())
}

/// Fails if the processes cannot be listed. That takes two file descriptors.
fn check_proc() -> io::Result<()> {
    let opened = std::fs::read_dir("/proc").and_then(|_list| std::fs::File::open("/proc/self/stat"));
    opened.map(drop).map_err(|error| {
        let remedy =
            if error.raw_os_error() == Some(Errno::EMFILE as i32) { "; raise `ulimit -n`" } else { "" };
        io::Error::new(error.kind(), format!("its processes cannot be listed: {error}{remedy}"))
    })
}

pub(super) fn to_pid(id: u32) -> Pid {
    Pid::from_raw(id.cast_signed())
}

/// Sends a signal. It fails only if the process has ended.
fn send(pid: Pid, signal: Signal) {
    let _ = kill(pid, signal);
}

/// The state of a process: `T` if it is stopped, `Z` if it has ended; `None` if it does not exist.
pub(crate) fn state(pid: Pid) -> Option<char> {
    proc::stat(pid).map(|stat| stat.state)
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn shell(script: &str) -> Tree {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        let spawn = async |command| tokio::process::Command::from(command).process_group(0).spawn();
        Tree::spawn(command, spawn).await.unwrap()
    }

    #[tokio::test]
    async fn sigterm_reaches_the_server_only_if_its_wrapper_ends() {
        // The status of a child that SIGKILL has ended, and of a shell that SIGTERM has.
        let wrapper = "trap 'sleep 0.1; kill -KILL $!; wait $!; exit $?' TERM; sleep 600 & wait";
        for (script, code) in [(wrapper, Some(137)), ("sleep 600; true", None)] {
            let mut tree = shell(script).await;
            while !tree.pids().iter().any(|pid| proc::text(pid, "comm") == "sleep\n") {
                sleep(POLL).await;
            }
            assert_eq!(tree.end(Signal::SIGTERM, SIGNAL_TIMEOUT).await.unwrap().code(), code, "{script}");
        }
    }

    #[tokio::test]
    async fn signals_reach_descendants_in_other_sessions() {
        let mut tree = shell("setsid sleep 600 & sleep 600; true").await;
        while tree.pids().len() < 3 {
            sleep(POLL).await;
        }
        let all: Vec<Pid> = tree.members().into_iter().collect();
        tree.pause(true).await.unwrap();
        assert!(all.iter().all(|pid| matches!(state(*pid), Some('T' | 'D'))));
        tree.pause(false).await.unwrap();
        tree.end(Signal::SIGKILL, SIGNAL_TIMEOUT).await.unwrap();
        assert!(all.iter().all(|pid| matches!(state(*pid), None | Some('Z'))));
    }
}
