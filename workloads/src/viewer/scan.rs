//! Finds the stored runs.

use judge::{Conclusion, Results};
use parking_lot::Mutex;
use run::folder::RunFolder;
use search::Outcome;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;
use std::{fs, io};

/// Maximum depth of runs below the store's folder.
const DEPTH_MAX: usize = 5;
/// Maximum number of listed runs. Older ones are still available as files.
pub(super) const RUNS_MAX: usize = 5000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    #[default]
    Run,
    Search,
    Bench,
}

impl Kind {
    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Run => "run",
            Kind::Search => "search",
            Kind::Bench => "bench",
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub(super) struct RunSummary {
    pub kind: Kind,
    /// Valid rounds of a search, and searches of earlier versions, have no report.
    pub has_page: bool,
    /// Its folder relative to the store, separated by `/`.
    pub path: String,
    /// `None` if the run has not ended, or has no results.
    pub verdict: Option<Conclusion>,
    /// The verdict with its main reason.
    pub sentence: String,
    pub started: String,
    pub duration_s: f64,
    pub system: String,
    pub cluster: String,
    pub nodes: usize,
    pub workloads: Vec<String>,
    pub faults: usize,
    pub operations: u64,
    pub availability: Option<f64>,
    pub seed: Option<u64>,
}

impl RunSummary {
    fn of(path: String, results: &Results) -> RunSummary {
        RunSummary {
            path,
            verdict: Some(results.verdict),
            sentence: results.sentence(),
            started: results.run.started.clone(),
            duration_s: results.run.duration_s,
            system: results.run.system.clone(),
            cluster: results.run.cluster.clone(),
            nodes: results.nodes.len(),
            workloads: results.workloads.iter().map(|workload| workload.name.clone()).collect(),
            faults: results.faults.len(),
            operations: results.total().total(),
            availability: results.availability.share(),
            seed: Some(results.run.seed),
            ..RunSummary::default()
        }
    }

    fn of_search(path: String, search: &Outcome) -> RunSummary {
        RunSummary {
            kind: Kind::Search,
            path,
            verdict: Some(search.verdict),
            sentence: search.main_reason(),
            started: search.started.clone(),
            duration_s: search.duration_s,
            system: search.system.clone(),
            workloads: search.coverage.workloads.keys().cloned().collect(),
            faults: search.coverage.faults.values().sum::<u64>() as usize,
            operations: search.coverage.operations,
            seed: Some(search.seed),
            ..RunSummary::default()
        }
    }

    fn of_bench(path: String, dir: &Path) -> Option<RunSummary> {
        /// Benches of earlier versions have only figures.
        #[derive(Default, Deserialize)]
        #[serde(default)]
        struct Judged {
            verdict: Option<Conclusion>,
            sentence: String,
        }
        let figures = load::read_results(dir).ok()?;
        let judged: Judged = serde_json::from_slice(&fs::read(dir.join(report::RESULTS)).ok()?).ok()?;
        Some(RunSummary {
            kind: Kind::Bench,
            path,
            verdict: judged.verdict,
            sentence: judged.sentence,
            started: figures.started,
            duration_s: figures.measured_s,
            system: figures.target,
            faults: figures.faults.len(),
            operations: figures.all.ok + figures.all.failed,
            ..RunSummary::default()
        })
    }

    fn without_results(path: String, why: String) -> RunSummary {
        RunSummary { path, sentence: why, ..RunSummary::default() }
    }
}

/// Cached entries, with the time and the size of the file.
type Known = HashMap<PathBuf, (SystemTime, u64, Arc<RunSummary>)>;

pub(super) struct RunFolders {
    /// Absolute path without links.
    pub root: PathBuf,
    known: Mutex<Known>,
}

impl RunFolders {
    /// # Errors
    /// When there is no such folder.
    pub(super) fn open(root: &Path) -> io::Result<RunFolders> {
        let root = root.canonicalize()?;
        if !root.is_dir() {
            return Err(io::Error::new(io::ErrorKind::NotADirectory, "not a folder"));
        }
        Ok(RunFolders { root, known: Mutex::default() })
    }

    pub(super) fn runs(&self) -> Vec<Arc<RunSummary>> {
        let mut found = Vec::new();
        self.walk(&self.root, 0, &mut found);
        found.sort_by(|a, b| (&b.started, &b.path).cmp(&(&a.started, &a.path)));
        found.truncate(RUNS_MAX);
        found
    }

    /// The results of the run in a folder below the store.
    ///
    /// # Errors
    /// If there is no such run, or its folder is outside the store.
    pub(super) fn results(&self, path: &str) -> io::Result<Results> {
        RunFolder::at(&self.resolve(path)?).results()
    }

    /// Resolves a path in the store, including links. Links that lead outside the store are refused.
    ///
    /// # Errors
    /// If the path does not exist or is outside the store.
    pub(super) fn resolve(&self, path: &str) -> io::Result<PathBuf> {
        let place = self.root.join(path.trim_matches('/')).canonicalize()?;
        if place.starts_with(&self.root) {
            Ok(place)
        } else {
            Err(io::Error::new(io::ErrorKind::NotFound, "not in the store"))
        }
    }

