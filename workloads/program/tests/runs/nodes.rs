//! Runs small programs as nodes: the examples of the manual, and programs that break the protocol.

use checker::{History, Options, Verdict};
use program::{Complaint, ComplaintKind, Conditions, Config, Fault, Mix, Outcome, WorkloadName};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// Whether Python is missing, so that the calling test is skipped.
pub(crate) fn without_python() -> bool {
    let missing = Command::new("python3").arg("--version").output().is_err();
    if missing {
        crate::skip("python3 is missing; on Debian: apt-get install python3");
    }
    missing
}

fn example(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/program").join(name)
}

pub(crate) fn config(folder: &Path, program: PathBuf, workload: WorkloadName) -> Config {
    Config {
        program,
        system: None,
        compose: None,
        targets: Vec::new(),
        mix: Mix::default(),
        workload,
        nodes: 3,
        conditions: Conditions::default(),
        faults: Vec::new(),
        fault_time: None,
        time_limit: Duration::from_secs(2),
        rate_per_s: 100,
        concurrency: 6,
        deadline: Duration::from_millis(500),
        seed: 1,
        folder: folder.to_owned(),
        history: folder.join("history.jsonl"),
    }
}

#[tokio::main]
async fn run(config: &Config) -> Outcome {
    program::run(config, |_| {}, std::future::pending()).await.expect("a run")
}

fn verdict(config: &Config) -> Verdict {
    let history = History::load(&config.history).expect("a history");
    checker::check(&history, &Options::default()).verdict
}

#[test]
fn correct_examples_are_valid_under_faults() {
    if without_python() {
        return;
    }
    for (name, workload) in [
        ("echo.py", WorkloadName::Echo),
        ("broadcast.py", WorkloadName::Broadcast),
        ("lin_kv.py", WorkloadName::LinKv),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let conditions =
            Conditions { latency: "exponential:2ms".parse().unwrap(), loss: 0.02, duplication: 0.02 };
        let config = Config {
            faults: vec![Fault::Kill, Fault::Pause, Fault::Partition],
            time_limit: Duration::from_secs(6),
            conditions,
            ..config(folder.path(), example(name), workload)
        };
        let outcome = run(&config);
        let problems = (outcome.complaints, outcome.fault_errors, outcome.unread);
        assert_eq!(problems, (vec![], vec![], vec![]), "{name}");
        assert!(verdict(&config).is_valid(), "{name}: {:?}", verdict(&config));
        let history = History::load(&config.history).unwrap();
        assert_eq!(history.faults().len(), 3, "{name}");
        assert!(history.faults().iter().all(|fault| fault.end.is_some() && !fault.proof.is_null()), "{name}");
    }
}

#[test]
fn nodes_without_files_lose_everything_when_all_are_killed() {
    if without_python() {
        return;
    }
    for (name, keeps) in [("lin_kv.py", true), ("single_node.py", false)] {
        let folder = tempfile::tempdir().unwrap();
        let faults = vec![Fault::KillAll];
        let time_limit = Duration::from_secs(4);
        let config =
            Config { faults, time_limit, ..config(folder.path(), example(name), WorkloadName::LinKv) };
        let outcome = run(&Config { nodes: if keeps { 3 } else { 1 }, ..config.clone() });
        assert_eq!((outcome.complaints, outcome.fault_errors), (vec![], vec![]), "{name}");
        assert_eq!(verdict(&config).is_valid(), keeps, "{name}: {:?}", verdict(&config));
    }
}

#[test]
fn a_store_with_values_of_an_earlier_run_is_left_alone() {
    if without_python() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("node.py");
    let program = format!(
        "#!/usr/bin/env python3\nimport sys\nsys.path.append({:?})\nfrom single_node import serve\n\
         serve(lambda request: dict(value=7))\n",
        example("")
    );
    fs::write(&file, program).unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).unwrap();
    let config = Config { nodes: 1, ..config(folder.path(), file, WorkloadName::LinKv) };
    let complaints = run(&config).complaints;
    assert_eq!(complaints.iter().map(|one| one.kind).collect::<Vec<_>>(), [ComplaintKind::HasData]);
    assert_eq!(History::load(&config.history).unwrap().operations().len(), 0);
}

#[test]
fn bugs_of_the_examples_are_found() {
    if without_python() {
        return;
    }
    for (name, workload) in [
        ("echo_mixed_up.py", WorkloadName::Echo),
        ("broadcast_forgetful.py", WorkloadName::Broadcast),
        ("lin_kv_stale.py", WorkloadName::LinKv),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let config = Config {
            faults: vec![Fault::Partition],
            time_limit: Duration::from_secs(4),
            ..config(folder.path(), example(name), workload)
        };
        run(&config);
        assert!(matches!(verdict(&config), Verdict::Anomaly(_)), "{name}: {:?}", verdict(&config));
    }
}

