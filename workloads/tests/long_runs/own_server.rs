//! Runs and benches of Assay's own server with faults and signals. None may leave a process behind.

use crate::support::folder::{Finished, Folder};
use crate::support::verdict::assert_no_alarm;
use serde_json::Value;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use std::{fs, thread};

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

/// A run in which every check had enough operations for a verdict, with its results in `out`. A busy machine serves fewer, so
/// each try lasts twice as long as the one before. No try may raise an alarm.
fn run_until_all_checks_decide(flags: &str) -> (Folder, Finished, Value) {
    let mut seconds = 12;
    loop {
        let dir = Folder::new();
        let output = dir.run(&format!("run --time-limit {seconds}s {flags} --out out"));
        let results = dir.results("out", &output);
        assert_no_alarm(output.status, &results, &output.text);
        let workloads = results["workloads"].as_array().unwrap();
        let mut checks = workloads.iter().flat_map(|workload| workload["checks"].as_array().unwrap());
        if checks.all(|check| check["verdict"] == "valid") {
            return (dir, output, results);
        }
        assert!(seconds < 96, "too few operations in {seconds} s: {}", output.text);
        seconds *= 2;
    }
}

#[test]
fn a_run_on_plain_processes_is_valid_and_reported() {
    let flags = "--cluster local --faults kill-one --rate 150 --concurrency 6 --seed 11";
    let (dir, output, results) = run_until_all_checks_decide(flags);
    let out = dir.join("out");
    let is_valid = results["verdict"] == "valid";

    // The last line is the command that repeats the run.
    let last = output.stdout.lines().last().unwrap();
    assert!(last.starts_with("repeat ") && last.ends_with("--seed 11"), "{last}");

    // Every workload has a history, operations and checks, and every fault has a proof.
    let workloads = results["workloads"].as_array().unwrap();
    let names: Vec<&str> = workloads.iter().map(|workload| workload["name"].as_str().unwrap()).collect();
    let all = ["kv", "register", "append", "set", "txn", "bank", "watch", "lease", "lock", "election", "api"];
    assert_eq!(names, all);
    for workload in workloads {
        assert!(workload["checks"].as_array().unwrap().len() > 2, "{workload}");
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
    let line = "run --cluster local --nodes 1 --faults none --seed 5 --workload set --time-limit 600s --rate 100 --out out";
    let mut running = dir.command(line).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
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
