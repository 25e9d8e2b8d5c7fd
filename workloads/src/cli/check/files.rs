//! Finds histories in files and folders.

use crate::cluster::faults::PlanFile;
use crate::report;
use checker::history::import::{Mapping, file};
use checker::sort::SharedSort;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// File extensions of histories. An additional `.gz` or `.zst` is allowed.
const ENDINGS: [&str; 7] = ["csv", "edn", "json", "jsonl", "log", "tsv", "txt"];

/// Those of tables, which mostly hold something else.
const TABLES: [&str; 2] = ["csv", "tsv"];

/// Files in which Jepsen stores the history of a run, the most precise one first.
const OF_JEPSEN: [&str; 4] = ["history.edn", "history.edn.gz", "history.txt", "jepsen.log"];

/// The named files, and the histories in named folders, in order.
///
/// # Errors
/// The folder that cannot be read or contains no history.
pub(super) fn histories(named: &[PathBuf], mapping: &Mapping) -> Result<Vec<PathBuf>, String> {
    let mut files = Vec::new();
    for path in named {
        if !path.is_dir() {
            files.push(path.clone());
            continue;
        }
        let before = files.len();
        below(path, mapping, &mut files).map_err(|error| format!("{}: {error}", path.display()))?;
        if files.len() == before {
            let why = if path.join("test.jepsen").is_file() {
                "test.jepsen is binary; write the run's history as history.edn".to_owned()
            } else {
                format!("no file there ends in .{}", ENDINGS.join(", ."))
            };
            return Err(format!("{}: {why}", path.display()));
        }
    }
    Ok(files)
}

/// Adds the histories below a folder. For a run, only its recorded histories are added, not the logs of its nodes.
fn below(folder: &Path, mapping: &Mapping, files: &mut Vec<PathBuf>) -> io::Result<()> {
    if file::is_etcd_report(folder) {
        files.push(folder.to_owned());
        return Ok(());
    }
    let mut entries: Vec<PathBuf> =
        fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>()?;
    // Links such as `latest` and `current` lead to runs that also have their own folders.
    entries.retain(|path| !(path.is_symlink() && path.is_dir()));
    entries.shared_sort();
    if entries.iter().any(|path| path.ends_with(PlanFile::NAME) || path.ends_with(report::RESULTS)) {
        let folders = std::iter::once(folder).chain(entries.iter().map(PathBuf::as_path));
        let recorded = folders.map(|path| path.join("history.jsonl")).filter(|path| path.is_file());
        let before = files.len();
        files.extend(recorded);
        if files.len() > before {
            return Ok(());
        }
    }
    if let Some(history) = OF_JEPSEN.iter().map(|name| folder.join(name)).find(|path| path.is_file()) {
        files.push(history);
        return Ok(());
    }
    for path in entries {
        if path.is_dir() {
            below(&path, mapping, files)?;
        } else if is_history(&path, mapping) {
            files.push(path);
        }
    }
    Ok(())
}

fn is_history(path: &Path, mapping: &Mapping) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let name = name.strip_suffix(".gz").or(name.strip_suffix(".zst")).unwrap_or(&name);
    let ending = name.rsplit_once('.').map_or("", |(_, ending)| ending);
    // Some folders also contain results and verdicts of other tools.
    let is_other = name.starts_with("results.") || name.contains(".verdict.");
    ENDINGS.contains(&ending) && !is_other && (!TABLES.contains(&ending) || mapping.is_table(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endings_tell_histories() {
        for name in ["history.jsonl", "HISTORY.EDN", "history.edn.gz", "etcd_000.log", "h.json.zst"] {
            assert!(is_history(Path::new(name), &Mapping::default()), "{name}");
        }
        for name in ["results.json", "results.edn", "h.verdict.edn", "report.html", "LICENSE"] {
            assert!(!is_history(Path::new(name), &Mapping::default()), "{name}");
        }
    }

    #[test]
    fn of_a_run_only_its_history_is_read() {
        let dir = tempfile::tempdir().unwrap();
        let recorded = [
            "bench/history.jsonl",
            "jepsen/20240501T120000/history.edn",
            "old/history.txt",
            "other/etcd_000.log",
            "run/kv/history.jsonl",
        ];
        let others = [
            "bench/results.json",
            "jepsen/20240501T120000/history.txt",
            "jepsen/20240501T120000/jepsen.log",
            "jepsen/20240501T120000/n1/etcd.log",
            "jepsen/20240501T120000/results.edn",
            "old/jepsen.log",
            "run/faults.jsonl",
            "run/nodes/n1.data/log/1.log",
            "run/nodes/n1.log",
            "run/results.json",
        ];
        for file in recorded.iter().chain(&others) {
            let path = dir.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "").unwrap();
        }
        #[cfg(unix)]
        std::os::unix::fs::symlink("20240501T120000", dir.path().join("jepsen/latest")).unwrap();
        let files = histories(&[dir.path().to_owned()], &Mapping::default()).unwrap_or_default();
        assert_eq!(files, recorded.map(|file| dir.path().join(file)));
    }

    #[test]
    fn a_folder_without_a_history_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let error = || histories(&[dir.path().to_owned()], &Mapping::default()).unwrap_err();
        assert!(error().contains("no file there ends in .csv"));
        fs::write(dir.path().join("test.jepsen"), "JEPSEN").unwrap();
        assert!(error().contains("test.jepsen is binary"));
    }
}
