//! `assay bench` of programs and system files.

use crate::support::folder::{Finished, Folder, finish};
use crate::support::program::{example, without_python};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

/// Runs a benchmark without warm-up, and returns its exit status and results; `None` if Python is missing.
pub(crate) fn bench(dir: &Folder, args: &str) -> Option<(i32, Value)> {
    if without_python() {
        return None;
    }
    let mut command = dir.command(&format!("bench --warmup 0s --format json --out out {args}"));
    let run = finish(command.env("PYTHONPATH", example("")));
    Some((run.status.code().expect("an exit status"), serde_json::from_str(&run.stdout).expect(&run.text)))
}

/// The nodes pass each request on to a service, so the messages of both go through the borrowed pipes.
#[test]
fn program_is_measured_and_checked_across_a_restart() {
    let dir = Folder::new();
    let args = "--program @lin_kv.py --workload ycsb-a --keys 20 --rate 100 --time-limit 3s --deadline 1s --faults kill --check";
    let Some((_, results)) = bench(&dir, args) else { return };
    assert_eq!(results["check"]["verdict"], "valid", "{}", results["check"]);
    let kills = results["faults"].as_array().unwrap();
    assert!(kills.len() > 1, "the other nodes get added kills: {kills:?}");
    assert!(kills.iter().all(|kill| kill["end_s"].is_number()), "{kills:?}");
    assert_eq!(results["disconnects"], kills.len());
    assert!(results["all"]["ok"].as_u64() > Some(200), "{}", results["all"]);
    assert!(results["proofs"][0]["proof"].is_object(), "{}", results["proofs"]);
    for file in ["results.json", "report.html", "intervals.hlog", "history.jsonl"] {
        assert!(dir.join("out").join(file).is_file(), "{file}");
    }
}

#[test]
fn serial_adapter_is_named_as_the_limit() {
    let dir = Folder::new();
    let adapter = "import time\nfrom maelstrom import Node\nnode = Node()\n\
        node.on('add')(lambda request: (time.sleep(0.02), node.reply(request, {'type': 'add_ok'})))\nnode.run(threads=1)\n";
    let system = "nodes = 1\nport = 17000\nstart = 'exec sleep 600'\nready = 'true'\nadapter = 'exec python3 adapter.py'\n[workloads.g-set]\n";
    dir.write("adapter.py", adapter);
    dir.write("store.toml", system);
    // The requests after healing must not replace the observations of the load.
    let args = "--system-file store.toml --cluster local --rate 2000 --time-limit 3s --deadline 500ms --faults pause --fault-time 200ms";
    let Some((status, results)) = bench(&dir, args) else { return };
    let reasons = results["invalid"].to_string();
    assert!(status == 3 && reasons.contains("the adapter was the limit: requests spent"), "{reasons}");
    assert!(
        results["ops"]["add"]["ok"].as_u64() > Some(0),
        "the file's own workload runs: {}",
        results["ops"]
    );
}

/// Measures a program that runs this line of Python before each answer. Returns the exit status, the results and the page.
fn bench_node(line: &str, args: &str) -> Option<(i32, Value, String)> {
    let dir = Folder::new();
    let program = format!(
        "#!/usr/bin/env python3
import json, sys, time
for message in map(json.loads, sys.stdin):
    body = dict(type=message['body']['type'] + '_ok', in_reply_to=message['body']['msg_id'])
    if body['type'] != 'init_ok':
        {line}
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=body)), flush=True)
"
    );
    dir.write_program("node.py", &program);
    let (status, results) = bench(&dir, &format!("--program ./node.py --time-limit 2s {args}"))?;
    Some((status, results, dir.read("out/report.html")))
}

#[test]
fn missed_objective_exits_with_1() {
    for (line, deadline, miss) in [
        ("time.sleep(0.05)", "60s", "of the 40/s that were due"),
        ("continue", "200ms", "none of 80 operations succeeded"),
        (
            "if body['in_reply_to'] % 2: body.update(type='error', code=11)",
            "60s",
            "50 % of the operations failed",
        ),
    ] {
        let args = format!("--nodes 1 --rate 40 --deadline {deadline} --require p90<60s");
        let Some((status, results, page)) = bench_node(line, &args) else { return };
        let reasons = results["reasons"].to_string();
        assert!(
            status == 1 && results["verdict"] == "anomaly" && reasons.contains(miss),
            "{line}: {reasons}"
        );
        assert!(page.contains(" is missed") && page.contains(miss), "{line}");
    }
}

