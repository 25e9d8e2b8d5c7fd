//! The ready stores: the folders of `examples/` that have a system file, built into the program.

pub mod findings;
pub mod in_compose;

use crate::failure::Failure;
use external::SystemFile;
use report::shell::quote;

/// A ready store.
#[derive(Debug, PartialEq)]
pub struct Entry {
    pub name: &'static str,
    /// Name and text of each file that a run needs. The system file comes first.
    pub files: &'static [(&'static str, &'static str)],
    /// The text of its `findings.toml`.
    pub findings: &'static str,
}

/// The catalogue of etcd, which has no system file.
pub const ETCD_FINDINGS: &str = include_str!("../stores/etcd/findings.toml");

/// The stores whose system files give a server on a loopback address a random password.
const WITH_PASSWORD: [&str; 2] = ["postgresql", "redis"];

/// Lists the stores, each with the files that it has besides the usual ones. One with a `driver` has no adapter.
macro_rules! stores {
    ($($name:literal $($driver:ident)? $(: $($more:literal)*)?;)*) => {
        pub const STORES: &[Entry] = &[$(Entry {
            name: $name,
            files: files!($name $($driver)?: $($($more)*)?),
            findings: include_str!(concat!("../stores/", $name, "/findings.toml")),
        }),*];
    };
}

macro_rules! files {
    ($name:literal: $($file:literal)*) => {
        files!($name all: "store.toml" "adapter.py" "maelstrom.py" $($file)*)
    };
    ($name:literal driver: $($file:literal)*) => {
        files!($name all: "store.toml" $($file)*)
    };
    ($name:literal all: $($file:literal)*) => {
        &[$(($file, include_str!(concat!("../stores/", $name, "/", $file)))),*]
    };
}

stores! {
    "consul": "activities.sh" "stale-mode.scenario.toml";
    "dqlite": "build.sh" "cluster.py" "confirm_exec_twice.py" "confirm_open_transaction.go"
        "confirm_open_transaction.sh" "confirm_overlapping_segments.py"
        "confirm_shifted_answers.go" "confirm_shifted_answers.sh"
        "confirm_stale_segments.py" "debian.sh" "serve.go" "server.go"
        "exec-twice.scenario.toml" "stale-segments.scenario.toml";
    "galera" driver: "confirm_garbled_log.sh" "login.sql" "start.sh" "garbled-log.scenario.toml";
    "garage": "confirm_aborted_put.py" "layout.py" "prepare.sh" "s3.py";
    "hashicorp-raft": "build.sh" "confirm_verify_leader.go" "confirm_verify_leader.sh" "debian.sh" "serve.go"
        "server.go"
        "verify-leader.scenario.toml";
    "hiqlite": "confirm_deleted_wal.py" "confirm_deposed_replication.py" "confirm_read_at_start.py"
        "confirm_second_cluster.py" "confirm_skipped_write.py"
        "local_cluster.py" "manifest.toml" "server.rs"
        "deleted-wal.scenario.toml" "read-at-start.scenario.toml"
        "second-cluster.scenario.toml" "skipped-write.scenario.toml";
    "minio": "confirm_objects.py"
        "aborted-put.scenario.toml" "dirty-listing.scenario.toml"
        "hidden-put.scenario.toml" "stale-listing.scenario.toml";
    "mongodb": "admin.py" "leader.py";
    "mysql" driver: "login.sql" "my.cnf";
    "nats": "activities.py" "admin.py" "confirm_rejected_write.py" "confirm_repeated_write.py"
        "confirm_changed_stream.py"
        "confirm_shifted_sequence.py" "jetstream.py" "leader.py" "on_consumers.py" "on_streams.py"
        "rejected-write.scenario.toml" "repeated-write.scenario.toml";
    "nomad": "activities.sh" "confirm_locks.py"
        "endless-lock.scenario.toml" "forgotten-ttl.scenario.toml"
        "late-release.scenario.toml" "stale-mode.scenario.toml";
    "omnipaxos": "confirm.rs" "manifest.toml" "node.rs" "server.rs"
        "delta-snapshot.scenario.toml" "early-trim.scenario.toml";
    "ovsdb": "activities.sh" "assay.ovsschema" "confirm_executed_twice.py" "confirm_stale_leader.py"
        "local_cluster.py" "rpc.py"
        "executed-twice.scenario.toml" "stale-leader.scenario.toml";
    "patroni" driver: "can-fail-over.sh" "configure.py";
    "postgresql" driver: "confirm_forgotten_conflict.py";
    "pysyncobj": "cluster.py" "confirm_commit_in_snapshot.py" "confirm_journal_cleared.py"
        "confirm_leader_changed.py" "confirm_stuck_follower.py" "confirm_truncated_without_conflict.py"
        "server.py"
        "commit-in-snapshot.scenario.toml" "journal-cleared.scenario.toml"
        "leader-changed.scenario.toml" "stuck-follower.scenario.toml"
        "truncated-without-conflict.scenario.toml";
    "rabbitmq": "confirm_forgotten_queue.py" "holds.sh";
    "raft-rs": "confirm.rs" "manifest.toml" "node.rs" "server.rs"
        "batch-append.scenario.toml";
    "redis" driver: "torn-multi.sh"
        "sync-every-second.scenario.toml";
    "redis-cluster" driver;
    "redis-sentinel" driver: "empty-primary.scenario.toml" "split-brain.scenario.toml";
    "seaweedfs": "confirm_emptied_object.py" "confirm_false_404.py" "local_cluster.py" "start.sh"
        "emptied-object.scenario.toml" "false-404.scenario.toml";
    "zookeeper": "java.sh"
        "local-read.scenario.toml";
}

