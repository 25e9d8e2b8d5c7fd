//! The results of a search for a terminal and for CI.

mod tested;
pub(crate) mod words;

use super::bug::Bug;
use super::coverage::add;
use super::earlier::State;
use super::finding::Finding;
use super::outcome::Outcome;
use super::required::Counts;
use super::shrink::scenario_name;
use super::untested::{self, Untested};
use checker::render::visible;
use evidence::duration;
use judge::words::counted;
use judge::words::cut;
use judge::{Acceptance, Anomaly, Check, Conclusion, Results, UNTESTED};
use report::{Priority, Screen};
use run::folder::RunFolder;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::time::Duration;

/// `results.json` has the rest.
const LINE_CHARS_MAX: usize = 600;
const NAMES_MAX: usize = 8;
/// Further lines of `not tested` are left to the report, unless they name a basic family of faults or come from the rounds.
const UNTESTED_LINES: usize = 3;
/// So many further findings are named even if the witness of the first must give way.
const ALSO_LINES: usize = 4;
const ALSO_CHARS_MAX: usize = 288;
const NOT_TESTED: &str = "not tested";
/// The rows of a finding that name neither a file nor a command nor a condition.
const DETAILS: [&str; 3] = ["state", "shrunk to", "faults"];
const AFTER_FINDING: &str = "read the report, mend the store, and repeat the run; to pass a gate meanwhile, see `assay manual accepted-findings`";
/// Of each witness in the summary.
const WITNESS_CHARS: usize = 4000;

