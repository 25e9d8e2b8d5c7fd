//! The KV service, as far as permissions, alarms, leases and invalid requests concern it. The workload `kv` checks its
//! options.

use super::state::{KnownPair, Outcome, Span, State, refuse};
use crate::calls::json::{flag, list, signed, text};
use crate::calls::pattern::known;
use crate::calls::refusal::Refusal;
use serde_json::{Value, json};

/// etcd's default limits of the operations in a transaction, and of the size of a request in bytes.
const OPS_MAX: usize = 128;
const REQUEST_BYTES_MAX: usize = 1_572_864;

/// The method of a transaction's operation, the field of its response, and its request.
pub(super) fn part(operation: &Value) -> Option<(&'static str, &'static str, &Value)> {
    let kinds = [
        ("Range", "request_range", "response_range"),
        ("Put", "request_put", "response_put"),
        ("DeleteRange", "request_delete_range", "response_delete_range"),
        ("Txn", "request_txn", "response_txn"),
    ];
    kinds.into_iter().find_map(|(method, field, response)| Some((method, response, operation.get(field)?)))
}

/// Whether a request has the method, or any branch of it has.
pub(super) fn contains(method: &str, request: &Value, wanted: &str) -> bool {
    let parts = ["success", "failure"].into_iter().flat_map(|branch| list(&request[branch]));
    method == wanted || parts.filter_map(part).any(|(method, _, request)| contains(method, request, wanted))
}

impl State {
    /// `revision` is that of the changes; 0 if it is unknown.
    pub(super) fn key_call(&mut self, method: &str, request: &Value, revision: i64) -> Outcome {
        let span = Span::of(request);
        refuse([(method != "Txn" && span.key.is_empty(), Refusal::EmptyKey)])?;
        let previous = |pairs: Vec<KnownPair>| pairs.into_iter().filter(|_| flag(&request["prev_kv"]));
        match method {
            "Range" => {
                refuse([(request["sort_order"].is_number(), Refusal::InvalidSort)])?;
                let pairs: Vec<Value> = self.within(&span).iter().map(KnownPair::pattern).collect();
                Ok(json!({ "count": pairs.len(), "kvs": pairs }))
            }
            "Put" => {
                let old = self.within(&span);
                self.checked_put(request, revision)?;
                Ok(json!({ "prev_kv": previous(old).next().map(|pair| pair.pattern()) }))
            }
            "DeleteRange" => {
                let old = self.delete(revision, |pair| span.contains(&pair.key));
                Ok(
                    json!({ "deleted": old.len(), "prev_kvs": Value::from_iter(previous(old).map(|it| it.pattern())) }),
                )
            }
            _ => self.txn(request, revision),
        }
    }

    /// A valid transaction has at most one operation in each branch, and compares versions with `GREATER`.
    fn txn(&mut self, request: &Value, revision: i64) -> Outcome {
        let [compares, success, failure] = ["compare", "success", "failure"].map(|it| list(&request[it]));
        refuse([
            (compares.len().max(success.len()).max(failure.len()) > OPS_MAX, Refusal::TooManyOps),
            (compares.iter().any(|compare| text(&compare["key"]).is_empty()), Refusal::EmptyKey),
        ])?;
        let succeeded = compares.iter().all(|compare| {
            self.pair(text(&compare["key"])).map_or(0, |pair| pair.version) > signed(&compare["version"])
        });
        let mut responses = Vec::new();
        for (method, field, request) in (if succeeded { success } else { failure }).iter().filter_map(part) {
            responses.push(json!({ field: self.key_call(method, request, revision)? }));
        }
        Ok(json!({ "succeeded": succeeded, "responses": responses }))
    }

    fn checked_put(&mut self, request: &Value, revision: i64) -> Result<(), Vec<Refusal>> {
        let key = text(&request["key"]);
        let value = text(&request["value"]);
        let lease = signed(&request["lease"]);
        let keeps_value = flag(&request["ignore_value"]);
        let keeps_lease = flag(&request["ignore_lease"]);
        let padding = value.strip_prefix('*').and_then(|bytes| bytes.parse().ok()).unwrap_or(0);
        let old = self.pair(key).cloned();
        refuse([
            (keeps_value && !value.is_empty(), Refusal::ValueProvided),
            (keeps_lease && lease != 0, Refusal::LeaseProvided),
            (REQUEST_BYTES_MAX < padding, Refusal::TooLarge),
            ((keeps_value || keeps_lease) && old.is_none(), Refusal::KeyNotFound),
            (lease != 0 && !self.leases.contains_key(&lease), Refusal::LeaseNotFound),
        ])?;
        let old = old.unwrap_or_default();
        let value = if keeps_value { &old.value } else { value };
        self.put(key, value, if keeps_lease { old.lease } else { lease }, revision);
        Ok(())
    }

    pub(super) fn pair(&self, key: &str) -> Option<&KnownPair> {
        self.pairs.iter().find(|pair| pair.key == key)
    }

    /// Sorted by key.
    fn within(&self, span: &Span) -> Vec<KnownPair> {
        let mut pairs: Vec<KnownPair> =
            self.pairs.iter().filter(|it| span.contains(&it.key)).cloned().collect();
        pairs.sort_by(|one, other| one.key.cmp(&other.key));
        pairs
    }

    pub(super) fn keys_of(&self, lease: i64) -> impl Iterator<Item = &str> {
        self.pairs.iter().filter(move |pair| lease != 0 && pair.lease == lease).map(|pair| pair.key.as_str())
    }

    pub(super) fn put(&mut self, key: &str, value: &str, lease: i64, revision: i64) {
        let at = self.pairs.iter().position(|pair| pair.key == key).unwrap_or_else(|| {
            self.pairs.push(KnownPair { key: key.into(), created: revision, ..KnownPair::default() });
            self.pairs.len() - 1
        });
        let pair = &mut self.pairs[at];
        (pair.value, pair.lease, pair.modified) = (value.into(), lease, revision);
        pair.version += 1;
        let pair = pair.clone();
        self.notify(key, "NOPUT", || json!({ "type": "PUT", "kv": pair.pattern() }));
    }

    /// Returns the deleted pairs, sorted by key.
    pub(super) fn delete(&mut self, revision: i64, selects: impl Fn(&KnownPair) -> bool) -> Vec<KnownPair> {
        let mut deleted: Vec<KnownPair> = self.pairs.extract_if(.., |pair| selects(pair)).collect();
        deleted.sort_by(|one, other| one.key.cmp(&other.key));
        for KnownPair { key, .. } in &deleted {
            let event = || json!({ "type": "DELETE", "kv": { "key": key, "mod_revision": known(revision) } });
            self.notify(key, "NODELETE", event);
        }
        deleted
    }

    fn notify(&mut self, key: &str, filter: &str, event: impl Fn() -> Value) {
        for watch in self.watches.values_mut() {
            if watch.span.contains(key) && !watch.filters.iter().any(|excluded| excluded == filter) {
                watch.events.push(event());
            }
        }
    }
}
