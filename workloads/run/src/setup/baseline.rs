//! Reads the runs for `--baseline`.

use crate::failure::Failure;
use crate::folder::RunFolder;
use crate::request::Request;
use judge::Results;
use report::RESULTS;
use std::fs;
use std::path::{Path, PathBuf};

/// The results of all runs in `folders`: folders of runs, separated by commas, or folders that contain runs.
///
/// # Errors
/// A text that names the folder, with a remedy.
fn read(folders: &Path) -> Result<Vec<Results>, String> {
    let named: Vec<PathBuf> = match folders.to_str() {
        // If the path exists, a comma belongs to its name.
        Some(text) if !folders.exists() => text.split(',').map(PathBuf::from).collect(),
        _ => vec![folders.to_path_buf()],
    };
    let mut all = Vec::new();
    for folder in named {
        let runs = if folder.join(RESULTS).exists() { Vec::new() } else { runs_in(&folder) };
        let runs = if runs.is_empty() { vec![folder] } else { runs };
        for run in runs {
            all.push(RunFolder::at(&run).results().map_err(|error| {
                let run = run.display();
                format!("--baseline {run}: {error}; name the folder of a run, one with results.json")
            })?);
        }
    }
    Ok(all)
}

/// The run folders in a folder. Links such as `latest` are skipped, because they point to one of these runs.
fn runs_in(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let folders = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    let mut runs: Vec<PathBuf> =
        folders.map(|entry| entry.path()).filter(|path| path.join(RESULTS).exists()).collect();
    runs.sort();
    runs
}

/// Reads the baseline before anything is started, because the run would be useless without it.
pub fn read_baseline(request: &Request) -> Result<Option<(Vec<Results>, report::Tolerance)>, Failure> {
    let Some(folders) = &request.checks.baseline else { return Ok(None) };
    let results = read(folders).map_err(Failure::Usage)?;
    Ok(Some((results, report::Tolerance { share: f64::from(request.baseline_tolerance()) / 100.0 })))
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::RESULTS_VERSION as VERSION;

    #[test]
    fn baseline_accepts_runs_and_folders_of_runs() {
        let dir = tempfile::tempdir().unwrap();
        for (name, seed) in [("a", 1), ("b", 2)] {
            let mut results = Results { v: VERSION, ..Results::default() };
            results.run.seed = seed;
            fs::create_dir(dir.path().join(name)).unwrap();
            report::write(&dir.path().join(name), &results).unwrap();
        }
        std::os::unix::fs::symlink("b", dir.path().join("latest")).unwrap();
        let seeds = |folders: String| -> Vec<u64> {
            read(Path::new(&folders)).unwrap().iter().map(|results| results.run.seed).collect()
        };
        let path = |name: &str| dir.path().join(name).display().to_string();
        assert_eq!(seeds(path("a")), [1]);
        assert_eq!(seeds(format!("{},{}", path("b"), path("a"))), [2, 1]);
        assert_eq!(seeds(dir.path().display().to_string()), [1, 2]);
        let missing = read(&dir.path().join("c")).unwrap_err();
        assert!(missing.contains("--baseline") && missing.contains("results.json"), "{missing}");
    }
}
