//! Short runs of Assay's own server, from the command line to the files. `long_runs` has those with faults.

use crate::support::folder::{Folder, finish};
use crate::support::verdict::assert_no_alarm;
use serde_json::Value;
use std::fs;

const ONE_NODE: &str = "run --cluster local --nodes 1 --faults none --seed 5";

#[test]
fn workloads_run_as_a_user_whose_rights_stay() {
    let dir = Folder::new();
    let start = "run --cluster local --auth --workload register,roles --faults none";
    let output = dir.run(&format!("{start} --time-limit 3s --seed 12 --out out"));
    let text = output.text.clone();
    let results = dir.results("out", &output);
    assert_no_alarm(output.status, &results, &text);
    let checks = results["checks"].as_array().unwrap();
    assert!(
        checks.iter().any(|check| check["name"] == "permissions" && check["verdict"] == "valid"),
        "{text}"
    );
    let changed = |note: &Value| {
        let changes = note.as_str()?.strip_prefix("an administrator made ")?.split(' ').next()?;
        changes.parse::<u64>().ok()
    };
    let changes = results["notes"].as_array().unwrap().iter().find_map(changed);
    assert!(changes.is_some_and(|changes| changes > 0), "seed 12: {text}");
    assert!(results["run"]["command"].as_str().unwrap().contains(" --auth "), "{text}");
}

/// A history that was modified afterwards is an anomaly, with a witness.
#[test]
fn a_forged_history_is_an_anomaly() {
    let dir = Folder::new();
    dir.run(&format!("{ONE_NODE} --workload register --time-limit 3s --rate 100 --out out")).exits(0);
    let path = dir.join("out/register/history.jsonl");
    let mut events: Vec<Value> =
        fs::read_to_string(&path).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    // The last read returns a value that was never written.
    let read = |event: &&mut Value| {
        event["type"] == "ok" && event["f"] == "read" && event["value"]["value"].is_number()
    };
    let forged = events.iter_mut().rev().find(read).expect("a read that found something");
    forged["value"]["value"] = 999_999.into();
    let text: String = events.iter().map(|event| format!("{event}\n")).collect();
    dir.write("forged.jsonl", &text);
    dir.run("check forged.jsonl").exits(1).says("ANOMALY").says("999999");
}

#[test]
fn a_run_without_faults_is_repeated_from_its_folder() {
    let dir = Folder::new();
    dir.run(&format!("{ONE_NODE} --workload set,roles --time-limit 2s --rate 100 --out out")).exits(0);
    dir.run("run --replay out --out again").exits(0).says("--seed 5");
}

/// A run is compared with an earlier one if their settings match.
#[test]
fn a_baseline_is_a_gate_for_runs_that_are_like_it() {
    let dir = Folder::new();
    let run = |flags: &str| {
        let mut command = dir.command(&format!("{ONE_NODE} --workload set --time-limit 2s {flags}"));
        finish(command.env("GITHUB_STEP_SUMMARY", dir.join("step.md")))
    };
    let first = run("--out first --rate 100").exits(0);
    let other = run("--out other --rate 50 --baseline first");
    other.exits(3).says("cannot be compared: rate: `50` here, `100` there");
    // No run is worse than a baseline that served almost nothing, and took an hour for each operation.
    let mut poor = dir.results("first", &first);
    poor["availability"]["served"] = 1.into();
    for table in ["service", "punctual"] {
        let functions = poor["workloads"][0].get_mut(table).and_then(Value::as_object_mut);
        functions.into_iter().flatten().for_each(|(_, times)| times["p50_ms"] = 3.6e6.into());
    }
    dir.write("first/results.json", &poor.to_string());
    let second = run("--out second --rate 100 --baseline first");
    // On a busy machine, a single baseline may not be enough for a decision.
    assert!(matches!(second.status.code(), Some(0 | 3)), "{}", second.text);
    let checks = dir.results("second", &second)["checks"].clone();
    let baseline = checks.as_array().unwrap().iter().find(|check| check["name"] == "baseline");
    assert_ne!(baseline.expect("the check")["verdict"], "anomaly");
    // Each run has added its summary to the job's page.
    let page = dir.read("step.md");
    assert_eq!(page.matches("## Assay: ").count(), 3, "{page}");
}

/// Several consecutive runs, each in its own folder.
#[test]
fn a_soak_is_several_runs_with_one_verdict() {
    let dir = Folder::new();
    let soak = format!("{ONE_NODE} --profile soak --workload set --time-limit 3s --rate 100 --out out");
    dir.run(&soak).exits(0).says("--profile soak");
    let out = dir.join("out");
    let series: Value = serde_json::from_slice(&fs::read(out.join("series.json")).unwrap()).unwrap();
    assert_eq!(series["verdict"], "valid");
    let runs = series["runs"].as_array().unwrap();
    assert!(!runs.is_empty() && runs.iter().all(|run| run["verdict"] == "valid"), "{series}");
    assert!(runs[0]["resident_kib"].as_u64().unwrap() > 1000, "{series}");
    assert!(out.join("round-0001/report.html").is_file());
}
