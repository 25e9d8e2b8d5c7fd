//! Properties that several workloads share.

use super::{Mix, Request, Sender, WorkloadName, abridge};
use checker::history::event::{Event, OpError, What};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Draws requests and acknowledges them.
fn load(name: WorkloadName) -> (Box<dyn Sender>, Vec<Request>) {
    let mut workload = name.create(&Mix::default());
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let mut draw = |_| {
        let request = workload.next(&mut rng);
        workload.on_ok(&request, &Value::Null);
        request
    };
    let requests = (0..2000).map(&mut draw).collect();
    (workload, requests)
}

fn keys(requests: &[Request]) -> BTreeSet<String> {
    let steps =
        requests.iter().filter(|request| request.f == "txn").flat_map(|request| request.value.as_array());
    let of_steps = steps.flatten().map(|step| step[1].as_str().unwrap().to_owned());
    requests.iter().filter_map(|request| request.key.clone()).chain(of_steps).collect()
}

#[test]
fn final_reads_cover_replaced_keys() {
    for name in [WorkloadName::LinKv, WorkloadName::TxnListAppend, WorkloadName::TxnRwRegister] {
        let (workload, requests) = load(name);
        assert_eq!(keys(&name.create(&Mix::default()).first_reads()).len(), 5, "{name}");
        assert!(keys(&requests).len() > 15, "{name}");
        assert_eq!(keys(&workload.final_reads()), keys(&requests), "{name}");
    }
}

#[test]
fn replaced_keys_are_read_again() {
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    for name in [WorkloadName::LinKv, WorkloadName::TxnListAppend, WorkloadName::TxnRwRegister] {
        assert!(name.create(&Mix::default()).revisit(&mut rng).is_none(), "{name}");
        let (mut workload, requests) = load(name);
        let reads: Vec<Request> = (0..2000).filter_map(|_| workload.revisit(&mut rng)).collect();
        assert!(reads.iter().all(|read| read.read_only), "{name}");
        assert_eq!(keys(&reads), keys(&requests), "{name}");
    }
}

#[test]
fn late_repetition_of_a_write_stays_visible() {
    let mut workload = WorkloadName::LinKv.create(&Mix::default());
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let mut writes: BTreeMap<_, Vec<Request>> = BTreeMap::new();
    for _ in 0..1000 {
        let request = workload.probe(&mut rng).unwrap_or_else(|| workload.next(&mut rng));
        writes.entry(request.key.clone()).or_default().extend((!request.read_only).then_some(request));
    }
    let is_sealed = |all: &&Vec<Request>| matches!(&all[..], [write, cas] if write.value == cas.value[0]);
    assert!(writes.values().filter(is_sealed).count() > 20);
}

#[test]
fn queue_is_drained_until_it_is_empty() {
    let (mut queues, _) = load(WorkloadName::Queue);
    let mut one = WorkloadName::Queue.create(&toml::from_str("keys = 1").unwrap());
    let (enqueue, dequeue) = (queues.last_write(), queues.drains().remove(0));
    one.on_ok(&enqueue, &Value::Null);
    one.on_ok(&dequeue, &enqueue.value);
    assert_eq!(one.drains().len(), 1, "it may hold the element twice");
    one.on_ok(&dequeue, &Value::Null);
    assert!(one.drains().is_empty());
}

#[test]
fn long_values_are_abridged_unless_they_are_damaged() {
    let value = toml::from_str::<Mix>("value-bytes = 900").unwrap().value(1);
    let text = value.as_str().unwrap();
    let damaged = format!("{}x", &text[..899]);
    let mut found = json!([["r", "1", [text, text[..500], damaged, "v1--"]]]);
    abridge(&mut found);
    assert_eq!(found, json!([["r", "1", ["v1 (900 bytes)", "v1 (500 bytes)", damaged, "v1--"]]]));
}

#[test]
fn last_writes_depend_on_nothing() {
    for name in WorkloadName::ALL {
        let (mut workload, requests) = load(name);
        let last = [workload.last_write(), workload.last_write()];
        assert!(last.iter().all(|write| !write.read_only && write.f != "cas"), "{name}");
        if name == WorkloadName::Lock {
            assert!(keys(&last).len() == 2 && keys(&last).is_disjoint(&keys(&requests)));
        }
        if name == WorkloadName::Bank {
            assert_eq!(last[0].value["from"], last[1].value["from"]);
        }
    }
}

#[test]
fn last_lock_stays_held_and_each_node_gets_a_new_holder() {
    let mut locks = WorkloadName::Lock.create(&Mix::default());
    let last = locks.last_write();
    locks.on_ok(&last, &Value::Null);
    assert!(locks.drains().is_empty());
    let [read] = &locks.final_reads()[..] else { panic!("one lock is certainly held") };
    let reads = [locks.renew(read), locks.renew(read)];
    assert!(reads.iter().all(|read| read.f == "acquire" && read.key == last.key && read.value != last.value));
    assert_ne!(reads[0].value, reads[1].value);
}

