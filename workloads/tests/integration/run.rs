//! Tests complete runs with the program `assay`.

use crate::support::folder::{Finished, Folder, finish};
use crate::support::verdict::assert_no_alarm;
use serde_json::Value;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use std::{fs, thread};

const ONE_NODE: &str = "run --cluster local --nodes 1 --faults none --seed 5";

fn comes_true_within(seconds: u32, condition: impl Fn() -> bool) -> bool {
    (0..100 * seconds).any(|_| {
        thread::sleep(Duration::from_millis(10));
        condition()
    })
}

/// Processes whose arguments contain `dir`.
fn processes_of(dir: &Path) -> Vec<String> {
    let dir = dir.to_string_lossy().into_owned();
    let lines = fs::read_dir("/proc").unwrap().filter_map(|entry| {
        let line = fs::read(entry.ok()?.path().join("cmdline")).ok()?;
        Some(String::from_utf8_lossy(&line).replace('\0', " "))
    });
    lines.filter(|line| line.contains(&dir)).collect()
}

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

#[test]
fn a_run_on_plain_processes_is_valid_and_reported() {
    let dir = Folder::new();
    let out = dir.join("out");
    let start = "run --cluster local --faults kill-one --time-limit 12s --rate 150";
    let output = dir.run(&format!("{start} --concurrency 6 --seed 11 --out out"));
    let results = dir.results("out", &output);
    let is_valid = assert_no_alarm(output.status, &results, &output.text);

    // The last line is the command that repeats the run.
    let last = output.stdout.lines().last().unwrap();
    assert!(last.starts_with("repeat ") && last.ends_with("--seed 11"), "{last}");

    // Every workload has a history, operations and checks, and every fault has a proof.
    let workloads = results["workloads"].as_array().unwrap();
    let names: Vec<&str> = workloads.iter().map(|workload| workload["name"].as_str().unwrap()).collect();
    let all = ["kv", "register", "append", "set", "txn", "bank", "watch", "lease", "lock", "election", "api"];
    assert_eq!(names, all);
    for workload in workloads {
        let checks = workload["checks"].as_array().unwrap();
        assert!(checks.len() > 2 && checks.iter().all(|check| check["verdict"] == "valid"), "{workload}");

        assert!(workload["response"]["count"].as_u64().unwrap() > 0, "{workload}");
    }
    let faults = results["faults"].as_array().unwrap();
    assert!(!faults.is_empty());
    for fault in faults {
        assert_eq!(fault["f"], "kill");
        assert!(!fault["proof"].is_null() && fault["end_s"].is_number(), "{fault}");
        assert!(fault["impact"]["during"]["due"].as_u64().unwrap() > 0, "{fault}");
    }
    assert!(results["availability"]["served"].as_u64().unwrap() > 100, "{}", results["availability"]);

    // The nodes' logs are kept, and their data too unless nothing was wrong.
    let mut left: Vec<String> = fs::read_dir(out.join("nodes"))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().to_string_lossy().into_owned())
        .filter(|name| name.starts_with("n1.") && name != "n1.log.times")
        .collect();
    left.sort();
    assert_eq!(left, if is_valid { &["n1.log"][..] } else { &["n1.data", "n1.log"] });

    // The page is self-contained and shows the faults, and it can be rebuilt.
    let page = fs::read_to_string(out.join("report.html")).unwrap();
    let heading = format!(" {}</h1>", results["verdict"].as_str().unwrap());
    assert!(page.contains(&heading) && page.contains("kill-one") && page.contains("<svg"), "{page}");
    assert!(!page.contains("https://"));
    // The leader is known, because the members were polled during the load.
    assert!(page.contains("leads, term "), "{page}");
    for file in ["summary.md", "junit.xml"] {
        assert!(fs::read_to_string(out.join(file)).unwrap().contains("kill-one"), "{file}");
    }
    fs::remove_file(out.join("report.html")).unwrap();
    dir.run("report out").exits(0);
    assert_eq!(fs::read_to_string(out.join("report.html")).unwrap(), page);

    // The check of a stored history gives the same verdict.
    for name in names {
        let checked = dir.run(&format!("check out/{name}/history.jsonl"));
        let code = checked.status.code();
        assert!(code == Some(0) || !is_valid && code == Some(3), "{name}: {}", checked.text);
    }
    assert_eq!(processes_of(&out), Vec::<String>::new(), "left running");

    // A replay hits the same nodes. Additional arguments take precedence.
    let again = dir.run("run --replay out --workload set --time-limit 4s --out again");
    let replayed = dir.results("again", &again);
    assert_no_alarm(again.status, &replayed, &again.text);
    let first = |results: &Value| results["faults"][0].clone();
    let (was, is) = (first(&results), first(&replayed));
    assert_eq!(is["value"]["nodes"], was["value"]["nodes"], "{was} {is}");
    again.prints("--seed 11");

    // A run without an anomaly cannot be shrunk.
    dir.run("shrink out").exits(2).says("only a failing one");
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

