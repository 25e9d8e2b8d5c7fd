//! Runs the example of `assay init`: a server and an adapter, on loopback addresses.

use crate::nodes::{self, without_python};
use checker::{History, Options};
use cluster::Kind;
use program::{Config, Fault, Outcome, RunError, System, TEMPLATE, TEMPLATE_PROGRAMS, WorkloadName};
use std::fs;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Writes the template into a folder, with `to` instead of `from`, and configures a run of it.
fn config(folder: &Path, from: &str, to: &str) -> Config {
    let file = folder.join("store.toml");
    fs::write(&file, TEMPLATE.replace(from, to)).unwrap();
    for (name, text) in TEMPLATE_PROGRAMS {
        fs::write(folder.join(name), text).unwrap();
    }
    Config {
        system: Some((System::read(&file).unwrap(), Kind::Local)),
        nodes: 1,
        time_limit: Duration::from_secs(4),
        folder: folder.join("nodes"),
        ..nodes::config(folder, file, WorkloadName::LinKv)
    }
}

/// Runs the template. All tests use its port, so only one runs at a time.
fn run(config: &Config) -> Result<Outcome, RunError> {
    static PORT: Mutex<()> = Mutex::new(());
    let _port = PORT.lock().unwrap_or_else(PoisonError::into_inner);
    fs::create_dir(&config.folder).unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(program::run(config, |_| {}, std::future::pending()))
}

#[test]
fn template_is_valid_under_kills_and_pauses() {
    if without_python() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let config = Config { faults: vec![Fault::Kill, Fault::Pause], ..config(folder.path(), "", "") };
    let outcome = run(&config).unwrap();
    assert_eq!((outcome.complaints, outcome.fault_errors), (vec![], vec![]));
    let history = History::load(&config.history).unwrap();
    let verdict = checker::check(&history, &Options::default()).verdict;
    assert!(verdict.is_valid(), "{verdict:?}");
    assert_eq!(history.faults().len(), 2);
    assert!(history.faults().iter().all(|fault| fault.end.is_some() && !fault.proof.is_null()));
}

#[test]
fn commands_that_fail_are_named_with_their_last_words() {
    if without_python() {
        return;
    }
    for (from, to, say) in [
        ("exec python3 server.py", "echo $PROT", "`start` failed on n1: exit status: 2; its log ends: sh"),
        ("exec python3 server.py", "echo done", "must run the server in the foreground"),
        (
            "nodes = 1",
            "nodes = 1\nprepare = 'echo no room; false'",
            "`prepare` failed on n1: exit status: 1; its log ends: no room",
        ),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let error = run(&config(folder.path(), from, to)).unwrap_err().to_string();
        assert!(error.contains(say), "{error}");
    }
}

#[test]
fn adapter_that_ends_is_named() {
    if without_python() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let outcome = run(&config(folder.path(), "exec python3 adapter.py", "echo tired >&2; exit 3")).unwrap();
    let complaints: Vec<String> = outcome.complaints.iter().map(ToString::to_string).collect();
    assert_eq!(complaints, ["n1's adapter ended by itself: exit status: 3; its log ends: tired"]);
}

#[test]
fn partition_of_loopback_addresses_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let config = Config {
        nodes: 3,
        faults: vec![Fault::Partition],
        ..config(folder.path(), "nodes = 1", "nodes = 3")
    };
    assert!(config.check().unwrap_err().to_string().contains("--cluster netns"));
}