impl Entry {
    pub fn named(name: &str) -> Option<&'static Entry> {
        STORES.iter().find(|store| store.name.eq_ignore_ascii_case(name))
    }

    /// The name and the text of each of its scenarios.
    pub fn scenarios(&self) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
        self.files.iter().filter_map(|(name, text)| Some((name.strip_suffix(".scenario.toml")?, *text)))
    }

    /// Refuses to fall back to the loopback interface without a password. Most servers let a client write files or run commands.
    /// `cause` tells why the nodes get no network of their own.
    ///
    /// # Errors
    /// Unless the store has a password there.
    pub fn check_loopback(&self, cause: &str) -> Result<(), Failure> {
        if WITH_PASSWORD.contains(&self.name) {
            return Ok(());
        }
        Err(Failure::Usage(format!(
            "--store {}: every user of this machine could reach its servers without a password, because {cause}; if you trust these \
             users, add --cluster local",
            self.name
        )))
    }

    pub fn system_file(&self) -> SystemFile {
        let mut file = SystemFile::built_in(self.files).expect("a test reads every system file");
        let assay = std::env::current_exe().map_or("assay".into(), |path| quote(&path.to_string_lossy()));
        file.set_export(&format!("{assay} init --store {} store.toml >/dev/null", self.name));
        file
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::fs;
    use std::path::Path;

    fn names(folder: &Path) -> BTreeSet<String> {
        let all =
            fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        all.filter(|name| !["__pycache__", crate::out::RESULTS].contains(&name.as_str())).collect()
    }

    #[test]
    fn every_example_with_a_system_file_is_built_in_whole() {
        let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("stores");
        let mut folders = names(&examples);
        folders.retain(|name| examples.join(name).join("store.toml").exists());
        assert_eq!(folders, STORES.iter().map(|store| store.name.to_owned()).collect());
        for store in STORES {
            let built_in =
                store.files.iter().map(|(name, _)| *name).chain(["findings.toml"]).map(str::to_owned);
            let is_known = in_compose::KNOWN.iter().any(|known| known.name == store.name);
            let built_in = built_in.chain(is_known.then(|| "compose.toml".to_owned()));
            assert_eq!(names(&examples.join(store.name)), built_in.collect(), "{}", store.name);
        }
    }

    #[test]
    fn only_stores_with_a_random_password_fall_back_to_loopback() {
        for store in STORES.iter().filter(|store| store.check_loopback("").is_ok()) {
            assert!(store.files[0].1.contains("/dev/urandom"), "{}", store.name);
        }
        let refusal = Entry::named("consul").unwrap().check_loopback("of a test").unwrap_err().to_string();
        assert!(refusal.contains("because of a test") && refusal.ends_with("--cluster local"), "{refusal}");
    }

    #[test]
    fn every_store_describes_itself() {
        for store in STORES {
            let file = store.system_file();
            assert!(!file.about.is_empty() && !file.tables().names().is_empty(), "{}", store.name);
            assert!(file.default_faults().is_some(), "{}", store.name);
            // A library runs behind our own server, so users have no server, configuration or cluster of it.
            let is_library = store.files.iter().any(|(name, _)| name.starts_with("server."));
            let of_servers = ["[server]", "[endpoints]", "CONFIG_TEXT"].into_iter().filter(|_| !is_library);
            for part in of_servers.chain(["\ninstall", "\nclaim = ", "\nclient = ", "\nuser = "]) {
                let has_part = store.files.iter().any(|(_, text)| text.contains(part));
                assert!(has_part, "{} lacks {part}", store.name);
            }
        }
    }
}