type Row = (&'static str, String);

impl Outcome {
    pub fn write(&self, out: &Path, program: &str) -> io::Result<()> {
        let junit = report::junit(&self.as_checks()).map_err(io::Error::other)?;
        let json = serde_json::to_string_pretty(self)? + "\n";
        for (name, text) in [
            (report::RESULTS, json),
            (report::JUNIT, junit),
            (report::SUMMARY, self.summary(out, program)),
            (report::PAGE, self.page(out, program)),
        ] {
            let path = out.join(name);
            secrets::write(&path, text)
                .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))?;
        }
        Ok(())
    }

    pub fn screen(&self, out: &Path, program: &str, colour: bool) -> Screen {
        let row = |(label, text): Row| format!("{label:<12}{}", visible(&text));
        let mut screen = Screen::default();
        screen.always("");
        screen.always(report::opening(&self.as_checks(), colour) + &self.headline());
        let page = row(("search", out.join(report::PAGE).display().to_string()));
        let standing = self.standing().into_iter().map(row);
        let bugs = self.bugs();
        let mut failing = bugs.iter().filter(|bug| !bug.finding.is_accepted());
        let Some(bug @ Bug { finding, .. }) = failing.next() else {
            let is_new = |reason: &&String| self.unmet_promise.as_ref() != Some(*reason);
            let reasons = self.reasons.iter().filter(is_new).flat_map(|reason| reason.lines());
            let mut reasons = reasons.map(|line| format!("  {}", visible(line)));
            screen.add(Priority::Always, reasons.next());
            screen.add(Priority::High, reasons);
            let (untested, covered): (Vec<Row>, _) =
                self.rows(out).into_iter().partition(|(label, _)| *label == NOT_TESTED);
            self.add_untested(&mut screen, &untested);
            screen.always("");
            screen.add(Priority::High, standing);
            screen.add(Priority::High, covered.into_iter().map(row));
            screen.add(Priority::Verbose, self.details().into_iter().map(row));
            screen.always(row(("report", out.join(report::PAGE).display().to_string())));
            screen.always(row(("repeat", self.command.clone())));
            return screen;
        };
        screen.always("");
        screen.always(visible(&finding.headline()));
        screen.add_witness(&finding.witness.lines().map(visible).collect::<Vec<_>>().join("\n"));
        let run = out.join(&finding.smallest);
        let story = RunFolder::at(&run).results().map(|results| report::story(&results, &run));
        screen.add_story(&story.unwrap_or_default());
        screen.always("");
        let mut others = failing.map(|other| row(("also", cut(&other.finding.headline(), ALSO_CHARS_MAX))));
        screen.add(Priority::Always, others.by_ref().take(ALSO_LINES));
        screen.add(Priority::High, others.chain(standing));
        screen.add(Priority::Verbose, self.details().into_iter().map(row));
        screen.add(Priority::Detail, self.reach.rows(out).into_iter().map(row));
        screen.add(Priority::Detail, [row(("next", AFTER_FINDING.to_owned()))]);
        screen.always(page);
        for (label, text) in bug.rows(out, program) {
            let priority = if DETAILS.contains(&label) { Priority::Detail } else { Priority::Always };
            screen.add(priority, [row((label, text))]);
        }
        screen
    }

    fn add_untested(&self, screen: &mut Screen, rows: &[Row]) {
        let basic = untested::in_order(&self.left_out).iter().filter(|gap| gap.has_basic_family()).count();
        let shown = UNTESTED_LINES.max(basic + self.coverage.left_out.len());
        let mut lines = rows.iter().map(|(_, what)| format!("  {UNTESTED}{}", visible(what)));
        screen.add(Priority::Low, lines.by_ref().take(shown));
        let more = lines.len();
        screen.add(Priority::Ellipsis, (more > 0).then(|| format!("  ... and {more} more in the report")));
        screen.add(Priority::Verbose, lines);
    }

    pub fn summary(&self, out: &Path, program: &str) -> String {
        let escape = |text: &str| report::escape_markdown(&visible(text));
        let opening = escape(report::opening(&self.as_checks(), false).trim_end_matches([';', ' ']));
        let mut page = format!("## Assay, search: {opening}\n\n{}\n\n", self.headline());
        page.extend(self.reasons.iter().map(|reason| format!("- {}\n", escape(reason))));
        let bugs = self.bugs();
        for Bug { finding, .. } in
            bugs.iter().filter(|bug| !bug.finding.is_accepted() && !bug.finding.witness.is_empty())
        {
            let witness: Vec<_> = finding.witness.lines().map(report::inert_line).collect();
            page += &format!("\n{}\n", report::fenced(&cut(&witness.join("\n"), WITNESS_CHARS)));
        }
        page += "\n| | |\n|---|---|\n";
        let of_findings = bugs.iter().flat_map(|bug| bug.rows(out, program));
        page.extend(
            of_findings
                .chain(self.standing())
                .chain(self.rows(out))
                .chain([
                    ("results", out.join(report::RESULTS).display().to_string()),
                    ("repeat", self.command.clone()),
                ])
                .map(|(label, text)| format!("| {label} | {} |\n", escape(&text))),
        );
        page + &self.entries_in_markdown()
    }

    /// The first line of the result, after the verdict.
    pub(super) fn headline(&self) -> String {
        match self.failing_finding() {
            Some(Finding { found_s: None, state: State::Ongoing, .. }) => {
                format!("{}; an earlier finding is still there", self.totals())
            }
            Some(Finding { found_s: None, faults_at_first: 0, .. }) => {
                format!("{}; a run without faults has found it", self.totals())
            }
            Some(Finding { found_s: None, .. }) => {
                format!("{}; it was found before the first round", self.totals())
            }
            Some(_) => self.totals() + &self.cells.shortcomings(),
            None => {
                let unmet = self.unmet_promise.as_ref().map(|reason| format!("; {}", visible(reason)));
                self.totals() + &self.cells.shortcomings() + &unmet.unwrap_or_else(|| self.missing_families())
            }
        }
    }

    /// Ends a sentence with the families of the promise that no round has tested, or that the hosts do not allow.
    pub(super) fn missing_families(&self) -> String {
        let mut missing: Vec<_> = self.coverage.impossible_faults.iter().map(String::as_str).collect();
        missing.extend(self.untested_families());
        let missing: Vec<_> = BTreeSet::from_iter(missing).into_iter().collect();
        if missing.is_empty() || self.coverage.rounds == 0 {
            String::new()
        } else {
            format!("; not tested: {}", missing.join(", "))
        }
    }

    pub(super) fn totals(&self) -> String {
        let covered = &self.coverage;
        let faults: u64 = covered.faults.values().sum();
        let took = duration::format(Duration::from_secs(self.duration_s as u64));
        format!(
            "{}, {} operations, {}, {took}",
            counted(covered.rounds, "round"),
            covered.operations,
            counted(faults, "proved fault")
        )
    }

    fn rows(&self, out: &Path) -> Vec<Row> {
        let covered = &self.coverage;
        let mut rows = self.tested_rows();
        rows.extend(self.reach.rows(out));
        let gaps: Vec<&str> =
            covered.assertions.iter().filter(|(_, held)| **held == 0).map(|(name, _)| &**name).collect();
        let all = covered.assertions.len();
        rows.extend(
            (all > 0).then(|| ("assertions", format!("{} of {all} held at least once", all - gaps.len()))),
        );
        rows.push(("never held", cut(&gaps.join("; "), LINE_CHARS_MAX)));
        rows.push(("remaining", self.remaining()));
        for (kind, unknown) in &self.unknown {
            let example = out.join(&unknown.folder);
            let runs = format!(
                "{} without a verdict ({kind}); see {}",
                counted(unknown.runs, "run"),
                example.display()
            );
            // A retry that has passed is no reason for doubt.
            let is_retried = unknown.rounds == 0 && covered.rounds > 0;
            rows.push((if is_retried { "retried" } else { "unknown" }, runs));
        }
        rows.extend(self.reasons.is_empty().then(|| ("next", self.next_step().to_owned())));
        let gaps = untested::in_order(&self.left_out);
        let (basic, others) = gaps.split_at(gaps.partition_point(Untested::has_basic_family));
        let row =
            |Untested { parts, why }: &Untested<'_>| (NOT_TESTED, format!("{}: {why}", first_of(parts)));
        rows.extend(basic.iter().map(row));
        rows.extend(covered.left_out.keys().map(|part| (NOT_TESTED, part.clone())));
        rows.extend(others.iter().map(row));
        rows.retain(|(label, text)| !text.is_empty() && (covered.rounds > 0 || *label == "unknown"));
        rows
    }

    /// The rows for `--verbose`.
    fn details(&self) -> Vec<Row> {
        let mut rows = vec![
            ("time", self.time.sum.shares()),
            ("messages", list(&self.coverage.message_types)),
            ("learnt", cut(&self.learnt, LINE_CHARS_MAX)),
        ];
        rows.retain(|(_, text)| !text.is_empty());
        rows
    }

    /// A check for each bug, and one for the search unless a finding fails it.
    pub(super) fn as_checks(&self) -> Results {
        let check =
            |Finding { kind, sentence, witness, .. }: &Finding, accepted: Option<&Acceptance>| Check {
                name: kind.clone(),
                verdict: Conclusion::Anomaly,
                anomalies: vec![Anomaly {
                    kind: kind.clone(),
                    sentence: sentence.clone(),
                    text: witness.clone(),
                    accepted: accepted.cloned(),
                    ..Anomaly::default()
                }],
                ..Check::default()
            };
        let mut results = Results::default();
        for Bug { finding, .. } in self.bugs() {
            results.checks.extend((!finding.is_accepted()).then(|| check(finding, None)));
            results.checks.extend(finding.accepted.iter().map(|entry| check(finding, Some(entry))));
        }
        if self.failing_finding().is_none() {
            results.checks.push(Check {
                name: "search".into(),
                verdict: if self.reasons.is_empty() { Conclusion::Valid } else { Conclusion::Unknown },
                reasons: self.reasons.clone(),
                ..Check::default()
            });
        }
        results.left_out.extend(self.cells.left_out().chain(self.coverage.left_out.keys().cloned()));
        if self.failing_finding().is_none() && self.coverage.rounds > 0 {
            let explain = |family| format!("{family}: no such fault took effect; raise --time-limit");
            results.left_out.extend(self.untested_families().into_iter().map(explain));
        }
        results.run.duration_s = self.duration_s;
        results.weigh();
        results
    }
}

