//! Runs the example of `assay init`: a server and an adapter, on loopback addresses.

use crate::nodes::without_python;
use crate::run::{Outcome, Run};
use cluster::Kind;
use cluster::testbed::Need;
use external::{RunError, Subject, SystemFile, TEMPLATE, TEMPLATE_PROGRAMS, WorkloadName};
use parking_lot::Mutex;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// Writes the template into a folder, with `to` instead of `from`, and configures a run of it.
fn template(folder: &Path, from: &str, to: &str) -> Run {
    let file = folder.join("store.toml");
    fs::write(&file, TEMPLATE.replace(from, to)).unwrap();
    for (name, text) in TEMPLATE_PROGRAMS {
        fs::write(folder.join(name), text).unwrap();
    }
    let subject = Subject::system(&file, SystemFile::read(&file).unwrap(), Kind::Local, 1).unwrap();
    Run { time_limit: Duration::from_secs(4), ..Run::new(folder, subject, WorkloadName::LinKv) }
}

/// Runs the template. All tests use its port, so only one runs at a time.
fn execute(run: &Run) -> Result<Outcome, RunError> {
    static PORT: Mutex<()> = Mutex::new(());
    let _port = PORT.lock();
    run.execute()
}

#[test]
fn template_is_valid_under_kills_and_pauses() {
    if without_python() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let run = Run { faults: "kill,pause", ..template(folder.path(), "", "") };
    let outcome = execute(&run).unwrap();
    assert_eq!((outcome.complaints, outcome.gaps), (vec![], vec![]));
    let history = run.history();
    let verdict = run.verdict();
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
        let error = execute(&template(folder.path(), from, to)).unwrap_err().to_string();
        assert!(error.contains(say), "{error}");
    }
}

#[test]
fn adapter_that_ends_is_named() {
    if without_python() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let outcome =
        execute(&template(folder.path(), "exec python3 adapter.py", "echo tired >&2; exit 3")).unwrap();
    let complaints: Vec<String> = outcome.complaints.iter().map(ToString::to_string).collect();
    assert_eq!(complaints, ["n1's adapter ended by itself: exit status: 3; its log ends: tired"]);
}

#[test]
fn partition_of_loopback_addresses_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let lack = template(folder.path(), "", "").subject.lack(Need::Links).expect("no links to cut");
    assert!(lack.text.starts_with("a partition needs network namespaces"), "{lack:?}");
}
