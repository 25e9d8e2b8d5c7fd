//! Logs calls that take too long, with etcd's messages and fields, which operators' alerts look for.

use super::methods::{SERVED, Service, UNARY};
use parking_lot::Mutex;
use std::time::{Duration, Instant};
use tonic::Code;

/// Maximum number of lines per second, as in etcd. During an outage, every call is slow.
const LINES_MAX: u32 = 100;
/// Methods that wait for other clients by design.
const WAITS: [&str; 2] = ["Lock", "Campaign"];

/// How long a call may take before it is logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlowAfter {
    /// Calls of the KV service. Default: 100 ms.
    pub kv: Duration,
    /// Other calls with a single response. Default: 300 ms.
    pub others: Duration,
}

impl Default for SlowAfter {
    fn default() -> SlowAfter {
        SlowAfter { kv: Duration::from_millis(100), others: Duration::from_millis(300) }
    }
}

#[derive(Debug, Default)]
pub(super) struct SlowCallLog {
    after: SlowAfter,
    /// Beginning of the current second, and the number of lines in it.
    second: Mutex<Option<(Instant, u32)>>,
}

impl SlowCallLog {
    pub(super) fn new(after: SlowAfter) -> SlowCallLog {
        SlowCallLog { after, second: Mutex::default() }
    }

    /// Called at the end of a call of method `at`.
    pub(super) fn ended(&self, at: usize, took: Duration, code: Code) {
        let method = &SERVED[at];
        let is_kv = method.service == Service::Kv;
        let after = if is_kv { self.after.kv } else { self.after.others };
        if took <= after || method.kind != UNARY || WAITS.contains(&method.name()) || !self.may_log() {
            return;
        }
        let request = method.path;
        if is_kv {
            tracing::warn!(?took, expected_duration = ?after, request, ?code, "apply request took too long");
        } else {
            tracing::warn!(time_spent = ?took, request, ?code, "request stats");
        }
    }

    fn may_log(&self) -> bool {
        let mut second = self.second.lock();
        let (begun, lines) = second
            .filter(|(begun, _)| begun.elapsed() < Duration::from_secs(1))
            .unwrap_or((Instant::now(), 0));
        *second = Some((begun, lines + 1));
        lines < LINES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_lines_are_logged_per_second() {
        let log = SlowCallLog::default();
        let begun = Instant::now();
        let lines = (0..2 * LINES_MAX).filter(|_| log.may_log()).count();
        assert!(lines == LINES_MAX as usize || begun.elapsed() >= Duration::from_secs(1), "{lines}");
    }
}
