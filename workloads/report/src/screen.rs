//! The results of a run on one screen: the verdict and its reason, what was covered, and where the rest is.

use super::inert::{inert, without_commands};
use super::page::without_middle;
use super::priority::Priority;
use super::text::{paint, reasons, verdict_line};
use super::{figures, losses};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use judge::{Availability, Conclusion, Fact, Results, UNTESTED};

/// Maximum number of lines of a result, with the empty ones.
const LINES_MAX: usize = 25;
/// Maximum length of a line, unless it is the reason of the verdict or a command.
const LINE_CHARS: usize = 300;
const WITNESS_LINES_MAX: usize = 10;
/// Lines after the message of a crash. Most languages print the innermost frames there.
const FRAMES_MAX: usize = 5;
/// So many lines of a story come before the details of a run.
const STORY_LINES_MIN: usize = 3;

/// Lines in their order on the screen. If they are too many, the least important ones are left out.
#[derive(Default)]
pub struct Screen(Vec<(Priority, String)>);

impl Screen {
    pub fn always(&mut self, line: impl Into<String>) {
        self.0.push((Priority::Always, line.into()));
    }

    pub fn add(&mut self, priority: Priority, lines: impl IntoIterator<Item = String>) {
        self.0.extend(lines.into_iter().map(|line| (priority, line)));
    }

    /// Of a long witness, the lines up to its wrong answer, which is marked with `>`. Of a log, those around the message of the crash.
    pub fn add_witness(&mut self, witness: &str) {
        let first_with = |mark: char| witness.lines().position(|line| line.trim_start().starts_with(mark));
        let last = witness.lines().count().saturating_sub(1);
        let culprit = first_with('>')
            .or(first_with('#'))
            .unwrap_or_else(|| last.min(message_line(witness) + FRAMES_MAX));
        let first = (culprit + 1).saturating_sub(WITNESS_LINES_MAX);
        for (at, line) in witness.lines().enumerate() {
            let is_near = (first..first + WITNESS_LINES_MAX).contains(&at);
            // The story has the faults too, in their order with the other events.
            let priority =
                if line.starts_with(checker::render::UNDER_FAULT) { Priority::Low } else { Priority::High };
            self.0.push((if is_near { priority } else { Priority::Verbose }, format!("  {line}")));
        }
        let rest = witness.lines().skip(first + WITNESS_LINES_MAX).count();
        self.add(Priority::Ellipsis, (rest > 0).then(|| format!("      ... and {rest} more in the report")));
    }

    pub fn add_story(&mut self, story: &[(Priority, String)]) {
        self.0.extend(story.iter().map(|(priority, line)| (*priority, format!("  {line}"))));
    }

    pub fn text(mut self, is_verbose: bool) -> String {
        let hidden = if is_verbose { Priority::Ellipsis } else { Priority::Verbose };
        self.0.retain(|(priority, _)| *priority != hidden);
        if !is_verbose {
            self.shorten();
        }
        self.0.iter().map(|(_, line)| without_commands(line) + "\n").collect()
    }

    fn shorten(&mut self) {
        self.leave_out(Priority::Low, 0);
        self.leave_out(Priority::Story, STORY_LINES_MIN);
        let ways = (0..self.0.len()).rev().map(Priority::Way);
        for priority in [Priority::Detail, Priority::Story].into_iter().chain(ways).chain([Priority::High]) {
            self.leave_out(priority, 0);
        }
        for (_, line) in self.0.iter_mut().filter(|(priority, _)| *priority != Priority::Always) {
            *line = without_middle(line, LINE_CHARS);
        }
    }

    /// Removes lines of one priority until all fit, or until only `kept` of them are left.
    fn leave_out(&mut self, priority: Priority, kept: usize) {
        let count = self.0.iter().filter(|(other, _)| *other == priority).count();
        let excess = self.0.len().saturating_sub(LINES_MAX).min(count.saturating_sub(kept));
        let removed = if priority == Priority::Story { 0..excess } else { count - excess..count };
        let mut numbers = 0..count;
        self.0.retain(|(other, _)| {
            *other != priority || numbers.next().is_none_or(|at| !removed.contains(&at))
        });
    }
}

/// The number of the line of a log with which the message of its crash begins.
fn message_line(log: &str) -> usize {
    let message = evidence::stack::last_words(log);
    let lines: Vec<&str> = log.lines().map(str::trim).collect();
    lines.iter().rposition(|line| !line.is_empty() && message.starts_with(line)).unwrap_or(lines.len())
}

