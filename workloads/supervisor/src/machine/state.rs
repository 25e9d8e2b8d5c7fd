//! The threads, processes and hosts of the machine.

use super::clock::Clock;
use super::disk::Disk;
use super::file_times::FileTimes;
use super::host_clock::HostClock;
use super::net::{Interface, Network};
use super::watchdog::Watchdog;
use crate::failpoint::Tally;
use crate::kernel::descriptor::Descriptor;
use crate::kernel::ptrace;
use crate::kernel::sys::{self, Inode, Pid, fail};
use crate::kernel::time::{MICROSECOND, NEVER};
use crate::kernel::tracee::Tracee;
use crate::trace::Trace;
use crate::{DiskModel, Failpoint, Host, Outcome};
use nix::libc;
use nix::sched::CpuSet;
use rand_chacha::ChaCha8Rng;
use socket2::Socket;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

/// The kernel's default delay of timeouts. Source: prctl(2), `PR_SET_TIMERSLACK`.
pub(crate) const SLACK: i64 = 50 * MICROSECOND;

pub(crate) struct Machine {
    pub clock: Clock,
    /// Chooses threads and the durations of syncs.
    pub schedule: ChaCha8Rng,
    /// Fills the programs' requests for random bytes.
    pub entropy: ChaCha8Rng,
    pub root: Pid,
    pub threads: BTreeMap<Pid, Thread>,
    pub processes: BTreeMap<Pid, Process>,
    /// New threads whose first stop came before the report of their creator.
    pub unclaimed: BTreeSet<Pid>,
    pub hosts: BTreeMap<Host, HostClock>,
    pub disks: BTreeMap<Host, Disk>,
    pub disk_model: DiskModel,
    pub file_times: FileTimes,
    pub network: Network,
    pub interface: Interface,
    /// By their times of arrival.
    pub datagrams: BTreeMap<i64, Vec<Datagram>>,
    pub timers: Vec<Timer>,
    pub mailboxes: BTreeMap<Inode, Mailbox>,
    /// Sends the datagrams of mailboxes.
    pub bell: Socket,
    pub failpoints: Vec<Armed>,
    pub trace: Trace,
    pub watchdog: Watchdog,
    /// The cores that the supervisor had before it chose one.
    pub cores: CpuSet,
    pub is_released: bool,
    pub outcome: Outcome,
}

pub(crate) struct Thread {
    pub pid: Pid,
    pub host: Host,
    /// The call at whose entry it stands, if that is not handled yet.
    pub call: Option<Box<Call>>,
    pub wait: Option<Wait>,
    /// Whether its process got SIGSTOP.
    pub is_paused: bool,
    /// Whether a signal may be pending.
    pub is_signalled: bool,
    /// Calls since it last waited, and those of them that only polled or yielded.
    pub busy_calls: u32,
    pub idle_calls: u32,
}

impl Thread {
    pub(crate) fn new(pid: Pid, host: Host) -> Thread {
        Thread {
            pid,
            host,
            call: None,
            wait: None,
            is_paused: false,
            is_signalled: false,
            busy_calls: 0,
            idle_calls: 0,
        }
    }

    pub(crate) fn wake(&mut self) {
        self.wait.take_if(|wait| !matches!(wait.on, On::Vfork(_)));
    }
}

pub(crate) struct Process {
    pub pidfd: File,
    /// The thread that started it, and the signal that it gets at the end of that thread.
    pub creator: Pid,
    pub death_signal: i32,
    /// `None` unless it is a part of a server.
    pub extra_uptime: Option<i64>,
    /// The descriptor and the inode of each `signalfd` that it has made or inherited.
    pub signal_queues: Vec<(u64, Inode)>,
    /// The last feature that it was refused, and when.
    pub refusal: Option<(String, i64)>,
}

