//! The execution context of a node: a thread, optionally with its own network namespace.

use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use nix::unistd::{Pid, getpid, getppid};
use std::path::PathBuf;
use std::process::Command;
use std::sync::mpsc::{self, Sender};
use std::{io, thread};
use tokio::process::Child;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

type Job = Box<dyn FnOnce() + Send>;

/// A thread that starts a node's processes and creates its sockets.
///
/// The processes receive SIGKILL when the thread ends: when this is dropped, or when this whole process ends for any
/// reason.
#[derive(Debug)]
pub struct Place {
    jobs: Sender<Job>,
    namespace: PathBuf,
}

impl Place {
    /// Creates a place in the caller's network namespace.
    pub fn here(name: &str) -> io::Result<Place> {
        Place::new(name, || Ok(()))
    }

    /// Creates a place in a new network namespace, in which all interfaces are down. The namespace disappears after the
    /// place and all its processes have ended. Requires root in the user namespace.
    pub(crate) fn apart(name: &str) -> io::Result<Place> {
        Place::new(name, || unshare(CloneFlags::CLONE_NEWNET).map_err(io::Error::from))
    }

    /// Creates a place in the network namespace of a process. Requires root.
    pub fn beside(name: &str, pid: u32) -> io::Result<Place> {
        let namespace = std::fs::File::open(format!("/proc/{pid}/ns/net"))?;
        Place::new(name, move || setns(namespace, CloneFlags::CLONE_NEWNET).map_err(io::Error::from))
    }

    /// `settle` runs first on the new thread.
    pub fn new(name: &str, settle: impl FnOnce() -> io::Result<()> + Send + 'static) -> io::Result<Place> {
        let (jobs, inbox) = mpsc::channel::<Job>();
        let (report, settled) = mpsc::channel();
        thread::Builder::new().name(name.to_owned()).spawn(move || {
            let namespace = settle().and_then(|()| std::fs::read_link("/proc/thread-self"));
            let failed = namespace.is_err();
            if report.send(namespace).is_err() || failed {
                return;
            }
            while let Ok(job) = inbox.recv() {
                job();
            }
        })?;
        let thread = settled.recv().map_err(|_| io::Error::other("the thread of a node ended at once"))??;
        Ok(Place { jobs, namespace: PathBuf::from("/proc").join(thread).join("ns/net") })
    }

    /// A file that represents the place's network namespace.
    pub fn namespace(&self) -> &std::path::Path {
        &self.namespace
    }

    /// Runs a function on the place's thread. Sockets that it creates belong permanently to the place's namespace. It
    /// must not block.
    pub async fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (answer, done) = oneshot::channel();
        let job = Box::new(move || {
            // An error means that the caller no longer waits for the result.
            let _ = answer.send(job());
        });
        let ended = || io::Error::other("the thread of a node has ended");
        self.jobs.send(job).map_err(|_| ended())?;
        done.await.map_err(|_| ended())?
    }

    /// Starts a process here. It has its own process group, so that Ctrl-C in a terminal does not reach it, and ends
    /// with this place.
    pub async fn spawn(&self, command: Command) -> io::Result<Child> {
        let runtime = Handle::current();
        self.run(move || {
            let mut command = tokio::process::Command::from(command);
            command.process_group(0).kill_on_drop(true);
            die_with_parent(&mut command, getpid());
            let _context = runtime.enter();
            command.spawn()
        })
        .await
    }
}

/// Makes the kernel send SIGKILL to the process when the thread that starts it ends.
#[expect(unsafe_code, reason = "only the child itself can ask for the signal, between fork and exec")]
fn die_with_parent(command: &mut tokio::process::Command, parent: Pid) {
    // SAFETY: between fork and exec only async-signal-safe functions may be called; prctl and getppid are
    // plain system calls, and neither they nor the construction of the error allocate.
    unsafe {
        command.pre_exec(move || {
            set_pdeathsig(Signal::SIGKILL)?;
            // The parent may have died before the call above.
            if getppid() == parent { Ok(()) } else { Err(io::ErrorKind::BrokenPipe.into()) }
        });
    }
}
