//! The folder of a run gets the verdict of that run again: its histories are checked, and the judge weighs its other evidence.

use super::{CheckArgs, JUDGED_AS};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use judge::{Check, Conclusion, Results, WorkloadResult};
use judge::{Observations, Part, Terms};
use report::inert_line;
use run::folder::{RunFolder, VerdictBasis};
use run::runner;

/// The name of the check that stands for the doubts of a run.
const CHECK: &str = "run";

pub(super) struct Runs {
    /// The histories that the user has named one by one.
    named: Vec<PathBuf>,
    /// Whether the user asks for another guarantee than that of a run. Its verdict does not apply then.
    has_own_guarantee: bool,
    has_model: bool,
    /// By folder, each with its histories.
    all: BTreeMap<PathBuf, (io::Result<VerdictBasis>, Vec<PathBuf>)>,
}

impl Runs {
    pub(super) fn new(args: &CheckArgs) -> Runs {
        Runs {
            named: args.files.clone(),
            has_own_guarantee: args.spec.is_some() || args.level.is_some() || args.initial.is_some(),
            has_model: args.model.is_some(),
            all: BTreeMap::new(),
        }
    }

    /// Notes the run of a history that was found in a folder, and returns its part in that run.
    pub(super) fn part_of(&mut self, file: &Path) -> Option<(&Terms, &Part)> {
        if self.has_own_guarantee {
            return None;
        }
        let mut folders = file
            .ancestors()
            .skip(1)
            .take(2)
            .filter(|folder| self.named.iter().any(|named| folder.starts_with(named)));
        let folder = folders.find(|folder| folder.join(report::RESULTS).is_file())?;
        if !self.all.contains_key(folder) {
            self.all.insert(folder.to_owned(), (self.basis(folder)?, Vec::new()));
        }
        let (basis, histories) = self.all.get_mut(folder)?;
        histories.push(file.to_owned());
        let Ok(VerdictBasis::Observations(observed)) = basis else { return None };
        let part = observed.parts.iter().find(|part| folder.join(&part.history) == file)?;
        Some((&observed.terms, part))
    }

    fn basis(&self, folder: &Path) -> Option<io::Result<VerdictBasis>> {
        match RunFolder::at(folder).verdict_basis().transpose()? {
            Ok(VerdictBasis::Observations(observed)) if self.has_model && !observed.terms.has_model => None,
            basis => Some(basis),
        }
    }

    /// Adds the verdict of each run to the result of its first history. Returns a line for each run that is worse than its histories,
    /// and what the runs have not tested.
    pub(super) fn judge(&self, results: &mut [WorkloadResult]) -> (Vec<String>, BTreeSet<String>) {
        let mut lines = Vec::new();
        let mut untested = BTreeSet::new();
        let mut checks_of = |run: &Results| {
            untested.extend(report::untested_by_run(run));
            checks_of(run)
        };
        for (folder, (basis, histories)) in &self.all {
            let mut own: Vec<_> =
                results.iter_mut().filter(|result| histories.contains(&result.history)).collect();
            let checks = match basis {
                Ok(VerdictBasis::Observations(observed)) => {
                    checks_of(&judge_again(folder, observed, &mut own))
                }
                Ok(VerdictBasis::Results(results)) => checks_of(results),
                Err(error) => {
                    vec![doubts(vec![format!("{error}; name the history itself to check only that")])]
                }
            };
            let of_histories = own.iter().map(|result| result.verdict).max();
            let Some((first, worst)) = own.first_mut().zip(checks.iter().max_by_key(|check| check.verdict))
            else {
                continue;
            };
            if Some(worst.verdict) > of_histories {
                let why = worst.anomalies.first().map(|anomaly| &anomaly.sentence).or(worst.reasons.first());
                let why = inert_line(why.map_or("", String::as_str));
                lines.push(format!(
                    "{:<8} the run in {}\n         {why}\n",
                    worst.verdict.to_string(),
                    folder.display()
                ));
            }
            first.verdict = first.verdict.max(worst.verdict);
            first.checks.extend(checks);
        }
        (lines, untested)
    }
}

/// Gives the `checked` histories the results that they have in their run.
fn judge_again(folder: &Path, observed: &Observations, checked: &mut [&mut WorkloadResult]) -> Results {
    let run = runner::judge_folder(folder, observed, |part, workload| {
        if let Some(result) = checked.iter().find(|result| result.history == folder.join(&part.history)) {
            workload.verdict = result.verdict;
            workload.checks = result.checks.iter().filter(|check| check.name != JUDGED_AS).cloned().collect();
        }
    });
    // A run that was stopped has not checked its histories, which may still show an anomaly.
    if observed.is_stopped() {
        return run;
    }
    for result in checked {
        if let Some(judged) =
            run.workloads.iter().find(|judged| folder.join(&judged.history) == result.history)
        {
            result.verdict = judged.verdict;
            // Only the run knows when each operation was due.
            result.rate_per_s = judged.rate_per_s;
            result.not_begun = judged.not_begun;
            result.response = judged.response;
            result.punctual.clone_from(&judged.punctual);
            result.checks.retain(|check| check.name == JUDGED_AS);
            result.checks.extend(judged.checks.iter().cloned());
        }
    }
    run
}

/// The doubts of a run, and those of its own checks that have not passed.
fn checks_of(run: &Results) -> Vec<Check> {
    let reasons: Vec<_> =
        run.doubts.iter().map(|doubt| format!("{}: {}", doubt.kind, doubt.sentence)).collect();
    let failed = run.checks.iter().filter(|check| check.verdict != Conclusion::Valid).cloned();
    failed.chain((!reasons.is_empty()).then(|| doubts(reasons))).collect()
}

fn doubts(reasons: Vec<String>) -> Check {
    Check { name: CHECK.into(), verdict: Conclusion::Unknown, reasons, ..Check::default() }
}
