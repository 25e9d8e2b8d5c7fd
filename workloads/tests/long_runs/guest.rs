//! Tests runs and benchmarks on an existing store, which must leave it unchanged.

use super::store::{Store, own_certificate, store, store_with, store_with_quota, tls};
use crate::support::folder::Folder;
use server::auth::Principal;
use server::backend::Backend as _;
use server::proto::internal::command::Request;
use std::sync::Arc;

/// Writes a key like another client of the store.
fn write(store: &Store, key: &'static str) {
    let put =
        proto::etcdserverpb::PutRequest { key: key.into(), value: "theirs".into(), ..Default::default() };
    store.runtime.block_on(store.fake.propose_as(Request::Put(put), Principal::Nobody)).unwrap();
}

/// All keys, and the compacted revision.
fn seen(store: &Store) -> (Vec<String>, i64) {
    let state = store.fake.state();
    let range = proto::etcdserverpb::RangeRequest {
        key: vec![0].into(),
        range_end: vec![0].into(),
        ..Default::default()
    };
    let found = state.kv().range(&range).unwrap();
    let keys = found.kvs.iter().map(|kv| String::from_utf8_lossy(&kv.key).into_owned()).collect();
    (keys, state.kv().compact_revision())
}

#[test]
fn a_bench_removes_its_keys_and_compacts_nothing() {
    let store = store();
    let dir = Folder::new();
    let theirs = "/registry/pods/default/theirs";
    write(&store, theirs);
    let before = seen(&store);
    let endpoint = store.address.to_string();
    let load = "--workload kubernetes --rate 400 --keys 200 --time-limit 7s --warmup 0s";
    let bench = |more: &str| dir.run(&format!("bench --endpoints {endpoint} {load} {more}")).text;
    let text = bench("");
    assert_eq!(seen(&store), before, "{text}");
    assert!(store.fake.state().leases().len() <= 8, "leases without keys alone may be left: {text}");
    let text = bench("--keep-keys --compact-every 1s");
    let (keys, compacted) = seen(&store);
    assert!(keys.len() > 100 && compacted > before.1, "{} keys, {compacted}: {text}", keys.len());
    assert!(keys.iter().all(|key| key == theirs || key.starts_with("assay-")), "{keys:?}");
}

#[test]
fn no_load_fills_a_running_store() {
    for command in [
        "bench --clients 100 --value-size 50000",
        "bench --on local:2 --rate 5000",
        "bench --workload range --keys 100000",
        "run --workload register --value-padding 10000",
    ] {
        let store = store_with_quota(1_000_000);
        let dir = Folder::new();
        dir.run(&format!("{command} --endpoints {}", store.address))
            .exits(3)
            .says("75 % of its quota of 1.0 MB");
        let size = store.fake.state().kv().size_bytes();
        assert!((1..750_000).contains(&size), "{command}: {size} bytes");
    }
}

#[test]
fn run_with_tls_and_user_leaves_the_store_unchanged() {
    let dir = Folder::new();
    let (cert, key) = own_certificate(&dir.join(""));
    let store = store_with(Some(Arc::new(tls(&cert, &key))));
    write(&store, "theirs");
    let before = seen(&store);
    let endpoint = format!("https://{}", store.address);
    let run = format!("run --endpoints {endpoint} --workload set,watch --time-limit 12s --rate 75 --seed 3");
    let text = dir.run(&format!("{run} --cacert cert.pem")).exits(0).text;
    assert_eq!(seen(&store), before, "{text}");
    // Errors in the flags are reported before anything runs.
    let other = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).unwrap();
    dir.write("other.pem", &other.cert.pem());
    dir.run(&format!("{run} --cacert other.pem")).exits(2).says("no TLS connection");
    dir.run(&run).exits(2).says("--cacert FILE");
    let plain = format!("http://{}", store.address);
    for command in ["run", "bench"] {
        dir.run(&format!("{command} --endpoints {plain} --time-limit 1s")).exits(2).says("write https://");
    }
}

#[test]
fn a_run_as_a_user_is_let_in() {
    let store = store();
    let dir = Folder::new();
    store.require_root("secret");
    let endpoint = store.address.to_string();
    let run = format!("run --endpoints {endpoint} --workload set --time-limit 6s --rate 100");
    let text = dir.run(&format!("{run} --user root:secret")).exits(0).text;
    assert!(text.contains("--user root ") && !text.contains("secret"), "the password is never shown: {text}");
    assert_eq!(seen(&store).0, Vec::<String>::new());
    dir.run(&format!("{run} --user root:guess")).exits(2).says("authentication failed");
}
