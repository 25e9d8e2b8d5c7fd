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
use std::ffi::OsStr;
use std::os::unix::process::CommandExt;
use std::path::{self, Path, PathBuf};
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

pub fn required_library() -> Result<PathBuf, ClusterError> {
    library().ok_or_else(|| ClusterError::Spec("libfaketime is gone since the run began".to_owned()))
}

/// The variables with which libfaketime takes the offset of the time of day from a file.
pub fn variables(file: &Path) -> [(&'static str, &OsStr); 3] {
    [
        ("FAKETIME_TIMESTAMP_FILE", file.as_os_str()),
        ("FAKETIME_NO_CACHE", "1".as_ref()),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1".as_ref()),
    ]
}

/// Makes a process read its time-of-day offset from the node's file, and puts this offset there. `preload` is the variable for the library.
pub(crate) fn follow_file(
    command: &mut Command,
    preload: &str,
    node: &Node,
    offset_us: i64,
) -> Result<(), ClusterError> {
    // The process may run in another folder.
    let file = path::absolute(offset_file(&node.log)).map_err(ClusterError::io("looking for the logs"))?;
    set_offset(&file, offset_us)?;
    command.env(preload, required_library()?).envs(variables(&file));
    Ok(())
}

/// The file with the offset of the node that has this log. Its folder holds only such files, so a container may mount it.
pub fn offset_file(log: &Path) -> PathBuf {
    log.with_file_name("clocks").join(log.file_name().unwrap_or_default()).with_extension("clock")
}

/// Changes the time of day of the processes that follow a file. They may read it at any moment, so it is replaced atomically.
pub fn set_offset(file: &Path, offset_us: i64) -> Result<(), ClusterError> {
    let new = file.with_extension("clock-new");
    // A decimal point would depend on the server's locale.
    fs::create_dir_all(file.with_file_name(""))
        .and_then(|()| fs::write(&new, format!("{offset_us:+}e-6\n")))
        .and_then(|()| fs::rename(&new, file))
        .map_err(ClusterError::io(format!("writing {}", file.display())))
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
        for (offset_us, text) in [(0, "+0e-6\n"), (250_000, "+250000e-6\n"), (-60, "-60e-6\n")] {
            set_offset(&path, offset_us).unwrap();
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
