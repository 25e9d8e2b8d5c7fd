//! Reports of etcd's robustness tests, from a plain store that is written down here.

use std::collections::BTreeMap;
use std::fs;

use checker::history::import::file;
use checker::{History, Options, check, render};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

const CLIENTS: usize = 6;
const KEYS: [&str; 4] = ["k0", "k1", "k2", "k3"];

#[derive(Clone)]
struct Pair {
    value: String,
    modified: i64,
    version: i64,
    lease: i64,
}

/// The keys at each revision, from revision 1.
struct Store {
    states: Vec<BTreeMap<&'static str, Pair>>,
    compacted: i64,
    tells_versions: bool,
}

impl Store {
    fn revision(&self) -> i64 {
        self.states.len() as i64
    }

    fn found(&self, revision: i64, start: &str, end: &str, limit: usize) -> Value {
        let state = &self.states[revision as usize - 1];
        let pairs = state.iter().filter(|(key, _)| **key == start || (start..end).contains(*key));
        let shown = pairs.clone().take(if limit == 0 { usize::MAX } else { limit }).map(|(key, pair)| {
            let version = self.tells_versions.then_some(pair.version);
            json!({"Key": key, "Value": {"Value": pair.value}, "ModRevision": pair.modified, "Version": version})
        });
        json!({"KVs": shown.collect::<Value>(), "Count": pairs.count()})
    }

    /// Removes the keys that are `doomed`, and returns their number.
    fn delete(&mut self, doomed: impl Fn(&str, &Pair) -> bool) -> usize {
        let mut next = self.states[self.states.len() - 1].clone();
        next.retain(|key, pair| !doomed(key, pair));
        let deleted = self.states[self.states.len() - 1].len() - next.len();
        self.states.extend((deleted > 0).then_some(next));
        deleted
    }

    fn put(&mut self, key: &'static str, value: String, lease: i64) {
        let mut next = self.states[self.states.len() - 1].clone();
        let version = next.get(key).map_or(1, |old| old.version + 1);
        next.insert(key, Pair { value, modified: self.revision() + 1, version, lease });
        self.states.push(next);
    }

    /// Serves the `n`th request, and returns it with its response.
    fn serve(&mut self, n: i64, rng: &mut ChaCha8Rng) -> (Value, Value) {
        let key = KEYS[rng.random_range(0..KEYS.len())];
        let now = self.revision();
        let lease = 1 + n / 8;
        let txn = |conditions: Value, step: Value, otherwise: Value| json!({"Type": "txn", "Txn": {"Conditions": conditions, "OperationsOnSuccess": [step], "OperationsOnFailure": otherwise}});
        let put = |lease| json!({"Type": "put-operation", "Put": {"Key": key, "Value": {"Value": n.to_string()}, "LeaseID": lease}});
        let results = |failure, result| json!({"Txn": {"Failure": failure, "Results": [result]}});
        let (input, mut output) = match rng.random_range(0..20) {
            0..6 => {
                let (end, limit) = if rng.random() { ("", 0) } else { ("l", rng.random_range(0..3)) };
                let at = if rng.random() { 0 } else { rng.random_range(self.compacted..=now) };
                let input = json!({"Type": "range", "Range": {"Start": key, "End": end, "Limit": limit, "Revision": at}});
                (input, json!({"Range": self.found(if at == 0 { now } else { at }, key, end, limit)}))
            }
            choice @ 6..13 => {
                let lease = if choice < 9 { lease } else { 0 };
                self.put(key, n.to_string(), lease);
                (txn(Value::Null, put(lease), Value::Null), results(false, json!({})))
            }
            13 => {
                let deleted = self.delete(|other, _| other == key);
                let step = json!({"Type": "delete-operation", "Delete": {"Key": key}});
                (txn(Value::Null, step, Value::Null), results(false, json!({"Deleted": deleted})))
            }
            14..16 => {
                let modified =
                    |at: i64| self.states[at.max(1) as usize - 1].get(key).map_or(0, |pair| pair.modified);
                let expected = modified(now - 2);
                let get = json!([{"Type": "range-operation", "Range": {"Start": key}}]);
                let failure = expected != modified(now);
                let found = self.found(now, key, "", 0);
                if !failure {
                    self.put(key, n.to_string(), 0);
                }
                let input = txn(json!([{"Key": key, "ExpectedRevision": expected}]), put(0), get);
                (input, results(failure, if failure { found } else { json!({}) }))
            }
            16..19 => {
                self.delete(|_, pair| pair.lease == lease - 1 && lease > 1);
                (
                    json!({"Type": "leaseRevoke", "LeaseRevoke": {"LeaseID": lease - 1}}),
                    json!({"LeaseRevoke": {}}),
                )
            }
            _ => {
                let at = (now - 5).max(1);
                let output = if at > self.compacted {
                    json!({"Compact": {}, "Revision": -1})
                } else {
                    json!({"ClientError": "mvcc: required revision has been compacted"})
                };
                self.compacted = self.compacted.max(at);
                return (json!({"Type": "compact", "Compact": {"Revision": at}}), output);
            }
        };
        output["Revision"] = self.revision().into();
        (input, output)
    }
}

