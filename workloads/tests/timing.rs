//! Tests whose results depend on precise timing. They are in a separate program, so that no other test uses the CPU at
//! the same time. If the generator reports that it was late, the run is repeated.

use load::{
    Behaviour, Bench, BenchResults, Client, Endpoint, Load, NullServer, Plan, Probe, Workload, search,
};
use parking_lot::Mutex;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// Maximum lag of the generator at the 99th percentile, in ms, and maximum number of attempts.
const LAG_MS_MAX: f64 = 10.0;
const TRIES: usize = 6;

/// Only one test runs at a time.
static ALONE: Mutex<()> = Mutex::new(());

/// Sends puts at a constant rate to a new server, without a warm-up.
fn measure(behaviour: Behaviour, per_s: f64, duration: Duration, in_flight_max: usize) -> BenchResults {
    let mut tries = 0;
    loop {
        let server = NullServer::start(behaviour).unwrap();
        let endpoint = Endpoint::parse(&server.address().to_string()).unwrap();
        let load = Load::Open { shape: per_s.to_string().parse().unwrap(), arrivals: Default::default() };
        let mut plan = Plan::new(vec![endpoint], Workload::named("put").unwrap(), load, duration);
        plan.in_flight_max = in_flight_max;
        // Late responses must be measured, and not count as timeouts.
        plan.deadline = Duration::from_secs(60);
        let bench = Bench { plan, client: Client::Raw, watched: Vec::new() };
        let (results, _) = bench.run(None, BenchResults::default(), &AtomicBool::new(false), |_| {}).unwrap();
        tries += 1;
        let lag_ms = results.generator.lag.p99_ms;
        if lag_ms < LAG_MS_MAX || tries == TRIES {
            return results;
        }
        eprintln!("{per_s}/s, try {tries}: the generator was late by {lag_ms:.1} ms");
    }
}

/// The server stalls for 1 s in a run of 10 s at 1,000/s. With only a few calls in flight, hardly any service time
/// shows this, but a tenth of the response times do.
#[test]
fn response_time_shows_what_service_time_omits() {
    let _alone = ALONE.lock();
    let stall = Behaviour::Stall { after: Duration::from_secs(4), lasts: Duration::from_secs(1) };
    let results = measure(stall, 1000.0, Duration::from_secs(10), 8);
    let put = &results.ops["put"];
    assert_eq!((put.ok, results.all.failed), (10_000, 0));
    let (response, service) = (put.response.p99_ms, put.service.p99_ms);
    assert!((800.0..1500.0).contains(&response), "p99 of response time: {response} ms");
    assert!(service * 4.0 < response, "p99 of service time: {service} ms, of response time: {response} ms");
    assert!(put.service.max_ms > 800.0, "some calls were under way when it stopped");
    assert!(results.backlog_max > 800, "{}", results.backlog_max);
}

/// The server has one queue of 500 operations per second, so ten clients wait 20 ms each. Clients that get no core
/// let the queue run empty and then wait less, which shows in their rate.
#[test]
fn both_clients_measure_the_wait_in_a_queue() {
    let _alone = ALONE.lock();
    for client in [Client::Raw, Client::Tonic] {
        let mut runs = std::iter::repeat_with(|| {
            let server = NullServer::start(Behaviour::Queue { per_s: 500.0, saved: Duration::ZERO }).unwrap();
            let endpoint = Endpoint::parse(&server.address().to_string()).unwrap();
            let load = Load::Closed { clients: 10, operations_max: Some(500) };
            let plan =
                Plan::new(vec![endpoint], Workload::named("put").unwrap(), load, Duration::from_secs(60));
            let bench = Bench { plan, client, watched: Vec::new() };
            bench.run(None, BenchResults::default(), &AtomicBool::new(false), |_| {}).unwrap().0
        });
        let undisturbed = runs.by_ref().take(TRIES - 1).find(|results| results.per_s > 490.0);
        let results = undisturbed.or_else(|| runs.next()).unwrap();
        let p50_ms = results.all.response.p50_ms;
        assert!(p50_ms > 18.0, "{client}: {p50_ms} ms at {} per s", results.per_s);
    }
}

/// Searches for the maximum rate over real sockets, on a server with one queue and known throughput.
///
/// The limit is on the median, and the server catches up after pauses. So other load on the machine delays only the
/// requests that wait at that moment, while an excessive rate delays all requests more and more.
#[test]
#[ignore = "takes a minute; run by .ci/nightly"]
fn the_knee_of_a_server_is_found_under_real_load() {
    const KNEE_PER_S: f64 = 1000.0;
    let _alone = ALONE.lock();
    let server = Behaviour::Queue { per_s: KNEE_PER_S, saved: Duration::from_secs(1) };
    let found = search(0.8 * KNEE_PER_S, 1e5, |rate, longer| {
        let duration = Duration::from_secs(if longer { 6 } else { 3 });
        let mut probe = Probe::of(rate, &measure(server, rate, duration, 100_000));
        // On a busy machine the generator is late at every rate, and no probe would count. Its lag hardly moves the median.
        probe.invalid.retain(|flaw| !flaw.contains("was late"));
        probe.kept = probe.response.p50_ms < 50.0 && probe.errors <= 0.001 && probe.per_s >= rate * 0.98;
        Some(probe)
    });
    let told = |probe: &Probe| (probe.rate, probe.per_s, probe.response.p50_ms, probe.kept);
    let tried: Vec<_> = found.probes.iter().map(told).collect();
    let rate = found.rate.unwrap_or_else(|| panic!("no rate was found: {tried:?}"));
    assert!((rate / KNEE_PER_S - 1.0).abs() < 0.03, "found {rate}, the knee is {KNEE_PER_S}: {tried:?}");
}
