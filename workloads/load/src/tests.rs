//! Tests of the generator against servers with known behaviour.

use super::http2::Failure;
use super::{
    Action, Behaviour, Bench, BenchResults, Client, Endpoint, Interval, Load, Mix, NullServer, Part, Plan,
    Workload, statistics,
};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

fn endpoint(server: &NullServer) -> Endpoint {
    Endpoint::parse(&server.address().to_string()).expect("an address")
}

fn open(per_s: f64) -> Load {
    Load::Open { shape: per_s.to_string().parse().expect("a rate"), arrivals: Default::default() }
}

fn plan(server: &NullServer, mix: &str, load: Load, duration: Duration) -> Plan {
    let workload =
        Workload { mix: mix.parse::<Mix>().expect("a mix"), ..Workload::named("mix").expect("known") };
    Plan::new(vec![endpoint(server)], workload, load, duration)
}

/// Runs the plan, and returns the sum of all intervals.
fn run(plan: &Plan) -> Interval {
    let mut sum = Interval::new(0, plan.workload.mix.0.len());
    drive(plan, &AtomicBool::new(false), |interval| sum.add_serial(&interval));
    sum
}

fn drive(plan: &Plan, stop: &AtomicBool, mut each: impl FnMut(Interval)) {
    let begin = Box::new(std::time::Instant::now);
    super::drive::drive_part(plan, Part::WHOLE, begin, &Default::default(), &plan.end(), stop, &mut each);
}

fn ms(ns: u64) -> u64 {
    ns / 1_000_000
}

#[test]
fn spent_budget_ends_the_load_before_the_next_write() {
    let closed = Load::Closed { clients: 50, operations_max: None };
    for (client, load) in
        [(Client::Raw, open(5000.0)), (Client::Raw, closed.clone()), (Client::Tonic, closed)]
    {
        let server = NullServer::start(Behaviour::Echo).unwrap();
        let budget = std::sync::Arc::<crate::WriteBudget>::default();
        budget.limit(20_000, "full".to_owned());
        let plan = Plan { budget: Some(budget), ..plan(&server, "put", load, Duration::from_secs(600)) };
        let mut bench = Bench { plan, client, watched: Vec::new() };
        std::sync::Arc::make_mut(&mut bench.plan.workload).preload = false;
        let (results, _) = bench.run(None, BenchResults::default(), &AtomicBool::new(false), |_| {}).unwrap();
        assert!(results.partial && results.stopped_for_quota.as_deref() == Some("full"), "{results:?}");
        assert!((1..20).contains(&server.calls()), "{client}: {} calls", server.calls());
    }
}

#[test]
fn due_operations_run_once_for_any_number_of_workers() {
    let server = NullServer::start(Behaviour::Echo).unwrap();
    for workers in [1, 3] {
        let before = server.calls();
        let mut plan = plan(&server, "get=1,put=1", open(1000.0), Duration::from_secs(1));
        plan.workers = workers;
        let sum = run(&plan);
        assert_eq!((sum.ok(), sum.failed()), (1000, 0), "{:?}", sum.error);
        assert_eq!(server.calls() - before, 1000);
        assert_eq!(sum.lag.len(), 1000);
        assert!(sum.tallies.iter().all(|tally| tally.ok > 400));
    }
}

#[test]
fn clients_of_a_closed_loop_wait_for_their_answers() {
    let server = NullServer::start(Behaviour::Queue { per_s: 1000.0, saved: Duration::ZERO }).unwrap();
    let load = Load::Closed { clients: 5, operations_max: Some(500) };
    let sum = run(&plan(&server, "put", load, Duration::from_secs(60)));
    assert_eq!((sum.ok(), sum.in_flight_max), (500, 5));
}

#[test]
fn operations_of_several_calls_are_one_operation() {
    let server = NullServer::start(Behaviour::Echo).unwrap();
    let sum = run(&plan(&server, "rmw", open(500.0), Duration::from_secs(1)));
    assert_eq!((sum.ok(), sum.failed(), server.calls()), (500, 0, 1000));
}

