//! `assay run --scenario`: files of steps, suites, and the protocol for tests.

use crate::folder::Folder;
use crate::program::without_python;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Stdio};

/// Every node has its own copy, and passes writes on without waiting.
const STALE: &str = "run --program @lin_kv_stale.py --seed 1 --scenario";
const SOUND: &str = "run --program @lin_kv.py --seed 1 --scenario";
const STALE_READ: &str = r#"steps = [
  { isolate = "n2" },
  { request = "write", key = "x", to = "n1", expect = "ok" },
  { request = "read", key = "x", to = "n2" },
]"#;

#[test]
fn suite_has_a_case_for_each_file_and_its_runs_replay() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    std::fs::create_dir(dir.join("suite")).unwrap();
    dir.write("suite/stale-read.toml", STALE_READ);
    dir.write("suite/pause.toml", r#"steps = [{ pause = "any", for = "50ms" }]"#);
    dir.run(&format!("{SOUND} suite/pause.toml")).exits(0);
    dir.run(&format!("{STALE} suite --out all")).exits(1);
    let junit = dir.read("all/junit.xml");
    assert!(junit.contains("stale-read") && junit.contains("pause"), "{junit}");

    dir.run(&format!("{STALE} suite/stale-read.toml --out stale")).exits(1).prints("not-linearizable");
    assert!(dir.read("stale/steps.txt").contains(r#"line 2, { isolate = "n2" } -> {"nodes":["n2"]}"#));
    std::fs::remove_dir_all(dir.join("suite")).unwrap();
    dir.run("run --replay stale --env UNUSED=1").exits(1).prints("not-linearizable");
}

#[test]
fn unreached_step_is_unknown_and_failed_assert_is_an_anomaly() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    for (step, status, text) in [
        (r#"{ before = "send", type = "vote", within = "200ms" }"#, 3, "was not reached"),
        (r#"{ request = "write", expect = "fail" }"#, 3, "was not reached"),
        (r#"{ run = "echo $NODE", on = "n2", assert = { value = "n1" } }"#, 1, "failed-assert"),
    ] {
        dir.write("s.toml", &format!("steps = [{step}]"));
        dir.run(&format!("{SOUND} s.toml")).exits(status).prints(text);
    }
}

#[test]
fn mistake_is_refused_with_its_line_before_the_start() {
    let dir = Folder::new();
    for (step, text) in [
        (r#"{ kil = "n1" }"#, "kil"),
        (r#"{ kill = "a" }"#, "`a`"),
        (r#"{ kill = "n9" }"#, "`n9`"),
        (r#"{ fault = "flood" }"#, "flood"),
    ] {
        dir.write("s.toml", &format!("steps = [\n  {{ sleep = \"1s\" }},\n  {step},\n]"));
        dir.run("run --program /bin/cat --scenario s.toml").refuses("s.toml:3:").refuses(text);
    }
    assert!(!dir.join("store").exists());
}

struct Session {
    assay: Child,
    answers: BufReader<ChildStdout>,
}

impl Session {
    fn begin(dir: &Folder, line: &str) -> Session {
        let mut assay = dir.command(line).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let answers = BufReader::new(assay.stdout.take().unwrap());
        let mut session = Session { assay, answers };
        assert_eq!(session.receive()["version"], 1);
        session
    }

    fn receive(&mut self) -> Value {
        let mut line = String::new();
        self.answers.read_line(&mut line).unwrap();
        serde_json::from_str(&line).expect(&line)
    }

    fn ask(&mut self, line: Value) -> Value {
        writeln!(self.assay.stdin.as_ref().unwrap(), "{line}").unwrap();
        self.receive()
    }

    fn record(&mut self, f: &str, value: Value, result: Value) {
        let id = self.ask(json!({"invoke": f, "key": "x", "value": value}))["id"].take();
        assert_eq!(self.ask(json!({"complete": id, "outcome": "ok", "value": result})), json!({"ok": true}));
    }
}

#[test]
fn own_client_is_valid_only_after_it_has_read_its_writes_back() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.run("init --tests store.toml").exits(0);
    for (read, verdict) in [(Some(json!(1)), "valid"), (Some(Value::Null), "anomaly"), (None, "unknown")] {
        let mut session = Session::begin(&dir, "run --system-file store.toml --scenario - --own-client");
        session.record("write", json!(1), Value::Null);
        assert_eq!(session.ask(json!({"kill": "n9"}))["ok"], false);
        read.into_iter().for_each(|value| session.record("read", Value::Null, value));
        assert_eq!(session.ask(json!({"verdict": true}))["verdict"], verdict);
        session.assay.wait().unwrap();
    }
}

#[test]
fn own_client_must_read_a_value_from_before_the_fault() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.run("init --tests store.toml").exits(0);
    let mut session = Session::begin(&dir, "run --system-file store.toml --scenario - --own-client");
    session.record("write", json!(1), Value::Null);
    assert_eq!(session.ask(json!({"kill": "n1", "for": "10ms"}))["ok"], true);
    session.record("write", json!(2), Value::Null);
    session.record("read", Value::Null, json!(2));
    let answer = session.ask(json!({"verdict": true}));
    assert!(answer["reasons"].to_string().contains("no value from before"), "{answer}");
    assert_eq!(session.assay.wait().unwrap().code(), Some(3));
    dir.run("run --replay store/latest").refuses("only that test can repeat it");
}

#[test]
fn test_that_ends_in_a_fault_leaves_no_node() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    let mut session = Session::begin(&dir, &format!("{SOUND} - --out out"));
    assert_eq!(session.ask(json!({"pause": "n1"}))["nodes"], json!(["n1"]));
    // `wait` closes the pipe, as the death of a test does.
    assert_eq!(session.assay.wait().unwrap().code(), Some(3));
    let results: Value = serde_json::from_str(&dir.read("out/results.json")).unwrap();
    let pid = results["faults"][0]["proof"]["n1"]["pid"].as_u64().expect("the proof names the process");
    assert!(!std::path::Path::new(&format!("/proc/{pid}")).exists());
}
