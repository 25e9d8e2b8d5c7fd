//! The Lock and Election services. Each candidate has a key that is named after its lease, and the oldest key has the
//! turn.

use super::state::{Input, KnownPair, Outcome, State, refuse};
use crate::calls::json::{signed, text};
use crate::calls::pattern::known;
use crate::calls::record::Call;
use crate::calls::refusal::Refusal;
use serde_json::{Value, json};

fn key_of(request: &Value) -> String {
    format!("{}/{:x}", text(&request["name"]), signed(&request["lease"]))
}

/// The deletion with which a store takes a candidate out of the queue after its call has failed.
pub(in crate::calls) fn withdrawal(call: &Call) -> Option<Call> {
    call.queues().then(|| Call::new("Unlock", json!({ "key": key_of(&call.request) })))
}

impl State {
    pub(super) fn queue_call(&mut self, input: Input<'_>) -> Outcome {
        let method = input.call.method.as_str();
        let request = &input.call.request;
        let revision = input.revision();
        match method {
            "Lock" | "Campaign" => self.enqueue(input),
            "Unlock" => {
                self.delete(revision, |pair| request["key"] == pair.key);
                Ok(json!({}))
            }
            "Leader" | "Observe" => {
                let reasons = Vec::from_iter((method == "Leader").then_some(Refusal::NoElected));
                Ok(json!({ "kv": self.first_in(request).ok_or(reasons)?.pattern() }))
            }
            _ => {
                let leader = request.get("leader").ok_or(vec![Refusal::NoLeaderKey])?;
                let (key, lease) = (text(&leader["key"]), signed(&leader["lease"]));
                let is_own = |pair: &KnownPair| pair.key == key && pair.created == signed(&leader["rev"]);
                if method == "Resign" {
                    self.delete(revision, is_own);
                } else {
                    refuse([(!self.pairs.iter().any(is_own), Refusal::NotElected)])?;
                    self.put(key, text(&request["value"]), lease, revision);
                }
                Ok(json!({}))
            }
        }
    }

    fn enqueue(&mut self, input: Input<'_>) -> Outcome {
        let request = &input.call.request;
        let key = key_of(request);
        let value = text(&request["value"]);
        let lease = signed(&request["lease"]);
        refuse([(!self.leases.contains_key(&lease), Refusal::LeaseNotFound)])?;
        let is_campaign = input.call.method == "Campaign";
        match self.pair(&key) {
            // The header of a lock is that of a later read.
            None => self.put(&key, value, lease, if is_campaign { input.revision() } else { 0 }),
            Some(pair) if pair.value != value => self.put(&key, value, lease, 0),
            Some(_) => {}
        }
        if self.first_in(request).is_none_or(|first| first.key != key) {
            return Err(Vec::new());
        }
        let own = self.pairs.iter_mut().find(|pair| pair.key == key).filter(|_| is_campaign);
        let Some(own) = own else { return Ok(json!({ "key": key })) };
        if own.created == 0 {
            own.created = signed(&input.call.answer()["leader"]["rev"]);
        }
        Ok(
            json!({ "leader": { "name": request["name"], "key": key, "rev": known(own.created), "lease": lease } }),
        )
    }

    fn first_in(&self, request: &Value) -> Option<&KnownPair> {
        let prefix = format!("{}/", text(&request["name"]));
        self.pairs.iter().find(|pair| pair.key.starts_with(&prefix))
    }
}
