//! Changes the time that a node's process sees: the time of day with libfaketime, and the uptime with a time namespace.
//!
//! libfaketime intercepts time functions of the C library, and reads the offset from a file. So the time of day of a
//! running process can change at any moment, while its monotonic clock stays correct. Programs that call the kernel
//! without the C library, such as all Go programs, are not affected. Source: libfaketime's README.
//!
//! A time namespace shifts the monotonic clock and the uptime for every process started in it. It works with any
//! program, but cannot be changed later. Source: time_namespaces(7).

use crate::{ClusterError, Node};
use nix::libc;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

/// Missing in kernel headers from before 2020. Source: Linux, include/uapi/linux/sched.h.
const CLONE_NEWTIME: libc::c_int = 0x80;

/// Path of libfaketime's variant for multi-threaded programs, if it is installed.
pub(crate) fn library() -> Option<PathBuf> {
    const NAME: &str = "faketime/libfaketimeMT.so.1";
    let of_architectures = fs::read_dir("/usr/lib").into_iter().flatten().flatten().map(|entry| entry.path());
    let usual = ["/usr/lib", "/usr/lib64", "/usr/local/lib"].map(PathBuf::from);
    usual.into_iter().chain(of_architectures).map(|folder| folder.join(NAME)).find(|path| path.is_file())
}

/// Whether this program, which also contains our server, is dynamically linked to the C library. Otherwise libfaketime
/// has no effect.
pub(crate) fn is_dynamic() -> bool {
    // Before version 2.34, glibc's file name contains the version: libc-2.31.so.
    let is_libc = |maps: String| maps.contains("/libc.so") || maps.contains("/libc-2.");
    fs::read_to_string("/proc/self/maps").is_ok_and(is_libc)
}

/// Makes a process read its time-of-day offset from the node's file.
pub(crate) fn follow_file(command: &mut Command, node: &Node) -> Result<(), ClusterError> {
    let Some(library) = library() else {
        return Err(ClusterError::Spec("libfaketime is gone since the run began".to_owned()));
    };
    set_offset(node, 0)?;
    command
        .env("LD_PRELOAD", library)
        .env("FAKETIME_TIMESTAMP_FILE", file(node))
        .env("FAKETIME_NO_CACHE", "1")
        .env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    Ok(())
}

/// Changes the time of day of a process that follows the node's file.
pub(crate) fn set_offset(node: &Node, seconds: i64) -> Result<(), ClusterError> {
    write_offset(&file(node), seconds)
}

fn file(node: &Node) -> PathBuf {
    node.log.with_extension("clock")
}

/// Replaces the file atomically, because the process may read it at any moment.
fn write_offset(path: &Path, seconds: i64) -> Result<(), ClusterError> {
    let new = path.with_extension("clock-new");
    let written = fs::write(&new, format!("{seconds:+}\n")).and_then(|()| fs::rename(&new, path));
    written.map_err(ClusterError::io(format!("writing {}", path.display())))
}

/// Starts a process in a time namespace with additional uptime, in whole seconds.
#[expect(unsafe_code, reason = "only the child itself can move there, between fork and exec")]
pub(crate) fn begin_later(command: &mut Command, by: Duration) {
    let seconds = by.as_secs();
    let offsets = format!("monotonic {seconds} 0\nboottime {seconds} 0\n");
    // SAFETY: between fork and exec only async-signal-safe functions may be called; these are plain system calls on
    // memory that was made before, and an error made of errno does not allocate.
    unsafe {
        command.pre_exec(move || {
            let check = |result: libc::c_int| match result {
                -1 => Err(io::Error::last_os_error()),
                result => Ok(result),
            };
            check(libc::unshare(CLONE_NEWTIME))?;
            let file =
                check(libc::open(c"/proc/self/timens_offsets".as_ptr(), libc::O_WRONLY | libc::O_CLOEXEC))?;
            let written = libc::write(file, offsets.as_ptr().cast(), offsets.len());
            if written != isize::try_from(offsets.len()).unwrap_or(-1) {
                return Err(io::Error::last_os_error());
            }
            let namespace = c"/proc/self/ns/time_for_children".as_ptr();
            let namespace = check(libc::open(namespace, libc::O_RDONLY | libc::O_CLOEXEC))?;
            check(libc::setns(namespace, CLONE_NEWTIME)).map(drop)
        });
    }
}

/// Offset of the clocks in a process's time namespace, in seconds.
pub(crate) fn uptime_offset(pid: u32) -> Option<u64> {
    let offsets = fs::read_to_string(format!("/proc/{pid}/timens_offsets")).ok()?;
    let monotonic = offsets.lines().find_map(|line| line.strip_prefix("monotonic"))?;
    monotonic.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_is_written_as_libfaketime_reads_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("n1.clock");
        for (seconds, text) in [(0, "+0\n"), (3600, "+3600\n"), (-60, "-60\n")] {
            write_offset(&path, seconds).unwrap();
            assert_eq!(fs::read_to_string(&path).unwrap(), text);
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "nothing else is left");
    }

    #[test]
    fn this_process_lives_in_the_time_of_its_machine() {
        if Path::new("/proc/self/timens_offsets").exists() {
            assert_eq!(uptime_offset(std::process::id()), Some(0));
        }
        assert_eq!(uptime_offset(u32::MAX), None);
    }
}