    fn walk(&self, dir: &Path, depth: usize, found: &mut Vec<Arc<RunSummary>>) {
        let name = dir.strip_prefix(&self.root).unwrap_or(dir).display().to_string();
        let results = dir.join(report::RESULTS);
        if let Ok(metadata) = fs::metadata(&results) {
            let modified = metadata.modified().unwrap_or(SystemTime::UNIX_EPOCH);
            let mut summary = self.summary(name.clone(), &results, modified, metadata.len());
            // The page is written after the results, so it is not cached with them.
            Arc::make_mut(&mut summary).has_page = dir.join(report::PAGE).is_file();
            // The runs of a search are below its folder.
            let has_runs = summary.kind == Kind::Search;
            found.push(summary);
            if !has_runs {
                return;
            }
        }
        // Links such as `latest` point to folders that are listed anyway.
        let entries = fs::read_dir(dir).into_iter().flatten().flatten();
        let folders: Vec<PathBuf> = entries
            .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
            .map(|e| e.path())
            .collect();
        if depth > 0 && folders.iter().any(|folder| folder.join("history.jsonl").is_file()) {
            let why = "no results yet: it is running, or ended before it could write them";
            found.push(Arc::new(RunSummary::without_results(name, why.into())));
            return;
        }
        if depth < DEPTH_MAX {
            folders.iter().for_each(|folder| self.walk(folder, depth + 1, found));
        }
    }

    fn summary(&self, name: String, results: &Path, modified: SystemTime, bytes: u64) -> Arc<RunSummary> {
        let lock = || self.known.lock();
        if let Some((when, size, summary)) = lock().get(results)
            && (*when, *size) == (modified, bytes)
        {
            return Arc::clone(summary);
        }
        let dir = results.parent().unwrap_or(&self.root);
        let summary = Arc::new(match RunFolder::at(dir).results() {
            Ok(read) => RunSummary::of(name, &read),
            Err(error) => Outcome::read(dir)
                .ok()
                .map(|search| RunSummary::of_search(name.clone(), &search))
                .or_else(|| RunSummary::of_bench(name.clone(), dir))
                .unwrap_or_else(|| RunSummary::without_results(name, error.to_string())),
        });
        lock().insert(results.to_path_buf(), (modified, bytes, Arc::clone(&summary)));
        summary
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::RESULTS_VERSION;
    use judge::Run;

    fn run(started: &str) -> Results {
        let run = Run { started: started.into(), seed: 7, ..Run::default() };
        Results { v: RESULTS_VERSION, run, ..Results::default() }
    }

    #[test]
    fn runs_are_listed_newest_first() {
        let dir = tempfile::tempdir().unwrap();
        for (name, started) in [("all/1", "2026-01-01"), ("all/2", "2026-01-02")] {
            fs::create_dir_all(dir.path().join(name)).unwrap();
            report::write(&dir.path().join(name), &run(started)).unwrap();
        }
        std::os::unix::fs::symlink("2", dir.path().join("all/latest")).unwrap();
        fs::create_dir_all(dir.path().join("kv/3/kv")).unwrap();
        fs::write(dir.path().join("kv/3/kv/history.jsonl"), "").unwrap();
        fs::create_dir_all(dir.path().join("kv/4")).unwrap();
        fs::write(dir.path().join("kv/4/results.json"), "{").unwrap();
        let store = RunFolders::open(dir.path()).unwrap();
        for _ in 0..2 {
            let found: Vec<(String, Option<Conclusion>)> =
                store.runs().iter().map(|run| (run.path.clone(), run.verdict)).collect();
            let valid = Some(Conclusion::Valid);
            let want = [("all/2", valid), ("all/1", valid), ("kv/4", None), ("kv/3", None)];
            assert_eq!(found, want.map(|(path, verdict)| (path.to_string(), verdict)));
        }
        // A run that is checked again is also read again.
        report::write(&dir.path().join("all/1"), &Results { notes: vec!["x".into()], ..run("2026-01-03") })
            .unwrap();
        assert_eq!(store.runs()[0].path, "all/1");
        assert!(RunFolders::open(&dir.path().join("none")).is_err());
    }

    #[test]
    fn search_is_listed_with_its_page_and_its_runs() {
        let dir = tempfile::tempdir().unwrap();
        let search = dir.path().join("search");
        fs::create_dir_all(search.join("round-0001")).unwrap();
        report::write(&search.join("round-0001"), &run("2026-01-01")).unwrap();
        Outcome::new(String::new(), 1).write(&search, "assay").unwrap();
        let runs = RunFolders::open(dir.path()).unwrap().runs();
        let found: Vec<_> = runs.iter().map(|run| (&*run.path, run.kind, run.has_page)).collect();
        assert_eq!(found, [("search/round-0001", Kind::Run, false), ("search", Kind::Search, true)]);
    }

    #[test]
    fn no_path_leads_out_of_the_store() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("store");
        fs::create_dir(&root).unwrap();
        fs::write(dir.path().join("secret"), "x").unwrap();
        fs::write(root.join("file"), "x").unwrap();
        std::os::unix::fs::symlink("../secret", root.join("link")).unwrap();
        let store = RunFolders::open(&root).unwrap();
        assert!(store.resolve("file").is_ok() && store.resolve("/file/").is_ok());
        for path in ["../secret", "link", "file/../../secret", "/etc/passwd", "none"] {
            assert!(store.resolve(path).is_err(), "{path}");
        }
    }
}
