//! `assay run --program`: verdicts, exit status, the folder of the run, and flags that do not apply.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

fn assay(dir: &Path, args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_assay")).args(args).current_dir(dir).output().expect("assay runs")
}

pub(crate) fn example(name: &str) -> String {
    let path: PathBuf = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/program").join(name);
    path.display().to_string()
}

/// Whether Python is missing, so that the calling test is skipped.
pub(crate) fn without_python() -> bool {
    let missing = Command::new("python3").arg("--version").output().is_err();
    if missing {
        eprintln!("SKIPPED: python3 is missing; on Debian: apt-get install python3");
    }
    missing
}

#[test]
fn runs_of_programs_have_verdicts_and_reports() {
    if without_python() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    for (name, workload, faults, status, verdict) in [
        ("echo.py", "echo", "pause", 0, "valid"),
        ("lin_kv_stale.py", "lin-kv", "partition", 1, "anomaly"),
        ("echo.py", "unique-ids", "none", 3, "unknown"),
    ] {
        let program = example(name);
        let args = ["run", "--program", &program, "--workload", workload, "--faults", faults];
        let run =
            assay(dir.path(), &[&args[..], &["--time-limit", "3s", "--rate", "100", "--seed", "1"]].concat());
        let text = String::from_utf8_lossy(&run.stdout).into_owned();
        assert_eq!(run.status.code(), Some(status), "{text}{}", String::from_utf8_lossy(&run.stderr));
        assert!(text.contains(verdict) && text.contains("--program"), "{text}");
        let out = dir.path().join("store/latest");
        for file in ["results.json", "report.html", "junit.xml", "summary.md", "nodes/n1.log"] {
            assert!(out.join(file).is_file(), "{file}");
        }
        let history = out.join(workload).join("history.jsonl");
        if status != 3 {
            let check = assay(dir.path(), &["check", &history.display().to_string()]);
            assert_eq!(check.status.code(), Some(status), "the stored history has the same verdict");
        }
        if status == 1 {
            let again = assay(dir.path(), &["run", "--replay", "store/latest"]);
            assert_eq!(again.status.code(), Some(status), "{}", String::from_utf8_lossy(&again.stderr));
            let command = |text: &str| text.lines().last().map(str::to_owned);
            assert_eq!(command(&String::from_utf8_lossy(&again.stdout)), command(&text), "the same run");
        }
    }
}

#[test]
fn several_workloads_end_with_the_worst_verdict() {
    if without_python() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("w.toml"), "[unique-ids]\nrate = 70\n[lock]\nrate = 90").unwrap();
    let program = example("single_node.py");
    let run = assay(
        dir.path(),
        &["run", "--program", &program, "--workload-file", "w.toml", "--time-limit", "2s", "--out", "out"],
    );
    assert_eq!(run.status.code(), Some(1), "{run:?}");
    for (workload, rate) in [("unique-ids", "--rate 70"), ("lock", "--rate 90")] {
        let results = fs::read_to_string(dir.path().join("out").join(workload).join("results.json")).unwrap();
        assert!(results.contains(rate) && results.contains("--workload-file w.toml"), "{results}");
    }
}

#[test]
fn flags_that_do_not_apply_to_programs_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    for (args, text) in [
        (&["--program", "/bin/cat"][..], "--program needs --workload, one of echo"),
        (&["--program", "/bin/cat", "--workload", "kv"], "there are echo"),
        (&["--program", "/missing", "--workload", "echo"], "name an existing program"),
        (&["--program", "/bin/cat", "--workload", "echo", "--cluster", "local"], "--cluster does not apply"),
        (
            &["--program", "/bin/cat", "--workload", "echo", "--faults", "member-shrink"],
            "describe the store in a system file",
        ),
        (
            &["--program", "/bin/cat", "--workload", "echo", "--nodes", "1", "--faults", "partition"],
            "needs 2 nodes",
        ),
        (&["--loss", "5"], "--program"),
        (
            &["--program", "/bin/cat", "--workload", "echo", "--latency", "n1/n2=5ms"],
            "groups are for servers",
        ),
        (&["--cluster", "local", "--latency", "5ms"], "--cluster netns"),
    ] {
        let run = assay(dir.path(), &[&["run"], args].concat());
        let errors = String::from_utf8_lossy(&run.stderr);
        assert_eq!(run.status.code(), Some(2), "{args:?}: {errors}");
        assert!(errors.contains(text), "{args:?}: {errors}");
    }
    assert!(fs::read_dir(dir.path()).unwrap().next().is_none(), "nothing is written");
}

#[test]
fn unsupported_workload_ends_the_run_at_once() {
    if without_python() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let program = example("echo.py");
    let run = assay(
        dir.path(),
        &[
            "run",
            "--program",
            &program,
            "-w",
            "g-set",
            "--faults",
            "kill",
            "--time-limit",
            "100s",
            "--out",
            "out",
        ],
    );
    assert_eq!(run.status.code(), Some(3), "{run:?}");
    let results = workloads::report::read(&dir.path().join("out")).unwrap();
    assert!(results.reasons[0].contains("does not support"), "{:?}", results.reasons);
    assert!(results.run.duration_s < 100.0 && results.faults.is_empty(), "{results:?}");
}

#[test]
fn workloads_run_side_by_side_on_their_own_keys() {
    if without_python() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let flags =
        "run -w register+append+set+bank --nodes 1 --time-limit 2s --rate 600 --seed 1 --out run --program";
    let output = assay(dir.path(), &Vec::from_iter(flags.split(' ').chain([&*example("single_node.py")])));
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    assert!(fs::read_to_string(dir.path().join("run/bank/history.jsonl")).unwrap().contains("300000000"));
}
