//! Delays a server's system call, lets it fail, or kills the process instead.

use super::state::{Call, Machine};
use crate::Action;
use nix::libc;
use std::io;

impl Machine {
    /// Applies the failpoints to a new call. Returns the error with which it fails.
    pub fn tamper(&mut self, call: &mut Call) -> io::Result<Option<i32>> {
        if !self.is_server(call.pid) {
            return Ok(None);
        }
        for armed in &mut self.failpoints {
            let Some(failpoint) = armed.failpoint.as_ref().filter(|failpoint| failpoint.host == call.host)
            else {
                continue;
            };
            let Some(description) = failpoint.describe(call.memory(), call.number, &call.args) else {
                continue;
            };
            armed.count += 1;
            if failpoint.when.is_some_and(|when| when != armed.count) {
                continue;
            }
            armed.hits.push(description);
            match failpoint.action {
                Action::Delay(delay) => {
                    call.delayed_until = call.began + delay.as_nanos() as i64;
                    armed.delayed.insert(call.tid);
                }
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
        for tid in &std::mem::take(&mut armed.delayed) {
            if let Some(thread) = self.threads.get_mut(tid) {
                thread.call.iter_mut().for_each(|call| call.delayed_until = 0);
                thread.wake();
            }
        }
    }
}
