//! Opens the folders that releases have written. `tests/stored/README.md` describes them.

use crate::support::folder::Folder;
use crate::support::program::without_python;
use flate2::read::GzDecoder;
use std::fs::{self, File};
use std::path::Path;

const TESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests");
/// The runs and searches, each with the exit status of its verdict.
const RUNS: [(&str, i32); 13] = [
    ("2f37a6e/run", 0),
    ("5084c40/program-run", 1),
    ("abae03b/search", 1),
    ("abae03b/virtual-run", 1),
    ("64fcb07/system-run", 0),
    ("0.1.0/system-run", 0),
    ("0.1.0/search", 1),
    ("0.1.0/virtual-run", 1),
    ("0.1.0/scenario-1", 1),
    ("0.1.0/scenario-2", 1),
    ("0.2.0/system-run", 0),
    ("0.2.0/search", 1),
    ("0.2.0/virtual-run", 1),
];

/// A folder with the content of each archive, and with the program that the runs have tested.
fn unpacked() -> Folder {
    let dir = Folder::new();
    for entry in fs::read_dir(Path::new(TESTS).join("stored/runs")).unwrap() {
        let archive = entry.unwrap().path();
        let release = archive.file_name().unwrap().to_str().unwrap().trim_end_matches(".tar.gz");
        tar::Archive::new(GzDecoder::new(File::open(&archive).unwrap())).unpack(dir.join(release)).unwrap();
    }
    for name in ["lin_kv_stale.py", "maelstrom.py"] {
        fs::copy(Path::new(TESTS).join("released/0.2.0").join(name), dir.join(name)).unwrap();
    }
    dir
}

#[test]
fn runs_keep_their_verdicts_before_and_after_a_new_report() {
    let dir = unpacked();
    for (run, status) in RUNS {
        dir.run(&format!("check {run}")).exits(status);
        let verdict = if status == 0 { "valid" } else { "anomaly" };
        dir.run(&format!("report {run}")).exits(0).prints(verdict);
        assert!(dir.read(&format!("{run}/report.html")).contains(verdict), "{run}");
        dir.run(&format!("check {run}")).exits(status);
    }
}

#[test]
fn notes_of_a_release_without_facts_become_facts() {
    let dir = unpacked();
    let report = dir.run("report abae03b/virtual-run --format json").exits(0);
    let results: serde_json::Value = serde_json::from_str(&report.stdout).unwrap();
    let facts = results["facts"].as_array().unwrap();
    assert!(facts.iter().any(|fact| fact["fact"] == "exactness" && fact["is_exact"] == true), "{facts:?}");
}

#[test]
fn benches_compare() {
    let dir = unpacked();
    // Single benches decide nothing, so their comparisons are `unknown`.
    for benches in [
        "2f37a6e/bench 2f37a6e/bench",
        "64fcb07/bench 0.1.0/bench",
        "0.1.0/workers 0.1.0/workers",
        "0.2.0/bench 0.2.0/bench",
    ] {
        dir.run(&format!("compare {benches}")).exits(3).prints("throughput");
    }
}

#[test]
fn plan_with_an_old_flag_replays() {
    let dir = unpacked();
    let shorter = "--cluster local --nodes 1 --workload register --faults none --time-limit 1s";
    dir.run(&format!("run --replay 2f37a6e/run {shorter}")).exits(0).prints("--store assay");
}

#[test]
fn runs_of_a_program_replay() {
    if without_python() {
        return;
    }
    let dir = unpacked();
    for run in ["0.1.0/scenario-1", "0.1.0/scenario-2"] {
        dir.run(&format!("run --replay {run}")).exits(1).prints("not-linearizable");
    }
    dir.run("run --replay 5084c40/program-run --time-limit 3s").exits(1).prints("not-linearizable");
}

#[test]
fn search_replays_the_finding_in_the_ledger_of_a_release() {
    if without_python() {
        return;
    }
    let dir = unpacked();
    fs::rename(dir.join("0.2.0/store"), dir.join("store")).unwrap();
    let search =
        "search --program ./lin_kv_stale.py --workload lin-kv --time-limit 20s --shrink-time 0s --seed 1";
    dir.run(search).exits(1).prints("an earlier finding is still there");
}

#[test]
fn runs_on_virtual_time_replay() {
    if without_python() || !cfg!(target_arch = "x86_64") || cluster::netns::available().is_err() {
        return crate::skip("virtual time needs Python, x86-64 and namespaces");
    }
    let dir = unpacked();
    for run in ["abae03b/virtual-run", "0.1.0/virtual-run", "0.2.0/virtual-run"] {
        dir.run(&format!("run --replay {run}")).exits(1).prints("not-linearizable");
    }
}
