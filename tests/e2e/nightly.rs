//! `.ci/nightly`: its list drives the workflow and the manual, and each part gets its own result.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
/// Stands in for `assay`. Only `sim` fails, which is not the last step of the part `simulation`.
const PROGRAM: &str = "#!/bin/sh\necho \"called $1\"\n[ \"$1\" != sim ]\n";

fn read(path: &str) -> String {
    fs::read_to_string(Path::new(ROOT).join(path)).unwrap()
}

fn nightly(arguments: &[&str], variables: &[(&str, &str)]) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("assay");
    fs::write(&program, PROGRAM).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    let output = Command::new(Path::new(ROOT).join(".ci/nightly"))
        .args(arguments)
        .env_clear()
        .env("PATH", env::var_os("PATH").unwrap())
        .envs([("ASSAY", &program), ("ASSAY_PLANTED", &program)])
        .env("CARGO_TARGET_DIR", folder.path())
        .envs(variables.iter().copied())
        .output()
        .unwrap();
    eprint!("{}", String::from_utf8_lossy(&output.stderr));
    (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
}

/// The lines of the summary, without their seconds.
fn summary(output: &str) -> Vec<String> {
    let without_seconds = |line: &str| {
        let words: Vec<_> = line.split_whitespace().collect();
        assert!(words[2].parse::<u64>().is_ok() && words[3] == "s", "{line}");
        [&words[..2], &words[4..]].concat().join(" ")
    };
    output.split_once("=== summary\n").unwrap().1.lines().map(without_seconds).collect()
}

fn column(number: usize) -> Vec<String> {
    let (_, rows) = nightly(&["--list"], &[]);
    rows.lines().map(|row| row.split('|').nth(number).unwrap().trim_matches([' ', '`']).to_owned()).collect()
}

#[test]
fn parts_and_needs_have_functions() {
    let parts = read(".ci/nightly-parts");
    let defined = parts.lines().filter_map(|line| line.strip_prefix("part_")?.split('(').next());
    assert_eq!(column(1), Vec::from_iter(defined));
    let needs = read(".ci/nightly-needs");
    for need in column(3).iter().flat_map(|needs| needs.split_terminator(", ")) {
        assert!(needs.contains(&format!("\nneed_{need}()")), "{need}");
    }
}

#[test]
fn workflow_runs_the_parts() {
    let (_, matrix) = nightly(&["--matrix"], &[]);
    let mut unscheduled = column(1);
    unscheduled.retain(|part| !matrix.contains(&format!(r#""part":"{part}""#)));
    // It needs cgroup v1, which GitHub's runners lack.
    assert_eq!(unscheduled, ["kubernetes"]);
    let workflow = read(".github/workflows/nightly.yml");
    for text in [
        "matrix=$(.ci/nightly --matrix)",
        "include: ${{ fromJSON(needs.list.outputs.matrix) }}",
        ".ci/nightly ${{ matrix.part }}",
        "fail-fast: false",
        "ASSAY_NO_SKIP: 1",
    ] {
        assert!(workflow.contains(text), "the workflow lacks {text}");
    }
}

#[test]
fn failure_ends_only_its_own_part() {
    let (status, output) = nightly(&["simulation", "soak"], &[]);
    let calls: Vec<_> = output.lines().filter_map(|line| line.strip_prefix("called ")).collect();
    assert_eq!(calls, ["sim", "run"]);
    assert_eq!(summary(&output), ["FAILED simulation exit status 1", "passed soak"]);
    assert_eq!(status, 1);
}

#[test]
fn missed_bug_fails() {
    let (status, output) = nightly(&["planted"], &[]);
    assert!(summary(&output)[0].starts_with("FAILED planted no anomaly"), "{output}");
    assert_eq!(status, 1);
}

#[test]
fn skip_fails_only_on_request() {
    for (no_skip, expected, result) in [("", 0, "skipped"), ("1", 1, "FAILED")] {
        let (status, output) = nightly(&["gallery", "soak"], &[("ASSAY_NO_SKIP", no_skip)]);
        let lines = summary(&output);
        assert!(lines[0].starts_with(&format!("{result} gallery needs old releases of etcd")), "{output}");
        assert_eq!(lines[1], "passed soak");
        assert_eq!(status, expected);
    }
}

#[test]
fn unknown_part_runs_nothing() {
    assert_eq!(nightly(&["soak", "sook"], &[]), (2, String::new()));
}

#[test]
fn every_confirming_script_is_run() {
    let runner = read("examples/confirm");
    for store in fs::read_dir(Path::new(ROOT).join("examples")).unwrap().flatten() {
        for file in store.path().read_dir().into_iter().flatten().flatten() {
            // A shell script of the same name starts a program in Go.
            let name = file.file_name().into_string().unwrap().replace(".go", ".sh");
            let is_run = runner.contains(&name)
                && runner.contains(&format!("confirm_{}()", store.file_name().display()));
            assert!(
                is_run || !name.starts_with("confirm"),
                "add {} to examples/confirm",
                file.path().display()
            );
        }
    }
}
