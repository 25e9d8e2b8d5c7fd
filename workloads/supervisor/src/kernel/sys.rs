//! The supervisor's own system calls for which `nix`, with the features of this workspace, has no safe form.
#![expect(unsafe_code, reason = "system calls without a wrapper")]

use nix::errno::Errno;
use nix::libc;
use std::ffi::CString;
use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

pub(crate) type Pid = i32;
/// Inode numbers differ between runs, so no order may depend on them.
pub(crate) type Inode = u64;

pub(crate) fn fail<T>(errno: i32) -> io::Result<T> {
    Err(io::Error::from_raw_os_error(errno))
}

/// Turns an error into one that ends the run. An error with a number would be the result of the thread's call instead.
pub(crate) fn fatal(doing: &str) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::other(format!("{doing}: {error}"))
}

fn checked(result: impl Into<i64>) -> io::Result<i64> {
    Ok(Errno::result(result.into())?)
}

/// # Safety
/// The result must be that of a call that creates a descriptor.
unsafe fn adopt(result: impl Into<i64>) -> io::Result<File> {
    // SAFETY: nothing else owns a new descriptor.
    checked(result).map(|descriptor| unsafe { File::from_raw_fd(descriptor as i32) })
}

pub(crate) fn read_memory(tid: Pid, address: u64, bytes: &mut [u8]) -> io::Result<usize> {
    let own = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
    let other = libc::iovec { iov_base: address as *mut _, ..own };
    // SAFETY: in this process, it writes only to `bytes`.
    Ok(checked(unsafe { libc::process_vm_readv(tid, &own, 1, &other, 1, 0) } as i64)? as usize)
}

pub(crate) fn write_memory(tid: Pid, address: u64, bytes: &[u8]) -> io::Result<usize> {
    let own = libc::iovec { iov_base: bytes.as_ptr().cast_mut().cast(), iov_len: bytes.len() };
    let other = libc::iovec { iov_base: address as *mut _, ..own };
    // SAFETY: in this process, it only reads `bytes`. The supervisor does not trace itself.
    Ok(checked(unsafe { libc::process_vm_writev(tid, &own, 1, &other, 1, 0) } as i64)? as usize)
}

pub(crate) fn open_process(pid: Pid) -> io::Result<File> {
    // SAFETY: it takes no pointer, and returns a descriptor.
    unsafe { adopt(libc::syscall(libc::SYS_pidfd_open, pid, 0)) }
}

pub(crate) fn copy_descriptor(process: &File, descriptor: i32) -> io::Result<File> {
    // SAFETY: it takes no pointer, and returns a descriptor.
    unsafe { adopt(libc::syscall(libc::SYS_pidfd_getfd, process.as_raw_fd(), descriptor, 0)) }
}

/// Sends a signal to a process, or to one of its threads. The receiver may have ended.
pub(crate) fn kill(pid: Pid, tid: Option<Pid>, signal: i32) {
    // SAFETY: they take no pointer.
    unsafe {
        match tid {
            Some(tid) => libc::syscall(libc::SYS_tgkill, pid, tid, signal),
            None => libc::syscall(libc::SYS_kill, pid, signal),
        }
    };
}

/// The same as the POSIX timer `id` does it.
pub(crate) fn kill_as_timer(pid: Pid, tid: Option<Pid>, signal: i32, id: i32, value: u64) {
    let mut info = [0_u64; size_of::<libc::siginfo_t>() / 8];
    info[..4].copy_from_slice(&[signal as u64, libc::SI_TIMER.cast_unsigned().into(), id as u64, value]);
    // SAFETY: they read one `siginfo_t`.
    unsafe {
        match tid {
            Some(tid) => libc::syscall(libc::SYS_rt_tgsigqueueinfo, pid, tid, signal, &info),
            None => libc::syscall(libc::SYS_rt_sigqueueinfo, pid, signal, &info),
        }
    };
}

