//! `assay gallery`: finds known bugs of real etcd releases again.
//!
//! Each bug is found by an ordinary run with general workloads and faults. Only their selection uses knowledge of the
//! bug. As a control, the same run on a release with the fix must find nothing.

mod bugs;

use super::{
    Failure, Format, print,
    trial::{self, Trial},
};
use crate::{
    cluster::System,
    report::{Anomaly, Conclusion, Results, file_stamp},
    scenario::WorkloadName,
};
use bugs::{BUGS, Bug, RARE_CRASHES};
use harness::duration;
use serde::Serialize;
use std::{
    io::{self, Write},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

/// Arguments of `assay gallery`.
#[derive(Debug, clap::Args)]
pub(super) struct GalleryArgs {
    /// Folder with a subfolder for each etcd release, named by its version, that contains the program `etcd`.
    #[arg(long, value_name = "DIR")]
    etcd_root: PathBuf,
    /// Search only for these bugs: issue numbers, separated by commas.
    #[arg(long, value_name = "NUMBERS", value_delimiter = ',')]
    bug: Vec<u32>,
    /// How often to find each bug, to measure the spread of the time to find it.
    #[arg(long, value_name = "N", default_value_t = 1)]
    finds: u32,
    /// Maximum number of consecutive runs without finding the bug, and of control runs without a verdict.
    #[arg(long, value_name = "N", default_value_t = 6)]
    tries: u32,
    /// Number of runs on the release with the fix.
    #[arg(long, value_name = "N", default_value_t = 1)]
    controls: u32,
    /// Test every release known to have the bug, instead of only the first.
    #[arg(long)]
    all_releases: bool,
    /// Seed of the first run. Each further run uses the next number.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Folder for the runs; default: store/gallery/TIME.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Output format.
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

/// A row of the table.
#[derive(Debug, Default, PartialEq, Serialize)]
struct Row {
    bug: String,
    what: String,
    release: String,
    control: bool,
    workload: String,
    faults: String,
    tries: u32,
    found: u32,
    /// For each find, the time from the start of the first run after the previous find to the verdict, in s.
    time_to_find_s: Vec<f64>,
    /// The anomaly found, or why there is no result.
    said: String,
    /// Whether the result is as expected.
    pass: bool,
    /// Whether the search could not run, or gave no verdict.
    unknown: bool,
}

pub(super) fn gallery(args: &GalleryArgs) -> Result<u8, Failure> {
    let unknown: Vec<String> = args
        .bug
        .iter()
        .filter(|number| BUGS.iter().all(|bug| bug.issue != **number))
        .map(u32::to_string)
        .collect();
    if !unknown.is_empty() {
        let known: Vec<String> = BUGS.iter().map(|bug| bug.issue.to_string()).collect();
        return Err(Failure::Usage(format!(
            "--bug {}: the gallery has {}",
            unknown.join(","),
            known.join(", ")
        )));
    }
    if args.finds == 0 || args.tries == 0 {
        return Err(Failure::Usage("--finds and --tries must be at least 1".into()));
    }
    let chosen: Vec<&Bug> =
        BUGS.iter().filter(|bug| args.bug.is_empty() || args.bug.contains(&bug.issue)).collect();
    let all = |bug: &&'static Bug| releases(args, bug).iter().copied().chain(controlled(args, bug));
    for release in chosen.iter().flat_map(all) {
        // Missing releases must be reported before the first run, and not hours later.
        System::Etcd { dir: args.etcd_root.join(release) }
            .version()
            .map_err(|error| Failure::Usage(format!("--etcd-root: {error}")))?;
    }
    let out = args
        .out
        .clone()
        .unwrap_or_else(|| Path::new(super::out::STORE).join("gallery").join(file_stamp(SystemTime::now())));
    let mut rows = Vec::new();
    super::interrupt::tell_how_far()?;
    for (done, &bug) in chosen.iter().enumerate() {
        super::interrupt::reached(format!(
            "{done} of {} bugs are done; their runs are in {}",
            chosen.len(),
            out.display()
        ));
        for release in releases(args, bug) {
            rows.push(search(args, bug, release, &out));
            tell(&rows)?;
        }
        if controlled(args, bug).is_some() {
            rows.push(control(args, bug, &out));
            tell(&rows)?;
        }
    }
    let text = match args.format {
        Format::Text => format!("{}\nruns in {}\n", table(&rows), out.display()),
        Format::Json => format!("{}\n", serde_json::to_string_pretty(&rows).map_err(io::Error::from)?),
    };
    print(&text)?;
    let wrong = rows.iter().any(|row| !row.pass && !row.unknown);
    let unknown = rows.iter().any(|row| row.unknown);
    Ok(match (wrong, unknown) {
        (true, _) => Conclusion::Anomaly,
        (false, true) => Conclusion::Unknown,
        (false, false) => Conclusion::Valid,
    }
    .exit_code())
}

/// The releases to test.
fn releases(args: &GalleryArgs, bug: &Bug) -> &'static [&'static str] {
    let count = if args.all_releases { bug.releases.len() } else { 1 };
    &bug.releases[..count]
}

/// The release with the fix, if a control is requested.
fn controlled(args: &GalleryArgs, bug: &Bug) -> Option<&'static str> {
    (args.controls > 0).then_some(bug.control.release)
}