#[test]
fn refusals_are_counted_by_kind_and_timed_apart() {
    let server = NullServer::start(Behaviour::Status(14)).unwrap();
    let sum = run(&plan(&server, "put", open(500.0), Duration::from_secs(1)));
    assert_eq!((sum.ok(), sum.failed()), (0, 500));
    assert_eq!(sum.tallies[0].errors.get(&Failure::Status(14)), Some(&500));
    assert!(sum.tallies[0].response.is_empty());
    assert_eq!(sum.tallies[0].refused().map(|times| times.len()), Some(500));
}

#[test]
fn unusable_servers_count_as_failures() {
    let gone = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let silent = NullServer::start(Behaviour::Silent).unwrap();
    let garbage = NullServer::start(Behaviour::Garbage).unwrap();
    for (address, text) in [(gone, "refused"), (silent.address(), ""), (garbage.address(), "HTTP/2")] {
        let mut plan = plan(&silent, "put", open(100.0), Duration::from_secs(1));
        plan.endpoints = vec![Endpoint::parse(&address.to_string()).unwrap()];
        plan.deadline = Duration::from_millis(300);
        let sum = run(&plan);
        assert_eq!((sum.ok(), sum.failed()), (0, 100));
        assert_eq!(sum.tallies[0].errors.get(&Failure::NotSent), Some(&100));
        assert!(sum.error.unwrap_or_default().contains(text));
        assert!(ms(sum.tallies[0].response.min()) >= 299, "what was never sent took its deadline");
    }
}

#[test]
fn a_hung_call_ends_at_its_deadline() {
    let stall = Behaviour::Stall { after: Duration::ZERO, lasts: Duration::from_secs(600) };
    let server = NullServer::start(stall).unwrap();
    let mut plan = plan(&server, "put", open(200.0), Duration::from_secs(1));
    plan.deadline = Duration::from_millis(400);
    let sum = run(&plan);
    assert_eq!((sum.ok(), sum.failed()), (0, 200));
    assert!(sum.tallies[0].errors.contains_key(&Failure::Deadline), "{:?}", sum.tallies[0].errors);
}

#[test]
fn client_reconnects_after_goaway() {
    let server = NullServer::start(Behaviour::Leaves { after: 20 }).unwrap();
    // With one call at a time per connection, at most one call is sent after the GOAWAY.
    let load = Load::Closed { clients: 2, operations_max: Some(1000) };
    let mut plan = plan(&server, "put", load, Duration::from_secs(60));
    plan.connections = 2;
    let sum = run(&plan);
    assert_eq!(sum.ok() + sum.failed(), 1000);
    assert!(sum.ok() > 900, "{} of 1000, {:?}", sum.ok(), sum.tallies[0].errors);
}

#[test]
fn stopped_load_ends_and_keeps_its_results() {
    let server = NullServer::start(Behaviour::Echo).unwrap();
    let mut plan = plan(&server, "put", open(1000.0), Duration::from_secs(600));
    plan.interval = Duration::from_millis(100);
    let stop = AtomicBool::new(false);
    let mut ok = 0;
    drive(&plan, &stop, |interval| {
        ok += interval.ok();
        stop.store(interval.index >= 4, Ordering::Relaxed);
    });
    assert!(ok > 100, "{ok}");
}

#[test]
fn conflicting_update_is_retried_up_to_the_limit() {
    // The null server's responses show neither a successful transaction nor a key, so the operation ends at its call
    // limit.
    let server = NullServer::start(Behaviour::Echo).unwrap();
    let load = Load::Closed { clients: 1, operations_max: Some(1) };
    let plan = plan(&server, Action::Update.name(), load, Duration::from_secs(60));
    let sum = run(&plan);
    assert_eq!(sum.ok() + sum.failed(), 1);
    assert_eq!(server.calls(), 201);
}

/// The server takes 2 ms for each operation. The time in its queue depends on how promptly the clients get a core, so
/// the timing tests check that.
#[test]
fn raw_client_and_tonic_client_agree() {
    let mut p50_ms = Vec::new();
    for client in [Client::Raw, Client::Tonic] {
        let server = NullServer::start(Behaviour::Queue { per_s: 500.0, saved: Duration::ZERO }).unwrap();
        let load = Load::Closed { clients: 10, operations_max: Some(500) };
        let mut plan = plan(&server, "get=1,put=1", load, Duration::from_secs(60));
        plan.workload = std::sync::Arc::new(Workload { preload: false, ..(*plan.workload).clone() });
        let bench = Bench { plan, client, watched: Vec::new() };
        let (results, sum) =
            bench.run(None, BenchResults::default(), &AtomicBool::new(false), |_| {}).unwrap();
        assert_eq!((sum.ok(), sum.failed(), server.calls()), (500, 0, 500), "{client}: {:?}", sum.error);
        assert_eq!(results.all.response.count, 500);
        p50_ms.push(results.all.response.p50_ms);
    }
    assert!(p50_ms.iter().all(|ms| *ms >= 2.0), "{p50_ms:?} ms is less than the server takes");
}

