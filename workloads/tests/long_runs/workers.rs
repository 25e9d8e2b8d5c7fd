//! `--on local:N`: loads and searches on several workers.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use proto::etcdserverpb::kv_server::{Kv, KvServer};
use proto::etcdserverpb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse,
    RangeRequest, RangeResponse, TxnRequest, TxnResponse,
};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, ChildStderr, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tonic::transport::server::TcpIncoming;
use tonic::{Request, Response, Status};

fn assay(dir: &Path, words: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_assay"));
    command.args(words.split_whitespace()).current_dir(dir).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn bench(dir: &Path, words: &str) -> Value {
    let output = assay(dir, &format!("bench --warmup 0s --format json --out out {words}")).output().unwrap();
    serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&output.stderr)))
}

/// Starts a command, and returns when its standard error has a line with `text`.
fn start_until(dir: &Path, words: &str, text: &str) -> (Child, BufReader<ChildStderr>) {
    let mut child = assay(dir, words).spawn().unwrap();
    let mut errors = BufReader::new(child.stderr.take().unwrap());
    assert!((&mut errors).lines().any(|line| line.unwrap().contains(text)), "no `{text}`");
    (child, errors)
}

fn children(parent: u32) -> Vec<Pid> {
    let is_child = |pid: &i32| {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
        status.contains(&format!("\nPPid:\t{parent}\n"))
    };
    let pids =
        fs::read_dir("/proc").unwrap().filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    pids.filter(is_child).map(Pid::from_raw).collect()
}

/// Delays each put by its key, and keeps the time that each took.
struct Delays(Arc<Mutex<Vec<Duration>>>);

#[tonic::async_trait]
impl Kv for Delays {
    /// With sequential keys, each of four workers gets a range of delays of its own: from 0.8 to 1.6 s up to 3.2 to 6.4 s.
    async fn put(&self, request: Request<PutRequest>) -> Result<Response<PutResponse>, Status> {
        let began = Instant::now();
        let key: u64 = std::str::from_utf8(&request.get_ref().key[1..]).unwrap().parse().unwrap();
        let spread = (key * 7919 % 997) as f64 / 997.0;
        tokio::time::sleep(Duration::from_millis(800 * (1 + key % 4)).mul_f64(1.0 + spread.powi(4))).await;
        self.0.lock().unwrap().push(began.elapsed());
        Ok(Response::new(PutResponse::default()))
    }

    async fn range(&self, _: Request<RangeRequest>) -> Result<Response<RangeResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn delete_range(
        &self,
        _: Request<DeleteRangeRequest>,
    ) -> Result<Response<DeleteRangeResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn txn(&self, _: Request<TxnRequest>) -> Result<Response<TxnResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn compact(&self, _: Request<CompactionRequest>) -> Result<Response<CompactionResponse>, Status> {
        Err(Status::unimplemented(""))
    }
}

/// The server's samples leave out the time in which a request waits for a CPU. So the delays are long, and a busy machine
/// gets further attempts.
#[test]
fn merged_percentiles_are_those_of_all_raw_samples() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let (address, samples) = (listener.local_addr().unwrap(), Arc::default());
    let server = tonic::transport::Server::builder().add_service(KvServer::new(Delays(Arc::clone(&samples))));
    runtime.spawn(server.serve_with_incoming(TcpIncoming::from(listener).with_nodelay(Some(true))));
    let is_close = |_attempt| {
        let load =
            "--on local:4 --rate 250 --time-limit 4s --deadline 60s --key-distribution sequential --prefix k";
        let results = bench(
            tempfile::tempdir().unwrap().path(),
            &format!("--endpoints {address} --quota 1000000000 {load}"),
        );
        let mut raw = std::mem::take(&mut *samples.lock().unwrap());
        assert_eq!((raw.len(), &results["all"]["ok"]), (1000, &1000.into()), "{}", results["invalid"]);
        raw.sort_unstable();
        let errors = [("p50_ms", 500), ("p99_ms", 990), ("p999_ms", 999)].map(|(name, rank)| {
            let merged = results["all"]["service"][name].as_f64().unwrap();
            let raw = raw[rank - 1].as_secs_f64() * 1000.0;
            eprintln!("{name}: merged {merged:.1}, raw {raw:.1}");
            (merged / raw - 1.0).abs()
        });
        errors.iter().all(|error| *error < 0.02)
    };
    assert!((0..3).any(is_close));
}

