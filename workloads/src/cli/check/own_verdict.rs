//! The verdict that Jepsen or Maelstrom has stored beside a history. Their checkers may know more about the store than a spec does.

use checker::history::import::{Elements, Notation};
use checker::{CheckReport, CheckResult, Verdict, Why};
use std::fs::File;
use std::path::Path;

/// The content of `results.edn`.
pub(super) struct OwnVerdict {
    /// `None` if the tool could not decide.
    is_valid: Option<bool>,
    pub(super) failed_checkers: Vec<String>,
}

impl OwnVerdict {
    /// Returns `None` unless the file is the history of a run whose results can be read.
    pub(super) fn beside(history: &Path) -> Option<OwnVerdict> {
        let name = history.file_name()?.to_str()?;
        let is_of_run = name.starts_with("history.") || name == "jepsen.log";
        if is_of_run { OwnVerdict::in_folder(history.parent()?) } else { None }
    }

    pub(super) fn in_folder(folder: &Path) -> Option<OwnVerdict> {
        let file = File::open(folder.join("results.edn")).ok()?;
        let (_, results) = Elements::new(file, Notation::Edn).next_element().ok()??;
        let failed = results.as_object()?.iter().filter(|(_, result)| result["valid?"] == false);
        let failed_checkers = failed.map(|(checker, _)| checker.clone()).collect();
        Some(OwnVerdict { is_valid: results["valid?"].as_bool(), failed_checkers })
    }

    /// Returns the report, and a line for the user if the verdicts differ. A run that Jepsen has rejected is not valid, unless the user
    /// has chosen what to check.
    pub(super) fn compare(&self, report: CheckReport, is_chosen: bool) -> (CheckReport, Option<String>) {
        let is_anomaly = !report.verdict.anomalies().is_empty();
        match self.is_valid {
            Some(true) if is_anomaly => {
                (report, Some("Jepsen's own checkers accepted the run; see results.edn".to_owned()))
            }
            Some(false) if !is_anomaly => {
                let checkers = self.failed_checkers.join(", ");
                let place = if checkers.is_empty() { String::new() } else { format!("{checkers} in ") };
                let line = format!("Jepsen's own checkers rejected the run; see {place}results.edn");
                if is_chosen || !report.verdict.is_valid() {
                    return (report, Some(line));
                }
                let what =
                    format!("every answer is right, but {line}. To judge only the answers, name the --spec");
                (with_doubt(report, "jepsen", what), None)
            }
            _ => (report, None),
        }
    }
}

/// Makes a valid report unknown, by a further check of this name.
pub(super) fn with_doubt(mut report: CheckReport, check: &'static str, what: String) -> CheckReport {
    report.verdict = Verdict::unknown(Why::EngineCannot { what });
    report.results.push(CheckResult {
        check,
        verdict: report.verdict.clone(),
        decided_by: "nothing",
        elapsed: Default::default(),
        counts: Default::default(),
        lacking: Default::default(),
        levels: None,
    });
    report
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::Options;
    use checker::history::import::file::read_plain;

    #[test]
    fn another_verdict_of_jepsen_is_told() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.edn");
        let rejected = "{:growth {:valid? false} :valid? false}";
        for (found, results, is_chosen, verdict, said) in [
            (1, "{:valid? true}", false, "valid", None),
            (1, rejected, false, "unknown", Some("rejected the run; see growth in results.edn")),
            (1, rejected, true, "valid", Some("rejected the run")),
            (2, "{:valid? true}", false, "anomaly", Some("accepted the run")),
            (2, rejected, false, "anomaly", None),
        ] {
            let text = format!(
                "{{:process 0 :type :invoke :f :write :value 1}} {{:process 0 :type :ok :f :write :value 1}}
                 {{:process 0 :type :invoke :f :read}} {{:process 0 :type :ok :f :read :value {found}}}"
            );
            std::fs::write(dir.path().join("results.edn"), results).unwrap();
            let report = checker::check(&read_plain(text.as_bytes(), &path).unwrap().1, &Options::default());
            let (report, line) = OwnVerdict::beside(&path).unwrap().compare(report, is_chosen);
            let output = checker::render::report(&report) + &line.unwrap_or_default();
            assert_eq!(report.verdict.name(), verdict, "{output}");
            assert!(said.map_or(!output.contains("Jepsen"), |said| output.contains(said)), "{output}");
        }
    }
}
