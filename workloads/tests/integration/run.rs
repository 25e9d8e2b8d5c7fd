//! Tests complete runs with the program `assay`.

use super::verdict::assert_no_alarm;
use serde_json::Value;
use std::{
    fs,
    path::Path,
    process::{Command, Output, Stdio},
};

fn assay(dir: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_assay"));
    command.current_dir(dir).env("NO_COLOR", "1").stdin(Stdio::null());
    command
}

fn texts(output: &Output) -> String {
    format!("{}\n{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}

fn results(dir: &Path) -> Value {
    serde_json::from_slice(&fs::read(dir.join("results.json")).unwrap()).unwrap()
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
    let dir = tempfile::tempdir().unwrap();
    let output = assay(dir.path())
        .args(["run", "--cluster", "local", "--auth", "--workload", "register,roles", "--faults", "none"])
        .args(["--time-limit", "3s", "--seed", "12", "--out", "out"])
        .output()
        .unwrap();
    let text = texts(&output);
    let results = results(&dir.path().join("out"));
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
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("out");
    let output = assay(dir.path())
        .args(["run", "--cluster", "local", "--faults", "kill-one", "--time-limit", "12s", "--rate", "150"])
        .args(["--concurrency", "6", "--seed", "11", "--out", "out"])
        .output()
        .unwrap();
    assert!(out.join("results.json").is_file(), "{}", texts(&output));
    let results = results(&out);
    let is_valid = assert_no_alarm(output.status, &results, &texts(&output));

    // The last line is the command that repeats the run.
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    let last = stdout.lines().last().unwrap();
    assert!(last.starts_with("repeat ") && last.ends_with("--seed 11"), "{last}");

    // Every workload has a history, operations and checks, and every fault has a proof.
    let workloads = results["workloads"].as_array().unwrap();
    let names: Vec<&str> = workloads.iter().map(|workload| workload["name"].as_str().unwrap()).collect();
    let lasting = ["watch", "lease", "lock", "election", "api"];
    assert_eq!(names, [&["kv", "register", "append", "set", "txn", "bank"][..], &lasting].concat());
    for workload in workloads {
        let checks = workload["checks"].as_array().unwrap();
        assert!(checks.len() > 2 && checks.iter().all(|check| check["verdict"] == "valid"), "{workload}");
        let least = if lasting.iter().any(|name| workload["name"] == *name) { 5 } else { 30 };
        assert!(workload["response"]["count"].as_u64().unwrap() > least, "{workload}");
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
    let again = assay(dir.path()).args(["report", "out"]).output().unwrap();
    assert_eq!(again.status.code(), Some(0), "{}", texts(&again));
    assert_eq!(fs::read_to_string(out.join("report.html")).unwrap(), page);

    // The check of a stored history gives the same verdict.
    for name in names {
        let history = format!("out/{name}/history.jsonl");
        let checked = assay(dir.path()).args(["check", &history]).output().unwrap();
        let code = checked.status.code();
        assert!(code == Some(0) || !is_valid && code == Some(3), "{name}: {}", texts(&checked));
    }
    assert_eq!(processes_of(&out), Vec::<String>::new(), "left running");

    // A replay hits the same nodes. Additional arguments take precedence.
    let again = assay(dir.path())
        .args(["run", "--replay", "out", "--workload", "set", "--time-limit", "4s", "--out", "again"])
        .output()
        .unwrap();
    let replayed = self::results(&dir.path().join("again"));
    assert_no_alarm(again.status, &replayed, &texts(&again));
    let first = |results: &Value| results["faults"][0].clone();
    let (was, is) = (first(&results), first(&replayed));
    assert_eq!(is["value"]["nodes"], was["value"]["nodes"], "{was} {is}");
    assert!(String::from_utf8_lossy(&again.stdout).contains("--seed 11"), "{}", texts(&again));

    // A run without an anomaly cannot be shrunk.
    let shrunk = assay(dir.path()).args(["shrink", "out"]).output().unwrap();
    assert_eq!(shrunk.status.code(), Some(2), "{}", texts(&shrunk));
    assert!(texts(&shrunk).contains("only a failing one"), "{}", texts(&shrunk));
}

/// A history that was modified afterwards is an anomaly, with a witness.
#[test]
fn a_forged_history_is_an_anomaly() {
    let dir = tempfile::tempdir().unwrap();
    let args = ["run", "--cluster", "local", "--nodes", "1", "--workload", "register", "--faults", "none"];
    let output = assay(dir.path())
        .args(args)
        .args(["--time-limit", "3s", "--rate", "100", "--seed", "5", "--out", "out"])
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", texts(&output));
    let path = dir.path().join("out/register/history.jsonl");
    let mut events: Vec<Value> =
        fs::read_to_string(&path).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    // The last read returns a value that was never written.
    let read = |event: &&mut Value| {
        event["type"] == "ok" && event["f"] == "read" && event["value"]["value"].is_number()
    };
    let forged = events.iter_mut().rev().find(read).expect("a read that found something");
    forged["value"]["value"] = 999_999.into();
    let text: String = events.iter().map(|event| format!("{event}\n")).collect();
    fs::write(dir.path().join("forged.jsonl"), text).unwrap();
    let checked = assay(dir.path()).args(["check", "forged.jsonl"]).output().unwrap();
    assert_eq!(checked.status.code(), Some(1), "{}", texts(&checked));
    assert!(texts(&checked).contains("ANOMALY") && texts(&checked).contains("999999"), "{}", texts(&checked));
}

#[test]
fn a_run_without_faults_is_repeated_from_its_folder() {
    let dir = tempfile::tempdir().unwrap();
    let first = assay(dir.path())
        .args(["run", "--cluster", "local", "--nodes", "1", "--workload", "set,roles", "--faults", "none"])
        .args(["--time-limit", "2s", "--rate", "100", "--seed", "5", "--out", "out"])
        .output()
        .unwrap();
    assert_eq!(first.status.code(), Some(0), "{}", texts(&first));
    let again = assay(dir.path()).args(["run", "--replay", "out", "--out", "again"]).output().unwrap();
    assert_eq!(again.status.code(), Some(0), "{}", texts(&again));
    assert!(texts(&again).contains("--seed 5"), "{}", texts(&again));
}

/// A run is compared with an earlier one if their settings match.
#[test]
fn a_baseline_is_a_gate_for_runs_that_are_like_it() {
    let dir = tempfile::tempdir().unwrap();
    let run = |out: &str, more: &[&str]| {
        let args = ["run", "--cluster", "local", "--nodes", "1", "--workload", "set", "--faults", "none"];
        let output = assay(dir.path())
            .args(args)
            .args(["--time-limit", "2s", "--seed", "5", "--out", out])
            .args(more)
            .env("GITHUB_STEP_SUMMARY", dir.path().join("step.md"))
            .output()
            .unwrap();
        (output.status.code(), texts(&output))
    };
    let (code, text) = run("first", &["--rate", "100"]);
    assert_eq!(code, Some(0), "{text}");
    let (code, text) = run("other", &["--rate", "50", "--baseline", "first"]);
    assert_eq!(code, Some(3), "{text}");
    assert!(text.contains("cannot be compared: rate: `50` here, `100` there"), "{text}");
    // No run is worse than a baseline that served almost nothing, and took an hour for each operation.
    let path = dir.path().join("first/results.json");
    let mut poor = results(&dir.path().join("first"));
    poor["availability"]["served"] = 1.into();
    for table in ["service", "punctual"] {
        let functions = poor["workloads"][0].get_mut(table).and_then(Value::as_object_mut);
        functions.into_iter().flatten().for_each(|(_, times)| times["p50_ms"] = 3.6e6.into());
    }
    fs::write(&path, poor.to_string()).unwrap();
    let (code, text) = run("second", &["--rate", "100", "--baseline", "first"]);
    // On a busy machine, a single baseline may not be enough for a decision.
    assert!(matches!(code, Some(0 | 3)), "{text}");
    let checks = results(&dir.path().join("second"))["checks"].clone();
    let baseline = checks.as_array().unwrap().iter().find(|check| check["name"] == "baseline");
    assert_ne!(baseline.expect("the check")["verdict"], "anomaly");
    // Each run has added its summary to the job's page.
    let page = fs::read_to_string(dir.path().join("step.md")).unwrap();
    assert_eq!(page.matches("## Assay: ").count(), 3, "{page}");
}

/// Several consecutive runs, each in its own folder.
#[test]
fn a_soak_is_several_runs_with_one_verdict() {
    let dir = tempfile::tempdir().unwrap();
    let output = assay(dir.path())
        .args(["run", "--profile", "soak", "--cluster", "local", "--nodes", "1", "--workload", "set"])
        .args(["--faults", "none", "--time-limit", "3s", "--rate", "100", "--seed", "5", "--out", "out"])
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", texts(&output));
    let out = dir.path().join("out");
    let series: Value = serde_json::from_slice(&fs::read(out.join("series.json")).unwrap()).unwrap();
    assert_eq!(series["verdict"], "valid");
    let runs = series["runs"].as_array().unwrap();
    assert!(!runs.is_empty() && runs.iter().all(|run| run["verdict"] == "valid"), "{series}");
    assert!(runs[0]["resident_kib"].as_u64().unwrap() > 1000, "{series}");
    assert!(out.join("round-0001/report.html").is_file());
    assert!(texts(&output).contains("--profile soak"), "{}", texts(&output));
}

/// After two interrupts during the load, the run still heals the cluster, stops all processes, writes its results, and
/// reports the interruption.
#[test]
fn an_interrupted_run_ends_everything_and_reports() {
    for cluster in ["local", "auto"] {
        let dir = tempfile::tempdir().unwrap();
        let out = dir.path().join("out");
        let mut running = assay(dir.path())
            .args([
                "run",
                "--cluster",
                cluster,
                "--workload",
                "register",
                "--faults",
                "pause",
                "--rate",
                "100",
            ])
            .args(["--time-limit", "600s", "--seed", "5", "--out", "out"])
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        // Waits until a fault is active, which the history shows.
        let history = out.join("register/history.jsonl");
        let under_way = (0..6000).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(10));
            fs::read_to_string(&history).is_ok_and(|text| text.contains("nemesis_start"))
        });
        let pid = nix::unistd::Pid::from_raw(i32::try_from(running.id()).unwrap());
        for _ in 0..2 {
            nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGINT).unwrap();
        }
        if !under_way {
            running.kill().unwrap();
        }
        let output = running.wait_with_output().unwrap();
        assert!(under_way, "no fault within a minute: {}", texts(&output));
        assert_eq!(output.status.code(), Some(3), "{cluster}: {}", texts(&output));
        assert!(texts(&output).contains("the run was interrupted"), "{}", texts(&output));
        assert_eq!(results(&out)["verdict"], "unknown");
        let text = fs::read_to_string(&history).unwrap();
        let count = |kind: &str| text.matches(&format!("\"type\":\"{kind}\"")).count();
        assert_eq!(count("nemesis_start"), count("nemesis_end"), "a fault is not healed: {text}");
        assert_eq!(processes_of(&out), Vec::<String>::new(), "left running");
    }
}

