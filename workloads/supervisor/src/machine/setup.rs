//! Starts the command below the supervisor.

use super::clock::Clock;
use super::file_times::FileTimes;
use super::filter::filter;
use super::net::{Interface, Network};
use super::state::{Machine, Process, Thread};
use super::watchdog::Watchdog;
use crate::kernel::ptrace::{self, Orphan};
use crate::kernel::sys::{self, Pid};
use crate::kernel::tracee::Tracee;
use crate::trace::Trace;
use crate::{Job, Outcome};
use nix::libc;
use nix::sched::{CloneFlags, CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity, unshare};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::unistd;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use socket2::{Domain, Socket, Type};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::process::CommandExt;
use std::process::Command;

impl Machine {
    pub(crate) fn start(job: &Job, command: Command) -> io::Result<Machine> {
        unshare(CloneFlags::CLONE_NEWIPC).map_err(io::Error::from).map_err(forbidden("an IPC namespace"))?;
        let interface = Interface::new(job.host).map_err(forbidden("a loopback interface"))?;
        sys::fix_addresses().map_err(forbidden("fixed addresses"))?;
        let cores = keep_to_one_core()?;
        let file_times = FileTimes::new();
        let root = spawn(command)?;
        let process = Process::new(root, 0, None)?;
        sys::copy_descriptor(&process.pidfd, 0).map_err(forbidden("pidfd_getfd"))?;
        Tracee(root).read::<1>(Tracee(root).registers()?.rip).map_err(forbidden("process_vm_readv"))?;
        // Each connection and each unsynced file takes descriptors here.
        let (_, most) = getrlimit(Resource::RLIMIT_NOFILE)?;
        setrlimit(Resource::RLIMIT_NOFILE, most, most)?;
        let mut seeds = ChaCha8Rng::seed_from_u64(job.seed);
        Ok(Machine {
            clock: Clock::new(job.epoch).map_err(forbidden("shared memory"))?,
            schedule: ChaCha8Rng::from_rng(&mut seeds),
            entropy: ChaCha8Rng::from_rng(&mut seeds),
            network: Network::new(seeds)?,
            interface,
            root,
            threads: BTreeMap::from([(root, Thread::new(root, job.host))]),
            processes: BTreeMap::from([(root, process)]),
            unclaimed: BTreeSet::new(),
            hosts: BTreeMap::from([(job.host, Default::default())]),
            disks: BTreeMap::new(),
            disk_model: job.disk_model,
            file_times,
            datagrams: BTreeMap::new(),
            timers: Vec::new(),
            failpoints: Vec::new(),
            mailboxes: BTreeMap::new(),
            bell: Socket::new(Domain::UNIX, Type::DGRAM, None)?,
            trace: Trace::create(&job.trace).map_err(sys::fatal("creating the trace"))?,
            watchdog: Watchdog::start()?,
            cores,
            is_released: false,
            outcome: Outcome::default(),
        })
    }
}

fn forbidden(feature: &str) -> impl Fn(io::Error) -> io::Error {
    move |error| {
        io::Error::other(format!(
            "the kernel refuses {feature}: {error}; it takes Linux 5.11, no debugger, and in a container --privileged"
        ))
    }
}

/// A switch between cores would cost more than a stop. Supervisors avoid each other's cores by locking their folders in `/sys`.
/// Returns the earlier cores.
fn keep_to_one_core() -> io::Result<CpuSet> {
    let all = sched_getaffinity(unistd::Pid::this())?;
    let current = sched_getcpu()?;
    let lock = |core: &usize| {
        let folder = File::open(format!("/sys/devices/system/cpu/cpu{core}")).ok();
        folder.filter(sys::try_lock).map(std::mem::forget).is_some()
    };
    let free =
        (current..CpuSet::count()).chain(0..current).filter(|core| all.is_set(*core) == Ok(true)).find(lock);
    let mut one = CpuSet::new();
    one.set(free.unwrap_or(current))?;
    sched_setaffinity(unistd::Pid::this(), &one)?;
    Ok(all)
}

/// Returns a traced process that stands before its `exec`.
fn spawn(mut command: Command) -> io::Result<Pid> {
    let (mut gate, opener) = io::pipe()?;
    let pid = sys::fork()?;
    if pid == 0 {
        drop(opener);
        let confined = gate.read_to_end(&mut Vec::new()).and_then(|_| sys::confine(&filter()));
        let error = confined.map_or_else(forbidden("a seccomp filter"), |()| command.process_group(0).exec());
        eprintln!("{} cannot start: {error}", command.get_program().display());
        std::process::exit(127);
    }
    Tracee(pid)
        .seize(Orphan::IsKilled)
        .inspect_err(|_| sys::kill(pid, None, libc::SIGKILL))
        .map_err(forbidden("ptrace"))?;
    Tracee(pid).interrupt()?;
    ptrace::wait().map(|_| pid)
}
