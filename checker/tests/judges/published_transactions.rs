//! Histories of transactions that Elle, elle-cli, AWDIT and IsoVista published or generated, with their verdicts. They
//! are read from the folder in `ASSAY_HISTORIES`, because not all of them may be redistributed. Without it, the tests
//! do nothing.

use std::path::{Path, PathBuf};

use checker::AnomalyKind::*;
use checker::history::import::file;
use checker::isolation::levels::{implies, names};
use checker::{AnomalyKind, CheckResult, History, Options, check, render};

pub(crate) fn folder() -> Option<PathBuf> {
    let folder = std::env::var_os("ASSAY_HISTORIES").filter(|name| !name.is_empty()).map(PathBuf::from);
    if folder.is_none() {
        crate::skip("ASSAY_HISTORIES names no folder with published histories");
    }
    folder
}

fn isolation(path: &Path) -> CheckResult {
    let (_, history) = file::read(path).expect("the history is read");
    assert_eq!(history.problems(), [], "{}", path.display());
    let report = check(&history, &Options { ok_min: 1, ..Options::default() });
    let result = report.results.into_iter().find(|result| result.check == "isolation");
    let result = result.unwrap_or_else(|| panic!("{}: no isolation: {:?}", path.display(), report.problems));
    println!("{} {} {:?} {:?}", path.display(), result.verdict.name(), result.elapsed, result.counts);
    result
}

#[test]
fn elle_histories_get_the_verdicts_of_elle() {
    let Some(folder) = folder() else { return };
    let in_one_process = &["consistent-view", "repeatable-read", "strong-session-read-atomic"];
    // The levels that must at least be violated, the weakest first, and anomalies that must be among those found.
    // The cycles through a lost append count for the levels, but are not listed.
    let cases: [(&str, &[&str], &[AnomalyKind]); 14] = [
        (
            "elle/huge-scc.edn",
            &["strong-snapshot-isolation", "serializable-per-key-linearizable"],
            &[GSingleRealtime],
        ),
        ("elle/paper-example.edn", &["consistent-view", "repeatable-read"], &[GSingle]),
        (
            "elle/si-without-g-single.edn",
            &["repeatable-read", "strong-snapshot-isolation"],
            &[G2Item, LostAppend],
        ),
        ("elle-cli/elle/list-append-gh-30.edn", &["repeatable-read"], &[G2Item]),
        // Here one process runs all transactions.
        ("elle-cli/elle/paper-example.edn", in_one_process, &[GSingle]),
        ("elle-cli/elle/paper-example.json", in_one_process, &[GSingle]),
        ("elle-cli/elle/rw-register.edn", &["read-uncommitted"], &[PhantomValue]),
        ("elle-cli/elle/rw-register.json", &["read-uncommitted"], &[PhantomValue]),
        ("elle-sim/list-append-ssi-n5000-c10.edn", &[], &[]),
        ("elle-sim/list-append-ssi-n5000-c50.edn", &[], &[]),
        ("elle-sim/list-append-si-n500-c10.edn", &["repeatable-read"], &[G2Item]),
        ("elle-sim/list-append-si-n5000-c10.edn", &["repeatable-read"], &[G2Item]),
        (
            "elle-sim/list-append-prefix-n300-c5.edn",
            &["read-uncommitted"],
            &[LostAppend, LostUpdate, IncompatibleOrder],
        ),
        (
            "elle-sim/list-append-prefix-n5000-c10.edn",
            &["read-uncommitted"],
            &[LostAppend, LostUpdate, IncompatibleOrder],
        ),
    ];
    for (name, broken, kinds) in cases {
        let result = isolation(&folder.join(name));
        let levels = result.levels.as_ref().expect("levels are told");
        assert_eq!(levels.broken, broken, "{name}");
        assert_eq!(result.verdict.is_valid(), broken.is_empty(), "{name}");
        let found: Vec<AnomalyKind> = result.verdict.anomalies().iter().map(|anomaly| anomaly.kind).collect();
        for kind in kinds {
            assert!(found.contains(kind), "{name}: no {kind} in {found:?}");
        }
    }
}

pub(crate) fn files(folder: &Path) -> Vec<PathBuf> {
    let mut files: Vec<PathBuf> = Vec::new();
    for entry in std::fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() { files.extend(self::files(&path)) } else { files.push(path) }
    }
    files.sort();
    files
}