/// Returns the calls of a correct store. They overlap, and some time out, with or without an effect.
fn calls(seed: u64, count: i64) -> Vec<Value> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut store =
        Store { states: vec![BTreeMap::new()], compacted: 0, tells_versions: seed.is_multiple_of(2) };
    let mut calls = Vec::new();
    for n in 0..count {
        let before = (store.states.len(), store.compacted);
        let (input, mut output) = store.serve(n, &mut rng);
        if rng.random_ratio(1, 25) {
            output = json!({"Error": "context deadline exceeded"});
            if rng.random() {
                store.states.truncate(before.0);
                store.compacted = before.1;
            }
        }
        let start = 100 + 10 * n - rng.random_range(1..25);
        let end = 100 + 10 * n + rng.random_range(1..25);
        calls.push(json!({"ClientId": n as usize % CLIENTS, "Input": input, "Call": start, "Output": output, "Return": end}));
    }
    calls
}

fn read(calls: &[Value]) -> Result<History, String> {
    let folder = tempfile::tempdir().expect("a folder");
    for client in 0..CLIENTS {
        let path = folder.path().join(format!("client-{client}"));
        fs::create_dir(&path).expect("creates");
        let own = calls.iter().filter(|call| call["ClientId"] == client).map(|call| format!("{call:#}\n"));
        fs::write(path.join("operations.json"), own.collect::<String>()).expect("writes");
    }
    fs::write(folder.path().join("client-0/watch.json"), "{}").expect("writes");
    file::read(folder.path()).map(|(_, history)| history).map_err(|error| error.to_string())
}

fn judge(calls: &[Value], verdict: &str, seed: u64) {
    let report = check(&read(calls).expect("reads"), &Options::default());
    assert_eq!(report.verdict.name(), verdict, "seed {seed}:\n{}", render::report(&report));
}

#[test]
fn reports_are_judged() {
    let size = |name, default| std::env::var(name).map_or(default, |size| size.parse().expect("a number"));
    for seed in 0..size("ASSAY_REPORTS", 4) {
        let calls = calls(seed, size("ASSAY_REPORT_CALLS", 300) as i64);
        judge(&calls, "valid", seed);
        for (field, wrong) in
            [("/Range/KVs/0/Value/Value", json!("never put")), ("/Range/KVs/0/ModRevision", json!(1))]
        {
            let mut damaged = calls.clone();
            *damaged.iter_mut().rev().find_map(|call| call["Output"].pointer_mut(field)).expect("a read") =
                wrong;
            judge(&damaged, "anomaly", seed);
        }
    }
}

#[test]
fn what_is_not_judged_is_named() {
    let mut calls = calls(1, 60);
    let unjudged = read(&calls).expect("reads").origin().unjudged().join("; ");
    for part in ["versions of keys", "revocations of leases", "watches (of 1 clients)"] {
        assert!(unjudged.contains(part), "{unjudged}");
    }
    calls[7]["Input"]["Type"] = "teleport".into();
    assert!(read(&calls).is_err_and(|why| why.contains("has the type `teleport`")));
}

#[test]
fn long_values_equal_their_hashes() {
    let put = json!({"Type": "put-operation", "Put": {"Key": "k", "Value": {"Value": "The quick brown fox jumps over the lazy dog"}}});
    for (hash, verdict) in [(0x048f_ff90, "valid"), (7, "anomaly")] {
        let calls = [
            json!({"ClientId": 0, "Call": 1, "Return": 2, "Input": {"Type": "txn", "Txn": {"OperationsOnSuccess": [put]}},
                "Output": {"Txn": {"Results": [{}]}, "Revision": 2}}),
            json!({"ClientId": 1, "Call": 3, "Return": 4, "Input": {"Type": "range", "Range": {"Start": "k"}},
                "Output": {"Range": {"KVs": [{"Key": "k", "Value": {"Hash": hash}, "ModRevision": 2}], "Count": 1}, "Revision": 2}}),
        ];
        judge(&calls, verdict, 0);
    }
}
