//! The parts of `.ci/run` that decide whether it passes, and the profiles of builds.

use crate::layering::{metadata, root};
use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

/// Runs a script with the gate's functions, and then the gate's end. Returns whether it passed, and its output.
fn gate(work: &Path, touched: &str, script: &str) -> (bool, String) {
    let setup = "source .ci/gate/records; source .ci/gate/lanes
        parts_of() { echo \"part-of-$1\"; }; groups_of() { echo \"group-of-$1\"; }";
    let output = Command::new("bash")
        .args(["-euc", &format!("{setup}\n{script}\nconclude")])
        .current_dir(root())
        .env("GATE_WORK", work)
        .env("GATE_TOUCHED", touched)
        .env_remove("ASSAY_NO_SKIP")
        .output()
        .unwrap();
    eprint!("{}", String::from_utf8_lossy(&output.stderr));
    (output.status.success(), String::from_utf8(output.stdout).unwrap())
}

const STAGES: &str =
    "bad() { false; echo too far; }; good() { echo reached; }; lane one 0 bad good; await one";

#[test]
fn failing_command_fails_its_stage_and_the_gate() {
    let (passed, output) = gate(tempfile::tempdir().unwrap().path(), "all", STAGES);
    assert!(!passed && output.ends_with(" s:\n  bad\n"), "{output}");
    assert!(output.contains("reached") && !output.contains("too far"), "{output}");
}

#[test]
fn untouched_stage_is_left_out_and_named() {
    let (passed, output) = gate(tempfile::tempdir().unwrap().path(), "part-of-good", STAGES);
    assert!(passed && output.contains("reached") && output.contains("touched them:\n  bad\n"), "{output}");
}

#[test]
fn stage_is_chosen_by_its_name_or_group() {
    for name in ["good", "group-of-good"] {
        let script = format!("GATE_CHOSEN={name}; {STAGES}");
        let (passed, output) = gate(tempfile::tempdir().unwrap().path(), "all", &script);
        assert!(passed && output.contains("reached") && output.contains("others:\n  bad\n"), "{output}");
    }
}

#[test]
fn times_and_retries_are_kept() {
    let work = tempfile::tempdir().unwrap();
    let script = "flaky() { echo 'RETRIED: a run'; }; lane one 0 flaky; await one";
    assert!(gate(work.path(), "all", script).0);
    let times = fs::read_to_string(work.path().join("times")).unwrap();
    assert!(times.contains(" s  flaky\n") && times.contains("another try:\n  flaky: a run\n"), "{times}");
}

#[test]
fn each_test_program_fails_exactly_one_stage() {
    for (package, program, stage) in [
        ("assay", "timing", "timing"),
        ("assay-raft", "main", "computing"),
        ("a-new-crate", "main", "waiting"),
    ] {
        let work = tempfile::tempdir().unwrap();
        let built = work.path().join(format!("build/{package}/0123/out"));
        fs::create_dir_all(&built).unwrap();
        symlink("/bin/false", built.join(format!("{program}-0123"))).unwrap();
        let script = format!(
            "try() {{ CARGO_PKG_NAME={package} GATE_TESTS=$1 .ci/gate/test-program \"$GATE_WORK\"/build/*/*/out/*; }}
             waiting() {{ try waiting; }}; computing() {{ try computing; }}; timing() {{ try timing; }}
             lane one 0 waiting computing timing; await one"
        );
        let (passed, output) = gate(work.path(), "all", &script);
        assert!(!passed && output.ends_with(&format!(" s:\n  {stage}\n")), "{output}");
        assert!(output.contains(&format!(" s  {package}/{program}\n")), "{output}");
    }
}

/// Otherwise no command would run it.
#[test]
fn each_program_that_cargo_test_leaves_out_is_a_long_test() {
    let config = fs::read_to_string(root().join(".cargo/config.toml")).unwrap();
    let alias = config.lines().find(|line| line.starts_with("long-tests = ")).expect("the alias");
    let named: BTreeSet<&str> = alias.trim_end_matches('"').split(" --test ").skip(1).collect();
    let packages = metadata().packages;
    let programs = packages.iter().flat_map(|package| &package.targets).filter(|target| target.is_test());
    let (short, long): (Vec<_>, Vec<_>) = programs.partition(|target| target.test);
    assert_eq!(named, long.iter().map(|target| target.name.as_str()).collect());
    assert!(short.iter().all(|target| !named.contains(target.name.as_str())), "a program would run twice");
}

#[test]
fn dist_optimises_each_package_that_release_does_not() {
    let manifest = fs::read_to_string(root().join("Cargo.toml")).unwrap();
    let table = |profile: &str| {
        let (_, rest) = manifest.split_once(&format!("[profile.{profile}.package]\n")).unwrap();
        rest.split("\n\n").next().unwrap().trim_end()
    };
    assert_eq!(
        table("release").replace("level = 0", "level = 3").replace("units = 16", "units = 1"),
        table("dist")
    );
}
