//! The Python that runs the nodes of tests. The tests of several crates include this file.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;
use std::{env, iter};

/// Tests start thousands of nodes. The system's Python starts up to ten times as fast as the wrapper of a version manager.
const CANDIDATES: [&str; 2] = ["/usr/bin/python3", "python3"];
const PRINT_PROGRAM: &str = "import sys; assert sys.version_info >= (3, 9); print(sys.executable, end='')";

/// `None` if the machine has no Python 3.9 or newer.
pub(crate) static PROGRAM: LazyLock<Option<PathBuf>> = LazyLock::new(|| {
    CANDIDATES.into_iter().find_map(|name| {
        let output = Command::new(name).args(["-c", PRINT_PROGRAM]).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned().into())
    })
});

/// A value of `PATH` with which `python3` is [`PROGRAM`].
pub(crate) fn path() -> OsString {
    let usual = env::var_os("PATH").unwrap_or_default();
    let Some(folder) = PROGRAM.as_deref().and_then(|program| program.parent()) else { return usual };
    env::join_paths(iter::once(folder.to_owned()).chain(env::split_paths(&usual))).expect("folders of PATH")
}
