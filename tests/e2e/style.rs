//! Keeps poor habits from spreading. Lower a limit when its count has fallen.

use std::collections::BTreeSet;
use std::fs;

use crate::layering::{root, sources};

const ABILITY: &str = "ask the store for an ability, not for its kind";
/// The parts that a line with the habit has in this order, the most such lines, and the better way.
const HABITS: [(&[&str], usize, &str); 10] = [
    (&["Result<", ", String>"], 261, "give the error a type"),
    (&["let (", ") = ("], 731, "write one `let` for each variable"),
    (&["PoisonError::into_inner"], 2, "use the locks of `parking_lot`"),
    (&["  true =>"], 11, "write `if`"),
    (&[".filter(|_|"], 247, "write `if`"),
    (&["Vec::from_iter"], 127, "call `collect`"),
    (&["use ", "::{", "::"], 13, "write one `use` for each module"),
    (&["is_program"], 4, ABILITY),
    (&["speaks_protocol"], 18, ABILITY),
    (&["\"SKIPPED"], 0, "call `skip` of tests/skip.rs"),
];

#[test]
fn poor_habits_do_not_spread() {
    let files = ["checker", "server", "workloads"].map(|folder| sources(&root().join(folder))).concat();
    // Some files are reached on two paths.
    let files: BTreeSet<_> = files.iter().map(|file| file.canonicalize().expect("it exists")).collect();
    let text: String =
        files.iter().map(|file| fs::read_to_string(file).expect("a readable source")).collect();
    for (parts, limit, remedy) in HABITS {
        let has_habit =
            |line: &&str| parts.iter().try_fold(*line, |rest, part| Some(rest.split_once(part)?.1)).is_some();
        let count = text.lines().filter(has_habit).count();
        assert!(
            count <= limit,
            "{count} lines have `{}`, and the limit is {limit}: {remedy}",
            parts.join("...")
        );
    }
}

/// Packages share files through links, and no build of Rust notices a moved target.
#[test]
fn no_link_is_dangling() {
    let mut folders =
        ["checker", "examples", "server", "tests", "workloads"].map(|name| root().join(name)).to_vec();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).expect("a readable folder").map(|entry| entry.expect("an entry")) {
            assert!(entry.path().exists(), "{} leads nowhere", entry.path().display());
            if entry.file_type().expect("a type").is_dir() && entry.file_name() != "target" {
                folders.push(entry.path());
            }
        }
    }
}
