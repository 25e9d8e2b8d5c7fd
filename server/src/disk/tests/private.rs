//! Only the owner has access to a data directory.

use super::super::{Birth, DataDir, Lock, RealFiles};
use super::{OWNER, meta, turn};
use bytes::Bytes;
use raft::ready::Storage as _;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

fn all_below(path: &Path) -> Vec<PathBuf> {
    let mut found = vec![path.to_path_buf()];
    if path.is_dir() {
        for entry in fs::read_dir(path).expect("a directory") {
            found.extend(all_below(&entry.expect("an entry").path()));
        }
    }
    found
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).expect("a file").permissions().mode() & 0o777
}

#[test]
fn only_the_owner_has_access_to_files_and_directories() {
    let parent = tempfile::tempdir().expect("a directory");
    let dir = parent.path().join("data");
    for start in ["new", "left open by an earlier version"] {
        let _lock = Lock::acquire(&dir).expect("it is free");
        let files = RealFiles { fsync: false, metrics: Arc::default() };
        let birth = Birth { membership: meta(0, 0).membership, roster: Bytes::new() };
        let mut opened = DataDir::new(files, &dir).open(OWNER, birth).expect("a good directory");
        opened.wal.save(&turn(Vec::new(), 1, 0)).expect("a good disk");
        let found = all_below(&dir);
        assert!(found.len() >= 7, "{found:?}");
        for path in &found {
            let wanted = if path.is_dir() { 0o700 } else { 0o600 };
            assert_eq!(mode(path), wanted, "{start}: {}", path.display());
        }
        for path in found {
            let open = if path.is_dir() { 0o755 } else { 0o644 };
            fs::set_permissions(&path, fs::Permissions::from_mode(open)).expect("it is ours");
        }
    }
}
