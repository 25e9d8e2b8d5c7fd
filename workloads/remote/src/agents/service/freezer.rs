//! Pauses and kills the processes of another container in the agent's pid namespace.
//!
//! The kernel drops SIGSTOP and SIGKILL for process 1 if they come from its own namespace. A tracer can still stop each thread.
//! When the tracer ends, for whatever reason, the threads go on, or die if it has set `PTRACE_O_EXITKILL`. Source: ptrace(2),
//! pid_namespaces(7).

use super::super::protocol::Threads;
use cluster::linux::proc;
use nix::errno::Errno;
use nix::libc;
use std::collections::BTreeSet;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{fs, io, thread};
use tokio::sync::oneshot;

/// Time limit for all threads to stop or to go on, and the time between two looks.
const LIMIT: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(1);
/// Minimum length of a container's id. A shorter text could be part of any control group's name.
const ID_CHARS_MIN: usize = 32;

/// The processes, in ascending order, whose list of control groups passes the test. Zombies are left out.
pub(super) fn processes(is_wanted: impl Fn(&str) -> bool) -> Vec<u32> {
    let groups = |pid: u32| fs::read_to_string(format!("/proc/{pid}/cgroup"));
    let wanted = |&pid: &u32| groups(pid).is_ok_and(|groups| is_wanted(&groups)) && !threads(pid).is_empty();
    proc::pids().into_iter().filter(wanted).collect()
}

/// Lists the processes of a container with an id such as `containerd://5f3a`. Runtimes name its control group after it.
pub(super) fn of_container(id: &str) -> impl Fn() -> Vec<u32> + Send + 'static {
    let id = id.rsplit('/').next().unwrap_or_default().to_owned();
    move || processes(|groups| id.len() >= ID_CHARS_MIN && groups.contains(&id))
}

/// The living threads of a process, each with the letter of its state.
fn threads(pid: u32) -> Vec<(u32, char)> {
    let with_state = |thread: u32| {
        let state = proc::stat(thread)?.state;
        (!matches!(state, 'Z' | 'X')).then_some((thread, state))
    };
    proc::threads(pid).into_iter().filter_map(with_state).collect()
}

/// Looks at the threads of the listed processes until `is_done`.
fn settle(
    list: impl Fn() -> Vec<u32>,
    mut is_done: impl FnMut(&[(u32, char)]) -> io::Result<bool>,
) -> io::Result<Threads> {
    let begun = Instant::now();
    loop {
        let pids = list();
        let &pid = pids.first().ok_or_else(|| io::Error::other("none of its processes is visible"))?;
        let all: Vec<(u32, char)> = pids.into_iter().flat_map(threads).collect();
        let seen =
            Threads { pid, all: all.len(), stopped: all.iter().filter(|(_, state)| *state == 't').count() };
        if is_done(&all)? {
            return Ok(seen);
        }
        if begun.elapsed() > LIMIT {
            let Threads { all, stopped, .. } = seen;
            return Err(io::Error::other(format!("{stopped} of {all} threads are stopped after {LIMIT:?}")));
        }
        thread::sleep(POLL);
    }
}

#[expect(unsafe_code, reason = "nix is built without ptrace")]
fn stop(thread: u32, options: libc::c_int) -> nix::Result<()> {
    let thread = thread as libc::pid_t;
    let none = std::ptr::null_mut::<libc::c_void>();
    // SAFETY: neither request reads or writes this process's memory.
    unsafe {
        Errno::result(libc::ptrace(libc::PTRACE_SEIZE, thread, none, libc::c_long::from(options)))?;
        Errno::result(libc::ptrace(libc::PTRACE_INTERRUPT, thread, none, none)).map(drop)
    }
}

/// Stops every thread, including those that start meanwhile.
fn stop_all(list: impl Fn() -> Vec<u32>, is_fatal: bool) -> io::Result<Threads> {
    let options = if is_fatal { libc::PTRACE_O_EXITKILL } else { 0 };
    let mut seized = BTreeSet::new();
    settle(list, |all| {
        let new: Vec<u32> =
            all.iter().map(|(thread, _)| *thread).filter(|thread| seized.insert(*thread)).collect();
        for &thread in &new {
            // A thread that is ending cannot be traced.
            let lives = || threads(thread).iter().any(|(other, _)| *other == thread);
            if let Err(error) = stop(thread, options)
                && lives()
            {
                let remedy = "the node must allow ptrace, and no debugger may be attached";
                return Err(io::Error::other(format!("thread {thread} cannot be traced: {error}; {remedy}")));
            }
        }
        // A thread that waits for a disk stops before it leaves the kernel.
        Ok(new.is_empty() && all.iter().all(|(_, state)| matches!(state, 't' | 'D')))
    })
}

/// A thread that traces processes, until this is dropped.
#[derive(Debug)]
pub(super) struct Freezer {
    _holds: mpsc::Sender<()>,
}

impl Freezer {
    /// Stops the listed processes. If `is_fatal`, they die instead of going on.
    pub(super) async fn start(
        list: impl Fn() -> Vec<u32> + Send + 'static,
        is_fatal: bool,
    ) -> io::Result<(Freezer, Threads)> {
        let ((holds, is_held), (report, outcome)) = (mpsc::channel(), oneshot::channel());
        thread::Builder::new().spawn(move || {
            // Both calls end when the other side is dropped.
            let _ = report.send(stop_all(list, is_fatal));
            let _ = is_held.recv();
        })?;
        Ok((Freezer { _holds: holds }, outcome.await.map_err(io::Error::other)??))
    }
}

/// Waits until no thread of the listed processes is stopped by a tracer.
pub(super) async fn await_release(list: impl Fn() -> Vec<u32> + Send + 'static) -> io::Result<Threads> {
    tokio::task::spawn_blocking(|| settle(list, |all| Ok(all.iter().all(|(_, state)| *state != 't')))).await?
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::process::ExitStatusExt;

    #[tokio::test]
    async fn process_goes_on_or_dies_when_the_freezer_ends() {
        let mut child = tokio::process::Command::new("sleep").arg("600").kill_on_drop(true).spawn().unwrap();
        let pid = child.id().unwrap();
        let list = move || vec![pid];
        // It may wait for the disk while it starts.
        settle(list, |all| Ok(all == [(pid, 'S')])).unwrap();
        let (freezer, frozen) = Freezer::start(list, false).await.unwrap();
        assert_eq!(frozen, Threads { pid, all: 1, stopped: 1 });
        drop(freezer);
        assert_eq!(await_release(list).await.unwrap(), Threads { pid, all: 1, stopped: 0 });
        drop(Freezer::start(list, true).await.unwrap());
        // As the parent is the tracer here, a wait before the end would report the stop.
        settle(list, |all| Ok(all.is_empty())).unwrap();
        assert_eq!(child.wait().await.unwrap().signal(), Some(libc::SIGKILL));
    }

    #[test]
    fn short_id_selects_no_process() {
        assert!(of_container("containerd://")().is_empty());
    }
}