pub fn screen(results: &Results, dir: &Path, colour: bool) -> String {
    let results = &inert(results);
    let mut screen = Screen::default();
    screen.always("");
    let impossible = results.impossible_faults().into_iter().collect::<Vec<_>>().join(", ");
    let unmet = results.doubts.iter().find(|doubt| doubt.kind == judge::DoubtKind::FaultUnavailable);
    let unmet = unmet.map(|doubt| doubt.sentence.as_str()).filter(|_| results.verdict == Conclusion::Unknown);
    let gap = match unmet {
        Some(sentence) => format!("; {sentence}"),
        None if impossible.is_empty() => impossible,
        None => format!("; {UNTESTED}{impossible}"),
    };
    screen.always(verdict_line(results, colour) + &gap);
    let indented = |line: String| format!("  {line}");
    let is_new = |reason: &String| unmet.is_none_or(|sentence| !reason.ends_with(sentence));
    let mut reasons = reasons(results).into_iter().filter(is_new).map(indented);
    let story = super::story(results, dir);
    match results.verdict {
        Conclusion::Valid => screen.add(Priority::High, untested_by_run(results).map(indented)),
        Conclusion::Unknown => {
            screen.add(Priority::Always, reasons.next());
            screen.add(Priority::Low, reasons.take(2));
        }
        Conclusion::Anomaly => {
            screen.add(Priority::Always, results.first_doubt().map(indented));
            add_anomaly(&mut screen, results);
            screen.add_story(&story);
        }
    }
    screen.add(Priority::High, losses::all(results).take(2).map(indented));
    if story.is_empty() {
        screen.add(Priority::Low, figures::all(results).map(indented));
    }
    screen.always("");
    let coverage = [
        ("workloads", workloads(results, colour)),
        ("faults", faults(results)),
        ("latency", latency(results)),
        ("baseline", met_baseline(results)),
    ];
    screen.add(
        if story.is_empty() { Priority::High } else { Priority::Detail },
        coverage.into_iter().filter_map(|(label, text)| Some(format!("{label:10}{}", text?))),
    );
    results.acceptances().iter().for_each(|entry| screen.always(format!("accepted  {entry}")));
    let mut notes = Vec::new();
    let mut tested = Vec::new();
    for note in &results.notes {
        match results.facts.iter().find(|fact| fact.to_string() == *note) {
            Some(Fact::Tested { .. } | Fact::Files { .. } | Fact::Model { .. }) => tested.push(note),
            Some(Fact::Known { name }) => {
                screen.always(format!("known     {name}; see `assay manual findings`"))
            }
            Some(Fact::Similar { name }) => screen.always(format!(
                "similar   to {name}, but it may be another bug; see `assay manual findings`"
            )),
            Some(Fact::Unpromised { .. }) => screen.always(note),
            Some(Fact::Versions(versions)) => screen.add(Priority::High, [format!("versions  {versions}")]),
            Some(Fact::Failovers { .. }) => screen.add(
                if story.is_empty() { Priority::High } else { Priority::Detail },
                [note.replacen(':', "", 1)],
            ),
            Some(
                Fact::Exactness { .. }
                | Fact::WaitedInVain { .. }
                | Fact::DiskModel { is_on_ext4: false, .. },
            ) => screen.add(Priority::High, [format!("note: {note}")]),
            // The story and the first lines have these.
            Some(
                Fact::Rivals { .. }
                | Fact::NoFailover
                | Fact::Proposal(_)
                | Fact::Untested { .. }
                | Fact::ImpossibleFaults { .. },
            ) => {}
            Some(
                Fact::Level { .. } | Fact::Contrast { .. } | Fact::MostlyLate { .. } | Fact::DiskModel { .. },
            )
            | None => notes.push(format!("note: {note}")),
        }
    }
    screen.add(Priority::Low, notes);
    screen.add(
        Priority::Low,
        tested
            .iter()
            .filter_map(|note| note.split_once(' '))
            .map(|(label, rest)| format!("{label:10}{rest}")),
    );
    screen.always("");
    screen.always(format!("report    {}", dir.join(super::PAGE).display()));
    screen.always(format!("repeat    {}", results.run.command));
    screen.text(false)
}

