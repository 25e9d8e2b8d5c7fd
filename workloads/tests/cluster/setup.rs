//! Setup for the test cases: a folder with the programs, and helpers to inspect processes.

use cluster::{Kind, Spec, System};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{env, fs};
use tempfile::TempDir;

/// A folder that every user can read, with this program and a program `etcd`: the real one from `ASSAY_ETCD_BIN`, or
/// else a link to this program. Its subfolder `out` is writable for every user.
pub(crate) struct Bench {
    folder: TempDir,
}

impl Bench {
    pub(crate) fn new() -> Bench {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let bench = Bench { folder };
        open_to_all(bench.dir(), 0o755);
        fs::create_dir(bench.out()).expect("a folder");
        open_to_all(&bench.out(), 0o777);
        let own = env::current_exe().expect("this program's path");
        if fs::hard_link(&own, bench.program()).is_err() {
            fs::copy(&own, bench.program()).expect("a copy of this program");
        }
        let etcd = bench.dir().join("etcd");
        match env::var_os("ASSAY_ETCD_BIN") {
            // Copied, because the user that a test case switches to may have no access to the original folder.
            Some(programs) => {
                fs::copy(Path::new(&programs).join("etcd"), &etcd).expect("ASSAY_ETCD_BIN holds `etcd`");
                open_to_all(&etcd, 0o755);
            }
            None => symlink(bench.program(), etcd).expect("a link"),
        }
        bench
    }

    pub(crate) fn dir(&self) -> &Path {
        self.folder.path()
    }

    pub(crate) fn out(&self) -> PathBuf {
        self.dir().join("out")
    }

    /// Path of this program, executable for every user.
    pub(crate) fn program(&self) -> PathBuf {
        self.dir().join("cases")
    }
}

fn open_to_all(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).expect("permissions of our own file");
}

/// The specification of a cluster with its programs and files in `dir`, as created by [`Bench::new`].
pub(crate) fn spec(kind: Kind, nodes: usize, dir: &Path) -> Spec {
    Spec::new(kind, System::Etcd { dir: dir.to_path_buf() }, nodes, dir.join("out/nodes"))
}

pub(crate) fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Runtime::new().expect("a runtime")
}

/// Waits until `condition` holds, for `limit` at most.
pub(crate) fn eventually(limit: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let start = Instant::now();
    while !condition() {
        if start.elapsed() > limit {
            return false;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    true
}

pub(crate) fn processes_with(text: &str) -> Vec<u32> {
    let all = fs::read_dir("/proc").expect("/proc").flatten();
    let ids = all.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
    let named = |id: &u32| {
        let line = fs::read(format!("/proc/{id}/cmdline")).unwrap_or_default();
        String::from_utf8_lossy(&line).contains(text)
    };
    ids.filter(|id| *id != std::process::id() && named(id)).collect()
}
