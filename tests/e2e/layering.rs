//! Checks the dependencies between crates and between modules, based on `cargo metadata` and the sources.
//!
//! A crate may only use what its row in ARCHITECTURE.md lists; dev-dependencies are free. The files of a crate must not
//! import each other in cycles.

mod imports;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

const DIRECT_OUTPUT: &[&str] = &["!(io::stderr()", "!(std::io::stderr()", "!(io::stdout()", "println!("];
const MASKED_OUTPUT: &str =
    "`secrets::stderr` and `secrets::stdout` mask secrets and escape the text of stores";

/// For each module, words that its sources must not contain outside of tests, and why.
const FORBIDDEN: &[(&str, &[&str], &str)] = &[
    (
        "server/raft/src",
        &["std::net", "std::fs", "std::time", "std::thread", "tokio", "HashMap", "HashSet", "rand::"],
        "the raft core does no IO, reads no clock and iterates in a fixed order",
    ),
    (
        "server/store/src/mvcc",
        &["tokio", "tonic", "std::time", "SystemTime", "Instant::now", "crate::raft"],
        "apply is deterministic and knows nothing of the shell",
    ),
    (
        "server/store/src/state_machine",
        &["tokio", "tonic", "std::time", "SystemTime", "Instant::now", "rand::", "HashMap"],
        "apply is deterministic and knows nothing of the shell",
    ),
    ("server/store/src/mvcc", &["crate::state_machine"], "mvcc is the lowest layer"),
    ("server/store/src/backup", &["tokio", "tonic"], "backups know states and files"),
    ("server/src/disk", &["crate::node", "crate::api", "crate::gateway", "tonic"], "arrows go down"),
    ("server/src/net", &["crate::node::", "crate::api", "crate::gateway"], "arrows go down"),
    (
        "server/src/replica",
        &["tokio", "tonic", "std::net", "std::fs", "Instant::now"],
        "the replica is sans-IO",
    ),
    ("server/http2/src", &["tokio", "tonic", "hyper", "std::net", "Instant::now"], "HTTP/2 is sans-IO"),
    ("server/src/watch", &["tonic", "crate::api", "crate::node", "crate::gateway"], "arrows go down"),
    (
        "server/store/src/lease",
        &["tokio", "tonic", "Instant::now", "SystemTime", "crate::state_machine"],
        "leases are told the time",
    ),
    ("workloads/cluster/src/faults", &["etcd::", "System"], "faults know no store"),
    ("workloads/cluster/src/testbed", &["etcd::", "System::"], "hosts know no store"),
    (
        "workloads/evidence/src",
        &["std::process", "std::net", "Instant", "SystemTime"],
        "evidence is plain data",
    ),
    (
        "workloads/judge/src",
        &["std::fs", "std::io", "std::process", "std::net", "tokio", "Instant", "println!"],
        "the judge does no IO",
    ),
    ("workloads/src", DIRECT_OUTPUT, MASKED_OUTPUT),
    ("workloads/report/src", DIRECT_OUTPUT, MASKED_OUTPUT),
    ("workloads/run/src", DIRECT_OUTPUT, MASKED_OUTPUT),
    ("workloads/search/src", DIRECT_OUTPUT, MASKED_OUTPUT),
    ("checker/src", &["server::"], "spec and code must not share a bug"),
];

/// Names through which code learns where a history came from, or reaches the guesses of the import.
const OF_IMPORT: [&str; 5] = ["import::", "imported::", "origin()", "Origin", "is_foreign"];

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("tests/ lies in the workspace").to_path_buf()
}

/// All Rust sources at `path`, which names a folder or a module file without its extension.
pub(crate) fn sources(path: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let file = path.with_extension("rs");
    if file.is_file() {
        found.push(file);
    }
    if path.is_dir() {
        for entry in fs::read_dir(path).expect("a readable folder") {
            let entry = entry.expect("a readable entry").path();
            if entry.is_dir() && !entry.ends_with("target") {
                found.extend(sources(&entry));
            } else if entry.extension().is_some_and(|ending| ending == "rs") {
                found.push(entry);
            }
        }
    }
    found
}

/// The part of a source file that is compiled into the product, without comments.
fn product_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    text.lines()
        .enumerate()
        .take_while(|(_, line)| line.trim() != "#[cfg(test)]")
        .map(|(number, line)| (number + 1, line.split("//").next().unwrap_or_default()))
}

/// Whether the line contains the path, and not only as the end of a longer name (`observer::` is not `server::`).
fn names(line: &str, path: &str) -> bool {
    let inside = |c: char| c.is_alphanumeric() || c == '_';
    line.match_indices(path).any(|(at, _)| !path.starts_with(inside) || !line[..at].ends_with(inside))
}

pub(crate) fn metadata() -> cargo_metadata::Metadata {
    let mut command = cargo_metadata::MetadataCommand::new();
    command.manifest_path(root().join("Cargo.toml")).no_deps();
    command.exec().expect("cargo metadata answers")
}

