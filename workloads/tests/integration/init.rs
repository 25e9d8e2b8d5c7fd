//! The example of `assay init --model`. The nightly part `languages` also runs those in Go and Rust.

use crate::program::without_python;
use std::{fs, process::Command};

#[test]
fn example_model_accepts_its_store_and_finds_the_bug() {
    if without_python() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let run = "run --system-file store.toml --cluster local --faults none --seed 1 --time-limit 2s";
    for (arguments, status) in [("init --model", 0), (run, 0), (&format!("{run} --env BUG=yes"), 1)] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_assay"));
        let output = command.current_dir(&folder).args(arguments.split(' ')).output().unwrap();
        assert_eq!(output.status.code(), Some(status), "{arguments}: {output:?}");
    }
    assert!(fs::read_to_string(folder.path().join("model.py")).unwrap().lines().count() <= 30);
}