/// Runs a Python program whose function `on` gets each message after `init`, and returns the complaints.
fn complaints(on: &str) -> Vec<Complaint> {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("node.py");
    let text = format!(
        "#!/usr/bin/env python3\n\
         import json, sys, time\n\
         def send(src, dest, **body):\n    print(json.dumps(dict(src=src, dest=dest, body=body)), flush=True)\n\
         def ok(message, **more):\n    body = message['body']\n    \
         send(message['dest'], message['src'], **{{'type': body['type'] + '_ok', 'in_reply_to': body['msg_id'], **more}})\n\
         {on}\n\
         for line in sys.stdin:\n    message = json.loads(line)\n    \
         ok(message) if message['body']['type'] == 'init' else on(message)\n"
    );
    fs::write(&program, text).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    let config = Config {
        nodes: 1,
        time_limit: Duration::from_secs(1),
        ..config(folder.path(), program, WorkloadName::Echo)
    };
    let outcome = run(&config);
    assert!(!left_behind(folder.path()), "no process is left: {on}");
    outcome.complaints
}

/// Whether a process runs whose environment names the folder, as that of a node does.
fn left_behind(folder: &Path) -> bool {
    let folder = folder.display().to_string();
    fs::read_dir("/proc").unwrap().flatten().any(|entry| {
        let environment = fs::read(entry.path().join("environ")).unwrap_or_default();
        String::from_utf8_lossy(&environment).contains(&folder)
    })
}

#[test]
fn broken_programs_are_named_with_their_lines() {
    if without_python() {
        return;
    }
    let programs = [
        (
            "def on(m): print('hello', flush=True); ok(m, echo=m['body']['echo'])",
            ComplaintKind::NoMessage,
            "hello",
        ),
        ("def on(m): ok(m, echo=m['body']['echo']); ok(m, echo=1)", ComplaintKind::AnsweredTwice, "echo_ok"),
        ("def on(m): m['src'] = 'c999'; ok(m)", ComplaintKind::AnsweredAnother, "c999"),
        ("def on(m): m['body']['msg_id'] = 10**9; ok(m)", ComplaintKind::AnswersNothing, "1000000000"),
        ("def on(m): pass", ComplaintKind::Silent, "requests"),
        ("def on(m): time.sleep(3600)", ComplaintKind::Silent, "requests"),
        (
            "def on(m): print('no disk', file=sys.stderr); sys.exit(7)",
            ComplaintKind::Ended,
            "exit status: 7; its log ends: no disk",
        ),
        ("def on(m): send('n1', 'n7', type='x')", ComplaintKind::UnknownDestination, "n7"),
        ("def on(m): send('n7', 'n1', type='x')", ComplaintKind::WrongSource, "n7"),
        ("def on(m):\n    while True: send('n1', 'n1', type='x' * 10**6)", ComplaintKind::Silent, "requests"),
        ("def on(m): ok(m)", ComplaintKind::WrongAnswer, "`echo` was answered by"),
        (
            "def on(m): send('n1', m['src'], type='error', code=10, in_reply_to=m['body']['msg_id'])",
            ComplaintKind::NotSupported,
            "`echo`",
        ),
    ];
    // The runs mostly wait, so they run side by side.
    std::thread::scope(|scope| {
        for (on, kind, text) in programs {
            scope.spawn(move || {
                let complaints = complaints(on);
                let found = complaints.iter().find(|complaint| complaint.kind == kind);
                let found = found.unwrap_or_else(|| panic!("{on}: {complaints:?}"));
                assert!(found.text.contains(text) && found.node == "n1" && found.count > 0, "{on}: {found}");
            });
        }
    });
}

#[test]
fn a_file_that_is_no_program_is_refused_with_a_remedy() {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("node");
    fs::write(&program, "no program").unwrap();
    let refused = |path: &Path| {
        let config = config(folder.path(), path.to_owned(), WorkloadName::Echo);
        config.check().expect_err("refused").to_string()
    };
    assert!(refused(&program).contains("chmod +x"), "{}", refused(&program));
    assert!(refused(folder.path()).contains("no file"));
    assert!(refused(&folder.path().join("other")).contains("name an existing program"));
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    assert!(refused(&program).contains("#!"), "{}", refused(&program));
}

/// Waits until the history has a successful operation.
async fn first_answer(history: &Path) {
    while !fs::read_to_string(history).is_ok_and(|text| text.contains(r#""type":"ok""#)) {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[test]
fn a_stopped_run_leaves_no_process() {
    if without_python() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let config = Config {
        faults: vec![Fault::Pause],
        time_limit: Duration::from_secs(600),
        ..config(folder.path(), example("echo.py"), WorkloadName::Echo)
    };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let run = async { program::run(&config, |_| {}, first_answer(&config.history)).await };
    let outcome = runtime.block_on(run).unwrap();
    assert!(outcome.interrupted);
    assert!(!left_behind(folder.path()));
}

#[test]
fn detached_processes_of_a_node_are_ended() {
    if without_python() {
        return;
    }
    let detach = "def on(m):\n    if m['body']['msg_id'] == 2: import os; os.system('setsid sleep 600 &')\n    \
                  ok(m, echo=m['body']['echo'])";
    assert_eq!(complaints(detach), []);
}

#[test]
fn a_node_that_stops_answering_is_named() {
    if without_python() {
        return;
    }
    let hang =
        "def on(m):\n    if m['body']['msg_id'] > 5: time.sleep(600)\n    ok(m, echo=m['body']['echo'])";
    let kinds: Vec<_> = complaints(hang).iter().map(|complaint| complaint.kind).collect();
    assert_eq!(kinds, [ComplaintKind::Silent]);
}
