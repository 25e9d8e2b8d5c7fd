//! Notices a store that lacks the workload, so that its run ends at once.

use crate::protocol::error_code::{NOT_SUPPORTED, name};
use crate::workload::{Request, failure_of};
use harness::{Completion, Flag};

/// Watches the answers to the workload's main write. A store that lacks only other requests can still show anomalies.
pub(crate) struct Support {
    write: Request,
    /// For each node, whether it has answered with `not supported`.
    refusals: Vec<bool>,
    has_succeeded: bool,
    stop: Flag,
}

impl Support {
    pub(crate) fn new(write: Request, nodes: usize, stop: Flag) -> Support {
        Support { write, refusals: vec![false; nodes], has_succeeded: false, stop }
    }

    pub(crate) fn observe(&mut self, node: usize, request: &Request, completion: &Completion) {
        if failure_of(request).is_some() {
            self.stop.cancel();
        }
        if self.has_succeeded || request.f != self.write.f || request.read_only != self.write.read_only {
            return;
        }
        match completion {
            Completion::Ok(..) => self.has_succeeded = true,
            Completion::Fail(error) if error.kind == name(NOT_SUPPORTED) && node < self.refusals.len() => {
                self.refusals[node] = true
            }
            Completion::Fail(_) | Completion::Info(_) => {}
        }
        if !self.refusals.contains(&false) {
            self.stop.cancel();
        }
    }
}
