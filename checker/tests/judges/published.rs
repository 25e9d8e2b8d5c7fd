//! Published histories with known verdicts. They are read from the folder in `ASSAY_HISTORIES`, because not all of them
//! may be redistributed. Without it, the test does nothing.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use checker::history::import::file;
use checker::{Options, Verdict, check};

use crate::published_transactions::{files, folder};

/// Returns the known verdict: whether the history is linearizable.
fn is_legal(path: &Path, verdicts: &str) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let row = verdicts.lines().find(|row| row.starts_with(&format!("{name}\t")));
    match row {
        Some(row) => row.split('\t').nth(1) == Some("Ok"),
        None => !name.contains("bad") && !path.components().any(|part| part.as_os_str() == "bad"),
    }
}

#[test]
fn published_histories_have_the_known_verdicts() {
    let Some(folder) = folder() else { return };
    let verdicts = fs::read_to_string(folder.join("porcupine/verdicts.tsv")).expect("verdicts.tsv");
    let parts = ["porcupine", "synthetic", "knossos", "elle-cli/knossos"];
    let mut files = parts.map(|part| files(&folder.join(part))).concat();
    files.retain(|path| {
        ["edn", "json", "log", "txt"].iter().any(|ending| path.extension() == Some(ending.as_ref()))
    });
    let options = Options { ok_min: 0, time_limit: Duration::from_secs(300), ..Options::default() };
    let started = Instant::now();
    let mut wrong = Vec::new();
    for path in &files {
        let (_, history) = file::read(path).unwrap_or_else(|error| panic!("{error}"));
        let report = check(&history, &options);
        let agrees = match &report.verdict {
            Verdict::Valid => is_legal(path, &verdicts),
            Verdict::Anomaly(_) => !is_legal(path, &verdicts),
            // One of the files has only faults.
            Verdict::Unknown(_) => history.operations().is_empty(),
        };
        if !agrees {
            wrong.push(format!("{}: {}, {:?}", path.display(), report.verdict.name(), report.problems));
        }
    }
    println!("{} histories in {:?}", files.len(), started.elapsed());
    assert!(wrong.is_empty(), "{wrong:#?}");
}
