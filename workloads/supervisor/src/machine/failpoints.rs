//! Delays a server's system call, holds it, lets it fail, or kills the process instead.

use super::state::{Call, Machine};
use crate::Action;
use crate::failpoint::Match;
use nix::libc;
use std::io;

/// A day, in ns. The harness disarms the failpoint much earlier.
const HOLD: i64 = 24 * 3600 * 1_000_000_000;

impl Machine {
    /// Applies the failpoints to a new call. Returns the error with which it fails.
    pub(crate) fn tamper(&mut self, call: &mut Call) -> io::Result<Option<i32>> {
        if !self.is_server(call.pid) {
            return Ok(None);
        }
        for armed in &mut self.failpoints {
            let Some(failpoint) = armed.failpoint.as_ref().filter(|failpoint| failpoint.host == call.host)
            else {
                continue;
            };
            // The thread can show no effect of a call before it makes the next one.
            let finished = armed.finishing.take_if(|(tid, _)| *tid == call.tid);
            let action = if finished.is_some() { Action::HoldBefore } else { failpoint.action };
            let description = match finished {
                Some((_, description)) => description,
                None => match armed.tally.observe(failpoint, call.memory(), call.number, &call.args) {
                    Some(Match::Hit(description)) => description,
                    Some(Match::Unaffected(line)) => {
                        armed.hits.push(line);
                        continue;
                    }
                    None => continue,
                },
            };
            if !matches!(action, Action::HoldAfter) {
                armed.hits.push(description.clone());
            }
            let mut delay = |ns: i64| {
                call.delayed_until = call.began + ns;
                armed.delayed.insert(call.tid);
            };
            match action {
                Action::Delay(time) => delay(time.as_nanos() as i64),
                Action::HoldBefore => delay(HOLD),
                Action::HoldAfter => armed.finishing = Some((call.tid, description)),
                Action::Fail => return Ok(Some(libc::EIO)),
                Action::Kill => return self.signal(call.pid, libc::SIGKILL).map(|()| None),
            }
        }
        Ok(None)
    }

    /// Delayed calls go on at once.
    pub(crate) fn disarm(&mut self, number: usize) {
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
