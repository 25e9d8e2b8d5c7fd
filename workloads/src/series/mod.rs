//! The results of several consecutive runs.
//!
//! Each run has its own process, folder and report. The series has a
//! `series.json` and a `summary.md`, which are rewritten after every run, so that they exist even if a later run
//! crashes.

pub(crate) mod plain;
mod profiles;
mod suite;

use cluster::faults::FaultSet;
use evidence::duration;
use judge::words::counted;
use judge::{Anomaly, Check, Conclusion, Results, UNTESTED};
pub(crate) use profiles::Profiled;
#[cfg(test)]
pub(crate) use profiles::request_of_preset;
use report::{Priority, Screen, inert_line};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
pub(crate) use suite::Suite;

/// Number of the latest valid runs of a soak that are kept completely. Of older ones, only the results are kept.
const KEPT_WHOLE: usize = 3;
pub(crate) const FILE: &str = "series.json";
/// The files of a run that `assay serve` and comparisons need.
pub(crate) const RESULTS: [&str; 3] = [report::RESULTS, report::SUMMARY, report::JUNIT];

#[derive(Debug, Serialize)]
pub(crate) struct Series {
    /// Version of this file's format.
    v: u32,
    profile: &'static str,
    verdict: Conclusion,
    /// Reasons why the verdict is not `valid`, one sentence each.
    reasons: Vec<String>,
    /// The command that repeats the series.
    command: String,
    /// Total duration so far, in s.
    duration_s: f64,
    runs: Vec<Done>,
    /// The reasons that no run shows.
    #[serde(skip)]
    doubts: Vec<(Conclusion, String)>,
    /// The parts that no run has tried.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    not_run: Vec<String>,
    /// The names of the faults of all runs.
    #[serde(skip)]
    injected: BTreeSet<String>,
    #[serde(skip)]
    out: PathBuf,
    #[serde(skip)]
    began: Instant,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Done {
    name: String,
    /// Its folder, relative to that of the series.
    folder: String,
    /// The expected verdict, if it is not `valid`.
    #[serde(skip_serializing_if = "Option::is_none")]
    expected: Option<Conclusion>,
    verdict: Conclusion,
    sentence: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    left_out: Vec<String>,
    seed: u64,
    operations: u64,
    faults: usize,
    availability: Option<f64>,
    duration_s: f64,
    /// Memory usage of this program after the run, in KiB.
    resident_kib: Option<u64>,
}

impl Series {
    /// Begins a series in the folder `out`. `command` repeats it.
    pub(crate) fn new(profile: &'static str, command: String, out: PathBuf) -> Series {
        let reasons = Vec::new();
        let runs = Vec::new();
        let began = Instant::now();
        Series {
            v: 1,
            profile,
            verdict: Conclusion::Valid,
            reasons,
            command,
            duration_s: 0.0,
            runs,
            doubts: Vec::new(),
            not_run: Vec::new(),
            injected: BTreeSet::new(),
            out,
            began,
        }
    }

    /// Creates the folder of the next run.
    pub(crate) fn begin_run(&self, name: &str) -> io::Result<PathBuf> {
        let dir = self.out.join(name);
        fs::create_dir(&dir)?;
        let _ = writeln!(secrets::stderr(), "\n{}", inert_line(name));
        Ok(dir)
    }

    /// Records a run. `expected` is its verdict if that must not be `valid`.
    pub(crate) fn end_run(
        &mut self,
        name: &str,
        results: &Results,
        expected: Option<Conclusion>,
    ) -> io::Result<()> {
        let done = Done::of(name, results, expected);
        let faults = results.faults.iter().filter_map(|fault| fault.value["fault"].as_str());
        self.injected.extend(faults.map(str::to_owned));
        let _ = writeln!(secrets::stderr(), "{}", done.line());
        self.take(done);
        self.duration_s = self.began.elapsed().as_secs_f64();
        // These files stay if a later run is refused, or this process is killed.
        self.doubt(Conclusion::Unknown, format!("the series has not ended; its last run was {name}"));
        let written = self.write();
        self.reasons.pop();
        self.doubts.pop();
        self.verdict = self.as_results().verdict;
        written
    }

    pub(crate) fn out(&self) -> &Path {
        &self.out
    }

    /// Adds a run of another series, whose folder is `below` this one's.
    pub(crate) fn adopt(&mut self, run: Done, below: &Path) {
        let folder = below.join(&run.folder).display().to_string();
        self.take(Done { name: folder.clone(), folder, ..run });
        self.duration_s = self.began.elapsed().as_secs_f64();
    }

    /// Worsens the verdict for a reason that no run shows.
    pub(crate) fn doubt(&mut self, verdict: Conclusion, reason: String) {
        self.reasons.push(reason.clone());
        self.doubts.push((verdict, reason));
        self.verdict = self.as_results().verdict;
    }

