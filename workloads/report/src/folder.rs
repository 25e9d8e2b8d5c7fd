//! Writes the report files of a run's folder.

use super::{junit, results, summary};
use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::Path;

use judge::Results;

/// File name of the HTML report.
pub const PAGE: &str = "report.html";
/// Environment variable in which GitHub Actions names the file with the step's summary.
const GITHUB_SUMMARY: &str = "GITHUB_STEP_SUMMARY";

/// Writes `results.json`, `summary.md`, `junit.xml` and `report.html` into a run's folder. If one file fails, the
/// others are still written.
///
/// # Errors
/// The first file that could not be written, and why.
pub fn write_all(out: &Path, results: &Results) -> io::Result<()> {
    results::write(out, results).and(write_reports(out, results))
}

fn write_reports(out: &Path, results: &Results) -> io::Result<()> {
    let write = |name: &str, text: io::Result<String>| {
        let written = text.and_then(|text| secrets::write(out.join(name), text));
        written
            .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", out.join(name).display())))
    };
    let all = [
        write(summary::FILE, Ok(summary::summary(results))),
        write(junit::FILE, junit::junit(results).map_err(io::Error::other)),
        write(PAGE, Ok(super::html(results, out))),
    ];
    all.into_iter().collect()
}

/// Appends a summary to the page of the CI job, if `variable` gives the file for it.
///
/// # Errors
/// If that file cannot be written.
pub fn tell_ci(summary: &str, variable: impl Fn(&str) -> Option<String>) -> io::Result<()> {
    let Some(path) = variable(GITHUB_SUMMARY).filter(|path| !path.is_empty()) else { return Ok(()) };
    let mut file = OpenOptions::new().create(true).append(true).open(path)?;
    file.write_all(secrets::masked(summary).as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn write_all_continues_after_a_failed_file() {
        let dir = tempfile::tempdir().unwrap();
        // A folder blocks the file name.
        fs::create_dir(dir.path().join(summary::FILE)).unwrap();
        let error = write_all(dir.path(), &Results::default()).unwrap_err();
        assert!(error.to_string().contains("summary.md"), "{error}");
        for file in [results::FILE, junit::FILE, PAGE] {
            assert!(dir.path().join(file).is_file(), "{file}");
        }
    }

    #[test]
    fn the_summary_is_added_to_what_the_job_has_said() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("step.md");
        fs::write(&path, "before\n").unwrap();
        let variable = |name: &str| (name == "GITHUB_STEP_SUMMARY").then(|| path.display().to_string());
        tell_ci("## Assay\n", variable).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "before\n## Assay\n");
        tell_ci("nowhere", |_| None).unwrap();
    }
}
