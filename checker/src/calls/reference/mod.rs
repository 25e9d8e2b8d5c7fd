//! The sequential reference: the state that calls can observe, and the right answer to each call in it.

mod access;
mod cluster;
mod keys;
mod leases;
mod members;
mod queues;
mod state;
mod users;
mod watches;

pub(super) use cluster::alarm_after;
pub(super) use queues::withdrawal;
pub(super) use state::{Input, State};

use super::refusal::Refusal;
use state::Outcome;

/// The right answers to a call.
pub(super) struct Prediction {
    pub(super) outcome: Outcome,
    /// Refusals whose cause the reference cannot know.
    pub(super) tolerated: Vec<Refusal>,
}

impl State {
    /// Carries out a call. The state is meaningless afterwards unless the call got the predicted response.
    pub(super) fn predict(&mut self, input: Input<'_>) -> Prediction {
        let mut tolerated = self.possible_denials(input);
        tolerated.extend(cluster::possible_refusals(input));
        let mut reasons = Vec::from_iter(self.denial(input));
        reasons.extend(self.alarm_against(input));
        let outcome = match self.execute(input) {
            Ok(_) if !reasons.is_empty() => Err(reasons),
            Ok(pattern) => Ok(pattern),
            Err(own) => Err([reasons, own].concat()),
        };
        Prediction { outcome, tolerated }
    }

    /// Carries out a write of unknown outcome. Its caller may have been checked at any earlier time.
    pub(super) fn take_effect(&mut self, input: Input<'_>) {
        if self.alarm_against(input).is_none() {
            // The client has not seen the answer.
            let _ = self.execute(input);
        }
    }

    fn execute(&mut self, input: Input<'_>) -> Outcome {
        let (method, request) = (input.call.method.as_str(), &input.call.request);
        match method {
            "Put" if input.call.is_ballast() => self.take_ballast(),
            "Range" | "Put" | "DeleteRange" | "Txn" => self.key_call(method, request, input.revision()),
            "Lock" | "Unlock" | "Campaign" | "Proclaim" | "Leader" | "Observe" | "Resign" => {
                self.queue_call(input)
            }
            "Watch" => self.watch_call(input),
            _ if method.starts_with("Lease") => self.lease_call(input),
            _ if method.starts_with("Member") => self.member_call(input),
            _ if method.starts_with("Auth") || input.call.is_auth_change() => self.auth_call(input),
            _ => self.cluster_call(input),
        }
    }
}
