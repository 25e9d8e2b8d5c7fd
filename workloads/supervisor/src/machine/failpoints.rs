//! Delays a server's system call, lets it fail, or kills the process instead.

use super::state::{Call, Machine};
use crate::Action;
use nix::libc;
use std::io;

fn name(number: i64) -> Option<&'static str> {
    Some(match number {
        libc::SYS_write => "write",
        libc::SYS_writev => "writev",
        libc::SYS_pwrite64 => "pwrite64",
        libc::SYS_pwritev => "pwritev",
        libc::SYS_sendto => "sendto",
        libc::SYS_sendmsg => "sendmsg",
        libc::SYS_fsync => "fsync",
        libc::SYS_fdatasync => "fdatasync",
        libc::SYS_rename => "rename",
        libc::SYS_renameat => "renameat",
        libc::SYS_renameat2 => "renameat2",
        _ => return None,
    })
}

impl Machine {
    /// Applies the failpoints to a new call. Returns the error with which it fails.
    pub fn tamper(&mut self, call: &mut Call) -> io::Result<Option<i32>> {
        let Some(name) = name(call.number).filter(|_| self.is_server(call.pid)) else { return Ok(None) };
        for armed in &mut self.failpoints {
            let Some(failpoint) = &armed.failpoint else { continue };
            if failpoint.host != call.host || !failpoint.calls.iter().any(|wanted| wanted == name) {
                continue;
            }
            let file = match call.number {
                libc::SYS_rename => call.memory().read_path(call.args[0]),
                libc::SYS_renameat | libc::SYS_renameat2 => call.memory().read_path(call.args[1]),
                _ => std::fs::read_link(format!("/proc/{}/fd/{}", call.tid, call.int(0))),
            };
            let Some(file) =
                file.ok().filter(|file| failpoint.files.is_empty() || failpoint.files.contains(file))
            else {
                continue;
            };
            let count = armed.counts.entry(call.tid).or_default();
            *count += 1;
            if failpoint.when.is_some_and(|when| when != *count) {
                continue;
            }
            // The name of a socket or pipe ends with its inode, which differs between runs.
            armed
                .hits
                .push(format!("{name}({})", file.to_string_lossy().split(":[").next().unwrap_or_default()));
            match failpoint.action {
                Action::Delay(delay) => call.delayed_until = call.began + delay.as_nanos() as i64,
                Action::Fail => return Ok(Some(libc::EIO)),
                Action::Kill => return self.signal(call.pid, libc::SIGKILL).map(|()| None),
            }
        }
        Ok(None)
    }

    /// Delayed calls go on at once.
    pub fn disarm(&mut self, number: usize) {
        let Some(armed) = self.failpoints.get_mut(number) else { return };
        armed.failpoint = None;
        for tid in std::mem::take(&mut armed.counts).keys() {
            if let Some(thread) = self.threads.get_mut(tid) {
                thread.call.iter_mut().for_each(|call| call.delayed_until = 0);
                thread.wake();
            }
        }
    }
}
