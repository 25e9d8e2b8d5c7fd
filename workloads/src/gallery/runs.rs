//! Repeats the runs of a case, and counts their outcomes.

use super::case::{Case, Variant};
use super::row::Row;
use std::path::{Path, PathBuf};
use std::time::Duration;

use judge::Conclusion;
use run::failure::Failure;
use run::runner::anomaly_of;
use run::trial;
use run::trial::Trial;

/// How many runs a case gets.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Effort {
    pub(crate) finds: u32,
    /// Consecutive runs without a find, and control runs without a verdict.
    pub(crate) tries: u32,
    pub(crate) controls: u32,
    /// Of the first run.
    pub(crate) seed: u64,
}

impl Variant {
    /// Executes the next run of a row. Also returns its folder.
    fn run(&self, row: &mut Row, first_seed: u64, out: &Path) -> Result<(Trial, PathBuf), Failure> {
        let seed = first_seed.wrapping_add(row.tries.into());
        row.tries += 1;
        let name = row.bug.trim_start_matches('#').replace('/', "-");
        let parts = [&*name, if row.control { "control" } else { "" }, &self.release, &row.tries.to_string()];
        let folder =
            out.join(parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("-"));
        let request = self.request.with(|request| request.seed = Some(seed));
        let time = self.request.load.time_limit.unwrap_or(Duration::from_secs(60));
        let trial = trial::run(request, &folder, time + trial::OVERHEAD)?;
        if self.release.is_empty() {
            row.release = self.label(version(&trial.results.run.system));
        }
        Ok((trial, folder))
    }

    fn label(&self, release: &str) -> String {
        format!("{release} {}", self.change).trim().to_owned()
    }
}

/// The first number with a dot in a store's description of itself.
fn version(text: &str) -> &str {
    let numbers = text.split(|letter: char| !letter.is_ascii_digit() && letter != '.');
    numbers.map(|number| number.trim_matches('.')).find(|number| number.contains('.')).unwrap_or_default()
}

impl Case {
    fn row(&self, variant: &Variant, control: bool) -> Row {
        Row {
            bug: self.name.clone(),
            what: self.finding.what.clone(),
            kind: self.finding.kind,
            source: self.finding.source.clone(),
            script: self.finding.script.clone(),
            release: variant.label(&variant.release),
            control,
            workload: variant.request.load.workload.clone().unwrap_or_default(),
            faults: if variant.request.has_steps() {
                "scenario".to_owned()
            } else {
                variant.request.faults.names.clone().unwrap_or_default()
            },
            ..Row::default()
        }
    }

    /// Searches for the bug until it was found as often as requested.
    pub(crate) fn search(&self, variant: &Variant, effort: Effort, out: &Path) -> Row {
        let mut row = self.row(variant, false);
        row.unknown = true;
        let mut since_find = Duration::ZERO;
        let mut misses = 0;
        while row.found < effort.finds && misses < effort.tries {
            misses += 1;
            let (Trial { results, took, .. }, folder) = match variant.run(&mut row, effort.seed, out) {
                Ok(trial) => trial,
                Err(error) => {
                    row.said = error.to_string();
                    continue;
                }
            };
            since_find += took;
            row.unknown &= results.verdict == Conclusion::Unknown;
            if let Some(other) = self.taken_for(&results) {
                row.said = format!("not found; the evidence of {other} fits the run");
            } else if let Some(sentence) = anomaly_of(&self.finding, &folder, &results) {
                row.found += 1;
                row.time_to_find_s.push(since_find.as_secs_f64());
                row.said = sentence;
                since_find = Duration::ZERO;
                misses = 0;
            } else if row.found == 0 {
                let other = results.reasons.first().map(|reason| format!("; instead: {reason}"));
                row.said = format!("not found{}", other.unwrap_or_default());
            }
        }
        row.pass = row.found >= effort.finds;
        row
    }

    /// Checks that nothing is found with the fix.
    pub(crate) fn control(&self, effort: Effort, out: &Path) -> Row {
        let mut row = self.row(&self.control, true);
        let mut valid = 0;
        let mut unknown = 0;
        while valid + row.found < effort.controls && unknown < effort.tries {
            let (verdict, reason) = match self.control.run(&mut row, effort.seed, out) {
                Ok((Trial { results, .. }, _)) => match self.only_rare(&results) {
                    Some(name) => {
                        let note =
                            format!("run {} met the rare bug {name}, which the control has too", row.tries);
                        (Conclusion::Unknown, Some(note))
                    }
                    None => (results.verdict, results.reasons.first().cloned()),
                },
                Err(error) => (Conclusion::Unknown, Some(error.to_string())),
            };
            match verdict {
                Conclusion::Valid => valid += 1,
                Conclusion::Anomaly => row.found += 1,
                Conclusion::Unknown => unknown += 1,
            }
            if let Some(reason) = reason
                && (verdict == Conclusion::Anomaly || row.found == 0)
            {
                row.said = reason;
            }
        }
        row.pass = valid == effort.controls;
        row.unknown = row.found == 0 && !row.pass;
        row
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_is_the_first_dotted_number() {
        assert_eq!(version("nats (nats-server: v2.12.1)"), "2.12.1");
        assert_eq!(version("s3 (Ver 10.11.19-MariaDB on x86_64.)"), "10.11.19");
        assert_eq!(version("nats"), "");
    }
}
