//! Measures the CPU time of the load generator's threads, with a null server and without any server.
//! `cargo bench -p assay --bench generator`.

use load::http2::{Connection, Method, Peer};
use load::{Behaviour, Bench, BenchResults, Client, Endpoint, Load, NullServer, Plan, Workload};
use std::hint::black_box;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

/// CPU time of the generator for this number of puts with 256-byte values, by this number of clients.
fn cpu_of(client: Client, clients: usize, puts: u64) -> Duration {
    let server = NullServer::start(Behaviour::Echo).expect("a port");
    let endpoint = Endpoint::parse(&server.address().to_string()).expect("an address");
    let workload = Workload { preload: false, ..Workload::named("put").expect("it is known") };
    let load = Load::Closed { clients, operations_max: Some(puts) };
    let plan = Plan::new(vec![endpoint], workload, load, Duration::from_secs(3600));
    let bench = Bench { plan, client, watched: Vec::new() };
    let results = bench.run(None, BenchResults::default(), &AtomicBool::new(false), |_| {});
    let (results, sum) = results.expect("nothing is written");
    assert_eq!((sum.ok(), sum.failed()), (puts, 0), "{:?}", results.error);
    Duration::from_nanos(sum.cpu_ns)
}

/// The response to a put, as a server sends it: headers, message, trailers.
fn answer(stream: u32) -> Vec<u8> {
    let frame = |kind: u8, flags: u8, payload: &[u8]| {
        let length = (payload.len() as u32).to_be_bytes();
        let head = [&length[1..], &[kind, flags], &stream.to_be_bytes()].concat();
        [&head[..], payload].concat()
    };
    let message = [0, 0, 0, 0, 4, 0x0a, 2, 0x18, 7];
    [
        frame(1, 4, b"\x88\x0f\x10\x10application/grpc"),
        frame(0, 0, &message),
        frame(1, 5, b"\x00\x0bgrpc-status\x010"),
    ]
    .concat()
}

/// Time to encode this number of puts and to decode their responses.
fn without_a_server(puts: u64) -> Duration {
    const BATCH: u32 = 64;
    let request = vec![7; 280];
    let mut connection = Connection::new(&Peer::plain("localhost:2379"));
    // Empty settings, which allow an unlimited number of calls.
    connection.receive(&[0, 0, 0, 4, 0, 0, 0, 0, 0], |(), _| {}).expect("they are valid");
    // The flow-control windows are never exhausted, because all sent data is acknowledged at once.
    let update = [&[0, 0, 4, 8, 0, 0, 0, 0, 0][..], &20_000_u32.to_be_bytes()].concat();
    let (mut next, mut answered) = (1, 0);
    let mut took = Duration::ZERO;
    while answered < puts {
        let answers: Vec<u8> = (0..BATCH).flat_map(|n| answer(next + 2 * n)).collect();
        next += 2 * BATCH;
        let start = Instant::now();
        for _ in 0..BATCH {
            connection.send((), Method::Put, black_box(&request));
        }
        let written = connection.output().len();
        connection.wrote(written);
        connection.receive(&answers, |(), outcome| answered += u64::from(outcome.is_ok())).expect("valid");
        connection.receive(&update, |(), _| {}).expect("valid");
        took += start.elapsed();
    }
    took.mul_f64(puts as f64 / answered as f64)
}

/// Prints the median, the least and the most time per put of five samples.
fn measure(name: &str, puts: u32, sample: impl Fn(u64) -> Duration) {
    let mut times = [(); 5].map(|()| sample(puts.into()) / puts);
    times.sort();
    println!("{name}: {:.2?} per put ({:.2?} to {:.2?})", times[2], times[0], times[4]);
}

fn main() {
    for (client, name, puts) in [(Client::Raw, "raw", 500_000), (Client::Tonic, "tonic", 50_000)] {
        for clients in [16, 256, 1000] {
            measure(&format!("{name}, {clients} clients"), puts, |puts| cpu_of(client, clients, puts));
        }
    }
    measure("HTTP/2 without IO", 2_000_000, without_a_server);
}