/// Prints the last row.
fn tell(rows: &[Row]) -> io::Result<()> {
    rows.last().map_or(Ok(()), |row| writeln!(io::stderr(), "{}", line(row)))
}

fn row(bug: &Bug, release: &str, control: bool) -> Row {
    let value = |flag: &str| bug.value(flag).unwrap_or_default().to_string();
    Row {
        bug: format!("#{}", bug.issue),
        what: bug.what.into(),
        release: release.into(),
        control,
        workload: value("--workload"),
        faults: value("--faults"),
        ..Row::default()
    }
}

/// Why this program cannot search for the bug.
fn lacks(bug: &Bug) -> Option<String> {
    bug.value("--workload")?.split(',').find_map(|name| name.parse::<WorkloadName>().err())
}

/// Searches for a bug until it was found as often as requested.
fn search(args: &GalleryArgs, bug: &Bug, release: &str, out: &Path) -> Row {
    let mut row = row(bug, release, false);
    if let Some(lack) = lacks(bug) {
        return Row { said: lack, unknown: true, ..row };
    }
    let (mut since, mut in_vain) = (Duration::ZERO, 0);
    while row.found < args.finds && in_vain < args.tries {
        let folder = out.join(format!("{}-{release}-{}", bug.issue, row.tries + 1));
        let seed = args.seed + u64::from(row.tries);
        row.tries += 1;
        match one(args, bug, release, &[], seed, &folder) {
            Ok(Trial { results, took }) => {
                since += took;
                if let Some(sentence) = bug.shown(&results) {
                    row.found += 1;
                    row.time_to_find_s.push(since.as_secs_f64());
                    row.said = sentence;
                    (since, in_vain) = (Duration::ZERO, 0);
                } else {
                    in_vain += 1;
                    row.unknown = results.verdict == Conclusion::Unknown && row.found == 0;
                    if row.found == 0 {
                        let other = results.reasons.first().map(|reason| format!("; instead: {reason}"));
                        row.said = format!("not found{}", other.unwrap_or_default());
                    }
                }
            }
            Err(error) => {
                in_vain += 1;
                row.said = error;
            }
        }
    }
    row.pass = row.found >= args.finds;
    row.unknown &= !row.pass;
    row
}

