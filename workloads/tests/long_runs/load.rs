//! Tests loads on our own server within this process: streams, leases, TLS, users, and histories.

use super::store::{own_certificate, store, store_with, tls};
use checker::history::event::Header;
use checker::history::recorder::Recorder;
use load::{
    Bench, BenchResults, Client, Endpoint, Interval, Load, Plan, Security, Trace, Watching, Workload,
};
use server::auth::Principal;
use server::backend::Backend as _;
use server::proto::internal::command::Request;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

fn bench(endpoint: Endpoint, workload: Workload, clients: usize, operations: u64) -> Bench {
    let load = Load::Closed { clients, operations_max: Some(operations) };
    let plan = Plan::new(vec![endpoint], workload, load, Duration::from_secs(60));
    Bench { plan, client: Client::Raw, watched: Vec::new() }
}

fn run(bench: &Bench) -> (BenchResults, Interval) {
    let (results, sum) = bench.run(None, BenchResults::default(), &AtomicBool::new(false), |_| {}).unwrap();
    assert_eq!(results.error, None);
    (results, sum)
}

fn small(name: &str) -> Workload {
    Workload { key_count: 50, ..Workload::named(name).unwrap() }
}

#[test]
fn every_watch_sees_every_put_with_its_times() {
    let store = store();
    for client in [Client::Raw, Client::Tonic] {
        let watching = Watching { streams: 3, per_stream: 4, whole: true, prev_kv: true };
        let workload = Workload { watching: Some(watching), ..small("watch-latency") };
        let (results, _) = run(&Bench { client, ..bench(store.endpoint(), workload, 4, 200) });
        assert_eq!((results.all.ok, results.all.failed), (200, 0), "events are no operations");
        let events = &results.ops["watch-event"];
        assert_eq!(events.ok, 200 * 12, "{client}: {:?}", results.invalid);
        assert!(events.response.max_ms < 60_000.0 && events.response.p50_ms > 0.0, "{events:?}");
        // An event cannot arrive before its put was sent.
        assert!(events.response.p50_ms >= events.service.p50_ms);
    }
}

#[test]
fn watches_of_one_key_each_see_that_key() {
    let store = store();
    let watching = Watching { streams: 2, per_stream: 25, whole: false, prev_kv: false };
    let workload = Workload { watching: Some(watching), ..small("watch") };
    let (results, _) = run(&bench(store.endpoint(), workload, 4, 300));
    // Fifty watches on fifty keys: each put is received by exactly one.
    let events = &results.ops["watch-event"];
    assert_eq!([events.ok, events.failed], [300, 0], "{:?}", results.invalid);
}

/// Passes connections on to a server. The first one gets no more answers once there is a second.
fn relay_that_forgets_watches(server: SocketAddr) -> Endpoint {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = Endpoint::parse(&listener.local_addr().unwrap().to_string()).unwrap();
    let accepted = Arc::new(AtomicUsize::new(0));
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let is_first = accepted.fetch_add(1, Ordering::SeqCst) == 0;
            let mut upstream = TcpStream::connect(server).unwrap();
            let [mut requests, mut to_server] = [&client, &upstream].map(|one| one.try_clone().unwrap());
            thread::spawn(move || io::copy(&mut requests, &mut to_server));
            let accepted = Arc::clone(&accepted);
            thread::spawn(move || {
                let mut buffer = [0; 4096];
                while let Ok(length @ 1..) = upstream.read(&mut buffer) {
                    if !is_first || accepted.load(Ordering::SeqCst) == 1 {
                        let _ = client.write_all(&buffer[..length]);
                    }
                }
            });
        }
    });
    endpoint
}