/// After SIGKILL, no process is left, and the history is readable.
#[test]
fn a_killed_run_leaves_no_process_and_a_readable_history() {
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("out");
    let mut running = assay(dir.path())
        .args(["run", "--cluster", "local", "--nodes", "1", "--workload", "set", "--faults", "none"])
        .args(["--time-limit", "600s", "--rate", "100", "--seed", "5", "--out", "out"])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let history = out.join("set/history.jsonl");
    let loaded = (0..6000).any(|_| {
        std::thread::sleep(std::time::Duration::from_millis(10));
        fs::read_to_string(&history).is_ok_and(|text| text.lines().count() > 200)
    });
    running.kill().unwrap();
    running.wait().unwrap();
    assert!(loaded, "no load within a minute");
    let gone = (0..1000).any(|_| {
        std::thread::sleep(std::time::Duration::from_millis(10));
        processes_of(&out).is_empty()
    });
    assert!(gone, "left running: {:?}", processes_of(&out));
    let checked = assay(dir.path()).args(["check", "out/set/history.jsonl"]).output().unwrap();
    // There are no final reads, so the verdict cannot be valid. But the history is readable, and contains no anomaly.
    assert_eq!(checked.status.code(), Some(3), "{}", texts(&checked));
    assert!(texts(&checked).contains("valid set"), "{}", texts(&checked));
}