    /// Doubts a valid series unless, for each name, some run had one of its faults.
    pub(crate) fn require_faults(&mut self, named: &BTreeMap<String, FaultSet>) {
        let had_turn = |faults: &FaultSet| faults.names().iter().any(|fault| self.injected.contains(fault));
        let missing: Vec<&str> =
            named.iter().filter(|(_, faults)| !had_turn(faults)).map(|(name, _)| &**name).collect();
        if self.verdict == Conclusion::Valid && !missing.is_empty() {
            let reason = format!(
                "no run had time for {}; raise --time-limit, or name fewer with --faults",
                missing.join(", ")
            );
            self.doubt(Conclusion::Unknown, reason);
        }
    }

    /// Writes the files for the last time, and returns the verdict.
    pub(crate) fn end(&mut self) -> io::Result<Conclusion> {
        if self.runs.is_empty() {
            self.doubt(Conclusion::Unknown, "nothing was run".into());
        }
        self.write().map(|()| self.verdict)
    }

    fn take(&mut self, done: Done) {
        self.reasons.extend(done.judged().1);
        self.runs.push(done);
        self.verdict = self.as_results().verdict;
    }

    /// A part that only one of several runs lacks has the name of that run.
    fn left_out(&self) -> BTreeSet<String> {
        let describe = |part: &String| {
            let lacking: Vec<&Done> = self.runs.iter().filter(|done| done.left_out.contains(part)).collect();
            match lacking[..] {
                [only] if self.runs.len() > 1 => format!("{}: {part}", only.name),
                _ => part.clone(),
            }
        };
        let parts: BTreeSet<&String> = self.runs.iter().flat_map(|done| &done.left_out).collect();
        parts.into_iter().map(describe).chain(self.not_run.clone()).collect()
    }

    fn write(&self) -> io::Result<()> {
        let mut json = serde_json::to_string_pretty(self)?;
        json.push('\n');
        secrets::write(self.out.join(FILE), json)?;
        let junit = report::junit(&self.as_results()).map_err(io::Error::other)?;
        secrets::write(self.out.join(report::JUNIT), junit)?;
        secrets::write(self.out.join(report::SUMMARY), self.summary())
    }

    /// Represents the series as a single run, with a check for each of its runs.
    fn as_results(&self) -> Results {
        let check = |name: &str, verdict, reason, duration_s: f64| {
            let mut check = Check { name: name.to_owned(), verdict, ..Check::default() };
            check.elapsed_ms = (duration_s * 1000.0) as u64;
            match verdict {
                Conclusion::Valid => {}
                Conclusion::Unknown => check.reasons.push(reason),
                Conclusion::Anomaly => {
                    let kind = Conclusion::Anomaly.to_string();
                    check.anomalies.push(Anomaly { kind, sentence: reason, ..Anomaly::default() });
                }
            }
            check
        };
        let of_runs = self.runs.iter().map(|done| {
            let (verdict, reason) = done.judged();
            check(&done.name, verdict, reason.unwrap_or_default(), done.duration_s)
        });
        let of_doubts =
            self.doubts.iter().map(|(verdict, reason)| check(self.profile, *verdict, reason.clone(), 0.0));
        let mut results = Results { checks: of_runs.chain(of_doubts).collect(), ..Results::default() };
        results.left_out.extend(self.left_out());
        results.run.duration_s = self.duration_s;
        results.weigh();
        results
    }

    /// Deletes the data of an older valid run, except its [`RESULTS`].
    pub(crate) fn thin_out(&self) {
        let valid: Vec<&Done> = self.runs.iter().filter(|done| done.verdict == Conclusion::Valid).collect();
        if let Some(old) = valid.len().checked_sub(KEPT_WHOLE + 1).and_then(|n| valid.get(n)) {
            let dir = self.out.join(&old.folder);
            if let Err(error) = leave_only(&dir, &RESULTS) {
                tracing::warn!(dir = %dir.display(), %error, "the files of an old run stay");
            }
        }
    }

    pub(crate) fn screen(&self, colour: bool) -> Screen {
        let mut screen = Screen::default();
        let took = duration::format(Duration::from_secs(self.duration_s as u64));
        screen.always("");
        screen.always(format!(
            "{}  {}, {} operations, {}, {took}",
            report::paint(self.verdict, colour),
            counted(self.runs.len(), "run"),
            self.runs.iter().map(|done| done.operations).sum::<u64>(),
            counted(self.runs.iter().map(|done| done.faults).sum::<usize>(), "fault"),
        ));
        let mut reasons = self.reasons.iter().map(|reason| format!("  {}", inert_line(reason)));
        screen.add(Priority::Always, reasons.next());
        screen.add(Priority::High, reasons);
        let left_out = self.left_out();
        let untested = left_out.iter().map(|part| inert_line(part));
        screen.add(Priority::High, untested.map(|part| format!("  {UNTESTED}{part}")));
        screen.always("");
        screen.always(self.profile);
        for done in &self.runs {
            let is_expected = done.judged().0 == Conclusion::Valid;
            screen.add(
                if is_expected { Priority::Low } else { Priority::High },
                [format!("  {}", done.line())],
            );
        }
        screen.always("");
        screen.always(format!("results   {}", self.out.join(FILE).display()));
        screen.always(format!("reports   assay serve {}", self.out.display()));
        screen.always(format!("repeat    {}", self.command));
        screen
    }

