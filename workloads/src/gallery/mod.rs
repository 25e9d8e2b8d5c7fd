//! Finds published bugs again.
//!
//! Each bug is found by an ordinary run with general workloads and faults. Only their selection uses knowledge of the
//! bug. As a control, the same run with the fixed version or the safe setting must be valid.

mod bugs;
pub(crate) mod etcd;
mod row;
mod sign;
pub(crate) mod stores;

use crate::{
    report::{Anomaly, Conclusion, Results},
    trial::{self, Trial},
};
use bugs::RARE_CRASHES;
use harness::duration;
pub(crate) use row::{Row, table, verdict};
use sign::Sign;
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

/// A published bug, and the runs that show it.
#[derive(Debug)]
pub(crate) struct Case {
    /// `#ISSUE` for etcd, else `STORE/FINDING`.
    pub(crate) name: String,
    what: String,
    kind: &'static str,
    source: String,
    pub(crate) affected: Vec<Subject>,
    pub(crate) control: Subject,
    /// Kinds of anomaly that show this bug. If empty, any anomaly counts.
    shown_by: Vec<String>,
    sign: Option<Sign>,
}

/// A version and configuration of a store, under a load.
#[derive(Debug)]
pub(crate) struct Subject {
    /// Empty if only the run tells it.
    release: String,
    /// The arguments that a control adds.
    change: String,
    /// All arguments of `assay run`. If a flag occurs twice, the later one takes precedence.
    pub(crate) words: Vec<String>,
}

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

impl Subject {
    pub(crate) fn value(&self, flag: &str) -> Option<&str> {
        self.words.windows(2).rfind(|pair| pair[0] == flag).map(|pair| &*pair[1])
    }

    /// Executes the next run of a row. Also returns its folder.
    fn run(&self, row: &mut Row, first_seed: u64, out: &Path) -> Result<(Trial, PathBuf), String> {
        let seed = first_seed.wrapping_add(row.tries.into());
        row.tries += 1;
        let name = row.bug.trim_start_matches('#').replace('/', "-");
        let parts = [&*name, if row.control { "control" } else { "" }, &self.release, &row.tries.to_string()];
        let folder =
            out.join(parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("-"));
        let words = [&self.words[..], &["--seed".to_owned(), seed.to_string()]].concat();
        let time = self.value("--time-limit").and_then(|time| duration::parse(time).ok());
        let trial = trial::run(&words, &folder, time.unwrap_or(Duration::from_secs(60)) + trial::OVERHEAD)?;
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
    pub(crate) fn is_named(&self, name: &str) -> bool {
        self.name == name || self.name.rsplit(['#', '/']).next() == Some(name)
    }

    fn row(&self, subject: &Subject, control: bool) -> Row {
        let value = |flag| subject.value(flag).unwrap_or_default().to_owned();
        Row {
            bug: self.name.clone(),
            what: self.what.clone(),
            kind: self.kind,
            source: self.source.clone(),
            release: subject.label(&subject.release),
            control,
            workload: value("--workload"),
            faults: value("--faults"),
            ..Row::default()
        }
    }

    /// Searches for the bug until it was found as often as requested.
    pub(crate) fn search(&self, subject: &Subject, effort: Effort, out: &Path) -> Row {
        let mut row = self.row(subject, false);
        let (mut since, mut in_vain, mut verdicts) = (Duration::ZERO, 0, 0);
        while row.found < effort.finds && in_vain < effort.tries {
            in_vain += 1;
            let (Trial { results, took }, folder) = match subject.run(&mut row, effort.seed, out) {
                Ok(trial) => trial,
                Err(error) => {
                    row.said = error;
                    continue;
                }
            };
            since += took;
            verdicts += u32::from(results.verdict != Conclusion::Unknown);
            if let Some(sentence) = self.shown(&results, &folder) {
                row.found += 1;
                row.time_to_find_s.push(since.as_secs_f64());
                row.said = sentence;
                (since, in_vain) = (Duration::ZERO, 0);
            } else if row.found == 0 {
                let other = results.reasons.first().map(|reason| format!("; instead: {reason}"));
                row.said = format!("not found{}", other.unwrap_or_default());
            }
        }
        row.pass = row.found >= effort.finds;
        row.unknown = verdicts == 0;
        row
    }

    /// Checks that nothing is found with the fix.
    pub(crate) fn control(&self, effort: Effort, out: &Path) -> Row {
        let mut row = self.row(&self.control, true);
        let (mut verdicts, mut unclear) = (0, 0);
        while verdicts < effort.controls && unclear < effort.tries {
            let (verdict, reason) = match self.control.run(&mut row, effort.seed, out) {
                Ok((Trial { results, .. }, _)) => match only_rare_crash(&results) {
                    Some(issue) => {
                        let release = &self.control.release;
                        let note = format!("run {} met issue {issue}, which {release} has too", row.tries);
                        (Conclusion::Unknown, Some(note))
                    }
                    None => (results.verdict, results.reasons.first().cloned()),
                },
                Err(error) => (Conclusion::Unknown, Some(error)),
            };
            match verdict {
                Conclusion::Valid => verdicts += 1,
                Conclusion::Anomaly => (verdicts, row.found) = (verdicts + 1, row.found + 1),
                Conclusion::Unknown => unclear += 1,
            }
            if let Some(reason) = reason.filter(|_| verdict == Conclusion::Anomaly || row.found == 0) {
                row.said = reason;
            }
        }
        row.pass = row.found == 0 && verdicts == effort.controls;
        row.unknown = row.found == 0 && !row.pass;
        row
    }

    /// How the results show the bug, in one sentence; `None` if they do not.
    fn shown(&self, results: &Results, folder: &Path) -> Option<String> {
        let (anomaly, _) = anomalies(results).find(|(anomaly, history)| {
            let history = history.map(|history| folder.join(history));
            rare_crash(anomaly).is_none()
                && (self.shown_by.is_empty() || self.shown_by.contains(&anomaly.kind))
                && self.sign.is_none_or(|sign| sign.is_in(anomaly, history.as_deref()))
        })?;
        Some(format!("{}: {}", anomaly.kind, anomaly.sentence))
    }
}

/// All anomalies, each with the history of its workload.
fn anomalies(results: &Results) -> impl Iterator<Item = (&Anomaly, Option<&Path>)> {
    let of_workloads = results.workloads.iter().map(|workload| (&workload.checks, Some(&*workload.history)));
    of_workloads.chain([(&results.checks, None)]).flat_map(|(checks, history)| {
        checks.iter().flat_map(|check| &check.anomalies).map(move |anomaly| (anomaly, history))
    })
}

/// The issue of an anomaly that is one of the [`RARE_CRASHES`].
fn rare_crash(anomaly: &Anomaly) -> Option<u32> {
    let known = RARE_CRASHES.iter().find(|(_, sign)| sign.is_in(anomaly, None));
    known.filter(|_| anomaly.kind == "crash").map(|(issue, _)| *issue)
}

/// The issue of a rare crash, if the run found nothing else.
fn only_rare_crash(results: &Results) -> Option<u32> {
    anomalies(results).map(|(anomaly, _)| rare_crash(anomaly)).collect::<Option<Vec<_>>>()?.pop()
}

#[cfg(test)]
mod tests {
    use super::{bugs::BUGS, *};
    use crate::report::Check;