impl Bug<'_> {
    fn rows(&self, out: &Path, program: &str) -> Vec<Row> {
        let finding = self.finding;
        let run = out.join(&finding.smallest);
        let replay = |run: &Path| finding.repeat_command(program, out, run);
        let mut faults = Counts::new();
        add(&mut faults, finding.faults.iter().map(|name| (name.clone(), 1)));
        let faults = if faults.is_empty() { "none".to_owned() } else { list(&faults) };
        let later = if finding.rounds > 1 {
            format!(" and {} later rounds", finding.rounds - 1)
        } else {
            String::new()
        };
        let mut rows = vec![("found in", format!("{}{later}", out.join(&finding.first).display()))];
        let alike: Vec<_> = self.alike.iter().map(|other| other.first.to_string_lossy()).collect();
        let alike: Vec<&str> = alike.iter().map(AsRef::as_ref).collect();
        rows.extend((!alike.is_empty()).then(|| ("alike", first_of(&alike))));
        rows.extend(finding.objection.clone().map(|why| ("unaccepted", why)));
        rows.push(("state", finding.state.word().to_owned()));
        rows.extend(finding.cell.as_deref().map(|cell| ("situation", words::of_situation(cell))));
        if finding.replays > 0 {
            rows.push(("came again", format!("in {} of {} replays", finding.came_again, finding.replays)));
        }
        if finding.smallest != finding.first {
            rows.push((
                "shrunk to",
                format!(
                    "{} of {} faults, {} operations",
                    finding.faults.len(),
                    finding.faults_at_first,
                    finding.operations
                ),
            ));
        }
        rows.push(("faults", faults));
        rows.extend(finding.assumptions().into_iter().map(|assumption| ("assumes", assumption)));
        rows.extend([
            ("report", run.join(report::PAGE).display().to_string()),
            ("repeat", replay(&finding.smallest)),
        ]);
        rows.extend(finding.exactness.clone().map(|note| ("replay", note)));
        rows.extend(
            finding.exact.iter().filter(|run| **run != finding.smallest).map(|run| ("exactly", replay(run))),
        );
        let first = out.join(&finding.first);
        let scenario = first.join(scenario_name(&first));
        rows.extend(
            finding
                .scenario
                .map(|tried| ("scenario", format!("{}, which {}", scenario.display(), tried.sentence()))),
        );
        let unshrunk = if scenario.is_file() {
            format!("; the whole round is {}", scenario.display())
        } else {
            String::new()
        };
        rows.extend(finding.no_scenario.iter().map(|why| ("scenario", format!("none: {why}{unshrunk}"))));
        rows
    }
}

fn first_of(names: &[&str]) -> String {
    let shown = &names[..names.len().min(NAMES_MAX)];
    match names.len() - shown.len() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

fn list(counts: &Counts) -> String {
    cut(
        &counts.iter().map(|(name, count)| format!("{count} {name}")).collect::<Vec<_>>().join(", "),
        LINE_CHARS_MAX,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_line_and_junit_name_impossible_and_missing_families() {
        let mut outcome = Outcome::new(String::new(), 1);
        outcome.coverage.rounds = 1;
        outcome.coverage.left_out.insert("packet, partition left out: the cause".into(), 1);
        outcome.coverage.impossible_faults = ["packet", "partition"].map(String::from).into();
        outcome.named.families.insert("kill".into(), ["kill-one".to_owned()].into());
        outcome.named.families.insert("syscall".into(), ["syscall-kill-at-sync".to_owned()].into());
        outcome.named.implied.insert("syscall".into());
        assert!(outcome.headline().ends_with("; not tested: kill, packet, partition"));
        let junit = report::junit(&outcome.as_checks()).unwrap();
        assert!(junit.contains("partition left out: the cause") && junit.contains("kill: no such fault"));
    }
}
