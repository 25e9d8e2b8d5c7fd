//! `assay run --scenario`: files of steps, suites, and the protocol for tests.

use crate::support::folder::Folder;
use crate::support::program::without_python;
use cluster::testbed::Need;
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
fn node_that_is_cut_off_is_not_taken_for_the_leader() {
    if without_python() || cluster::netns::available().is_err() {
        crate::skip("this test needs Python and namespaces");
        return;
    }
    let dir = Folder::new();
    dir.run("init --tests store.toml").exits(0);
    dir.write("store.toml", &format!("leader = 'test $NODE = n1'\n{}", dir.read("store.toml")));
    let mut session = Session::begin(&dir, "run --system-file store.toml --scenario - --own-client");
    assert_eq!(session.ask(json!({"cut": "n1", "from": "n2"}))["ok"], true);
    assert_eq!(session.ask(json!({"wait": "leader"}))["node"], "n1");
    assert_eq!(session.ask(json!({"cut": "n1", "from": "n3"}))["ok"], true);
    assert_eq!(session.ask(json!({"wait": "leader", "within": "1s"}))["ok"], false);
    session.ask(json!({"verdict": true}));
    session.assay.wait().unwrap();
}

#[test]
fn calls_right_after_a_start_and_after_a_held_call_are_seen() {
    if without_python() || cluster::Lack::of_hosts(Need::Syscalls, cluster::Kind::Local).is_some() {
        crate::skip("this test needs Python and a tracer");
        return;
    }
    let dir = Folder::new();
    dir.run("init --tests store.toml").exits(0);
    let start =
        r#"'for file in "$DATA/old" "$DATA/1-2" "$DATA/new"; do : > "$file"; done; exec python3 server.py'"#;
    dir.write("store.toml", &dir.read("store.toml").replace(r#""exec python3 server.py""#, start));
    let mut session =
        Session::begin(&dir, "run --system-file store.toml --scenario - --own-client --out a-b");
    let before = |file| json!({"before": "create", "file": file, "at": "n2"});
    let steps = json!([{"kill": "n2"}, {"start": "n2"}, before("*-*"), before("*")]);
    assert_eq!(session.ask(steps)["event"], "create new at n2");
    session.ask(json!({"verdict": true}));
    session.assay.wait().unwrap();
}

#[test]
fn each_step_needs_its_own_proof() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    let write = r#"{ request = "write", to = "n2", expect = "ok" }"#;
    let never = r#"{ wait = "log", text = "never", within = "10ms", optional = true }"#;
    let false_assert = r#"{ run = "false", on = "n1", assert = "ok" }"#;
    for (steps, status, text) in [
        (
            format!(r#"{{ pause = "n3", for = "10ms" }}, {{ drop = "renamed" }}, {write}"#),
            3,
            "missed the store",
        ),
        (
            format!(r#"{{ pause = "n3", for = "10ms" }}, {{ drop = "renamed", optional = true }}, {write}"#),
            0,
            "which missed",
        ),
        (format!(r#"{{ drop = "renamed" }}, {false_assert}"#), 3, "missed the store"),
        (
            format!(
                r#"{{ pause = "n3", for = "10ms" }}, {{ drop = "renamed", optional = true }}, {false_assert}"#
            ),
            3,
            "does not hold",
        ),
        (r#"{ run = "echo 1", on = "n1", assert = { value = 1 } }"#.to_owned(), 0, "valid"),
        (format!("{never}, {false_assert}"), 0, "whose situation was skipped"),
        (r#"{ run = "missing-client | grep .", on = "n1", assert = "fail" }"#.to_owned(), 3, "could not run"),
    ] {
        dir.write("s.toml", &format!("version = 2\nsteps = [{steps}]"));
        dir.run(&format!("{SOUND} s.toml --verbose")).exits(status).prints(text);
    }
}

const SPREADING: &str = "run --program @broadcast.py --workload broadcast --seed 1 --scenario";
/// The nodes send this type, but never with this field.
const PRECAUTION: &str = r#"{ drop = "spread", where = { urgent = true } }"#;

#[test]
fn fault_that_misses_is_unknown_in_every_version() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    let pause = r#"{ pause = "n3", for = "10ms" }"#;
    let optional = PRECAUTION.replace("where", "optional = true, where");
    for (key, steps, status, text) in [
        ("", format!("{pause}, {PRECAUTION}"), 3, "it missed the store"),
        ("version = 1", format!(r#"{pause}, {{ drop = "spraed" }}"#), 3, "no node sent the type `spraed`"),
        ("", format!("{pause}, {optional}"), 0, "which missed the store"),
        ("", optional, 3, "no fault of the steps took effect"),
    ] {
        dir.write("s.toml", &format!("{key}\nsteps = [{steps}]"));
        dir.run(&format!("{SPREADING} s.toml --verbose")).exits(status).prints(text);
    }
    let mut session = Session::begin(&dir, &format!("{SPREADING} -"));
    assert_eq!(session.ask(json!({"version": 1})), json!({"ok": true}));
    let steps = json!([{"pause": "n3", "for": "10ms"}, {"drop": "spread", "where": {"urgent": true}}]);
    assert_eq!(session.ask(steps)["ok"], true);
    assert_eq!(session.ask(json!({"verdict": true}))["verdict"], "unknown");
    session.assay.wait().unwrap();
}

#[test]
fn log_line_from_before_a_fault_ends_no_wait() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.run("init --tests store.toml").exits(0);
    dir.write("store.toml", &dir.read("store.toml").replace("exec python3", "echo began; exec python3"));
    let mut session = Session::begin(&dir, "run --system-file store.toml --scenario - --own-client");
    let wait = |within| json!({"wait": "log", "text": "began", "within": within});
    assert_eq!(session.ask(json!([{"kill": "n2"}, wait("50ms")]))["ok"], false);
    assert_eq!(session.ask(json!([{"start": "n2"}, wait("60s")]))["node"], "n2");
    session.assay.wait().unwrap();
}

#[test]
fn scenarios_that_do_not_run_are_named() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    std::fs::create_dir_all(dir.join("calm/disks/old")).unwrap();
    for file in ["calm/a.toml", "calm/b.tml", "calm/disks/old/c.toml"] {
        dir.write(file, r#"steps = [{ request = "write" }]"#);
    }
    dir.run(&format!("{SOUND} ./calm")).exits(0).prints("the subfolder ./calm/disks").prints("./calm/b.tml");
    dir.run(&format!("{SOUND} calm -w lin-kv --time-limit 1s")).prints("--scenario ./calm");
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
    assert!(!dir.join("assay-results").exists());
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
    dir.run("run --replay assay-results/latest").refuses("only that test can repeat it");
}

#[test]
fn own_client_must_be_served_after_the_faults_and_not_without_servers() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.run("init --tests store.toml").exits(0);
    let restart = json!({"kill": "n2", "for": "10ms"});
    for (fault, outcome, reason) in [
        (&restart, "info", "n2 did not serve its last request"),
        (&restart, "fail", "none of 2 writes succeeded"),
        (&json!({"kill": "all"}), "ok", "while no server ran"),
    ] {
        let mut session = Session::begin(&dir, "run --system-file store.toml --scenario - --own-client");
        session.record("write", json!(1), Value::Null);
        assert_eq!(session.ask(fault.clone())["ok"], true);
        for value in [2, 3] {
            let id =
                session.ask(json!({"invoke": "write", "key": "y", "value": value, "to": "n2"}))["id"].take();
            session.ask(json!({"complete": id, "outcome": outcome}));
        }
        session.record("read", Value::Null, json!(1));
        let answer = session.ask(json!({"verdict": true}));
        assert!(answer["reasons"].to_string().contains(reason), "{answer}");
        assert_eq!(session.assay.wait().unwrap().code(), Some(3));
    }
}

#[test]
fn each_restarted_node_needs_a_value_that_survives_and_must_serve_again() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.run("init --tests store.toml").exits(0);
    for (killed, refusal, reason) in [
        (["n2", "n2"], "not the leader", "[]"),
        (["n1", "n2"], "not the leader", "the restart of n1"),
        (["n2", "n2"], "connection refused", "n2 did not serve its last request"),
    ] {
        let mut session = Session::begin(&dir, "run --system-file store.toml --scenario - --own-client");
        let read_at_n2 = |session: &mut Session, mut completion: Value| {
            completion["complete"] =
                session.ask(json!({"invoke": "read", "key": "x", "to": "n2"}))["id"].take();
            assert_eq!(session.ask(completion)["ok"], true);
        };
        read_at_n2(&mut session, json!({"outcome": "ok"}));
        for (value, node) in killed.iter().enumerate() {
            session.record("write", json!(value), Value::Null);
            session.ask(json!({"kill": node, "for": "10ms"}));
        }
        (0..2).for_each(|_| read_at_n2(&mut session, json!({"outcome": "fail", "text": refusal})));
        session.record("read", Value::Null, json!(1));
        let answer = session.ask(json!({"verdict": true}));
        assert!(answer["reasons"].to_string().contains(reason), "{answer}");
        session.assay.wait().unwrap();
    }
}

#[test]
fn element_that_is_added_again_is_no_evidence_and_a_row_is_no_element() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.run("init --tests store.toml").exits(0);
    let mut session = Session::begin(&dir, "run --system-file store.toml --scenario - --own-client -w g-set");
    session.record("add", json!(1), Value::Null);
    assert_eq!(session.ask(json!({"kill": "n1", "for": "10ms"}))["ok"], true);
    session.record("read", Value::Null, json!([]));
    session.record("add", json!(1), Value::Null);
    session.record("read", Value::Null, json!([1]));
    let id = session.ask(json!({"invoke": "read"}))["id"].take();
    assert_eq!(session.ask(json!({"complete": id, "outcome": "ok", "value": [[1]]}))["ok"], false);
    let answer = session.ask(json!({"verdict": true}));
    assert!(answer["reasons"].to_string().contains("no value from before"), "{answer}");
    assert_eq!(session.assay.wait().unwrap().code(), Some(3));
}

/// Records operations of the form `[invocation, result]`, and returns the verdict.
fn verdict_of(dir: &Folder, flags: &str, operations: Value) -> Value {
    let mut session =
        Session::begin(dir, &format!("run --system-file store.toml --scenario - --own-client {flags}"));
    for operation in operations.as_array().unwrap() {
        let id = session.ask(operation[0].clone())["id"].take();
        let answer = session.ask(json!({"complete": id, "outcome": "ok", "value": operation[1]}));
        assert_eq!(answer, json!({"ok": true}), "{operation}");
    }
    let verdict = session.ask(json!({"verdict": true}))["verdict"].take();
    session.assay.wait().unwrap();
    verdict
}

#[test]
fn own_client_gets_verdicts_on_sets_transactions_and_sessions() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.run("init --tests store.toml").exits(0);
    let set = |last: Value| json!([[{"invoke": "add", "value": 7}, null], [{"invoke": "read"}, []], [{"invoke": "read"}, last]]);
    let list = |last: Value| {
        json!([
            [{"invoke": "txn", "value": [["append", 1, 7]]}, [["append", 1, 7]]],
            [{"invoke": "txn", "value": [["r", "1", null]]}, [["r", 1, last]]],
        ])
    };
    let stale = |reader: &str| {
        json!([
            [{"invoke": "write", "key": 1, "value": 7, "session": "a"}, null],
            [{"invoke": "read", "key": 1, "session": reader}, null],
            [{"invoke": "read", "key": 1, "session": "c"}, 7],
        ])
    };
    let mut partly_named = stale("c");
    partly_named[0][0].as_object_mut().unwrap().remove("session");
    for (flags, operations, verdict) in [
        ("-w g-set", set(json!([7])), "valid"),
        ("-w g-set", set(json!([])), "anomaly"),
        ("-w txn-list-append", list(json!([7])), "valid"),
        ("-w txn-list-append", list(json!([])), "anomaly"),
        ("--level read-your-writes", stale("a"), "anomaly"),
        ("--level read-your-writes", stale("b"), "unknown"),
        ("--level read-your-writes", stale("c"), "valid"),
        ("--level read-your-writes", partly_named, "unknown"),
    ] {
        assert_eq!(verdict_of(&dir, flags, operations.clone()), verdict, "{flags}: {operations}");
    }
}

#[test]
fn operation_is_answered_at_its_line_also_during_a_step() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.run("init --tests store.toml").exits(0);
    let mut session = Session::begin(&dir, "run --system-file store.toml --scenario - --own-client");
    writeln!(session.assay.stdin.as_ref().unwrap(), "{}", json!({"sleep": "1h"})).unwrap();
    for (tag, (mut line, error)) in [
        (json!({"invoke": "wirte", "key": "x", "value": 1}), Some("no function `wirte`")),
        (json!({"invoke": "cas", "key": "x", "value": 1}), Some("cas")),
        (json!({"invoke": "write", "key": "x", "value": 1, "session": 1}), None),
        (json!({"invoke": "read", "key": "x", "session": 1}), Some("has the open operation 0")),
        (json!({"invoke": "read", "key": "x", "to": "n9"}), Some("unknown node `n9`")),
        (json!({"invoke": "read", "key": "x"}), None),
        (json!({"complete": 1, "outcome": "ok", "value": [49]}), Some("bytes")),
        (json!({"complete": 1, "outcome": "ok", "value": 1}), None),
        (json!({"complete": 1, "outcome": "ok", "value": 1}), Some("is open")),
        (json!({"kill": "n1"}), Some("take a `tag`")),
    ]
    .into_iter()
    .enumerate()
    {
        line["tag"] = tag.into();
        let answer = session.ask(line.clone());
        assert!(answer["tag"] == tag && answer["ok"] == error.is_none(), "{line}: {answer}");
        assert!(
            error.is_none_or(|words| answer["error"].as_str().unwrap().contains(words)),
            "{line}: {answer}"
        );
    }
    assert_eq!(session.assay.wait().unwrap().code(), Some(3));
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