fn add_anomaly(screen: &mut Screen, results: &Results) {
    let Some((workload, check, anomaly)) = results.clearest_anomaly() else { return };
    screen.always("");
    let others = match results.anomalies().count() {
        1 => String::new(),
        all => format!("; the report has all {all} anomalies"),
    };
    screen.always(format!("ANOMALY {} in {workload}, found by {}{others}", anomaly.kind, check.name));
    screen.always(format!("  {}", anomaly.sentence));
    screen.add_witness(&anomaly.text);
}

/// The untested things that a reader could think `valid` covers. The answers that a check did not compare are left to the report,
/// since no flag or key changes them.
pub fn untested_by_run(results: &Results) -> impl Iterator<Item = String> {
    let has_steps = results.checks.iter().any(|check| check.counts.contains_key("steps"));
    let remedy = if has_steps { "add a step that injects one" } else { "name some with --faults" };
    let without_faults = results.faults.is_empty().then(|| format!("faults; {remedy}"));
    let all =
        results.left_out.iter().cloned().chain(without_faults).chain(results.untested().map(str::to_owned));
    all.map(|what| format!("{UNTESTED}{what}"))
}

/// Only verdicts that agree with the run's are shown. A workload that passed its checks in a run without enough evidence is
/// not `valid`.
fn workloads(results: &Results, colour: bool) -> Option<String> {
    let names = results.workloads.iter().map(|workload| match workload.verdict {
        verdict
            if results.workloads.len() > 1 && verdict == results.verdict && verdict != Conclusion::Valid =>
        {
            format!("{} ({})", workload.name, paint(verdict, colour))
        }
        Conclusion::Valid | Conclusion::Unknown | Conclusion::Anomaly => workload.name.clone(),
    });
    (!results.workloads.is_empty()).then(|| names.collect::<Vec<_>>().join(", "))
}

fn faults(results: &Results) -> Option<String> {
    let mut families: BTreeMap<&str, usize> = BTreeMap::new();
    results.faults.iter().for_each(|fault| *families.entry(&fault.f).or_default() += 1);
    let counts: Vec<String> = families.iter().map(|(family, count)| format!("{count} {family}")).collect();
    let proof = match results.faults.iter().filter(|fault| !fault.is_proved()).count() {
        0 => format!("all with proof{}", crash_points(results).unwrap_or_default()),
        unproved if results.faults.iter().all(|fault| !fault.proof.is_null()) => {
            format!("{unproved} missed the store")
        }
        unproved => format!("{unproved} without proof"),
    };
    let served = Availability::during(&results.faults).share();
    let served = served.map(|share| format!("; availability during faults {:.0} %", share * 100.0));
    (!counts.is_empty()).then(|| format!("{}, {proof}{}", counts.join(", "), served.unwrap_or_default()))
}

fn met_baseline(results: &Results) -> Option<String> {
    let check = results.checks.iter().find(|check| check.name == super::baseline::CHECK)?;
    (check.verdict == Conclusion::Valid).then(|| check.decided_by.clone())
}

/// The system calls at which servers were killed.
fn crash_points(results: &Results) -> Option<String> {
    let of_nodes =
        results.faults.iter().filter_map(|fault| fault.proof.as_object()).flat_map(|nodes| nodes.values());
    let calls: BTreeSet<&str> =
        of_nodes.filter_map(|proof| Some(proof["instead_of"].as_str()?.split_once('(')?.0)).collect();
    (!calls.is_empty())
        .then(|| format!(" (killed instead of {})", calls.into_iter().collect::<Vec<_>>().join(", ")))
}