#[test]
fn last_transfer_moves_on_from_an_empty_account() {
    let mut bank = WorkloadName::Bank.create(&Mix::default());
    let refused = bank.last_write();
    let error = OpError { kind: "precondition_failed".into(), text: String::new() };
    // Two nodes have refused it.
    bank.on_fail(&refused, &error);
    bank.on_fail(&refused, &error);
    assert_eq!(bank.last_write().value, json!({ "from": 1, "to": 2, "amount": 1 }));
}

#[test]
fn held_locks_are_released_at_the_end() {
    let mut locks = WorkloadName::Lock.create(&Mix::default());
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let [held, open] = [locks.next(&mut rng), locks.next(&mut rng)];
    locks.on_ok(&held, &Value::Null);
    locks.on_info(&open);
    let [release] = &locks.drains()[..] else { panic!("one lock is certainly held") };
    assert_eq!((release.f, &release.key, &release.value), ("release", &held.key, &held.value));
    locks.on_ok(release, &Value::Null);
    assert!(locks.drains().is_empty());
}

/// Checks a store online that answers three requests at a time, loses some answers, and may forget its values.
fn check_online(forgets_at: Option<u64>) -> Result<u64, String> {
    let (_, mut check) = WorkloadName::LinKv.online(&checker::Options::default()).unwrap();
    let mut workload = WorkloadName::LinKv.create(&Mix::default());
    let mut rng = ChaCha8Rng::seed_from_u64(2);
    let (mut values, mut whats) = (BTreeMap::new(), Vec::new());
    let error = |kind: &str| OpError { kind: kind.to_owned(), text: String::new() };
    for round in 0..500 {
        if forgets_at == Some(round) {
            values.clear();
        }
        let requests: Vec<_> = (3 * round..3 * round + 3).map(|p| (p, workload.next(&mut rng))).collect();
        for (p, Request { f, key, value, .. }) in requests.clone() {
            whats.push(What::Invoke { p, node: None, f: f.to_owned(), key, value: value.into() });
        }
        for (p, request) in requests.into_iter().rev() {
            let (f, key) = (request.f.to_owned(), request.key.clone());
            let value = values.entry(key.clone()).or_insert(Value::Null);
            let result = match request.f {
                "read" => Some(value.clone()),
                "write" => Some(request.value.clone()).map(|new| *value = new).map(|()| Value::Null),
                _ => (*value == request.value[0])
                    .then(|| *value = request.value[1].clone())
                    .map(|()| json!(true)),
            };
            whats.push(match result {
                _ if !request.read_only && rng.random_ratio(1, 10) => {
                    What::Info { p, f, key, error: error("deadline") }
                }
                None => What::Fail { p, f, key, error: error("precondition_failed") },
                Some(result) => {
                    workload.on_ok(&request, &result);
                    What::Ok { p, f, key, value: result.into(), rev: None }
                }
            });
        }
    }
    let anomaly = whats.into_iter().zip(0..).find_map(|(what, i)| check.event(&Event { i, t: i, what }));
    assert_eq!(check.seen().given_up, BTreeSet::new());
    anomaly.map_or(Ok(check.seen().decided), Err)
}

#[test]
fn lin_kv_is_checked_during_the_load() {
    assert!(check_online(None).unwrap() > 1200);
    assert!(check_online(Some(250)).is_err());
    let weak = checker::Options { model: Some("serializable"), ..Default::default() };
    assert!(WorkloadName::TxnListAppend.online(&weak).is_none());
    assert!(
        WorkloadName::LinKv.online(&checker::Options { model: Some("read-after-write"), ..weak }).is_none()
    );
}

#[test]
fn fresh_keys_spare_those_of_earlier_runs() {
    let mix = Mix::default().with_fresh_keys();
    for name in WorkloadName::ALL {
        let mut workload = name.create(&mix);
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut requests: Vec<Request> = (0..100).map(|_| workload.next(&mut rng)).collect();
        requests.iter().for_each(|request| workload.on_ok(request, &Value::Null));
        requests.push(workload.last_write());
        requests.extend([workload.final_reads(), workload.drains()].concat());
        let accounts = requests
            .iter()
            .filter(|request| request.f == "transfer")
            .map(|request| request.body["to"].to_string());
        // The key of a bank only names it in the history.
        let keys = if name == WorkloadName::Bank { BTreeSet::new() } else { keys(&requests) };
        for key in keys.into_iter().chain(accounts) {
            assert!(key.parse::<i32>().unwrap() >= 1_000_000, "{name}: {key}");
        }
    }
}