impl Process {
    pub(crate) fn new(pid: Pid, creator: Pid, extra_uptime: Option<i64>) -> io::Result<Process> {
        let pidfd = sys::open_process(pid).map_err(sys::fatal("pidfd_open"))?;
        Ok(Process {
            pidfd,
            creator,
            death_signal: 0,
            extra_uptime,
            signal_queues: Vec::new(),
            refusal: None,
        })
    }
}

/// It holds no copy of the sender's socket, which would keep the port from a restarted server.
pub(crate) struct Datagram {
    pub pid: Pid,
    pub descriptor: u64,
    pub inode: Inode,
    pub to: SocketAddr,
    pub payload: Vec<u8>,
}

/// What a socket stands in for.
#[derive(Clone, Copy)]
pub(crate) enum Mailbox {
    Timer,
    /// With its set of signals.
    Signals(u64),
}

pub(crate) struct Timer {
    pub pid: Pid,
    pub kind: TimerKind,
    pub clock: i32,
    pub due: i64,
    pub interval: i64,
    /// Whether `due` has passed, and the expiry has not been taken yet.
    pub has_expired: bool,
    /// The host whose time of day it waits for.
    pub follows: Option<Host>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum TimerKind {
    Alarm,
    Posix { id: i32, signal: i32, thread: Option<Pid>, value: u64 },
    Descriptor(Inode),
}

impl Timer {
    pub(crate) fn mailbox(&self) -> Option<Inode> {
        if let TimerKind::Descriptor(inode) = self.kind { Some(inode) } else { None }
    }
}

#[derive(Default)]
pub(crate) struct Armed {
    /// `None` after it was disarmed.
    pub failpoint: Option<Failpoint>,
    pub tally: Tally,
    /// The thread that is held at its next call, and the call that was hit.
    pub finishing: Option<(Pid, String)>,
    pub delayed: BTreeSet<Pid>,
    pub hits: Vec<String>,
}

/// A system call in progress.
pub(crate) struct Call {
    pub tid: Pid,
    pub pid: Pid,
    pub host: Host,
    pub number: i64,
    pub args: [u64; 6],
    pub registers: libc::user_regs_struct,
    /// A fast clock moves it back, so that a timeout ends by the caller's clock.
    pub began: i64,
    /// The lead of that clock when `began` was last set.
    pub lead: Option<i64>,
    /// The handler runs no earlier.
    pub delayed_until: i64,
    /// The handler's memory between wake-ups; 0 at first.
    pub progress: i64,
    /// Whether the thread has gone on to the exit of the call.
    pub is_executed: Cell<bool>,
    /// The file of the first argument, as long as no other thread has run since it was copied.
    pub file: Option<Descriptor>,
}

impl Call {
    pub(crate) fn new(tid: Pid, thread: &Thread, registers: libc::user_regs_struct, began: i64) -> Call {
        Call {
            tid,
            pid: thread.pid,
            host: thread.host,
            number: registers.orig_rax as i64,
            args: ptrace::arguments(&registers),
            registers,
            began,
            lead: None,
            delayed_until: 0,
            progress: 0,
            is_executed: Cell::new(false),
            file: None,
        }
    }

    /// Another call of the same thread, for a handler that is built on another one.
    pub(crate) fn with(&self, number: i64, args: [u64; 6]) -> Call {
        Call { number, args, is_executed: Cell::new(false), file: None, ..*self }
    }

    /// The path in the argument `index`, with links resolved but for its last part. With `is_at`, the argument before is its folder.
    pub(crate) fn resolve(&self, index: usize, is_at: bool) -> io::Result<PathBuf> {
        self.memory().resolve(if is_at { self.int(index - 1) } else { libc::AT_FDCWD }, self.args[index])
    }

    pub(crate) fn message_flags(&self) -> i32 {
        match self.number {
            libc::SYS_sendto | libc::SYS_recvfrom => self.int(3),
            libc::SYS_sendmsg | libc::SYS_recvmsg => self.int(2),
            _ => 0,
        }
    }

    pub(crate) fn memory(&self) -> Tracee {
        Tracee(self.tid)
    }