/// Fills in the events without waiting, and returns whether there are any.
pub(crate) fn poll(entries: &mut [libc::pollfd]) -> io::Result<bool> {
    poll_for(entries, 0)
}

/// The same, but waits for the first event. A negative limit is none.
pub(crate) fn poll_for(entries: &mut [libc::pollfd], limit_ms: i32) -> io::Result<bool> {
    loop {
        // SAFETY: it stays within the entries.
        match checked(unsafe { libc::poll(entries.as_mut_ptr(), entries.len() as libc::nfds_t, limit_ms) }) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            ready => return Ok(ready? > 0),
        }
    }
}

/// Tells which sockets have got input since the last look.
pub(crate) struct Arrivals(File);

impl Arrivals {
    pub(crate) fn new() -> io::Result<Arrivals> {
        // SAFETY: it takes no pointer, and returns a descriptor.
        unsafe { adopt(libc::epoll_create1(libc::EPOLL_CLOEXEC)) }.map(Arrivals)
    }

    pub(crate) fn watch(&self, socket: &impl AsRawFd, token: u64) -> io::Result<()> {
        let mut event =
            libc::epoll_event { events: (libc::EPOLLIN | libc::EPOLLET).cast_unsigned(), u64: token };
        // SAFETY: it reads one event.
        checked(unsafe {
            libc::epoll_ctl(self.0.as_raw_fd(), libc::EPOLL_CTL_ADD, socket.as_raw_fd(), &raw mut event)
        })
        .map(drop)
    }

    pub(crate) fn take(&self) -> io::Result<Vec<u64>> {
        const BATCH: usize = 16;
        let mut tokens = Vec::new();
        let mut events = [libc::epoll_event { events: 0, u64: 0 }; BATCH];
        loop {
            // SAFETY: it writes at most `BATCH` events.
            let count = checked(unsafe {
                libc::epoll_wait(self.0.as_raw_fd(), events.as_mut_ptr(), BATCH as i32, 0)
            })? as usize;
            tokens.extend(events[..count].iter().map(|event| event.u64));
            if count < BATCH {
                return Ok(tokens);
            }
        }
    }
}

pub(crate) fn set_option(socket: &impl AsRawFd, [level, name]: [i32; 2], value: &[u8]) -> io::Result<()> {
    let length = value.len() as libc::socklen_t;
    // SAFETY: it reads at most `length` bytes. Some options hold a pointer, but none that the kernel writes through.
    checked(unsafe { libc::setsockopt(socket.as_raw_fd(), level, name, value.as_ptr().cast(), length) })
        .map(drop)
}

/// At most `room` bytes of the value.
pub(crate) fn option(socket: &impl AsRawFd, [level, name]: [i32; 2], room: u32) -> io::Result<Vec<u8>> {
    let mut value = vec![0_u8; room as usize];
    let mut length = room;
    // SAFETY: it writes at most `room` bytes. The buffer holds no pointer.
    checked(unsafe {
        libc::getsockopt(socket.as_raw_fd(), level, name, value.as_mut_ptr().cast(), &raw mut length)
    })?;
    value.truncate(length as usize);
    Ok(value)
}

/// Number of bytes that a pipe or a socket holds for its reader.
pub(crate) fn unread_bytes(file: &File) -> io::Result<usize> {
    let mut bytes: libc::c_int = 0;
    // SAFETY: it writes one int.
    checked(unsafe { libc::ioctl(file.as_raw_fd(), libc::FIONREAD, &raw mut bytes) })?;
    Ok(bytes as usize)
}

/// Swaps two names.
pub(crate) fn exchange(first: &Path, second: &Path) -> io::Result<()> {
    let first = CString::new(first.as_os_str().as_bytes())?;
    let second = CString::new(second.as_os_str().as_bytes())?;
    let here = libc::AT_FDCWD;
    // SAFETY: it reads two strings.
    checked(unsafe {
        libc::syscall(libc::SYS_renameat2, here, first.as_ptr(), here, second.as_ptr(), libc::RENAME_EXCHANGE)
    })
    .map(drop)
}