/// The percentiles of several workloads cannot be joined.
fn latency(results: &Results) -> Option<String> {
    let [workload] = &results.workloads[..] else { return None };
    let time = workload.response;
    (time.count > 0).then(|| {
        format!("p50 {:.1} ms, p99 {:.1} ms, with the wait for a free client", time.p50_ms, time.p99_ms)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Anomaly, Check, Doubt, DoubtKind, FaultResult, WorkloadResult};

    /// Has more of everything than fits.
    fn crowded() -> Results {
        Results {
            workloads: vec![WorkloadResult { name: "kv".into(), ..WorkloadResult::default() }; 10],
            faults: vec![FaultResult { f: "kill".into(), ..FaultResult::default() }; 200],
            notes: vec!["a note".into(); 40],
            ..Results::default()
        }
    }

    #[track_caller]
    fn shown(results: &Results) -> String {
        let text = screen(results, Path::new("out"), false);
        assert_eq!(text.lines().count(), LINES_MAX, "{text}");
        assert!(text.ends_with("report    out/report.html\nrepeat    \n"), "{text}");
        text
    }

    #[test]
    fn anomaly_shows_its_wrong_answer() {
        let witness = format!("{}>  #2 read\n{}", "#1\n".repeat(100), "#3\n".repeat(100));
        let anomaly = Anomaly { kind: "stale-read".into(), text: witness, ..Anomaly::default() };
        let mut results = Results { verdict: Conclusion::Anomaly, ..crowded() };
        results.workloads[3].checks = vec![Check { anomalies: vec![anomaly; 5], ..Check::default() }];
        let text = shown(&results);
        for part in
            ["200 kill, 200 without proof", "ANOMALY stale-read in kv", "all 5 anomalies", ">  #2 read"]
        {
            assert!(text.contains(part), "{part}: {text}");
        }
    }

    #[test]
    fn unknown_has_its_whole_remedy_and_nothing_is_called_valid() {
        let mut results = crowded();
        results.doubt(Doubt::new(DoubtKind::NotSettled, format!("{}; the remedy", "error ".repeat(100))));
        let text = shown(&results);
        assert!(text.lines().nth(2).is_some_and(|line| line.ends_with("; the remedy")), "{text}");
        assert!(!text.contains("valid"), "{text}");
    }

    #[test]
    fn valid_begins_with_what_it_did_not_test() {
        let mut results = crowded();
        results.faults.clear();
        results.note_untested("a kill of all nodes");
        let text = shown(&results);
        let lines: Vec<&str> = text.lines().skip(2).take(2).collect();
        assert_eq!(
            lines,
            ["  not tested: faults; name some with --faults", "  not tested: a kill of all nodes"]
        );
    }

    #[test]
    fn counts_of_uncompared_answers_stay_off_the_screen() {
        let counts = [("versions of events not compared".to_owned(), 6)].into();
        let mut results = crowded();
        results.workloads[0].checks = vec![Check { counts, ..Check::default() }];
        assert!(!shown(&results).contains("not compared"));
        let verbose = crate::text(&results, Path::new("out"), false);
        assert!(verbose.contains("versions of events not compared: 6"), "{verbose}");
    }

    #[test]
    fn end_of_the_story_outlasts_the_details() {
        let mut screen = Screen::default();
        screen.add(Priority::High, vec![String::new(); LINES_MAX - 4]);
        screen.add_story(&["a", "b", "c", "d", "e"].map(|line| (Priority::Story, line.to_owned())));
        screen.add(Priority::Detail, ["first", "second"].map(String::from));
        assert_eq!(screen.text(false).trim(), "c\n  d\n  e\nfirst");
    }

    #[test]
    fn way_of_a_value_outlasts_the_details_and_keeps_its_best_lines() {
        let mut screen = Screen::default();
        screen.add(Priority::High, vec![String::new(); LINES_MAX - 2]);
        screen.add_story(
            &[(0, "a"), (2, "b"), (1, "c")].map(|(rank, line)| (Priority::Way(rank), line.to_owned())),
        );
        screen.add(Priority::Detail, ["detail".to_owned()]);
        assert_eq!(screen.text(false).trim(), "a\n  c");
    }

    #[test]
    fn crash_is_shown_with_its_innermost_frames() {
        let outer = "    at emit (node:events:524:28)\n".repeat(12);
        let mut screen = Screen::default();
        screen.add_witness(&format!(
            "up\nTypeError: no epoch\n    at fromPeer (/a.js:5)\n{outer}\nNode.js v20"
        ));
        let text = screen.text(false);
        assert!(text.contains("TypeError: no epoch\n      at fromPeer"), "{text}");
    }

    #[test]
    fn long_witness_is_whole_only_if_verbose() {
        let witness = format!("{}> wrong\n{}", "before\n".repeat(20), "after\n".repeat(5));
        let text = |is_verbose| {
            let mut screen = Screen::default();
            screen.add_witness(&witness);
            screen.text(is_verbose)
        };
        let terse = format!("{}  > wrong\n      ... and 5 more in the report\n", "  before\n".repeat(9));
        assert_eq!(text(false), terse);
        assert!(text(true).lines().map(str::trim).eq(witness.lines()));
    }
}