#[test]
fn events_that_never_come_have_failed() {
    let store = store();
    let watching = Watching { streams: 1, per_stream: 100, whole: false, prev_kv: false };
    let workload = Workload { watching: Some(watching), preload: false, ..small("watch") };
    let (results, _) = run(&bench(relay_that_forgets_watches(store.endpoint().address), workload, 4, 30));
    let events = &results.ops["watch-event"];
    assert_eq!([results.all.ok, events.ok, events.failed], [30, 0, 60], "each key has two watches");
    assert_eq!(results.rows.last().unwrap().ops["watch-event"].failed, 60);
}

#[test]
fn leases_are_renewed_and_the_past_is_replayed() {
    let store = store();
    for (name, operation) in [("lease-keepalive", "lease-keepalive"), ("watch-get", "watch-get")] {
        let (results, _) = run(&bench(store.endpoint(), small(name), 8, 160));
        assert_eq!((results.ops[operation].ok, results.all.failed), (160, 0), "{name}");
    }
    // Eight writes of the watched key, and no others.
    assert_eq!(store.revision(), 1 + 8);
}

#[test]
fn a_store_in_this_process_takes_puts_without_a_server() {
    let mut bench = bench(store().endpoint(), small("mvcc-put"), 1, 5000);
    bench.plan.endpoints.clear();
    let (results, _) = run(&bench);
    assert_eq!((results.ops["put"].ok, results.all.failed), (5000, 0));
    assert!(results.generator.cpu_us_per_op > 0.0);
}

#[test]
fn kubernetes_load_uses_all_kinds_of_requests() {
    let store = store();
    let workload = Workload { compact_every: Some(Duration::from_millis(50)), ..small("kubernetes") };
    // Far more revisions than a compaction keeps.
    let (results, _) = run(&bench(store.endpoint(), workload, 8, 4000));
    assert_eq!(results.all.failed, 0, "{:?}", results.ops);
    for name in ["update", "get", "list", "insert", "delete", "event", "watch-event"] {
        assert!(results.ops[name].ok > 0, "no {name}");
    }
    assert!(results.compactions > 0 && results.invalid.iter().all(|why| !why.contains("compact")));
    let state = store.fake.state();
    // There may be several, because concurrent clients can each request a lease before the first one exists.
    assert!((1..=8).contains(&state.leases().len()), "events share leases: {}", state.leases().len());
    assert!(state.kv().compact_revision() > 1, "history is forgotten");
}

#[test]
fn load_over_tls_requires_a_trusted_certificate() {
    let dir = tempfile::tempdir().unwrap();
    let (cert, key) = own_certificate(dir.path());
    let other = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).unwrap();
    let foreign = dir.path().join("foreign.pem");
    std::fs::write(&foreign, other.cert.pem()).unwrap();
    let store = store_with(Some(Arc::new(tls(&cert, &key))));
    let url = format!("https://{}", store.address);
    let trusting = |ca: &Path| Security { ca: Some(ca.to_path_buf()), ..Security::default() };
    let takes_any = Security { accept_any_certificate: true, ..Security::default() };
    for security in [trusting(&cert), takes_any] {
        for client in [Client::Raw, Client::Tonic] {
            let endpoint = Endpoint::secure(&url, &security).unwrap();
            // Values larger than a TLS record.
            let workload = Workload { values: "uniform:1-100000".parse().unwrap(), ..small("ycsb-a") };
            let workload = Workload { mix: "put=1,get=1".parse().unwrap(), ..workload };
            let (results, _) = run(&Bench { client, ..bench(endpoint, workload, 8, 300) });
            assert_eq!((results.all.ok, results.all.failed), (300, 0), "{client}");
        }
    }
    let endpoint = Endpoint::secure(&url, &trusting(&foreign)).unwrap();
    let mut refused = bench(endpoint, small("put"), 1, 2);
    refused.plan.duration = Duration::from_secs(1);
    let (results, _) = refused.run(None, BenchResults::default(), &AtomicBool::new(false), |_| {}).unwrap();
    assert_eq!(results.all.ok, 0);
    assert!(results.error.unwrap_or_default().contains("certificate"), "it says why");
    let none = Endpoint::secure(&url, &Security::default()).unwrap_err();
    assert!(none.contains("--cacert"), "{none}");
}

