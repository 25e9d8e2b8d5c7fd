//! The threads, processes and hosts of the machine.

use super::clock::{Clock, MICROSECOND, NEVER};
use super::descriptor::Descriptor;
use super::disk::Disk;
use super::network::Network;
use super::sys::{self, Pid, fail};
use super::tracee::Tracee;
use super::watchdog::Watchdog;
use crate::trace::Trace;
use crate::{Failpoint, Host, Outcome};
use nix::libc;
use nix::sched::CpuSet;
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::net::SocketAddrV4;

/// The kernel's default delay of timeouts. Source: prctl(2), `PR_SET_TIMERSLACK`.
pub const SLACK: i64 = 50 * MICROSECOND;

/// Inode numbers differ between runs, so no order may depend on them.
pub type Inode = u64;

pub struct Machine {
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
    pub sockets: BTreeMap<Inode, InetSocket>,
    pub network: Network,
    /// By their times of arrival.
    pub datagrams: BTreeMap<i64, Vec<Datagram>>,
    pub timers: Vec<Timer>,
    pub failpoints: Vec<Armed>,
    /// The process and the time at which each host was first refused a feature.
    pub refusals: BTreeMap<(Host, &'static str), (Pid, i64)>,
    /// The file that the running thread is changing. It gets its virtual time of modification at the next stop.
    pub modified: Option<File>,
    pub trace: Trace,
    pub watchdog: Watchdog,
    /// The cores that the supervisor had before it chose one.
    pub cores: CpuSet,
    pub is_released: bool,
    pub outcome: Outcome,
}

pub struct Thread {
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
    pub fn new(pid: Pid, host: Host) -> Thread {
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

    pub fn wake(&mut self) {
        self.wait.take_if(|wait| !matches!(wait.on, On::Vfork(_)));
    }
}

pub struct Process {
    pub pidfd: File,
    /// The thread that started it, and the signal that it gets at the end of that thread.
    pub creator: Pid,
    pub death_signal: i32,
    /// `None` unless it is a part of a server.
    pub extra_uptime: Option<i64>,
    /// Its `signalfd`s, each with its set of signals.
    pub signal_queues: Vec<(Mailbox, u64)>,
}

impl Process {
    pub fn new(pid: Pid, creator: Pid, extra_uptime: Option<i64>) -> io::Result<Process> {
        let pidfd = sys::open_process(pid).map_err(sys::fatal("pidfd_open"))?;
        Ok(Process { pidfd, creator, death_signal: 0, extra_uptime, signal_queues: Vec::new() })
    }
}

#[derive(Default)]
pub struct HostClock {
    pub offset_s: i64,
    pub was_read: bool,
}

pub struct InetSocket {
    pub host: Host,
    pub is_tcp: bool,
    pub local: SocketAddrV4,
    pub remote: Option<SocketAddrV4>,
}

/// It holds no copy of the sender's socket, which would keep the port from a restarted server.
pub struct Datagram {
    pub pid: Pid,
    pub descriptor: u64,
    pub inode: Inode,
    pub to: SocketAddrV4,
    pub payload: Vec<u8>,
}

/// A socket that is connected to itself, and stands in for a `timerfd` or a `signalfd`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Mailbox {
    pub descriptor: u64,
    pub inode: Inode,
}

pub struct Timer {
    pub pid: Pid,
    pub kind: TimerKind,
    pub clock: i32,
    pub due: i64,
    pub interval: i64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TimerKind {
    Alarm,
    Posix { id: i32, signal: i32, thread: Option<Pid>, value: u64 },
    Descriptor(Mailbox),
}

pub struct Armed {
    /// `None` after it was disarmed.
    pub failpoint: Option<Failpoint>,
    pub counts: BTreeMap<Pid, u32>,
    pub hits: Vec<String>,
}

/// A system call in progress.
pub struct Call {
    pub tid: Pid,
    pub pid: Pid,
    pub host: Host,
    pub number: i64,
    pub args: [u64; 6],
    pub registers: libc::user_regs_struct,
    pub began: i64,
    /// The handler runs no earlier.
    pub delayed_until: i64,
    /// The handler's memory between wake-ups; 0 at first.
    pub progress: i64,
}

impl Call {
    pub fn memory(&self) -> Tracee {
        Tracee(self.tid)
    }

    /// An argument of the type `int`, whose upper bits are undefined.
    pub fn int(&self, index: usize) -> i32 {
        self.args[index] as i32
    }

    pub fn deadline(&self, timeout: Option<i64>) -> i64 {
        timeout.map_or(NEVER, |timeout| self.began + timeout + SLACK)
    }
}

/// The decision of a handler. An error with a number becomes the result of the call.
pub enum Step {
    /// The kernel executes the call, or has done so.
    Pass,
    Return(i64),
    Wait(Wait),
}

impl Step {
    pub fn wait(deadline: i64, on: On) -> io::Result<Step> {
        Ok(Step::Wait(Wait { deadline, on }))
    }
}

pub struct Wait {
    pub deadline: i64,
    pub on: On,
}

pub enum On {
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
    pub fn thread(&mut self, tid: Pid) -> io::Result<&mut Thread> {
        self.threads.get_mut(&tid).map_or_else(|| fail(libc::ESRCH), Ok)
    }

    pub fn process(&mut self, pid: Pid) -> io::Result<&mut Process> {
        self.processes.get_mut(&pid).map_or_else(|| fail(libc::ESRCH), Ok)
    }

    pub fn threads_of(&mut self, pid: Pid) -> impl Iterator<Item = &mut Thread> {
        self.threads.values_mut().filter(move |thread| thread.pid == pid)
    }

    pub fn is_server(&self, pid: Pid) -> bool {
        self.processes.get(&pid).is_some_and(|process| process.extra_uptime.is_some())
    }

    pub fn file(&mut self, pid: Pid, descriptor: u64) -> io::Result<File> {
        match sys::copy_descriptor(&self.process(pid)?.pidfd, descriptor as i32) {
            Err(error) if !matches!(error.raw_os_error(), Some(libc::EBADF | libc::ESRCH)) => {
                Err(sys::fatal("copying a descriptor with pidfd_getfd")(error))
            }
            file => file,
        }
    }

    pub fn descriptor(&mut self, pid: Pid, descriptor: u64) -> io::Result<Descriptor> {
        Descriptor::new(self.file(pid, descriptor)?)
    }

    /// Answers as a kernel without the feature does.
    pub fn refuse(&mut self, call: &Call, feature: &'static str, errno: i32) -> io::Result<Step> {
        self.refusals.entry((call.host, feature)).or_insert((call.pid, call.began));
        fail(errno)
    }
}