/// The table of ARCHITECTURE.md: each crate, with the crates that it may use.
fn arrows() -> BTreeMap<String, BTreeSet<String>> {
    let text = fs::read_to_string(root().join("ARCHITECTURE.md")).expect("a readable page");
    let section =
        text.split("\n## ").find(|section| section.starts_with("Crates\n")).expect("a section Crates");
    let code =
        |cell: &str| -> BTreeSet<String> { cell.split('`').skip(1).step_by(2).map(str::to_owned).collect() };
    let mut listed = BTreeMap::new();
    for row in section.lines().filter(|line| line.starts_with("| `")) {
        let cells: Vec<&str> = row.trim_matches('|').split('|').collect();
        let [folder, name, _, uses] = cells[..] else { panic!("not four cells: {row}") };
        let folder = code(folder).pop_first().expect("a folder");
        let name = code(name).pop_first().expect("a name");
        let manifest =
            fs::read_to_string(root().join(&folder).join("Cargo.toml")).expect("a readable manifest");
        assert!(manifest.contains(&format!("name = \"{name}\"")), "{folder} does not hold {name}");
        listed.insert(name, code(uses));
    }
    listed
}

#[test]
fn crates_depend_only_along_the_arrows() {
    let metadata = metadata();
    let members: BTreeSet<&str> = metadata.packages.iter().map(|package| package.name.as_str()).collect();
    let arrows = arrows();
    assert_eq!(members, arrows.keys().map(String::as_str).collect(), "every crate has a row");
    for package in &metadata.packages {
        for dependency in &package.dependencies {
            let name = dependency.name.as_str();
            if members.contains(name) && dependency.kind != cargo_metadata::DependencyKind::Development {
                assert!(
                    arrows[package.name.as_str()].contains(name),
                    "{} must not depend on {name}",
                    package.name
                );
            }
        }
    }
}

#[test]
fn modules_use_only_what_lies_below_them() {
    let root = root();
    let mut broken = Vec::new();
    for (place, words, why) in FORBIDDEN {
        let files = sources(&root.join(place));
        assert!(!files.is_empty(), "{place} has sources; does the table name a folder that moved?");
        for file in files {
            let text = fs::read_to_string(&file).expect("a readable source");
            let name = file.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default().to_string();
            if name == "tests" || name.ends_with("_test") {
                continue;
            }
            let words: Vec<&str> = words.iter().copied().filter(|word| text.contains(word)).collect();
            for (number, line) in product_lines(&text) {
                for word in words.iter().filter(|word| names(line, word)) {
                    broken.push(format!("{}:{number}: `{word}`: {why}", file.display()));
                }
            }
        }
    }
    assert!(broken.is_empty(), "arrows broken:\n{}", broken.join("\n"));
}

#[test]
fn only_the_command_line_knows_flags() {
    let source = root().join("workloads");
    for file in ["src", "run/src"].iter().flat_map(|folder| sources(&source.join(folder))) {
        // The fields of a request are also the flags of a run.
        if ["src/cli", "src/main.rs", "src/bench/request", "run/src/request"]
            .iter()
            .any(|place| file.starts_with(source.join(place)))
        {
            continue;
        }
        let text = fs::read_to_string(&file).expect("a readable source");
        for (number, line) in product_lines(&text) {
            assert!(!(names(line, "cli::") || names(line, "clap::")), "{}:{number}", file.display());
        }
    }
}

/// Each crate of others in a build, with its features.
fn dependencies(arguments: &[&str]) -> BTreeSet<String> {
    let mut command = std::process::Command::new(env!("CARGO"));
    command.current_dir(root()).args(["tree", "--prefix", "none", "--format", "{p} {f}"]);
    let output = command.args(arguments).output().expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    // Our own crates have a path, and a repeated one ends with a mark.
    String::from_utf8_lossy(&output.stdout)
        .lines()
        .filter(|line| !line.contains("(/"))
        .map(|line| line.trim_end_matches(" (*)").trim_end().to_owned())
        .collect()
}

#[test]
fn cargo_test_reuses_the_dependencies_of_cargo_build() {
    let of_run = dependencies(&["--edges", "normal,build"]);
    let of_tests = dependencies(&["--workspace"]);
    let built_twice: Vec<&String> = of_run.difference(&of_tests).collect();
    assert!(of_run.len() > 100, "{of_run:?}");
    assert!(built_twice.is_empty(), "add the tests' features to tests/features/Cargo.toml: {built_twice:?}");
}

#[test]
fn only_the_import_guesses() {
    let checker = root().join("checker/src");
    let mut broken = Vec::new();
    for file in sources(&checker) {
        let name = file.strip_prefix(&checker).expect("a file of the checker");
        let allowed: &[&str] = match name.to_str().expect("a name in UTF-8") {
            _ if name.starts_with("history/import") => continue,
            // The seam, and its only caller.
            "imported.rs" => &["import::"],
            "check.rs" => &["imported::"],
            // The types of a history say where it came from, and know nothing of the import.
            _ if name.starts_with("history") => &["origin()", "Origin", "is_foreign"],
            _ => &[],
        };
        let text = fs::read_to_string(&file).expect("a readable source");
        for (number, line) in product_lines(&text) {
            let found = OF_IMPORT.iter().filter(|word| !allowed.contains(word) && names(line, word));
            broken.extend(found.map(|word| format!("{}:{number}: `{word}`", file.display())));
        }
    }
    assert!(broken.is_empty(), "checks judge a plain history; ask its `Conventions`:\n{}", broken.join("\n"));
}

#[test]
fn files_do_not_import_each_other_in_cycles() {
    let mut cycles = Vec::new();
    for package in metadata().packages {
        let folder = package.manifest_path.with_file_name("src");
        let found = imports::forbidden_cycles(folder.as_std_path());
        cycles.extend(found.iter().map(|cycle| format!("{}, {cycle}", package.name)));
    }
    assert!(
        cycles.is_empty(),
        "move the types that these cycles share to a file of their own:\n{}",
        cycles.join("\n")
    );
}