    pub(crate) fn summary(&self) -> String {
        let mut page = format!("## Assay, {}: {}\n\n", self.profile, self.verdict);
        for reason in &self.reasons {
            page.push_str(&format!("- {}\n", report::escape_markdown(&inert_line(reason))));
        }
        for part in self.left_out() {
            page.push_str(&format!("- not tested: {}\n", report::escape_markdown(&inert_line(&part))));
        }
        page.push_str(
            "\n| run | verdict | operations | faults | availability | s |\n|---|---|--:|--:|--:|--:|\n",
        );
        for done in &self.runs {
            let expected = done.expected.map_or(String::new(), |expected| format!(" (expected: {expected})"));
            let Done { verdict, operations, faults, duration_s, .. } = done;
            let name = report::escape_markdown(&inert_line(&done.name));
            let share = report::percent(done.availability);
            page += &format!(
                "| {name} | {verdict}{expected} | {operations} | {faults} | {share} | {duration_s:.0} |\n"
            );
        }
        page.push_str(&format!("\nRepeat it: `{}`\n", self.command));
        page
    }
}

pub(crate) fn runs(dir: &Path) -> io::Result<Vec<Done>> {
    #[derive(Deserialize)]
    struct Stored {
        runs: Vec<Done>,
    }
    Ok(serde_json::from_slice::<Stored>(&fs::read(dir.join(FILE))?)?.runs)
}

/// The line of a run as in a series, followed by its reason unless it is valid.
pub(super) fn recap(name: &str, results: &Results) -> String {
    let line = Done { resident_kib: None, ..Done::of(name, results, None) }.line();
    match results.verdict {
        Conclusion::Valid => format!("{line}\n"),
        Conclusion::Anomaly | Conclusion::Unknown => {
            format!("{line}\n  {}\n", inert_line(&results.sentence()))
        }
    }
}

impl Done {
    pub(crate) fn verdict(&self) -> Conclusion {
        self.verdict
    }

    pub(crate) fn folder(&self) -> &Path {
        Path::new(&self.folder)
    }

    /// The run's verdict for the series, and the reason. If a planted bug is missed, the harness has failed, and not
    /// the store.
    fn judged(&self) -> (Conclusion, Option<String>) {
        let name = &self.name;
        let verdict = self.verdict;
        match self.expected {
            Some(expected) if expected == verdict => (Conclusion::Valid, None),
            Some(expected) => {
                (Conclusion::Unknown, Some(format!("{name}: {verdict} where {expected} was expected")))
            }
            None if verdict == Conclusion::Valid => (verdict, None),
            None => (verdict, Some(format!("{name}: {}", self.sentence))),
        }
    }

    fn of(name: &str, results: &Results, expected: Option<Conclusion>) -> Done {
        Done {
            name: name.into(),
            folder: name.into(),
            expected,
            verdict: results.verdict,
            sentence: results.sentence(),
            left_out: results.left_out.clone(),
            seed: results.run.seed,
            operations: results.total().total(),
            faults: results.faults.iter().filter(|fault| fault.is_proved()).count(),
            availability: results.availability.share(),
            duration_s: results.run.duration_s,
            resident_kib: resident_kib(),
        }
    }

