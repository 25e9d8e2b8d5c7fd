//! Notices a test whose own client finds the store still out of service after the faults, or does not talk to it at all.

use super::step::Invocation;
use crate::Completion;
use std::collections::{BTreeMap, BTreeSet};

/// The first request after a fault may fail on a connection from before it.
const FAILURES_MIN: u32 = 2;
/// A refusal with one of these words comes from a node that works, and leaves the request to another.
const ROLE_WORDS: [&str; 7] = ["leader", "follower", "primary", "master", "replica", "redirect", "moved"];

#[derive(Default)]
struct Tries {
    failures: u32,
    has_success: bool,
}

impl Tries {
    fn add(&mut self, is_success: bool) {
        self.has_success |= is_success;
        self.failures += u32::from(!is_success);
    }

    fn are_in_vain(&self) -> bool {
        !self.has_success && self.failures >= FAILURES_MIN
    }
}

/// Operations are known by their ids, which grow.
#[derive(Default)]
pub(super) struct Service {
    /// The first operation after the last fault; `None` if there was no fault.
    healed: Option<u64>,
    /// The first operation since no server runs.
    pub(super) all_down: Option<u64>,
    is_bypassed: bool,
    /// The nodes at which an operation has ever succeeded.
    servers: BTreeSet<String>,
    nodes: BTreeMap<String, Tries>,
    writes: Tries,
}

impl Service {
    pub(super) fn on_fault(&mut self, next_id: u64) {
        self.healed = Some(next_id);
        self.nodes.clear();
        self.writes = Tries::default();
    }

    pub(super) fn on_completion(&mut self, id: u64, invocation: &Invocation, completion: &Completion) {
        let is_ok = matches!(completion, Completion::Ok(..));
        self.is_bypassed |= is_ok && self.all_down.is_some_and(|first| id >= first);
        if is_ok {
            self.servers.extend(invocation.to.clone());
        }
        if self.healed.is_none_or(|first| id < first) {
            return;
        }
        let is_mismatch =
            matches!(completion, Completion::Fail(error) if error.kind == "precondition_failed");
        if let Some(node) = &invocation.to {
            // A follower may refuse every request.
            let names_role = |text: &str| ROLE_WORDS.iter().any(|word| text.to_lowercase().contains(word));
            let is_follower = matches!(completion, Completion::Fail(error)
                if !self.servers.contains(node) || names_role(&error.kind) || names_role(&error.text));
            self.nodes.entry(node.clone()).or_default().add(is_ok || is_mismatch || is_follower);
        }
        if !is_mismatch && invocation.objects().iter().any(|(_, is_read)| !is_read) {
            self.writes.add(is_ok);
        }
    }

    /// The missing evidence, as a sentence.
    pub(super) fn lack(&self) -> Option<String> {
        if self.is_bypassed {
            return Some(
                "an operation succeeded while no server ran; let the client use the addresses of this cluster, and no cache"
                    .to_owned(),
            );
        }
        let outage = match self.nodes.iter().find(|(_, tries)| tries.are_in_vain()) {
            Some((node, tries)) => format!(
                "{node} served none of {} requests, and refused none with \"not the leader\"",
                tries.failures
            ),
            None if self.writes.are_in_vain() => format!("none of {} writes succeeded", self.writes.failures),
            None => return None,
        };
        Some(format!(
            "after the last fault, {outage}; if the store needs time to recover, try again until it serves"
        ))
    }
}