#[test]
fn met_objective_exits_with_0() {
    let args = "--nodes 1 --rate 1 --deadline 60s --require max{put}<60s";
    let Some((status, results, page)) = bench_node("pass", args) else { return };
    assert!(status == 0 && page.contains("max{put}&lt;60s is met"), "{}", results["reasons"]);
}

#[test]
fn clients_of_a_closed_loop_wait_for_a_dead_node() {
    let args = "--nodes 1 --clients 4 --faults kill --fault-time 1s --require outage<500ms";
    let Some((_, results, _)) = bench_node("time.sleep(0.01)", args) else { return };
    assert_ne!(results["objectives"][0]["outcome"], "met", "{}", results["objectives"]);
}

#[test]
fn objective_about_nothing_is_refused() {
    let dir = Folder::new();
    dir.run("bench --require p99{scan}<1s").refuses("the load has no `scan`");
    dir.run("bench --require p99{during-faults}<1s").refuses("needs --faults");
}

#[test]
fn node_that_serves_nothing_makes_a_bench_unknown() {
    let line = "if message['dest'] == 'n2': body.update(type='error', code=11)";
    let Some((status, results, _)) = bench_node(line, "--nodes 2 --rate 40") else { return };
    assert!(status == 3 && results["invalid"].to_string().contains("n2 served no"), "{}", results["invalid"]);
}

#[test]
fn interrupted_search_for_a_rate_writes_its_results() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    let line =
        "bench --program @lin_kv.py --nodes 1 --rate 20 --slo p50<60s --warmup 0s --time-limit 1s --out out";
    let mut child = dir.command(line).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut progress = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(progress.any(|line| line.contains("/s done")));
    kill(Pid::from_raw(child.id() as i32), Signal::SIGINT).unwrap();
    let run = Finished::from(child.wait_with_output().unwrap());
    run.exits(3).prints("verdict    unknown  interrupted").prints("20.0");
    assert!(
        dir.read("out/report.html").contains("interrupted") && dir.read("out/junit.xml").contains("<error")
    );
}

#[test]
fn comparison_runs_both_systems_in_slices_and_names_each_kind_of_operation() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    let words = "bench --program @lin_kv.py --nodes 1 --workload ycsb-a --keys 5 --rate 40 --warmup 0s --time-limit 1s --rounds 2 --out out";
    let run = finish(dir.command(words).args(["--vs", &format!("program:{}", example("lin_kv.py"))]));
    run.says("pair 1, ").prints("p50 of get").prints("p99 of put").prints("\ncpu ");
    for folder in ["3-a", "4-b"] {
        assert!(dir.read(&format!("out/{folder}/results.json")).contains("\"is_sliced\": true"), "{folder}");
    }
}

#[test]
fn url_is_measured_without_a_file_and_hides_its_secrets() {
    use std::io::{BufRead, BufReader, Write};
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/items/${{key}}", listener.local_addr().unwrap());
    // It refuses every request, and repeats the login in its answer.
    let serve = |stream: std::net::TcpStream| {
        for line in BufReader::new(&stream).lines().map_while(Result::ok) {
            if line.starts_with("Authorization") {
                let length = line.len();
                let _ = write!(&stream, "HTTP/1.1 401 No\r\nContent-Length: {length}\r\n\r\n{line}");
            }
        }
    };
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            std::thread::spawn(move || serve(stream));
        }
    });
    let dir = Folder::new();
    let mut command = dir.command("bench --rate 20 --warmup 0s --time-limit 1s --out out");
    let run = finish(command.args(["--url", &url, "--header", "Authorization: Bearer sesame-1234"]));
    let run = run.exits(3).prints("GET refused").prints("http-401").prints("the login is missing or wrong");
    for text in [run.stdout.clone(), dir.read("out/results.json"), dir.read("out/report.html")] {
        assert!(text.contains("Bearer") && !text.contains("sesame"), "{text}");
    }
}
