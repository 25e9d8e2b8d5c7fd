//! The Lease service. An episode ends long before its leases; the workload `lease` checks their expiry.

use super::state::{Input, Outcome, State, refuse};
use crate::calls::json::{flag, signed};
use crate::calls::pattern::{SOME, between, unordered};
use crate::calls::refusal::Refusal;
use serde_json::json;

const TTL_S_MAX: i64 = 9_000_000_000;
/// A store may raise a TTL to its minimum, and extend a lease after an election, by at most this many s.
const EXTENSION_S: i64 = 60;
/// Upper bound of a lease's age in s, several times the length of an episode.
const AGE_S_MAX: i64 = 900;

impl State {
    pub(super) fn lease_call(&mut self, input: Input<'_>) -> Outcome {
        let request = &input.call.request;
        let id = signed(&request["ID"]);
        let granted = self.leases.get(&id).copied();
        match input.call.method.as_str() {
            "LeaseGrant" => {
                let ttl = signed(&request["TTL"]);
                refuse([(ttl > TTL_S_MAX, Refusal::TtlTooLarge), (granted.is_some(), Refusal::LeaseExists)])?;
                // The workload lets the store choose an id only for short leases that it does not use.
                if id == 0 {
                    return Ok(json!({ "ID": SOME, "TTL": between(ttl.max(1), EXTENSION_S) }));
                }
                self.leases.insert(id, ttl);
                Ok(json!({ "ID": id, "TTL": ttl }))
            }
            "LeaseRevoke" => {
                self.leases.remove(&id).ok_or(vec![Refusal::LeaseNotFound])?;
                self.delete(input.revision(), |pair| pair.lease == id);
                Ok(json!({}))
            }
            "LeaseKeepAlive" => Ok(json!({ "ID": id, "TTL": granted })),
            "LeaseTimeToLive" => {
                let Some(ttl) = granted else { return Ok(json!({ "ID": id, "TTL": -1 })) };
                let keys = unordered(self.keys_of(id).filter(|_| flag(&request["keys"])));
                let left = between(ttl - AGE_S_MAX, ttl + EXTENSION_S);
                Ok(json!({ "ID": id, "TTL": left, "grantedTTL": ttl, "keys": keys }))
            }
            _ => Ok(json!({ "leases": unordered(self.leases.keys().map(|id| json!({ "ID": id }))) })),
        }
    }
}