#[test]
fn bench_with_faults_reports_verdict_and_outages() {
    let dir = tempfile::tempdir().unwrap();
    let output = assay(dir.path())
        .args(["bench", "--workload", "ycsb-a", "--keys", "60", "--rate", "150", "--time-limit", "8s"])
        .args(["--warmup", "1s", "--faults", "kill-one", "--check", "all", "--seed", "5", "--out", "out"])
        .output()
        .unwrap();
    let out = dir.path().join("out");
    // A busy machine may be too slow for valid measurements, but not for the verdict.
    assert!(matches!(output.status.code(), Some(0 | 3)), "{}", texts(&output));
    let results = results(&out);
    assert_eq!(results["check"]["verdict"], "valid", "{}", texts(&output));
    assert!(results["check"]["operations"].as_u64().unwrap() > 500, "{}", results["check"]);
    let faults = results["faults"].as_array().unwrap();
    assert!(!faults.is_empty(), "{}", texts(&output));
    for fault in faults {
        assert_eq!(fault["fault"], "kill");
        assert!(fault["end_s"].as_f64() > fault["start_s"].as_f64(), "{fault}");
    }
    let page = fs::read_to_string(out.join("report.html")).unwrap();
    assert!(page.contains("Check: valid") && page.contains("recovery s"));
    assert_eq!(processes_of(dir.path()), Vec::<String>::new());
    // The history can be checked again.
    let again = assay(dir.path()).args(["check", "out/history.jsonl"]).output().unwrap();
    assert_eq!(again.status.code(), Some(0), "{}", texts(&again));
}
