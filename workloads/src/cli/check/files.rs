//! Finds histories in files and folders.

use checker::history::import::{Mapping, file};
use cluster::faults::PlanFile;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// File extensions of histories. An additional `.gz` or `.zst` is allowed.
const ENDINGS: [&str; 7] = ["csv", "edn", "json", "jsonl", "log", "tsv", "txt"];

/// Those of tables, which mostly hold something else.
const TABLES: [&str; 2] = ["csv", "tsv"];

/// Files in which Jepsen stores the history of a run, the most precise one first.
const OF_JEPSEN: [&str; 4] = ["history.edn", "history.edn.gz", "history.txt", "jepsen.log"];

/// The folder of a run with the logs and the data of its nodes.
const NODES: &str = "nodes";
/// Begins the first line of a node's log.
const LOG_START: &[u8; 10] = b"--- start ";

#[derive(Debug, Default)]
pub(super) struct Found {
    pub(super) files: Vec<PathBuf>,
    /// The folders of runs that recorded no history, as after a failed start.
    pub(super) empty_runs: Vec<PathBuf>,
}

impl Found {
    pub(super) fn count(&self) -> usize {
        self.files.len() + self.empty_runs.len()
    }
}

/// The named files, and the histories in named folders, in order.
///
/// # Errors
/// The folder that cannot be read or contains no history.
pub(super) fn histories(named: &[PathBuf], mapping: &Mapping) -> Result<Found, String> {
    let mut found = Found::default();
    for path in named {
        if !path.is_dir() {
            found.files.push(path.clone());
            continue;
        }
        let before = found.count();
        below(path, mapping, &mut found).map_err(|error| format!("{}: {error}", path.display()))?;
        if found.count() == before {
            let why = if path.join("test.jepsen").is_file() {
                "test.jepsen is binary; write the run's history as history.edn".to_owned()
            } else if has_logs_of_nodes(path) {
                "it has only the logs of nodes; name the folder of their run".to_owned()
            } else {
                format!("no file there ends in .{}", ENDINGS.join(", ."))
            };
            return Err(format!("{}: {why}", path.display()));
        }
    }
    Ok(found)
}

/// Adds the histories below a folder. For a run, only its recorded histories are added, not the logs of its nodes.
fn below(folder: &Path, mapping: &Mapping, found: &mut Found) -> io::Result<()> {
    let files = &mut found.files;
    if file::is_etcd_report(folder) {
        files.push(folder.to_owned());
        return Ok(());
    }
    let mut entries: Vec<PathBuf> =
        fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>()?;
    // Links such as `latest` and `current` lead to runs that also have their own folders.
    entries.retain(|path| !(path.is_symlink() && path.is_dir()));
    entries.sort();
    if entries.iter().any(|path| path.ends_with(PlanFile::NAME) || path.ends_with(report::RESULTS)) {
        let folders = std::iter::once(folder).chain(entries.iter().map(PathBuf::as_path));
        let recorded = folders.map(|path| path.join("history.jsonl")).filter(|path| path.is_file());
        let before = files.len();
        files.extend(recorded);
        if files.len() > before {
            return Ok(());
        }
    }
    if entries.iter().any(|path| path.ends_with(PlanFile::NAME)) || has_logs_of_nodes(&folder.join(NODES)) {
        found.empty_runs.push(folder.to_owned());
        return Ok(());
    }
    if has_logs_of_nodes(folder) {
        return Ok(());
    }
    if let Some(history) = OF_JEPSEN.iter().map(|name| folder.join(name)).find(|path| path.is_file()) {
        files.push(history);
        return Ok(());
    }
    for path in entries {
        if path.is_dir() {
            below(&path, mapping, found)?;
        } else if is_history(&path, mapping) {
            found.files.push(path);
        }
    }
    Ok(())
}

/// Whether a run has written this folder. One that was killed during its start has no other file to tell that.
fn has_logs_of_nodes(folder: &Path) -> bool {
    let is_log = |path: PathBuf| {
        let mut start = [0; LOG_START.len()];
        path.extension().is_some_and(|ending| ending == "log")
            && path.is_file()
            && fs::File::open(path).and_then(|mut log| log.read_exact(&mut start)).is_ok()
            && start == *LOG_START
    };
    folder.ends_with(NODES)
        && fs::read_dir(folder).into_iter().flatten().flatten().any(|entry| is_log(entry.path()))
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
        let files = histories(&[dir.path().to_owned()], &Mapping::default()).unwrap().files;
        assert_eq!(files, recorded.map(|file| dir.path().join(file)));
    }

    #[test]
    fn logs_of_a_failed_start_are_no_histories() {
        let dir = tempfile::tempdir().unwrap();
        for (file, text) in
            [("failed/nodes/n1.log", "--- start 1 of n1\n"), ("own/nodes/n1.log", "{:type :invoke}\n")]
        {
            let path = dir.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let found = histories(&[dir.path().to_owned()], &Mapping::default()).unwrap();
        assert_eq!(found.files, [dir.path().join("own/nodes/n1.log")]);
        assert_eq!(found.empty_runs, [dir.path().join("failed")]);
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
