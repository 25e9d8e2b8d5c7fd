//! Runs small programs as nodes: the examples of the manual, and programs that break the protocol.

use crate::run::Run;
use checker::Verdict;
use evidence::complaint::ComplaintKind;
use external::{Complaint, Conditions, Subject, WorkloadName};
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

fn nodes(program: &Path, count: usize) -> Subject {
    Subject::program(program, count, Conditions::default()).expect("a program")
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
        let subject = Subject::program(&example(name), 3, conditions).unwrap();
        let run = Run {
            faults: "kill,pause,partition",
            time_limit: Duration::from_secs(6),
            ..Run::new(folder.path(), subject, workload)
        };
        let outcome = run.execute().unwrap();
        assert_eq!((outcome.complaints, outcome.gaps), (vec![], vec![]), "{name}");
        assert!(run.verdict().is_valid(), "{name}: {:?}", run.verdict());
        let history = run.history();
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
        let subject = nodes(&example(name), if keeps { 3 } else { 1 });
        let run = Run {
            faults: "kill-all",
            time_limit: Duration::from_secs(4),
            ..Run::new(folder.path(), subject, WorkloadName::LinKv)
        };
        let outcome = run.execute().unwrap();
        assert_eq!((outcome.complaints, outcome.gaps), (vec![], vec![]), "{name}");
        assert_eq!(run.verdict().is_valid(), keeps, "{name}: {:?}", run.verdict());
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
    let run = Run::new(folder.path(), nodes(&file, 1), WorkloadName::LinKv);
    let complaints = run.execute().unwrap().complaints;
    assert_eq!(complaints.iter().map(|one| one.kind).collect::<Vec<_>>(), [ComplaintKind::HasData]);
    assert_eq!(run.history().operations().len(), 0);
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
        let run = Run {
            faults: "partition",
            time_limit: Duration::from_secs(4),
            ..Run::new(folder.path(), nodes(&example(name), 3), workload)
        };
        run.execute().unwrap();
        assert!(matches!(run.verdict(), Verdict::Anomaly(_)), "{name}: {:?}", run.verdict());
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
    let run = Run {
        time_limit: Duration::from_secs(1),
        ..Run::new(folder.path(), nodes(&program, 1), WorkloadName::Echo)
    };
    let outcome = run.execute().unwrap();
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
    let refused =
        |path: &Path| Subject::program(path, 3, Conditions::default()).expect_err("refused").to_string();
    assert!(refused(&program).contains("chmod +x"), "{}", refused(&program));
    assert!(refused(folder.path()).contains("no file"));
    assert!(refused(&folder.path().join("other")).contains("name an existing program"));
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    assert!(refused(&program).contains("#!"), "{}", refused(&program));
}

#[test]
fn a_stopped_run_leaves_no_process() {
    if without_python() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let run = Run {
        faults: "pause",
        time_limit: Duration::from_secs(600),
        is_cut_short: true,
        ..Run::new(folder.path(), nodes(&example("echo.py"), 3), WorkloadName::Echo)
    };
    assert!(run.execute().unwrap().interrupted);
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