#[test]
fn each_checked_key_is_in_one_history_across_a_fault() {
    let dir = tempfile::tempdir().unwrap();
    let results = bench(
        dir.path(),
        "--on local:3 --workload ycsb-a --keys 30 --rate 150 --time-limit 4s --deadline 1s --faults kill --check 20",
    );
    assert_eq!(results["check"]["verdict"], "valid", "{}", results["check"]);
    let mut owners = BTreeMap::new();
    for worker in 1..=3 {
        let history =
            checker::History::load(&dir.path().join(format!("out/worker-{worker}/history.jsonl"))).unwrap();
        assert_eq!(history.faults().len(), results["faults"].as_array().unwrap().len());
        for operation in history.operations() {
            assert_eq!(*owners.entry(format!("{:?}", operation.key)).or_insert(worker), worker);
        }
    }
    assert_eq!(owners.len(), 20);
}

#[test]
fn lost_worker_makes_a_bench_invalid_and_is_named() {
    let (dir, store) = (tempfile::tempdir().unwrap(), super::store::store());
    let words =
        format!("bench --on local:2 --endpoints {} --rate 100 --warmup 0s --time-limit 4s", store.address);
    let (child, _errors) = start_until(dir.path(), &words, "response p50");
    kill(children(child.id())[1], Signal::SIGKILL).unwrap();
    let output = child.wait_with_output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    // A reason stands beside the verdict, or else in a line of its own.
    let is_named = |line: &str| {
        (line.starts_with("verdict    unknown  worker ") || line.starts_with("INVALID    worker "))
            && line.contains(" (local): lost")
    };
    assert!(output.status.code() == Some(3) && text.lines().any(is_named), "{text}");
}

#[test]
fn seeds_are_divided_without_gap_or_overlap() {
    let dir = tempfile::tempdir().unwrap();
    let sums = ["", "--on local:2"].map(|on| {
        let output = assay(dir.path(), &format!("sim --seeds 3 --workload register --out sum.json {on}"))
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        let sum: Value = serde_json::from_slice(&fs::read(dir.path().join("sum.json")).unwrap()).unwrap();
        let counts: Vec<_> = sum["rare"].as_object().unwrap().values().map(Value::as_u64).collect();
        assert!(counts.contains(&Some(0)) && counts.iter().max() > Some(&Some(0)), "{sum}");
        assert!(String::from_utf8_lossy(&output.stdout).contains("no seed reached"), "{output:?}");
        (["seeds", "events", "ok", "virtual_us"].map(|name| sum[name].as_u64().unwrap()), counts)
    });
    assert_eq!(sums[0], sums[1]);
}

#[test]
fn usage_error_of_a_workers_soak_is_the_commands() {
    let dir = tempfile::tempdir().unwrap();
    let output = assay(dir.path(), "run --profile soak --on local:2 --cluster local --workload banks")
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(2) && text.contains("(local): --workload"), "{text}");
}

#[test]
fn workers_end_with_their_coordinator() {
    let (dir, store) = (tempfile::tempdir().unwrap(), super::store::store());
    let words = format!("bench --on local:2 --endpoints {} --rate 100 --time-limit 10m", store.address);
    let (mut child, _errors) = start_until(dir.path(), &words, "response p50");
    let workers = children(child.id());
    assert_eq!(workers.len(), 3, "two workers and the janitor of the folder");
    child.kill().unwrap();
    child.wait().unwrap();

    // A zombie has no command line.
    let runs = |pid: &Pid| fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| !line.is_empty());
    let until = Instant::now() + Duration::from_secs(30);
    while workers.iter().any(runs) {
        assert!(Instant::now() < until, "a worker is left");
        std::thread::sleep(Duration::from_millis(10));
    }
}
