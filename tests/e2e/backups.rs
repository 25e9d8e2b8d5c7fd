//! Transfers data between etcd and our server with backups, in both directions: keys with their history, leases, and
//! users.

use crate::pair::{Etcd, Ours, Outcome, Pair, mask_json};
use serde_json::Value;
use server::backup::{self, HashCheck};
use std::path::{Path, PathBuf};
use tempfile::TempDir;

const ROOT: &str = "--user=root:root-password";

/// The initial data, without users. The last revision is 16, and the oldest readable one 9.
const STORED: &[(&[&str], &str)] = &[
    (&["put", "k1", "old"], ""),
    (&["put", "k2", "old"], ""),
    (&["put", "k1", "newer"], ""),
    (&["del", "k2"], ""),
    (&["put", "k2", "again"], ""),
    (&["put", "k3", "only once"], ""),
    (&["put", "gone", "before the compaction"], ""),
    (&["del", "gone"], ""),
    (&["compact", "9"], ""),
    (&["txn"], "\nput t1 a\nput t2 b\ndel k3\n\n\n"),
    (&["put", "k1", "newest"], ""),
    (&["put", "t1", "c"], ""),
    (&["del", "--prefix", "t"], ""),
    (&["put", "k3", "back"], ""),
    (&["role", "add", "reader"], ""),
    (&["role", "grant-permission", "reader", "read", "k1", "k3"], ""),
    (&["user", "add", "root:root-password"], ""),
    (&["user", "grant-role", "root", "root"], ""),
    (&["user", "add", "alice:alice-password"], ""),
    (&["user", "grant-role", "alice", "reader"], ""),
    (&["user", "add", "certified", "--no-password"], ""),
];

fn ok(outcome: Outcome) -> String {
    assert!(outcome.ok, "{outcome:?}");
    outcome.stdout
}

fn fill(pair: &Pair, endpoint: &str) {
    for (args, stdin) in STORED {
        ok(pair.etcdctl(endpoint, args, stdin));
    }
    let granted = ok(pair.etcdctl(endpoint, &["lease", "grant", "5000"], ""));
    let lease = granted.split(' ').nth(1).expect("lease ID granted with ...");
    ok(pair.etcdctl(endpoint, &["put", "--lease", lease, "leased", "x"], ""));
    // A value that fills many pages.
    ok(pair.etcdctl(endpoint, &["put", "large"], &"large ".repeat(100_000)));
    ok(pair.etcdctl(endpoint, &["auth", "enable"], ""));
}

/// All data that a client can see, one response per item.
fn look(pair: &Pair, endpoint: &str) -> Vec<String> {
    let mut seen = Vec::new();
    let mut ask = |user: &str, args: &[&str]| {
        let Outcome { ok, stdout, .. } = pair.etcdctl(endpoint, &[&[user], args].concat(), "");
        let shown = stdout.lines().map(mask_json).collect::<Vec<_>>().join("\n");
        seen.push(format!("{args:?} {ok} {shown}"));
        stdout
    };
    for revision in 7..=18 {
        ask(ROOT, &["get", "--prefix", "", "-w", "json", "--rev", &revision.to_string()]);
    }
    for name in ["root", "alice", "certified"] {
        ask(ROOT, &["user", "get", name]);
    }
    ask(ROOT, &["role", "get", "reader"]);
    ask("--user=alice:alice-password", &["get", "k2"]);
    ask("--user=alice:alice-password", &["get", "k3"]);
    ask("--user=alice:wrong", &["get", "k2"]);
    let leases = ask(ROOT, &["lease", "list"]);
    let lease = leases.lines().last().expect("a lease");
    let left = pair.etcdctl(endpoint, &[ROOT, "lease", "timetolive", "--keys", lease], "");
    // Without the remaining time.
    let left = ok(left);
    let (granted, keys) = (left.split(", ").next(), left.split(", ").last());
    seen.push(format!("{granted:?} {keys:?}"));
    seen
}

/// Takes a backup, and compares the status that both programs report for it.
fn save(pair: &Pair, endpoint: &str, dir: &TempDir, name: &str) -> PathBuf {
    let file = dir.path().join(name);
    ok(pair.etcdctl(endpoint, &[ROOT, "snapshot", "save", &file.display().to_string()], ""));
    compare_status(pair, &file);
    file
}

fn compare_status(pair: &Pair, file: &Path) {
    let told = ok(pair.offline(&["snapshot", "status", &file.display().to_string(), "-w", "json"]));
    let told: Value = serde_json::from_str(&told).expect("JSON");
    let ours = backup::status(file, HashCheck::IfThere).expect("a backup");
    let want = serde_json::json!({
        "hash": ours.hash, "revision": ours.revision, "totalKey": ours.rows, "totalSize": ours.bytes,
    });
    assert_eq!(told, want, "{}", file.display());
}

fn hash(pair: &Pair, etcd: &Etcd) -> Value {
    let told = ok(pair.etcdctl(&etcd.endpoint, &[ROOT, "endpoint", "hashkv", "-w", "json"], ""));
    let told: Value = serde_json::from_str(&told).expect("JSON");
    told[0]["HashKV"]["hash"].clone()
}

#[test]
fn data_of_etcd_moves_here_and_back() {
    let Some(mut pair) = Pair::start("data_of_etcd_moves_here_and_back") else { return };
    let dir = TempDir::new().expect("a temporary folder");
    fill(&pair, &pair.etcd.endpoint);
    let want = look(&pair, &pair.etcd.endpoint);
    let hashed = hash(&pair, &pair.etcd);
    let ours = Ours::restored(&save(&pair, &pair.etcd.endpoint, &dir, "etcd"), &[]);
    assert_eq!(look(&pair, &ours.endpoint), want);
    let back = Etcd::restored(&pair, &save(&pair, &ours.endpoint, &dir, "ours"));
    assert_eq!(look(&pair, &back.endpoint), want);
    assert_eq!(hash(&pair, &back), hashed);

    let copy = dir.path().join("copy");
    std::fs::write(&copy, pair.etcd.database()).expect("a file");
    compare_status(&pair, &copy);
    let ours = Ours::restored(&copy, &["--skip-hash-check"]);
    assert_eq!(look(&pair, &ours.endpoint), want);
}

#[test]
fn data_moves_to_etcd_and_back() {
    let Some(pair) = Pair::start("data_moves_to_etcd_and_back") else { return };
    let dir = TempDir::new().expect("a temporary folder");
    fill(&pair, &pair.ours.endpoint);
    let want = look(&pair, &pair.ours.endpoint);
    let etcd = Etcd::restored(&pair, &save(&pair, &pair.ours.endpoint, &dir, "ours"));
    assert_eq!(look(&pair, &etcd.endpoint), want);
    let back = Ours::restored(&save(&pair, &etcd.endpoint, &dir, "etcd"), &[]);
    assert_eq!(look(&pair, &back.endpoint), want);
}