    fn line(&self) -> String {
        let as_expected = match self.expected {
            Some(expected) if expected == self.verdict => ", as expected",
            Some(_) => ", NOT as expected",
            None => "",
        };
        let memory = self.resident_kib.map_or(String::new(), |kib| format!(", {} MiB", kib / 1024));
        let Done { name, verdict, operations, duration_s, .. } = self;
        let name = inert_line(name);
        let faults = counted(self.faults, "fault");
        let availability =
            self.availability.map(|share| format!(", availability {}", report::percent(Some(share))));
        let availability = availability.unwrap_or_default();
        format!(
            "{name:<28} {verdict}{as_expected}: {operations} operations, {faults}{availability}, {duration_s:.1} s{memory}"
        )
    }
}

fn resident_kib() -> Option<u64> {
    cluster::linux::proc::status_kib("self", "VmRSS")
}

fn leave_only(dir: &Path, names: &[&str]) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name();
        if names.iter().any(|kept| name == *kept) {
            continue;
        }
        let path = entry.path();
        if entry.file_type()?.is_dir() { fs::remove_dir_all(path)? } else { fs::remove_file(path)? }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Doubt, DoubtKind};

    fn done(name: &str, verdict: Conclusion, expected: Option<Conclusion>) -> Done {
        let results = Results { verdict, ..Results::default() };
        Done::of(name, &results, expected)
    }

    fn series(out: &Path) -> Series {
        Series::new("soak", "assay run --profile soak".into(), out.into())
    }

    #[test]
    fn a_missed_bug_is_a_failure_of_the_harness_and_no_anomaly() {
        use Conclusion::{Anomaly, Unknown, Valid};
        for (verdict, expected, want) in [
            (Valid, None, Valid),
            (Anomaly, None, Anomaly),
            (Unknown, None, Unknown),
            (Anomaly, Some(Anomaly), Valid),
            (Valid, Some(Anomaly), Unknown),
            (Unknown, Some(Anomaly), Unknown),
        ] {
            let mut series = series(Path::new("."));
            series.take(done("x", verdict, expected));
            assert_eq!(series.verdict, want, "{verdict} {expected:?}");
            assert_eq!(series.reasons.is_empty(), want == Valid, "{verdict} {expected:?}");
        }
    }

    #[test]
    fn of_old_valid_runs_only_the_results_stay() {
        let dir = tempfile::tempdir().unwrap();
        let mut series = series(dir.path());
        for round in 1..=6 {
            let name = format!("round-{round}");
            let verdict = if round == 2 { Conclusion::Unknown } else { Conclusion::Valid };
            fs::create_dir_all(dir.path().join(&name).join("kv")).unwrap();
            for file in ["results.json", "report.html", "kv/history.jsonl"] {
                fs::write(dir.path().join(&name).join(file), "x").unwrap();
            }
            series.take(done(&name, verdict, None));
            series.thin_out();
        }
        for (round, whole) in [(1, false), (2, true), (3, false), (4, true), (5, true), (6, true)] {
            let dir = dir.path().join(format!("round-{round}"));
            assert!(dir.join("results.json").is_file());
            assert_eq!(dir.join("kv/history.jsonl").is_file(), whole, "round {round}");
        }
        series.write().unwrap();
        let written = fs::read_to_string(dir.path().join("series.json")).unwrap();
        assert!(written.contains("\"round-6\"") && written.contains("resident_kib"), "{written}");
        let junit = fs::read_to_string(dir.path().join("junit.xml")).unwrap();
        assert!(junit.contains("errors=\"1\"") && junit.contains("name=\"round-6\""), "{junit}");
        assert!(series.screen(false).text(false).ends_with("repeat    assay run --profile soak\n"));
    }

    #[test]
    fn files_say_valid_only_after_the_end() {
        let dir = tempfile::tempdir().unwrap();
        let mut series = series(dir.path());
        let summary = || fs::read_to_string(dir.path().join(report::SUMMARY)).unwrap();
        series.end_run("first", &Results::default(), None).unwrap();
        assert!(summary().starts_with("## Assay, soak: unknown"), "{}", summary());
        assert_eq!(series.end().unwrap(), Conclusion::Valid);
        assert!(summary().starts_with("## Assay, soak: valid"), "{}", summary());
    }

    #[test]
    fn text_of_a_store_is_inert() {
        let mut series = series(Path::new("."));
        series.doubt(Conclusion::Unknown, "::stop::\x1b[2J\n::error::b ##[group]".into());
        for text in [series.screen(false).text(true), series.summary()] {
            let is_command = |line: &str| line.trim_start().starts_with("::") || line.contains("##[");
            assert!(!text.contains('\x1b') && !text.lines().any(is_command), "{text}");
        }
    }

    #[test]
    fn recap_repeats_the_reason_of_a_run_that_is_not_valid() {
        let mut results = Results::default();
        assert_eq!(recap("bank", &results).lines().count(), 1);
        results.doubt(Doubt::new(DoubtKind::Interrupted, "it was interrupted".to_owned()));
        let text = recap("bank", &results);
        let (line, reason) = text.split_once('\n').unwrap();
        assert!(line.starts_with("bank ") && line.contains(" unknown: 0 operations"), "{text}");
        assert!(reason.contains("it was interrupted"), "{text}");
    }

    #[test]
    fn named_fault_needs_a_run() {
        let mut series = Series::new("soak", String::new(), PathBuf::new());
        series.injected.insert("kill-one".into());
        for (name, verdict) in [("kill", Conclusion::Valid), ("kill-all", Conclusion::Unknown)] {
            series.require_faults(&[(name.into(), FaultSet::parse(name, &[], |_| None).unwrap())].into());
            assert_eq!(series.verdict, verdict, "{name}");
        }
    }
}
