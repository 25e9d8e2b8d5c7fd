//! Keeps planted bugs out of the way of readers: a bug is one line with `planted!`, not a block behind a `cfg`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The files that name the feature outside of planted modules, and how often.
const EXCEPTIONS: [(&str, usize); 13] = [
    // Fields that hold the chosen bug or its state, and their initial values.
    ("raft/src/config.rs", 3),
    ("raft/src/node.rs", 2),
    ("store/src/mvcc/store.rs", 2),
    ("src/node/options.rs", 1),
    ("src/replica/apply.rs", 3),
    // The flag `--plant`, and its way to those fields.
    ("src/cli/program.rs", 1),
    ("src/config.rs", 5),
    ("src/run.rs", 2),
    ("src/node/parts.rs", 1),
    ("src/node/tuning.rs", 1),
    ("src/node/apply_loop.rs", 1),
    // Exports.
    ("raft/src/lib.rs", 1),
    ("src/lib.rs", 1),
];

/// Counts the lines of each file below `dir` that name the feature, except in tests, in the macros, and before the
/// `mod` line of a planted module.
fn count_sites(root: &Path, dir: &Path, counts: &mut BTreeMap<String, usize>) {
    for path in fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        let name = path.file_name().unwrap().to_str().unwrap();
        if ["target", "tests", "tests.rs", "planted.rs"].contains(&name) {
            continue;
        }
        if path.is_dir() {
            count_sites(root, &path, counts);
        } else if name.ends_with(".rs") {
            let text = fs::read_to_string(&path).unwrap();
            let is_module = |line: &str| {
                ["mod plant;", "mod plant {", "mod mutation;"].iter().any(|end| line.ends_with(end))
            };
            for (line, next) in text.lines().zip(text.lines().skip(1)) {
                if line.contains("feature = \"plant\"") && !is_module(next) {
                    *counts.entry(path.strip_prefix(root).unwrap().display().to_string()).or_default() += 1;
                }
            }
        }
    }
}

#[test]
fn feature_is_named_only_in_planted_modules_and_listed_places() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut counts = BTreeMap::new();
    count_sites(root, root, &mut counts);
    let expected = BTreeMap::from(EXCEPTIONS.map(|(file, count)| (file.to_owned(), count)));
    assert_eq!(
        counts, expected,
        "write a bug as one line with `planted!`, and longer parts in a module `plant`"
    );
}
