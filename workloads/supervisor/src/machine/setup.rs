//! Starts the command below the supervisor.

use super::calls::{CALLS, Trap};
use super::clock::Clock;
use super::network::Network;
use super::state::{Machine, Process, Thread};
use super::sys::{self, Pid};
use super::tracee::Tracee;
use super::watchdog::Watchdog;
use crate::trace::Trace;
use crate::{Job, Outcome};
use nix::libc::{self, sock_filter};
use nix::sched::{CloneFlags, CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity, unshare};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::unistd;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::mem::offset_of;
use std::os::unix::process::CommandExt;
use std::process::Command;

const OPTIONS: i32 = libc::PTRACE_O_TRACESECCOMP
    | libc::PTRACE_O_TRACECLONE
    | libc::PTRACE_O_TRACEFORK
    | libc::PTRACE_O_TRACEVFORK
    | libc::PTRACE_O_TRACEEXEC
    | libc::PTRACE_O_TRACESYSGOOD
    | libc::PTRACE_O_EXITKILL;

impl Machine {
    pub fn start(job: &Job, command: Command) -> io::Result<Machine> {
        unshare(CloneFlags::CLONE_NEWIPC).map_err(io::Error::from).map_err(forbidden("an IPC namespace"))?;
        sys::raise_loopback(job.host).map_err(forbidden("a loopback interface"))?;
        sys::fix_addresses().map_err(forbidden("fixed addresses"))?;
        let cores = keep_to_one_core()?;
        let root = spawn(command)?;
        let process = Process::new(root, 0, None)?;
        sys::copy_descriptor(&process.pidfd, 0).map_err(forbidden("pidfd_getfd"))?;
        Tracee(root).read::<1>(sys::registers(root)?.rip).map_err(forbidden("process_vm_readv"))?;
        // Each connection and each unsynced file takes descriptors here.
        let (_, most) = getrlimit(Resource::RLIMIT_NOFILE)?;
        setrlimit(Resource::RLIMIT_NOFILE, most, most)?;
        let mut seeds = ChaCha8Rng::seed_from_u64(job.seed);
        Ok(Machine {
            clock: Clock::new().map_err(forbidden("shared memory"))?,
            schedule: ChaCha8Rng::from_rng(&mut seeds),
            entropy: ChaCha8Rng::from_rng(&mut seeds),
            network: Network::new(seeds)?,
            root,
            threads: BTreeMap::from([(root, Thread::new(root, job.host))]),
            processes: BTreeMap::from([(root, process)]),
            unclaimed: BTreeSet::new(),
            hosts: BTreeMap::from([(job.host, Default::default())]),
            disks: BTreeMap::new(),
            sockets: BTreeMap::new(),
            datagrams: BTreeMap::new(),
            timers: Vec::new(),
            failpoints: Vec::new(),
            refusals: BTreeMap::new(),
            modified: None,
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
    sys::ptrace(libc::PTRACE_SEIZE, pid, 0, OPTIONS as u64)
        .inspect_err(|_| sys::kill(pid, None, libc::SIGKILL))
        .map_err(forbidden("ptrace"))?;
    sys::ptrace(libc::PTRACE_INTERRUPT, pid, 0, 0)?;
    sys::wait().map(|_| pid)
}

/// The program of classic BPF that traps [`CALLS`].
fn filter() -> Vec<sock_filter> {
    let instruction = |code: u32, k: u32, jt: u8, jf: u8| sock_filter { code: code as u16, jt, jf, k };
    let load = |offset: usize| instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset as u32, 0, 0);
    let argument = |index: usize| load(offset_of!(libc::seccomp_data, args) + 8 * index);
    let unless = |test: u32, value: u32, skip: usize| instruction(libc::BPF_JMP | test, value, 0, skip as u8);
    let [trap, allow] =
        [libc::SECCOMP_RET_TRACE, libc::SECCOMP_RET_ALLOW].map(|k| instruction(libc::BPF_RET, k, 0, 0));
    let mut program = vec![load(offset_of!(libc::seccomp_data, nr))];
    for (numbers, condition, _) in CALLS {
        let body = match *condition {
            Trap::Timed | Trap::Free | Trap::TimedOnStreams => vec![trap],
            Trap::IfAnyBit(index, bits) => {
                vec![argument(index), unless(libc::BPF_JSET, bits as u32, 1), trap, allow]
            }
            Trap::IfEither(index, values) => {
                let [first, second] = values.map(|value| unless(libc::BPF_JEQ, value as u32, 1));
                vec![argument(index), first, trap, second, trap, allow]
            }
        };
        for number in *numbers {
            program.push(unless(libc::BPF_JEQ, *number as u32, body.len()));
            program.extend(&body);
        }
    }
    program.push(allow);
    program
}
