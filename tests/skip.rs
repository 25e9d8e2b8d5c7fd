//! The one way in which a test leaves something out. The tests of several crates include this file.

use std::{
    env,
    io::{self, Write},
};

/// Reports a check that cannot run here, in a line that `.ci/run` collects. With `ASSAY_NO_SKIP=1`, the test fails instead.
#[track_caller]
pub(crate) fn skip(reason: &str) {
    assert!(env::var_os("ASSAY_NO_SKIP").is_none_or(|value| value != "1"), "ASSAY_NO_SKIP is set: {reason}");
    let line = format!("SKIPPED: tests in {}: {reason}\n", std::panic::Location::caller().file());
    // The test runner would hide the output of `eprintln!`, since the test passes.
    io::stderr().write_all(line.as_bytes()).expect("the standard error is open");
}
