//! A stated skew and drift, on a store whose leases ignore them unless it has a margin.

use crate::support::folder::Folder;
use crate::support::program::without_python;
use std::fs;
use std::path::Path;

const SCENARIO: &str = "run --system-file store.toml --scenario stale-lease.scenario.toml --seed 1";

fn leases() -> Option<Folder> {
    if without_python() || !cluster::netns::allows_virtual_time() {
        crate::skip("these tests need Python and virtual time");
        return None;
    }
    let folder = Folder::new();
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/leases");
    for name in ["store.toml", "store.py", "stale-lease.scenario.toml"] {
        fs::copy(source.join(name), folder.join(name)).unwrap();
    }
    Some(folder)
}

fn replace(folder: &Folder, name: &str, old: &str, new: &str) {
    let text = folder.read(name);
    assert!(text.contains(old), "{name} lacks {old}");
    folder.write(name, &text.replace(old, new));
}

#[test]
fn lease_needs_a_margin_of_the_stated_skew() {
    let Some(folder) = leases() else { return };
    let short = folder.run(&format!("{SCENARIO} --env MARGIN_MS=490")).exits(1);
    short.prints("clock-back [n2] by 0.5 s").prints("Assay took virtual time");
    folder.run(&format!("{SCENARIO} --virtual-time")).exits(0);
}

#[test]
fn lease_needs_a_margin_for_the_stated_drift() {
    let Some(folder) = leases() else { return };
    replace(&folder, "store.toml", "clock-skew = \"500ms\"", "clock-drift = \"25%\"");
    replace(&folder, "stale-lease.scenario.toml", "clock-back", "clock-slow");
    let run = |margin_ms| {
        folder.run(&format!("{SCENARIO} --virtual-time --env CLOCK=monotonic --env MARGIN_MS={margin_ms}"))
    };
    run(240).exits(1).prints("stale read");
    run(250).exits(0);
}

#[test]
fn jump_that_no_server_reads_has_missed_the_store() {
    let Some(folder) = leases() else { return };
    let run = folder.run(&format!("{SCENARIO} --virtual-time --env CLOCK=monotonic"));
    run.exits(3).prints("no server read the changed clock");
}
