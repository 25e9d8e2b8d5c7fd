//! The requests and the reports of ptrace(2).
#![expect(unsafe_code, reason = "the wrappers of `nix` cannot pass on real-time signals")]

use super::sys::Pid;
use super::tracee::Tracee;
use nix::errno::Errno;
use nix::libc::{self, user_regs_struct};
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

/// A tracee reports its new threads, processes and programs, and the calls that a seccomp filter traps.
const OPTIONS: i32 = libc::PTRACE_O_TRACESECCOMP
    | libc::PTRACE_O_TRACECLONE
    | libc::PTRACE_O_TRACEFORK
    | libc::PTRACE_O_TRACEVFORK
    | libc::PTRACE_O_TRACEEXEC
    | libc::PTRACE_O_TRACESYSGOOD;
/// The mark of `PTRACE_O_TRACESYSGOOD`.
const SYSTEM_CALL: i32 = libc::SIGTRAP | 0x80;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Report {
    Stopped(Stop),
    Ended(ExitStatus),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// At the entry of a call that the seccomp filter traps.
    Trap,
    /// At the entry or the exit of a call, after [`Until::SystemCall`].
    SystemCall,
    Exec,
    Clone {
        is_vfork: bool,
    },
    /// The thread gets this signal only if the tracer passes it on.
    Signal(i32),
    /// A signal such as SIGSTOP has stopped the process.
    Group,
    /// After [`Tracee::interrupt`], and at the start of a thread.
    Interrupt,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Until {
    AnyEvent,
    /// Also the next entry or exit of a system call.
    SystemCall,
}

/// What becomes of a tracee when its tracer ends.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Orphan {
    IsKilled,
    GoesOn,
}

/// The next thread that stops or ends.
pub(crate) fn wait() -> io::Result<(Pid, Report)> {
    let mut status = 0;
    // SAFETY: the kernel writes one int.
    let tid = Errno::result(unsafe { libc::waitpid(-1, &raw mut status, libc::__WALL) })?;
    Ok((tid, Report::of(status)))
}

/// The same without waiting; `None` if all tracees run, or if there is none.
pub(crate) fn try_wait() -> io::Result<Option<(Pid, Report)>> {
    let mut status = 0;
    // SAFETY: the kernel writes one int.
    match Errno::result(unsafe { libc::waitpid(-1, &raw mut status, libc::__WALL | libc::WNOHANG) }) {
        Ok(0) | Err(Errno::ECHILD) => Ok(None),
        tid => Ok(Some((tid?, Report::of(status)))),
    }
}

impl Report {
    fn of(status: i32) -> Report {
        if !libc::WIFSTOPPED(status) {
            return Report::Ended(ExitStatus::from_raw(status));
        }
        Report::Stopped(match (status >> 16, libc::WSTOPSIG(status)) {
            (0, SYSTEM_CALL) => Stop::SystemCall,
            (0, signal) => Stop::Signal(signal),
            (libc::PTRACE_EVENT_SECCOMP, _) => Stop::Trap,
            (libc::PTRACE_EVENT_EXEC, _) => Stop::Exec,
            (libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK, _) => Stop::Clone { is_vfork: false },
            (libc::PTRACE_EVENT_VFORK, _) => Stop::Clone { is_vfork: true },
            (_, libc::SIGTRAP) => Stop::Interrupt,
            _ => Stop::Group,
        })
    }
}

impl Tracee {
    /// # Safety
    /// If the request takes `data` for an address, that must be valid in this process for what the request reads or writes.
    unsafe fn request(self, request: impl Into<i64>, address: u64, data: u64) -> io::Result<()> {
        // SAFETY: the caller's.
        let result =
            unsafe { libc::syscall(libc::SYS_ptrace, request.into(), i64::from(self.0), address, data) };
        Ok(Errno::result(result).map(drop)?)
    }

    pub(crate) fn seize(self, orphan: Orphan) -> io::Result<()> {
        let options = match orphan {
            Orphan::IsKilled => OPTIONS | libc::PTRACE_O_EXITKILL,
            Orphan::GoesOn => OPTIONS,
        };
        // SAFETY: the data is a set of flags.
        unsafe { self.request(libc::PTRACE_SEIZE, 0, options as u64) }
    }

    pub(crate) fn interrupt(self) -> io::Result<()> {
        // SAFETY: it takes no data.
        unsafe { self.request(libc::PTRACE_INTERRUPT, 0, 0) }
    }

    /// `signal` is that of a [`Stop::Signal`], or 0.
    pub(crate) fn resume(self, until: Until, signal: i32) -> io::Result<()> {
        let request = match until {
            Until::AnyEvent => libc::PTRACE_CONT,
            Until::SystemCall => libc::PTRACE_SYSCALL,
        };
        // SAFETY: the data is a number.
        unsafe { self.request(request, 0, signal as u64) }
    }

    /// Leaves a thread in its [`Stop::Group`] until SIGCONT.
    pub(crate) fn listen(self) -> io::Result<()> {
        // SAFETY: it takes no data.
        unsafe { self.request(libc::PTRACE_LISTEN, 0, 0) }
    }

    pub(crate) fn detach(self) -> io::Result<()> {
        // SAFETY: the data is a number.
        unsafe { self.request(libc::PTRACE_DETACH, 0, 0) }
    }

    /// Writes a word, also into code.
    pub(crate) fn poke(self, address: u64, word: u64) -> io::Result<()> {
        // SAFETY: the address is the tracee's, and the data is the word itself.
        unsafe { self.request(libc::PTRACE_POKETEXT, address, word) }
    }

    pub(crate) fn registers(self) -> io::Result<user_regs_struct> {
        // SAFETY: the struct holds only integers, and the request fills just that struct.
        unsafe {
            let mut registers: user_regs_struct = std::mem::zeroed();
            self.request(libc::PTRACE_GETREGS, 0, &raw mut registers as u64)?;
            Ok(registers)
        }
    }

    pub(crate) fn set_registers(self, registers: &user_regs_struct) -> io::Result<()> {
        // SAFETY: the request reads just that struct.
        unsafe { self.request(libc::PTRACE_SETREGS, 0, std::ptr::from_ref(registers) as u64) }
    }

    /// The thread of a [`Stop::Clone`].
    pub(crate) fn new_thread(self) -> io::Result<Pid> {
        let mut message = 0_u64;
        // SAFETY: the request writes one word.
        unsafe { self.request(libc::PTRACE_GETEVENTMSG, 0, &raw mut message as u64) }?;
        Ok(message as Pid)
    }
}

/// The arguments of the system call at which a thread stands. Source: syscall(2).
pub(crate) fn arguments(registers: &user_regs_struct) -> [u64; 6] {
    [registers.rdi, registers.rsi, registers.rdx, registers.r10, registers.r8, registers.r9]
}

pub(crate) fn with_call(registers: &user_regs_struct, number: i64, arguments: [u64; 6]) -> user_regs_struct {
    let [rdi, rsi, rdx, r10, r8, r9] = arguments;
    user_regs_struct { orig_rax: number as u64, rdi, rsi, rdx, r10, r8, r9, ..*registers }
}