    fn case(issue: &str) -> Case {
        etcd::cases(Path::new("."), false).into_iter().find(|case| case.is_named(issue)).unwrap()
    }

    fn shown(case: &Case, results: &Results) -> Option<String> {
        case.shown(results, Path::new("."))
    }

    #[test]
    fn version_is_the_first_dotted_number() {
        assert_eq!(version("nats (nats-server: v2.12.1)"), "2.12.1");
        assert_eq!(version("s3 (Ver 10.11.19-MariaDB on x86_64.)"), "10.11.19");
        assert_eq!(version("nats"), "");
    }

    #[test]
    fn every_control_differs_from_the_affected_releases() {
        for case in etcd::cases(Path::new("."), true) {
            assert!(case.affected.iter().all(|subject| subject.words != case.control.words), "{}", case.name);
        }
    }

    #[test]
    fn find_needs_a_matching_anomaly() {
        let found = |kind: &str| {
            let anomaly = Anomaly { kind: kind.into(), sentence: "it is so".into(), ..Anomaly::default() };
            let check = Check { anomalies: vec![anomaly], ..Check::default() };
            Results { checks: vec![check], ..Results::default() }
        };
        let watch = case("15271");
        assert_eq!(shown(&watch, &found("watch-duplicate")).unwrap(), "watch-duplicate: it is so");
        assert_eq!(shown(&watch, &found("watch-bookmark-broken")), None, "another bug of the same release");
        let gap = case("18089");
        assert_eq!(shown(&gap, &found("watch-gap")), None, "the witness has no deletion");
        let any = case("14685");
        assert!(shown(&any, &found("divergence")).is_some() && shown(&any, &Results::default()).is_none());
    }

    #[test]
    fn rare_crash_is_no_find_and_hides_no_other_anomaly() {
        let results = |logs: &[&str]| {
            let crash =
                |text: &&str| Anomaly { kind: "crash".into(), text: (*text).into(), ..Anomaly::default() };
            let check = Check { anomalies: logs.iter().map(crash).collect(), ..Check::default() };
            Results { checks: vec![check], ..Results::default() }
        };
        let rare = "panic: failed to open snapshot backend\ngoroutine 212";
        assert_eq!(only_rare_crash(&results(&[rare])), Some(18055));
        assert_eq!(only_rare_crash(&results(&[rare, "panic: nil map"])), None);
        assert_eq!(only_rare_crash(&results(&[])), None);
        let any = case("14685");
        assert_eq!(shown(&any, &results(&[rare])), None);
    }

    #[test]
    fn the_kinds_that_show_a_bug_are_kinds_that_checks_give() {
        use checker::AnomalyKind::{
            Divergence, LeaseExpiredEarly, LeaseOutlived, LostRevision, StaleRead, WatchBookmarkBroken,
            WatchDuplicate, WatchGap, WatchMissed, WatchNotAskedFor, WatchNotOrdered,
        };
        let kinds = [
            Divergence,
            LeaseExpiredEarly,
            LeaseOutlived,
            LostRevision,
            StaleRead,
            WatchBookmarkBroken,
            WatchDuplicate,
            WatchGap,
            WatchMissed,
            WatchNotAskedFor,
            WatchNotOrdered,
        ];
        let of_runs = ["crash", "permissions-differ"].map(String::from);
        let known: Vec<String> = kinds.iter().map(ToString::to_string).chain(of_runs).collect();
        for kind in BUGS.iter().flat_map(|bug| bug.shown_by) {
            assert!(known.iter().any(|known| known == kind), "{kind}");
        }
    }
}