/// After two interrupts during the load, the run still heals the cluster, stops all processes, writes its results, and
/// reports the interruption.
#[test]
fn an_interrupted_run_ends_everything_and_reports() {
    for cluster in ["local", "auto"] {
        let dir = Folder::new();
        let out = dir.join("out");
        let flags = "--workload register --faults pause --rate 100 --time-limit 600s --seed 5 --out out";
        let mut command = dir.command(&format!("run --cluster {cluster} {flags}"));
        let mut running = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        // Waits until a fault is active, which the history shows.
        let history = out.join("register/history.jsonl");
        let under_way = comes_true_within(60, || {
            fs::read_to_string(&history).is_ok_and(|text| text.contains("nemesis_start"))
        });
        let pid = nix::unistd::Pid::from_raw(i32::try_from(running.id()).unwrap());
        for _ in 0..2 {
            nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGINT).unwrap();
        }
        if !under_way {
            running.kill().unwrap();
        }
        let output = Finished::from(running.wait_with_output().unwrap());
        assert!(under_way, "no fault within a minute: {}", output.text);
        assert_eq!(dir.results("out", &output)["verdict"], "unknown");
        output.exits(3).says("the run was interrupted");
        let text = fs::read_to_string(&history).unwrap();
        let count = |kind: &str| text.matches(&format!("\"type\":\"{kind}\"")).count();
        assert_eq!(count("nemesis_start"), count("nemesis_end"), "a fault is not healed: {text}");
        assert_eq!(processes_of(&out), Vec::<String>::new(), "left running");
    }
}

/// After SIGKILL, no process is left, and the history is readable.
#[test]
fn a_killed_run_leaves_no_process_and_a_readable_history() {
    let dir = Folder::new();
    let out = dir.join("out");
    let line = format!("{ONE_NODE} --workload set --time-limit 600s --rate 100 --out out");
    let mut running = dir.command(&line).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let history = out.join("set/history.jsonl");
    let loaded =
        comes_true_within(60, || fs::read_to_string(&history).is_ok_and(|text| text.lines().count() > 200));
    running.kill().unwrap();
    running.wait().unwrap();
    assert!(loaded, "no load within a minute");
    let gone = comes_true_within(10, || processes_of(&out).is_empty());
    assert!(gone, "left running: {:?}", processes_of(&out));
    let checked = dir.run("check out/set/history.jsonl");
    // There are no final reads, so the verdict cannot be valid. But the history is readable, and contains no anomaly.
    checked.exits(3).says("valid set");
}

#[test]
fn bench_with_faults_reports_verdict_and_outages() {
    let dir = Folder::new();
    let start = "bench --workload ycsb-a --keys 60 --rate 150 --time-limit 8s";
    let output = dir.run(&format!("{start} --warmup 1s --faults kill-one --check all --seed 5 --out out"));
    let out = dir.join("out");
    // A busy machine may be too slow for valid measurements, but not for the verdict.
    assert!(matches!(output.status.code(), Some(0 | 3)), "{}", output.text);
    let results = dir.results("out", &output);
    assert_eq!(results["check"]["verdict"], "valid", "{}", output.text);
    assert!(results["check"]["operations"].as_u64().unwrap() > 500, "{}", results["check"]);
    let faults = results["faults"].as_array().unwrap();
    assert!(!faults.is_empty(), "{}", output.text);
    for fault in faults {
        assert_eq!(fault["fault"], "kill");
        assert!(fault["end_s"].as_f64() > fault["start_s"].as_f64(), "{fault}");
    }
    let page = fs::read_to_string(out.join("report.html")).unwrap();
    assert!(page.contains("Check: valid") && page.contains("recovery s"));
    assert_eq!(processes_of(&dir.join("")), Vec::<String>::new());
    // The history can be checked again.
    dir.run("check out/history.jsonl").exits(0);
}