/// Asks for each level of transactions whose verdict is known. It must be `anomaly` if the level implies one in `broken`, and
/// `valid` if one in `holding` implies it. Without `holding`, all other levels hold.
pub(crate) fn assert_levels(name: &str, history: &History, holding: Option<&[&str]>, broken: &[&str]) {
    for level in names() {
        let want = if broken.iter().any(|broken| implies(level, broken)) {
            "anomaly"
        } else if holding.is_none_or(|holding| holding.iter().any(|holding| implies(holding, level))) {
            "valid"
        } else {
            continue;
        };
        let report = check(history, &Options { ok_min: 0, model: Some(level), ..Options::default() });
        assert_eq!(report.verdict.name(), want, "{name}: {level}\n{}", render::report(&report));
    }
}

fn assert_levels_of_file(path: &Path, holding: Option<&[&str]>, broken: &[&str]) {
    let (_, history) = file::read(path).expect("the history is read");
    assert_levels(&path.display().to_string(), &history, holding, broken);
}

#[test]
fn elle_histories_have_the_levels_that_elle_tells() {
    let Some(folder) = folder() else { return };
    const SNAPSHOTS: &[&str] = &["strong-snapshot-isolation"];
    let cases: [(&str, &[&str], &[&str]); 10] = [
        ("elle/huge-scc.edn", &["strong-session-serializable", "strong-read-committed"], SNAPSHOTS),
        ("elle/paper-example.edn", &["strong-read-committed"], &["consistent-view", "repeatable-read"]),
        ("elle/si-without-g-single.edn", &["snapshot-isolation"], &["repeatable-read", SNAPSHOTS[0]]),
        ("elle-cli/elle/list-append-gh-30.edn", &["snapshot-isolation"], &["repeatable-read"]),
        ("elle-sim/list-append-ssi-n5000-c10.edn", &["strict-serializable"], &[]),
        ("elle-sim/list-append-ssi-n5000-c50.edn", &["strict-serializable"], &[]),
        ("elle-sim/list-append-si-n500-c10.edn", SNAPSHOTS, &["repeatable-read"]),
        ("elle-sim/list-append-si-n5000-c10.edn", SNAPSHOTS, &["repeatable-read"]),
        ("elle-sim/list-append-prefix-n300-c5.edn", &[], &["read-uncommitted"]),
        ("elle-sim/list-append-prefix-n5000-c10.edn", &[], &["read-uncommitted"]),
    ];
    for (name, holding, broken) in cases {
        assert_levels_of_file(&folder.join(name), Some(holding), broken);
    }
}

#[test]
fn awdit_histories_have_the_levels_of_their_folders() {
    let Some(folder) = folder() else { return };
    const LEVELS: [&str; 3] =
        ["strong-session-monotonic-atomic-view", "strong-session-read-atomic", "causal"];
    for (name, holds) in [("none", 0), ("read-committed", 1), ("read-atomic", 2), ("causal", 3)] {
        for path in files(&folder.join("awdit/tests").join(name)) {
            assert_levels_of_file(&path, Some(&LEVELS[..holds]), &LEVELS[holds..]);
        }
    }
}

#[test]
fn isovista_bugs_violate_the_levels_in_their_names() {
    let Some(folder) = folder() else { return };
    for (name, holding, broken) in [
        ("yugabyte_tcc", &[][..], "causal"),
        ("dgraph_si", &[], "snapshot-isolation"),
        ("pg_ser_bug", &["causal"], "serializable"),
    ] {
        let path = folder.join("isovista/bugs").join(name).with_extension("txt");
        assert_levels_of_file(&path, Some(holding), &[broken]);
    }
}

#[test]
fn the_banks_and_forks_of_elle_cli_get_their_verdicts() {
    let Some(folder) = folder() else { return };
    let cases: [(&str, &str, Option<AnomalyKind>); 6] = [
        ("bank.edn", "bank", None),
        ("bank.json", "bank", None),
        ("bank-neg.edn", "bank", None),
        ("bank-tidb.edn", "bank", Some(WrongTotal)),
        ("bank-negative-balances.json", "bank", Some(NegativeBalance)),
        ("long-fork.edn", "long-fork", Some(LongFork)),
    ];
    for (name, check_name, kind) in cases {
        let (_, history) =
            file::read(&folder.join("elle-cli/jepsen").join(name)).expect("the history is read");
        let report = check(&history, &Options { ok_min: 0, ..Options::default() });
        let result = report.results.iter().find(|result| result.check == check_name);
        let result = result.unwrap_or_else(|| panic!("{name}: {:?}", report.problems));
        let found: Vec<AnomalyKind> = result.verdict.anomalies().iter().map(|anomaly| anomaly.kind).collect();
        match kind {
            Some(kind) => assert!(found.contains(&kind), "{name}: no {kind} in {found:?}"),
            None => assert!(result.verdict.is_valid(), "{name}: {found:?}"),
        }
    }
}
