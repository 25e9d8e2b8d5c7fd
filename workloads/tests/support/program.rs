//! The programs that tests start: `assay`, and the example nodes in Python.

use super::python;
use std::process::Command;

pub fn assay_command() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_assay"));
    command.env("PATH", python::path());
    command
}

pub fn example(name: &str) -> String {
    format!("{}/../examples/program/{name}", env!("CARGO_MANIFEST_DIR"))
}

/// Whether Python is missing, so that the calling test is skipped.
#[track_caller]
pub fn without_python() -> bool {
    let is_missing = python::PROGRAM.is_none();
    if is_missing {
        crate::skip("Python 3.9 or newer is missing; on Debian: apt-get install python3");
    }
    is_missing
}
