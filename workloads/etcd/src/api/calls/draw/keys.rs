//! Requests for keys, and for the leases, watches, locks and elections on them.

use super::dice::Draw;
use super::names::KEYS;
use checker::calls::Call;
use serde_json::{Value, json};

/// TTLs in s that outlast an episode.
const TTLS_S: [i64; 2] = [3_600, 7_200];
const TTL_S_MAX: i64 = 9_000_000_000;
/// One more than etcd's default limit of the operations in a transaction.
const TOO_MANY_OPS: usize = 129;
/// A value above etcd's default limit of 1.5 MiB for a request, and below that of 2 MiB for a message.
const TOO_LARGE: &str = "*1600000";

impl Draw<'_> {
    fn key(&mut self) -> String {
        self.names.key(self.below(KEYS))
    }

    fn lease(&mut self) -> i64 {
        self.pick(&self.names.leases)
    }

    fn value(&mut self) -> String {
        format!("v{}", self.below(1_000))
    }

    pub(super) fn span(&mut self) -> Value {
        let first = self.below(KEYS);
        match self.below(12) {
            0 if self.scope.simulated => self.names.span(first, self.below(first + 1)),
            0..6 => self.names.span(first, first + 1 + self.below(KEYS - first)),
            _ => json!({ "key": self.names.key(first) }),
        }
    }

    fn put(&mut self) -> Value {
        let mut put = json!({ "key": self.key(), "prev_kv": self.one_in(3) });
        if self.one_in(8) {
            put["ignore_value"] = true.into()
        } else {
            put["value"] = self.value().into()
        }
        match self.below(8) {
            0 => put["ignore_lease"] = true.into(),
            1..4 => put["lease"] = self.lease().into(),
            _ => {}
        }
        put
    }

    fn delete(&mut self) -> Value {
        let mut delete = self.span();
        delete["prev_kv"] = self.one_in(2).into();
        delete
    }

    /// Members of etcd that need not respond skip the ranges of a transaction, and so their permissions. So only
    /// simulated runs mix ranges and writes. Nested puts also escape etcd's alarm.
    fn txn(&mut self, reads: bool) -> Value {
        let compare =
            json!({ "key": self.key(), "result": "GREATER", "target": "VERSION", "version": self.below(2) });
        let [success, failure] = [(); 2].map(|()| {
            let reads = if self.scope.simulated { self.one_in(2) } else { reads };
            match self.below(6) {
                0 => json!([]),
                1 if self.scope.simulated => json!([{ "request_txn": self.txn(reads) }]),
                _ if reads => json!([{ "request_range": self.span() }]),
                1..4 => json!([{ "request_put": self.put() }]),
                _ => json!([{ "request_delete_range": self.delete() }]),
            }
        });
        json!({ "compare": [compare], "success": success, "failure": failure })
    }

    pub(super) fn key_call(&mut self) -> Call {
        match self.below(16) {
            0..6 => Call::new("Put", self.put()),
            6..9 => Call::new("Range", self.span()),
            9..11 => Call::new("DeleteRange", self.delete()),
            11 => Call::new("Txn", self.txn(true)),
            12..15 => Call::new("Txn", self.txn(false)),
            _ => self.invalid_key_call(),
        }
    }

    fn invalid_key_call(&mut self) -> Call {
        let key = self.key();
        match self.below(10) {
            0 => Call::new("Put", json!({ "key": key, "value": "v", "ignore_value": true })),
            1 => Call::new("Put", json!({ "key": key, "lease": self.lease(), "ignore_lease": true })),
            2 => Call::new("Txn", json!({ "compare": [{ "key": "" }] })),
            // Another store may have other limits.
            3 if self.scope.own_store => {
                let branch = self.pick(&["success", "failure"]);
                let request =
                    json!({ branch: vec![json!({ "request_range": { "key": key } }); TOO_MANY_OPS] });
                Call::new("Txn", request)
            }
            // A simulated connection may carry only a few bytes at a time.
            4 if self.scope.alone && !self.scope.simulated => {
                Call::new("Put", json!({ "key": key, "value": TOO_LARGE }))
            }
            5 if self.scope.simulated => Call::new("Range", json!({ "key": key, "sort_order": 9 })),
            _ => Call::new(self.pick(&["Range", "Put", "DeleteRange"]), json!({ "key": "" })),
        }
    }

    pub(super) fn grant(&mut self, id: i64) -> Call {
        let ttl = if self.scope.simulated && self.one_in(8) { TTL_S_MAX } else { self.pick(&TTLS_S) };
        Call::new("LeaseGrant", json!({ "ID": id, "TTL": ttl }))
    }

    pub(super) fn lease_call(&mut self) -> Call {
        let id = self.lease();
        match self.below(16) {
            0..3 => self.grant(id),
            3 => Call::new("LeaseGrant", json!({ "ID": id, "TTL": TTL_S_MAX + 1 })),
            4 => Call::new("LeaseGrant", json!({ "TTL": self.pick(&[-1, 0, 1, 5]) })),
            5..7 => Call::new("LeaseRevoke", json!({ "ID": id })),
            7..10 => Call::new("LeaseKeepAlive", json!({ "ID": id })),
            10..12 if self.scope.own_store => Call::new("LeaseLeases", json!({})),
            _ => Call::new("LeaseTimeToLive", json!({ "ID": id, "keys": !self.one_in(4) })),
        }
    }

    /// A call that may wait is followed by one that releases it.
    pub(super) fn queue_calls(&mut self) -> Vec<Call> {
        let lock = self.names.space.key("lock");
        let election = self.names.space.key("election");
        let at = self.below(2);
        let (lease, rival) = (self.names.leases[at], self.names.leases[1 - at]);
        let unlock = |name: &str, lease| Call::new("Unlock", json!({ "key": format!("{name}/{lease:x}") }));
        let waiting = |method, request| Call { overlaps_next: true, ..Call::new(method, request) };
        let campaign = json!({ "name": election, "lease": lease, "value": self.pick(&["one", "other"]) });
        let leader = match self.knowledge.leader_keys.get(&lease) {
            Some(leader) => leader.clone(),
            None => {
                json!({ "name": election, "key": format!("{election}/{lease:x}"), "rev": 1, "lease": lease })
            }
        };
        match self.below(17) {
            0..3 => vec![waiting("Lock", json!({ "name": lock, "lease": lease })), unlock(&lock, rival)],
            3 => vec![unlock(&lock, lease)],
            4..8 => vec![waiting("Campaign", campaign), unlock(&election, rival)],
            8..11 => vec![Call::new("Proclaim", json!({ "leader": leader, "value": self.value() }))],
            11 => vec![Call::new("Resign", json!({ "leader": leader }))],
            14 => vec![Call::new(self.pick(&["Proclaim", "Resign"]), json!({}))],
            12 | 13 => vec![Call::new("Leader", json!({ "name": election }))],
            _ => {
                let observe = waiting("Observe", json!({ "name": election }));
                vec![self.grant(lease), observe, Call::new("Campaign", campaign)]
            }
        }
    }

    /// Creates and cancels watches with few ids on one stream, between writes.
    pub(super) fn watch_calls(&mut self) -> Vec<Call> {
        let on_stream = |request| Call { on_stream: true, ..Call::new("Watch", request) };
        let progress = || on_stream(json!({ "progress_request": {} }));
        let mut calls = Vec::new();
        for step in 0..10 {
            match self.below(8) {
                choice if choice < 3 || step == 0 => {
                    let mut create = if self.one_in(12) { self.names.span(1, 1) } else { self.span() };
                    create["watch_id"] = self.below(3).into();
                    create["filters"] =
                        self.pick(&[json!([]), json!([]), json!(["NOPUT"]), json!(["NODELETE"])]);
                    calls.push(on_stream(json!({ "create_request": create })));
                }
                3 | 4 => {
                    // etcd keeps the undelivered events of a canceled watch for the next one with its id.
                    calls.extend((!self.scope.simulated).then(progress));
                    calls.push(on_stream(json!({ "cancel_request": { "watch_id": self.below(3) } })));
                }
                5 => calls.push(Call::new("DeleteRange", self.delete())),
                _ => calls.push(Call::new("Put", self.put())),
            }
        }
        calls.push(progress());
        calls
    }

    /// A watch on a stream of its own. Up to 3.5.30, etcd checks only the first key of a range without an upper end.
    pub(super) fn single_watch(&mut self) -> Call {
        let mut create = self.span();
        if self.scope.simulated && self.one_in(3) {
            create["range_end"] = "\0".into();
        }
        Call::new("Watch", json!({ "create_request": create }))
    }
}