    /// An argument of the type `int`, whose upper bits are undefined.
    pub(crate) fn int(&self, index: usize) -> i32 {
        self.args[index] as i32
    }

    pub(crate) fn deadline(&self, timeout: Option<i64>) -> i64 {
        timeout.map_or(NEVER, |timeout| self.began + timeout + SLACK)
    }
}

/// The decision of a handler. An error with a number becomes the result of the call.
pub(crate) enum Step {
    /// The kernel executes the call, or has done so.
    Pass,
    Return(i64),
    Wait(Wait),
}

impl Step {
    pub(crate) fn wait(deadline: i64, on: On) -> io::Result<Step> {
        Ok(Step::Wait(Wait { deadline, on }))
    }
}

pub(crate) struct Wait {
    pub deadline: i64,
    pub on: On,
}

pub(crate) enum On {
    Time,
    Futex {
        address: u64,
        bits: u32,
        is_shared: bool,
    },
    Descriptors(Vec<(File, i16)>),
    /// The call was tried and interrupted, and the kernel restarts it when the thread runs.
    Restart,
    /// This child uses the thread's stack until it starts a program or ends.
    Vfork(Pid),
}

impl Machine {
    pub(crate) fn thread(&mut self, tid: Pid) -> io::Result<&mut Thread> {
        self.threads.get_mut(&tid).map_or_else(|| fail(libc::ESRCH), Ok)
    }

    pub(crate) fn process(&mut self, pid: Pid) -> io::Result<&mut Process> {
        self.processes.get_mut(&pid).map_or_else(|| fail(libc::ESRCH), Ok)
    }

    pub(crate) fn threads_of(&mut self, pid: Pid) -> impl Iterator<Item = &mut Thread> {
        self.threads.values_mut().filter(move |thread| thread.pid == pid)
    }

    pub(crate) fn is_server(&self, pid: Pid) -> bool {
        self.processes.get(&pid).is_some_and(|process| process.extra_uptime.is_some())
    }

    pub(crate) fn file(&mut self, pid: Pid, descriptor: u64) -> io::Result<File> {
        match sys::copy_descriptor(&self.process(pid)?.pidfd, descriptor as i32) {
            Err(error) if !matches!(error.raw_os_error(), Some(libc::EBADF | libc::ESRCH)) => {
                Err(sys::fatal("copying a descriptor with pidfd_getfd")(error))
            }
            file => file,
        }
    }

    pub(crate) fn descriptor(&mut self, pid: Pid, descriptor: u64) -> io::Result<Descriptor> {
        Descriptor::new(self.file(pid, descriptor)?)
    }

    pub(crate) fn first_descriptor(&mut self, call: &mut Call) -> io::Result<Descriptor> {
        call.file.take().map_or_else(|| self.descriptor(call.pid, call.args[0]), Ok)
    }

    /// A process's socket with this inode, which probably still has this descriptor.
    pub(crate) fn find_socket(&mut self, pid: Pid, descriptor: u64, inode: Inode) -> Option<Descriptor> {
        let mut open = |descriptor| {
            self.descriptor(pid, descriptor)
                .ok()
                .filter(|file| file.is(libc::S_IFSOCK) && file.stat.st_ino == inode)
        };
        open(descriptor).or_else(|| {
            let all = fs::read_dir(format!("/proc/{pid}/fd")).ok()?.flatten();
            all.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).find_map(open)
        })
    }

    /// Records that the caller lacks a feature, unless it is the command itself.
    pub(crate) fn note_refusal(&mut self, call: &Call, feature: &str) -> io::Result<()> {
        if call.pid != self.root {
            self.outcome.refusals.insert(feature.to_owned());
            self.process(call.pid)?.refusal = Some((feature.to_owned(), call.began));
        }
        Ok(())
    }

    /// Answers as a kernel without the feature does.
    pub(crate) fn refuse(&mut self, call: &Call, feature: &str, errno: i32) -> io::Result<Step> {
        self.note_refusal(call, feature).and_then(|()| fail(errno))
    }
}
