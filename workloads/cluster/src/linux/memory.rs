//! Memory limits for a node's process.
//!
//! A process is limited to its current memory with RLIMIT_DATA, which covers all its private writable memory. Further
//! allocations fail, as on a machine without overcommit. Sources: prlimit(2), proc(5). For a container, docker sets the
//! limit, and the kernel kills processes that exceed it.

use crate::ClusterError;
use crate::linux::proc;
use nix::libc;
use serde::{Deserialize, Serialize};
use std::os::unix::fs::MetadataExt;
use std::{fs, io, thread};

/// A memory limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemoryLimit {
    /// Maximum memory in bytes.
    pub limit: u64,
    /// Memory in use when the limit was set, in bytes.
    pub in_use: u64,
}

/// Limits a process to its current memory.
pub(crate) fn limit(pid: u32) -> Result<MemoryLimit, ClusterError> {
    let doing = || ClusterError::io(format!("limiting the memory of process {pid}"));
    let in_use = data_segment(pid).map_err(doing())?;
    let old = exchange(pid, None).map_err(doing())?;
    // In the middle of `exec`, a process has no data yet. Linux does not apply a limit of 0 to `mmap` (`may_expand_vm`).
    let new = libc::rlimit { rlim_cur: in_use.max(1).min(old.rlim_max), rlim_max: old.rlim_max };
    exchange(pid, Some(new)).map_err(doing())?;
    let now = exchange(pid, None).map_err(doing())?;
    Ok(MemoryLimit { limit: now.rlim_cur, in_use })
}

/// Removes the limit. Does nothing if the process has ended.
pub(crate) fn unlimit(pid: u32) -> Result<(), ClusterError> {
    let lifted = exchange(pid, None).and_then(|old| {
        exchange(pid, Some(libc::rlimit { rlim_cur: old.rlim_max, rlim_max: old.rlim_max })).map(drop)
    });
    match lifted {
        Err(error) if error.raw_os_error() != Some(libc::ESRCH) => {
            Err(ClusterError::io(format!("giving process {pid} its memory back"))(error))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Size of a process's data segment in bytes.
fn data_segment(pid: u32) -> io::Result<u64> {
    let kib = proc::status_kib(pid, "VmData");
    kib.map(|kib| kib * 1024).ok_or_else(|| io::Error::other("it has no memory any more"))
}

/// Sets a new limit for a process if `new` is given, and returns the old one.
///
/// Root in a container lacks CAP_SYS_RESOURCE. Its real ids must then be those of the process, so a thread takes them.
#[expect(unsafe_code, reason = "the C library would change the ids of all threads")]
fn exchange(pid: u32, new: Option<libc::rlimit>) -> io::Result<libc::rlimit> {
    let as_owner = move || {
        if let Ok(process) = fs::metadata(format!("/proc/{pid}")) {
            // SAFETY: the calls take only numbers. If they fail, `prlimit` does too.
            unsafe {
                libc::syscall(libc::SYS_setresgid, process.gid(), -1, -1);
                libc::syscall(libc::SYS_setresuid, process.uid(), -1, -1);
            }
        }
        prlimit(pid, new)
    };
    match prlimit(pid, new) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            thread::Builder::new().spawn(as_owner)?.join().unwrap_or(Err(error))
        }
        outcome => outcome,
    }
}

#[expect(unsafe_code, reason = "nix has no call for other processes")]
fn prlimit(pid: u32, new: Option<libc::rlimit>) -> io::Result<libc::rlimit> {
    let pid = i32::try_from(pid).map_err(io::Error::other)?;
    let new = new.as_ref().map_or(std::ptr::null(), std::ptr::from_ref);
    let mut old = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: both pointers are null or to values of the right type that live until the call returns.
    match unsafe { libc::prlimit(pid, libc::RLIMIT_DATA, new, &raw mut old) } {
        0 => Ok(old),
        _ => Err(io::Error::last_os_error()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Write};
    use std::process::{Command, Stdio};

    #[test]
    fn a_process_is_limited_to_what_it_has_and_freed_again() {
        let mut child = Command::new("cat").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let pid = child.id();
        // The echo shows that the program has mapped its data. Its new name appears earlier.
        child.stdin.as_mut().unwrap().write_all(b"x").unwrap();
        child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        let limit = super::limit(pid).unwrap();
        assert!(limit.in_use > 0 && limit.limit == limit.in_use, "{limit:?}");
        unlimit(pid).unwrap();
        let now = exchange(pid, None).unwrap();
        assert_eq!(now.rlim_cur, now.rlim_max);
        child.kill().unwrap();
        child.wait().unwrap();
        unlimit(pid).expect("there is nobody to free");
        assert!(super::limit(pid).is_err());
    }
}