#[test]
fn a_user_is_let_in_with_a_token_and_nobody_without() {
    let store = store();
    store.require_root("secret");
    let mut endpoint = store.endpoint();
    let wrong = store.runtime.block_on(endpoint.log_in("root", "guess")).unwrap_err();
    assert!(wrong.contains("root") && wrong.contains("authentication failed"), "{wrong}");
    let nobody = bench(endpoint.clone(), small("put"), 1, 5);
    let (results, _) = nobody.run(None, BenchResults::default(), &AtomicBool::new(false), |_| {}).unwrap();
    assert_eq!((results.all.ok, results.all.failed), (0, 5), "{:?}", results.all.errors);
    store.runtime.block_on(endpoint.log_in("root", "secret")).unwrap();
    for (client, name) in [(Client::Raw, "put"), (Client::Tonic, "put"), (Client::Raw, "watch-latency")] {
        let (results, _) = run(&Bench { client, ..bench(endpoint.clone(), small(name), 4, 100) });
        assert_eq!((results.all.ok, results.all.failed), (100, 0), "{client} {name}");
    }
}

fn header() -> Header {
    Header { nodes: 1, ..Header::new("register", "fake") }
}

/// Only some of the written keys are recorded.
fn shared() -> checker::Options {
    checker::Options { shared_store: true, ..checker::Options::default() }
}

#[test]
fn a_history_of_some_keys_is_recorded_at_load_and_is_valid() {
    let store = store();
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("history.jsonl");
    let recorder = Arc::new(Recorder::create(&path, &header()).unwrap());
    let trace = Arc::new(Trace::new(recorder, 20));
    let workload = Workload { mix: "get=2,put=2,rmw=1,get-serializable=1".parse().unwrap(), ..small("mix") };
    let mut bench = bench(store.endpoint(), workload, 16, 4000);
    bench.plan.workers = 2;
    bench.prepare(&AtomicBool::new(false)).unwrap();
    store.runtime.block_on(trace.write_initial_values(&bench.plan)).unwrap();
    bench.plan.trace = Some(Arc::clone(&trace));
    let (results, _) = run(&bench);
    assert_eq!((results.all.ok, results.all.failed), (4000, 0));
    store.runtime.block_on(trace.read_final_values(&bench.plan)).unwrap();
    assert!(trace.failure().is_none());
    drop((bench, trace));
    let history = checker::History::load(&path).unwrap();
    // Two in five keys, plus a first write and a final read of each.
    assert!(history.operations().len() > 1000, "{}", history.operations().len());
    let report = checker::check(&history, &shared());
    assert!(report.verdict.is_valid(), "{:?} {:?}", report.verdict, report.problems);
}

/// Writes by other clients to the recorded keys are detected, because the check uses the real data.
#[test]
fn a_write_that_nobody_recorded_makes_a_history_invalid() {
    let store = store();
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("history.jsonl");
    let trace = Arc::new(Trace::new(Arc::new(Recorder::create(&path, &header()).unwrap()), 50));
    let workload = Workload { preload: false, ..small("put") };
    let mut bench = bench(store.endpoint(), workload, 4, 500);
    store.runtime.block_on(trace.write_initial_values(&bench.plan)).unwrap();
    bench.plan.trace = Some(Arc::clone(&trace));
    run(&bench);
    let stranger = proto::etcdserverpb::PutRequest {
        key: "bench/0000000007".into(),
        value: "something else".into(),
        ..Default::default()
    };
    store.runtime.block_on(store.fake.propose_as(Request::Put(stranger), Principal::Nobody)).unwrap();
    store.runtime.block_on(trace.read_final_values(&bench.plan)).unwrap();
    drop((bench, trace));
    let report = checker::check(&checker::History::load(&path).unwrap(), &shared());
    assert!(!report.verdict.is_valid(), "a value of nobody's was read");
}
