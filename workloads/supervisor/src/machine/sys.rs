//! The supervisor's own system calls for which `nix`, with the features of this workspace, has no safe form.
#![expect(
    unsafe_code,
    reason = "each call gets pointers to live buffers of the size that its manual page gives"
)]

use nix::errno::Errno;
use nix::libc;
use std::fs::File;
use std::io;
use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::{AsRawFd, FromRawFd};

pub type Pid = i32;

macro_rules! syscall {
    ($name:ident $(, $argument:expr)*) => {
        // SAFETY: see the top of the file.
        Errno::result(unsafe { libc::syscall(libc::$name $(, $argument)*) }).map_err(io::Error::from)
    };
}

pub fn fail<T>(errno: i32) -> io::Result<T> {
    Err(io::Error::from_raw_os_error(errno))
}

/// Turns an error into one that ends the run. An error with a number would be the result of the thread's call instead.
pub fn fatal(doing: &str) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::other(format!("{doing}: {error}"))
}

fn adopt(descriptor: i64) -> File {
    // SAFETY: the kernel has just created it.
    unsafe { File::from_raw_fd(descriptor as i32) }
}

/// A request that takes no pointer into this process.
pub fn ptrace(request: impl Into<i64>, tid: Pid, address: u64, data: u64) -> io::Result<()> {
    syscall!(SYS_ptrace, request.into(), i64::from(tid), address, data).map(drop)
}

pub fn registers(tid: Pid) -> io::Result<libc::user_regs_struct> {
    // SAFETY: it holds only integers.
    let mut registers: libc::user_regs_struct = unsafe { std::mem::zeroed() };
    ptrace(libc::PTRACE_GETREGS, tid, 0, &raw mut registers as u64)?;
    Ok(registers)
}

pub fn set_registers(tid: Pid, registers: &libc::user_regs_struct) -> io::Result<()> {
    ptrace(libc::PTRACE_SETREGS, tid, 0, std::ptr::from_ref(registers) as u64)
}

/// The thread that a clone has created.
pub fn new_thread(tid: Pid) -> io::Result<Pid> {
    let mut message = 0_u64;
    ptrace(libc::PTRACE_GETEVENTMSG, tid, 0, &raw mut message as u64)?;
    Ok(message as Pid)
}

/// The next thread that stops or ends, with its status.
pub fn wait() -> io::Result<(Pid, i32)> {
    let mut status = 0;
    let tid = syscall!(SYS_wait4, -1, &raw mut status, libc::__WALL, 0_u64)?;
    Ok((tid as Pid, status))
}

pub fn read_memory(tid: Pid, address: u64, bytes: &mut [u8]) -> io::Result<usize> {
    let [own, other] = [bytes.as_mut_ptr() as u64, address].map(|start| [start, bytes.len() as u64]);
    Ok(syscall!(SYS_process_vm_readv, tid, &own, 1_u64, &other, 1_u64, 0_u64)? as usize)
}

pub fn write_memory(tid: Pid, address: u64, bytes: &[u8]) -> io::Result<usize> {
    let [own, other] = [bytes.as_ptr() as u64, address].map(|start| [start, bytes.len() as u64]);
    Ok(syscall!(SYS_process_vm_writev, tid, &own, 1_u64, &other, 1_u64, 0_u64)? as usize)
}

pub fn open_process(pid: Pid) -> io::Result<File> {
    syscall!(SYS_pidfd_open, pid, 0).map(adopt)
}

pub fn copy_descriptor(process: &File, descriptor: i32) -> io::Result<File> {
    syscall!(SYS_pidfd_getfd, process.as_raw_fd(), descriptor, 0).map(adopt)
}

/// Sends a signal to a process, or to one of its threads. The receiver may have ended.
pub fn kill(pid: Pid, tid: Option<Pid>, signal: i32) {
    let _ = match tid {
        Some(tid) => syscall!(SYS_tgkill, pid, tid, signal),
        None => syscall!(SYS_kill, pid, signal),
    };
}

/// The same as a POSIX timer does it.
pub fn kill_as_timer(pid: Pid, tid: Option<Pid>, signal: i32, value: u64) {
    let mut info = [0_u64; 16];
    info[..4].copy_from_slice(&[signal as u64, libc::SI_TIMER.cast_unsigned().into(), 0, value]);
    let _ = match tid {
        Some(tid) => syscall!(SYS_rt_tgsigqueueinfo, pid, tid, signal, &info),
        None => syscall!(SYS_rt_sigqueueinfo, pid, signal, &info),
    };
}

/// Fills in the events without waiting, and returns whether there are any.
pub fn poll(entries: &mut [libc::pollfd]) -> io::Result<bool> {
    loop {
        match syscall!(SYS_poll, entries.as_mut_ptr(), entries.len(), 0) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            ready => return Ok(ready? > 0),
        }
    }
}