/// Creates System V memory that every user of this IPC namespace may attach. Returns its id and its address here.
pub(crate) fn share_memory(bytes: usize) -> io::Result<(u64, *mut u8)> {
    // SAFETY: it takes no pointer.
    let id = checked(unsafe { libc::shmget(libc::IPC_PRIVATE, bytes, 0o777) })?;
    // SAFETY: the kernel chooses an unused address.
    let address = checked(unsafe { libc::shmat(id as i32, std::ptr::null(), 0) } as i64)?;
    Ok((id as u64, address as *mut u8))
}

/// Sets or reads a property of a network interface, and returns its value. Source: netdevice(7).
///
/// # Panics
/// For a request whose value could be a pointer.
pub(crate) fn interface_request(
    socket: &impl AsRawFd,
    request: u64,
    name: &str,
    value: &[u8],
) -> io::Result<Vec<u8>> {
    assert!((libc::SIOCGIFFLAGS..=libc::SIOCSIFHWADDR).contains(&request));
    let mut interface = [0_u8; size_of::<libc::ifreq>()];
    interface[..name.len()].copy_from_slice(name.as_bytes());
    interface[libc::IFNAMSIZ..][..value.len()].copy_from_slice(value);
    // SAFETY: these requests read and write only one `ifreq`.
    checked(unsafe { libc::syscall(libc::SYS_ioctl, socket.as_raw_fd(), request, interface.as_mut_ptr()) })?;
    Ok(interface[libc::IFNAMSIZ..].to_vec())
}

/// Whether no other process holds a lock on the file. The lock lasts while the file is open.
pub(crate) fn try_lock(file: &File) -> bool {
    // SAFETY: it takes no pointer.
    unsafe { libc::flock(file.as_raw_fd(), libc::LOCK_EX | libc::LOCK_NB) == 0 }
}

/// Returns 0 in the child.
///
/// # Panics
/// If the process has several threads.
pub(crate) fn fork() -> io::Result<Pid> {
    assert_eq!(std::fs::read_dir("/proc/self/task")?.count(), 1, "only a single thread may fork");
    // SAFETY: without other threads, the child inherits no held lock.
    Ok(Errno::result(unsafe { libc::fork() })?)
}

/// Programs that this process starts get the same addresses in every run.
pub(crate) fn fix_addresses() -> io::Result<()> {
    // SAFETY: it takes no pointer.
    checked(unsafe { libc::syscall(libc::SYS_personality, libc::ADDR_NO_RANDOMIZE) }).map(drop)
}

/// Drops the ignored signals and open files that this process has inherited, and traps `rdtsc` and the filter's calls.
pub(crate) fn confine(filter: &[libc::sock_filter]) -> io::Result<()> {
    for signal in 1..=64 {
        // SAFETY: it reads one `sigaction` of the kernel, whose zeros mean the default. SIGKILL and SIGSTOP refuse that.
        unsafe { libc::syscall(libc::SYS_rt_sigaction, signal, &[0_u64; 4], 0_u64, 8_u64) };
    }
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_ptr().cast_mut() };
    // SAFETY: the descriptors stay open until `exec`, and the only pointers are to the program, which the kernel copies.
    unsafe {
        checked(libc::syscall(libc::SYS_close_range, 3, u32::MAX, libc::CLOSE_RANGE_CLOEXEC))?;
        checked(libc::prctl(libc::PR_SET_TSC, i64::from(libc::PR_TSC_SIGSEGV)))?;
        checked(libc::syscall(
            libc::SYS_seccomp,
            libc::SECCOMP_SET_MODE_FILTER,
            libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW,
            &program,
        ))
        .map(drop)
    }
}

pub(crate) fn cycles() -> u64 {
    // SAFETY: every x86-64 processor has the instruction.
    unsafe { std::arch::x86_64::_rdtsc() }
}