/// Checks that nothing is found on a release with the fix.
fn control(args: &GalleryArgs, bug: &Bug, out: &Path) -> Row {
    let mut row = row(bug, bug.control.release, true);
    row.release = [&[bug.control.release], bug.control.args].concat().join(" ");
    if let Some(lack) = lacks(bug) {
        return Row { said: lack, unknown: true, ..row };
    }
    let (mut verdicts, mut unclear) = (0, 0);
    while verdicts < args.controls && unclear < args.tries {
        let release = bug.control.release;
        let folder = out.join(format!("{}-control-{release}-{}", bug.issue, row.tries + 1));
        let seed = args.seed + u64::from(row.tries);
        row.tries += 1;
        let (verdict, reason) = match one(args, bug, release, bug.control.args, seed, &folder) {
            Ok(Trial { results, .. }) => match only_rare_crash(&results) {
                Some(issue) => {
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
    row.pass = row.found == 0 && verdicts == args.controls;
    row.unknown = row.found == 0 && !row.pass;
    row
}

/// Executes one run. If a flag occurs twice, the later one, from `more`, takes precedence.
fn one(
    args: &GalleryArgs,
    bug: &Bug,
    release: &str,
    more: &[&str],
    seed: u64,
    folder: &Path,
) -> Result<Trial, String> {
    let mut words: Vec<String> = ["--system", "etcd", "--etcd-bin"].map(String::from).into();
    words.push(args.etcd_root.join(release).display().to_string());
    words.extend(bug.words().map(String::from));
    words.extend(more.iter().map(|word| (*word).to_string()));
    words.extend(["--seed".to_string(), seed.to_string()]);
    trial::run(&words, folder, bug.time_limit() + trial::OVERHEAD)
}

fn anomalies(results: &Results) -> impl Iterator<Item = &Anomaly> {
    let of_workloads = results.workloads.iter().flat_map(|workload| &workload.checks);
    of_workloads.chain(&results.checks).flat_map(|check| &check.anomalies)
}

/// The issue of an anomaly that is one of the [`RARE_CRASHES`].
fn rare_crash(anomaly: &Anomaly) -> Option<u32> {
    let known = RARE_CRASHES.iter().find(|(_, message)| anomaly.sentence.contains(message));
    known.filter(|_| anomaly.kind == "crash").map(|(issue, _)| *issue)
}

/// The issue of a rare crash, if the run found nothing else.
fn only_rare_crash(results: &Results) -> Option<u32> {
    anomalies(results).map(rare_crash).collect::<Option<Vec<_>>>()?.pop()
}

impl Bug {
    /// How the results show the bug, in one sentence; `None` if they do not.
    fn shown(&self, results: &Results) -> Option<String> {
        let anomaly = anomalies(results).filter(|anomaly| rare_crash(anomaly).is_none()).find(|anomaly| {
            (self.shown_by.is_empty() || self.shown_by.contains(&anomaly.kind.as_str()))
                && self.says.iter().all(|part| anomaly.sentence.contains(part))
        })?;
        Some(format!("{}: {}", anomaly.kind, anomaly.sentence))
    }

    fn time_limit(&self) -> Duration {
        let time = self.value("--time-limit").and_then(|time| duration::parse(time).ok());
        time.unwrap_or(Duration::from_secs(60))
    }
}

/// Formats times: a single one, or the median of several with their minimum and maximum.
fn spread(times_s: &[f64]) -> String {
    let mut sorted = times_s.to_vec();
    sorted.sort_by(f64::total_cmp);
    match sorted.as_slice() {
        [] => "-".into(),
        [one] => format!("{one:.0} s"),
        [least, .., most] => format!("{:.0} s ({least:.0}-{most:.0})", sorted[sorted.len() / 2]),
    }
}

fn outcome(row: &Row) -> &'static str {
    match (row.pass, row.unknown, row.control) {
        (_, true, _) => "UNKNOWN",
        (true, false, false) => "found",
        (true, false, true) => "clean",
        (false, false, false) => "MISSED",
        (false, false, true) => "FALSE ALARM",
    }
}

fn line(row: &Row) -> String {
    format!(
        "{:<7} {:<7} {:<11} {:>2} tries  {:<16} {}",
        row.bug,
        row.release,
        outcome(row),
        row.tries,
        spread(&row.time_to_find_s),
        row.said.lines().next().unwrap_or_default()
    )
}

/// Formats a table that is readable as plain text and valid as Markdown.
fn table(rows: &[Row]) -> String {
    let head = ["bug", "what", "release", "workload", "faults", "outcome", "tries", "time to find"]
        .map(String::from);
    let cells: Vec<[String; 8]> = std::iter::once(head)
        .chain(rows.iter().map(|row| {
            [
                row.bug.clone(),
                row.what.clone(),
                if row.control { format!("{} (control)", row.release) } else { row.release.clone() },
                row.workload.clone(),
                row.faults.clone(),
                outcome(row).into(),
                row.tries.to_string(),
                spread(&row.time_to_find_s),
            ]
        }))
        .collect();
    let width = |column: usize| cells.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..8).map(width).collect();
    let mut text = String::new();
    for (number, row) in cells.iter().enumerate() {
        let padded = row.iter().zip(&widths).map(|(cell, width)| format!(" {cell:<width$} "));
        text.push_str(&format!("|{}|\n", padded.collect::<Vec<_>>().join("|")));
        if number == 0 {
            let dashes: Vec<String> = widths.iter().map(|width| "-".repeat(width + 2)).collect();
            text.push_str(&format!("|{}|\n", dashes.join("|")));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Check;

    #[test]
    fn bugs_have_valid_command_lines() {
        use clap::CommandFactory;
        for bug in BUGS {
            let differs = !bug.releases.contains(&bug.control.release) || !bug.control.args.is_empty();
            assert!(differs, "#{}", bug.issue);
            let words =
                ["assay", "run"].into_iter().chain(bug.words()).chain(bug.control.args.iter().copied());
            let parsed = crate::cli::Cli::command().try_get_matches_from(words);
            assert!(parsed.is_ok(), "#{}: {}", bug.issue, parsed.unwrap_err());
            assert!(
                crate::cluster::faults::FaultSet::parse(&row(bug, "", false).faults, &[], |_| None).is_ok(),
                "#{}",
                bug.issue
            );
            assert!(bug.time_limit() >= Duration::from_secs(5), "#{}", bug.issue);
        }
    }

    #[test]
    fn find_needs_a_matching_anomaly() {
        let found = |kind: &str| {
            let anomaly = Anomaly { kind: kind.into(), sentence: "it is so".into(), ..Anomaly::default() };
            let check = Check { anomalies: vec![anomaly], ..Check::default() };
            Results { checks: vec![check], ..Results::default() }
        };
        let watch = BUGS.iter().find(|bug| bug.issue == 15271).unwrap();
        assert_eq!(watch.shown(&found("watch-duplicate")).unwrap(), "watch-duplicate: it is so");
        assert_eq!(watch.shown(&found("watch-bookmark-broken")), None, "another bug of the same release");
        let gap = BUGS.iter().find(|bug| bug.issue == 18089).unwrap();
        assert_eq!(gap.shown(&found("watch-gap")), None, "the sentence is about something else");
        let any = BUGS.iter().find(|bug| bug.issue == 14685).unwrap();
        assert!(any.shown(&found("divergence")).is_some() && any.shown(&Results::default()).is_none());
    }

    #[test]
    fn rare_crash_is_no_find_and_hides_no_other_anomaly() {
        let results = |sentences: &[&str]| {
            let crash = |text: &&str| Anomaly {
                kind: "crash".into(),
                sentence: (*text).into(),
                ..Anomaly::default()
            };
            let check = Check { anomalies: sentences.iter().map(crash).collect(), ..Check::default() };
            Results { checks: vec![check], ..Results::default() }
        };
        let rare =
            "n3 ended by itself (exit status: 2): panic: failed to open snapshot backend: goroutine 212";
        assert_eq!(only_rare_crash(&results(&[rare])), Some(18055));
        assert_eq!(only_rare_crash(&results(&[rare, "n1 ended by itself"])), None);
        assert_eq!(only_rare_crash(&results(&[])), None);
        let any = BUGS.iter().find(|bug| bug.issue == 14685).unwrap();
        assert_eq!(any.shown(&results(&[rare])), None);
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

    #[test]
    fn miss_false_alarm_and_unknown_differ() {
        let row = |pass, unknown, control| Row { pass, unknown, control, ..Row::default() };
        assert_eq!(outcome(&row(true, false, false)), "found");
        assert_eq!(outcome(&row(false, false, false)), "MISSED");
        assert_eq!(outcome(&row(true, false, true)), "clean");
        assert_eq!(outcome(&row(false, false, true)), "FALSE ALARM");
        assert_eq!(outcome(&row(false, true, true)), "UNKNOWN");
        assert_eq!(spread(&[3.0, 9.0, 5.0]), "5 s (3-9)");
        let text = table(&[row(true, false, true)]);
        assert!(text.lines().all(|line| line.starts_with('|') && line.ends_with('|')), "{text}");
    }
}