/// Tells which sockets have got input since the last look.
pub struct Arrivals(File);

impl Arrivals {
    pub fn new() -> io::Result<Arrivals> {
        syscall!(SYS_epoll_create1, libc::EPOLL_CLOEXEC).map(adopt).map(Arrivals)
    }

    pub fn watch(&self, socket: &impl AsRawFd, token: u64) -> io::Result<()> {
        let event = libc::epoll_event { events: (libc::EPOLLIN | libc::EPOLLET).cast_unsigned(), u64: token };
        syscall!(SYS_epoll_ctl, self.0.as_raw_fd(), libc::EPOLL_CTL_ADD, socket.as_raw_fd(), &event).map(drop)
    }

    pub fn take(&self) -> io::Result<Vec<u64>> {
        let mut tokens = Vec::new();
        let mut events = [libc::epoll_event { events: 0, u64: 0 }; 16];
        loop {
            let count =
                syscall!(SYS_epoll_wait, self.0.as_raw_fd(), events.as_mut_ptr(), events.len(), 0)? as usize;
            tokens.extend(events[..count].iter().map(|event| event.u64));
            if count < events.len() {
                return Ok(tokens);
            }
        }
    }
}

/// Creates System V memory that every user of this IPC namespace may attach. Returns its id and its address here.
pub fn share_memory(bytes: usize) -> io::Result<(u64, *mut u8)> {
    let id = syscall!(SYS_shmget, libc::IPC_PRIVATE, bytes, 0o777)?;
    Ok((id as u64, syscall!(SYS_shmat, id, 0_u64, 0)? as *mut u8))
}

/// Starts the loopback interface, and makes all addresses of a class A network local. Source: netdevice(7).
pub fn raise_loopback(address: Ipv4Addr) -> io::Result<()> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    let set = |request: u64, name: &str, value: &[u8]| {
        let mut interface = [0_u8; size_of::<libc::ifreq>()];
        interface[..name.len()].copy_from_slice(name.as_bytes());
        interface[libc::IFNAMSIZ..][..value.len()].copy_from_slice(value);
        syscall!(SYS_ioctl, socket.as_raw_fd(), request, interface.as_mut_ptr()).map(drop)
    };
    set(libc::SIOCSIFFLAGS, "lo", &libc::IFF_UP.to_ne_bytes())?;
    set(libc::SIOCSIFADDR, "lo:1", [libc::AF_INET.to_ne_bytes(), address.octets()].as_flattened())
}

/// Whether no other process holds a lock on the file. The lock lasts while the file is open.
pub fn try_lock(file: &File) -> bool {
    syscall!(SYS_flock, file.as_raw_fd(), libc::LOCK_EX | libc::LOCK_NB).is_ok()
}

/// Returns 0 in the child. The process must have a single thread.
pub fn fork() -> io::Result<Pid> {
    // SAFETY: without other threads, the child inherits no held lock.
    Ok(Errno::result(unsafe { libc::fork() })?)
}

/// Programs that this process starts get the same addresses in every run.
pub fn fix_addresses() -> io::Result<()> {
    syscall!(SYS_personality, libc::ADDR_NO_RANDOMIZE).map(drop)
}

/// Drops the ignored signals and open files that this process has inherited, and traps `rdtsc` and the filter's calls.
pub fn confine(filter: &[libc::sock_filter]) -> io::Result<()> {
    for signal in 1..=64 {
        // SIGKILL and SIGSTOP have no action.
        let _ = syscall!(SYS_rt_sigaction, signal, &[0_u64; 4], 0_u64, 8_u64);
    }
    syscall!(SYS_close_range, 3, u32::MAX, libc::CLOSE_RANGE_CLOEXEC)?;
    syscall!(SYS_prctl, libc::PR_SET_TSC, i64::from(libc::PR_TSC_SIGSEGV))?;
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_ptr().cast_mut() };
    syscall!(SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW, &program)
        .map(drop)
}

/// Calls `handler`, which may only touch atomics, for SIGTERM and for a SIGALRM each second. Both interrupt [`wait`].
pub fn catch_signals(handler: extern "C" fn(i32)) -> io::Result<()> {
    use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
    let action = SigAction::new(SigHandler::Handler(handler), SaFlags::empty(), SigSet::empty());
    for signal in [Signal::SIGALRM, Signal::SIGTERM] {
        // SAFETY: the handler is safe in a signal.
        unsafe { sigaction(signal, &action) }?;
    }
    syscall!(SYS_setitimer, libc::ITIMER_REAL, &[1_u64, 0, 1, 0], 0_u64).map(drop)
}

pub fn cycles() -> u64 {
    // SAFETY: every x86-64 processor has the instruction.
    unsafe { std::arch::x86_64::_rdtsc() }
}