/// Each key that the store does not accept must wait for its deadline, and there may be millions of keys.
#[test]
fn run_ends_if_the_store_dies_during_preload() {
    let stall = Behaviour::Stall { after: Duration::from_millis(300), lasts: Duration::from_secs(600) };
    let server = NullServer::start(stall).unwrap();
    let mut workload = Workload::named("put").unwrap();
    (workload.preload, workload.key_count) = (true, 50_000_000);
    let load = Load::Closed { clients: 2, operations_max: Some(100) };
    let mut plan = Plan::new(vec![endpoint(&server)], workload, load, Duration::from_secs(60));
    plan.interval = Duration::from_millis(100);
    plan.deadline = Duration::from_millis(200);
    let mut bench = Bench { plan, client: Client::Raw, watched: Vec::new() };
    let error = bench.prepare(&AtomicBool::new(false)).unwrap_err().to_string();
    assert!(error.contains("before the load"), "{error}");
}

/// Every write to /dev/full fails.
#[test]
fn results_are_reported_even_if_files_cannot_be_written() {
    let server = NullServer::start(Behaviour::Echo).unwrap();
    let dir = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink("/dev/full", dir.path().join("series.csv")).unwrap();
    let load = Load::Closed { clients: 2, operations_max: Some(100) };
    let workload = Workload::named("put").unwrap();
    let plan = Plan::new(vec![endpoint(&server)], workload, load, Duration::from_secs(60));
    let bench = Bench { plan, client: Client::Raw, watched: Vec::new() };
    let outcome = bench.run(Some(dir.path()), BenchResults::default(), &AtomicBool::new(false), |_| {});
    let (results, _) = outcome.unwrap();
    assert_eq!(results.all.ok, 100);
    assert!(results.invalid.iter().any(|reason| reason.contains("are not whole")), "{:?}", results.invalid);
}

#[test]
fn a_run_leaves_files_that_can_be_compared() {
    let server = NullServer::start(Behaviour::Echo).unwrap();
    let mut plan = plan(&server, "get=1,put=1", open(500.0), Duration::from_secs(4));
    plan.workload = std::sync::Arc::new(Workload { key_count: 100, ..(*plan.workload).clone() });
    let bench = Bench {
        plan: Plan { warmup: Duration::from_secs(1), ..plan },
        client: Client::Raw,
        watched: Vec::new(),
    };
    let dir = tempfile::tempdir().unwrap();
    let (results, _) =
        bench.run(Some(dir.path()), BenchResults::default(), &AtomicBool::new(false), |_| {}).unwrap();
    assert_eq!(server.calls(), 100 + 2000, "every key is written once before");
    // Operations that were due in the warm-up, but completed late, also count.
    assert!((1500..=2000).contains(&results.all.ok), "{}", results.all.ok);
    assert_eq!(results.rows.iter().map(|row| row.ok).sum::<u64>(), 2000);
    for file in ["results.json", "intervals.hlog", "series.csv", "series.jsonl", "put-response.hgrm"] {
        assert!(dir.path().join(file).metadata().unwrap().len() > 0, "{file}");
    }
    let (run, read) = statistics::Run::read(dir.path()).unwrap();
    assert_eq!(read.all.ok, results.all.ok);
    assert!((run.value(statistics::Metric::Throughput) - results.per_s).abs() < 1.0, "{}", results.per_s);
    let same = std::slice::from_ref(&run);
    let compared = statistics::compare([same; 2], statistics::Design::Single, &Default::default());
    assert!(compared.len() > 3 && compared.iter().all(|one| (one.ratio - 1.0).abs() < 1e-9), "{compared:?}");
}
