//! Runs each change of `examples/program/broken_node.py`, and compares Assay's finding with the one in its table.
//!
//! One client with a fixed seed sends the same requests in every run. Only their number depends on the machine's load.

use crate::support::program::{assay_command, example, without_python};
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::{env, fs, thread};

/// Time limits in ms, and rates. A busy machine gets more time for the requests that show a bug.
const ATTEMPTS: [(u32, u32); 4] = [(400, 400), (3_000, 150), (12_000, 60), (40_000, 30)];
/// A shorter run may end before the change applies, or be `unknown` for its length alone.
const REQUESTS_MIN: u64 = 60;
/// Number of runs that are under load at a time. More would leave each other no CPU.
const LANES: usize = 4;

struct Case {
    change: String,
    workload: String,
    /// A verdict, or a kind of anomaly.
    finding: String,
    /// Each node has one client.
    nodes: u32,
    model: Option<&'static str>,
}

fn case(change: &str, workload: &str, finding: &str) -> Case {
    Case { change: change.into(), workload: workload.into(), finding: finding.into(), nodes: 1, model: None }
}

fn stdout(command: &mut Command) -> String {
    let output = command.output().expect("the program starts");
    assert!(!output.stdout.is_empty(), "{command:?}: {output:?}");
    String::from_utf8(output.stdout).expect("text")
}

fn cases() -> Vec<Case> {
    let table = stdout(&mut Command::new(example("broken_node.py")));
    let row = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [change, workload, finding] => case(change, workload, finding),
        _ => panic!("not three columns: {line}"),
    };
    let mut cases: Vec<Case> = table.lines().map(row).collect();
    // "Every node has ...": each of these nodes is sound alone, but they do not communicate.
    for workload in ["unique-ids", "broadcast", "g-counter", "kafka", "bank"] {
        cases.push(Case { nodes: 2, ..case("sound", workload, "anomaly") });
    }
    cases.push(Case {
        model: Some("serializable"),
        ..case("txn-read-only-stale", "txn-list-append", "valid")
    });
    cases
}

/// The verdict and the kinds of anomalies.
fn findings(results: &Value) -> BTreeSet<&str> {
    let checks = results["workloads"][0]["checks"].as_array().into_iter().flatten();
    let anomalies = checks.filter_map(|check| check["anomalies"].as_array()).flatten();
    anomalies.map(|anomaly| &anomaly["kind"]).chain([&results["verdict"]]).filter_map(Value::as_str).collect()
}

/// Returns the results of a run. It frees its lane after the load, since a node that has lost data gets 10 s to recover it.
fn run(command: &mut Command, lane: &Mutex<()>) -> Value {
    let out = tempfile::tempdir().unwrap();
    let mut turn = Some(lane.lock().unwrap());
    let mut child =
        command.arg("--out").arg(out.path()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let progress: Vec<String> = BufReader::new(child.stderr.take().unwrap())
        .lines()
        .map(Result::unwrap)
        .inspect(|line| drop(turn.take_if(|_| line.ends_with("healing"))))
        .collect();
    child.wait().unwrap();
    let results =
        fs::read(out.path().join("results.json")).unwrap_or_else(|_| panic!("{command:?}: {progress:#?}"));
    serde_json::from_slice(&results).unwrap()
}

/// Repeats the run for longer until it has the expected finding. A false alarm is not repeated.
fn judge(case: &Case, seed: &str, lane: &Mutex<()>) -> Result<(), String> {
    let (mut failure, mut has_other_anomaly) = (String::new(), false);
    for (millis, rate) in ATTEMPTS {
        let mut command = assay_command();
        command.args([
            "run",
            "--program",
            &example("broken_node.py"),
            "--arg",
            &case.change,
            "--faults",
            "none",
        ]);
        command.args(["--workload", &case.workload, "--seed", seed, "--time-limit", &format!("{millis}ms")]);
        command.args([
            "--rate",
            &rate.to_string(),
            "--deadline",
            "20s",
            "--final-reads",
            "10s",
            "--format",
            "json",
        ]);
        command.args(["--nodes", &case.nodes.to_string(), "--concurrency", &case.nodes.to_string()]);
        command.args(case.model.map(|model| format!("--level={model}")));
        // The check during the load ends it at the first anomaly, and a change may cause several kinds.
        command.args(has_other_anomaly.then_some("--no-online"));
        let results = run(&mut command, lane);
        let found = findings(&results);
        let is_long = results["availability"]["served"].as_u64() >= Some(REQUESTS_MIN);
        if found.contains(case.finding.as_str()) && (is_long || found.contains("anomaly")) {
            return Ok(());
        }
        has_other_anomaly |= found.contains("anomaly") && !["valid", "unknown"].contains(&&*case.finding);
        failure = format!(
            "{found:?} instead of {}: {}\n{}",
            case.finding, results["run"]["command"], results["reasons"]
        );
        if is_long && found.contains("anomaly") && case.finding == "valid" {
            break;
        }
    }
    Err(failure)
}

#[test]
fn each_change_of_a_node_gets_its_finding() {
    if without_python() {
        return;
    }
    let seed = env::var("ASSAY_SEED").unwrap_or("1".into());
    println!("seed {seed}");
    let lanes = [const { Mutex::new(()) }; LANES];
    let mut cases = cases();
    // The runs that wait for lost data start first.
    cases.sort_by_key(|case| {
        !["lost", "wrong", "phantom", "anomaly"].iter().any(|word| case.finding.starts_with(word))
    });
    let failures: Vec<String> = thread::scope(|scope| {
        let seed = &seed;
        let start = |(case, lane)| scope.spawn(move || judge(case, seed, lane));
        let runs: Vec<_> = cases.iter().zip(lanes.iter().cycle()).map(start).collect();
        runs.into_iter().filter_map(|run| run.join().unwrap().err()).collect()
    });
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
fn every_workload_has_a_sound_node_and_a_broken_one() {
    if without_python() {
        return;
    }
    let cases = cases();
    for workload in external::WorkloadName::ALL {
        let name = workload.to_string();
        let has = |finding: fn(&str) -> bool| {
            cases.iter().any(|case| case.workload == name && finding(&case.finding))
        };
        assert!(has(|finding| finding == "valid"), "{name}");
        assert!(has(|finding| !["valid", "unknown"].contains(&finding)), "{name}");
    }
}
