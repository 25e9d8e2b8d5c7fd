//! The results of a search as one HTML page, which links to the reports of its runs.

use super::bug::Bug;
use super::coverage::add;
use super::growth::{FirstTimes, Step};
use super::outcome::Outcome;
use super::render::words;
use super::required::Counts;
use super::shrink::scenario_name;
use super::time_use::TimeAccount;
use super::untested::{self, Untested};
use checker::render::visible;
use judge::Conclusion;
use judge::words::counted;
use judge::words::cut;
use maud::{Html, html};
use report::{Across, Axis, HEIGHT, Head, Line};
use std::path::Path;

/// `results.json` has the rest.
const ROWS_MAX: usize = 300;
/// A longer table of runs is folded.
const OPEN_RUNS_MAX: usize = 40;
const WITNESS_CHARS: usize = 8_000;

impl Outcome {
    /// `out` is the folder of the search.
    pub(super) fn page(&self, out: &Path, program: &str) -> String {
        let covered = &self.coverage;
        let mut sections = Vec::from_iter((!self.findings.is_empty()).then_some(("findings", "Findings")));
        sections.extend([("tested", "Tested"), ("not-tested", "Not tested")]);
        if covered.rounds > 0 {
            sections.extend([("coverage", "Coverage"), ("assertions", "Assertions")]);
        }
        let mut facts = vec![
            ("rounds", covered.rounds.to_string()),
            ("operations", covered.operations.to_string()),
            ("proved faults", covered.faults.values().sum::<u64>().to_string()),
        ];
        facts.extend((covered.situations > 0).then(|| {
            ("situations reached", format!("{} of {}", covered.reached_situations, covered.situations))
        }));
        facts.extend(
            (covered.leader_changes > 0).then(|| ("leader changes", covered.leader_changes.to_string())),
        );
        facts.extend([("seed", self.seed.to_string()), ("took", time(self.duration_s))]);
        let further = self.reasons.iter().skip(1).filter(|_| self.findings.is_empty());
        let gate = self.as_checks();
        let head = Head {
            kind: "search",
            system: &visible(&self.system),
            verdict: Some(if self.verdict == Conclusion::Anomaly {
                gate.verdict_for_gate()
            } else {
                self.verdict
            }),
            is_accepted: gate.is_accepted(),
            sentence: &self.main_reason(),
            remarks: further.map(|reason| in_one_line(reason)).collect(),
            facts,
            command: &visible(&self.command),
            sections,
        };
        head.page(&html! {
            div #findings { @for bug in self.bugs() { (bug.section(out, program)) } (self.standing_table()) }
            (self.tested(out))
            (self.not_tested(out))
            @if covered.rounds > 0 { (self.covered()) (self.assertions()) }
            footer { p.note {
                "Beside this page: "
                @for file in [report::RESULTS, report::JUNIT, report::SUMMARY] { a href=(file) { (file) } ", " }
                "and the folders of the runs that it links to. The other rounds were removed."
            } }
        })
    }

    /// The reason for the verdict, in one sentence.
    pub fn main_reason(&self) -> String {
        match (self.verdict, self.reasons.first()) {
            (Conclusion::Anomaly, doubt) if self.failing_finding().is_none() => {
                let doubt = doubt.map(|doubt| format!("; {}", in_one_line(doubt))).unwrap_or_default();
                format!("every finding is accepted in findings.toml{doubt}")
            }
            (Conclusion::Valid, _) | (_, None) => {
                format!(
                    "every check passed in {}{}{}",
                    counted(self.coverage.rounds, "round"),
                    self.cells.shortcomings(),
                    self.missing_families()
                )
            }
            (Conclusion::Anomaly, Some(first)) if self.reasons.len() > 1 => {
                format!("{} (and {} more)", in_one_line(first), self.reasons.len() - 1)
            }
            (Conclusion::Anomaly | Conclusion::Unknown, Some(first)) => in_one_line(first),
        }
    }

    fn tested(&self, out: &Path) -> Html {
        let TimeAccount { sum, runs, .. } = &self.time;
        html! { section #tested {
            h2 { "Tested" }
            table.facts { @for (label, text) in self.tested_rows() { tr { th { (label) } td { (visible(&text)) } } } }
            (self.cells.table())
            @if !self.learnt.is_empty() { p { "Learnt from the messages: " (visible(&self.learnt)) "." } }
            @if !runs.is_empty() {
                h3 { "The runs" }
                p { "Time: " (sum.shares()) ". The table has the first " (counted(runs.len(), "run")) ", in the order of their ends." }
                details open[runs.len() <= OPEN_RUNS_MAX] {
                    summary { "Runs" }
                    div.wide { table {
                        tr {
                            th { "run" } th { "kind" } th { "workload" } th { "verdict" } th.n { "proved faults" }
                            @for (part, _) in sum.parts() { th.n { (part) } }
                            th { "settings" }
                        }
                        @for run in runs { tr {
                            td { (link(out, &run.folder)) }
                            td { (visible(words::of_round(&run.kind))) }
                            td { (visible(&run.workload)) }
                            td { span.badge.(run.verdict.to_string()) { (run.verdict) } }
                            td.n { (run.faults) }
                            @for (_, part_s) in run.spent.parts() { td.n { (time(part_s)) } }
                            td.why { (visible(&run.settings.join(" "))) }
                        } }
                    } }
                }
            }
        } }
    }

    fn not_tested(&self, out: &Path) -> Html {
        let covered = &self.coverage;
        let never_held = covered.assertions.keys().filter(|name| self.has_never_held(name)).count();
        html! { section #not-tested {
            h2 { "Not tested" }
            ul.gaps {
                @if covered.rounds == 0 { li { "No round got a verdict, so the search tested no fault." } }
                @for (part, rounds) in &covered.left_out { li { (visible(part)) " (in " (counted(*rounds, "round")) ")" } }
                @if never_held > 0 {
                    li { a href="#assertions" { (counted(never_held, "assertion")) } " never held, so no round reached that state." }
                }
                @for (kind, unknown) in &self.unknown {
                    li {
                        (counted(unknown.runs, "run")) " got no verdict (" (visible(kind)) "), and the search repeated "
                        (unknown.runs.saturating_sub(unknown.rounds)) " of them. Example " (link(out, &unknown.folder)) ": "
                        (in_one_line(&unknown.sentence))
                    }
                }
                @for (_, text) in self.reach.rows(Path::new("")) { li { "Reach: " (visible(&text)) "." } }
                li { "A search draws its rounds at random. It says nothing about the orders of events that it did not draw." }
            }
            @if covered.rounds > 0 && !self.left_out.is_empty() { details {
                summary { (counted(self.left_out.values().map(Vec::len).sum::<usize>(), "further part")) ": faults, workloads and settings that no round had" }
                ul.gaps { @for Untested { parts, why } in untested::in_order(&self.left_out) {
                    li { @for part in parts { code { (visible(part)) } " " } p.note { (in_one_line(why)) } }
                } }
            } }
        } }
    }

    fn has_never_held(&self, assertion: &str) -> bool {
        self.coverage.assertions.get(assertion) == Some(&0) && !self.coverage.broken.contains(assertion)
    }

    fn covered(&self) -> Html {
        let covered = &self.coverage;
        let growth = &covered.growth;
        let last_s = growth.steps.last().map_or(0.0, |step| step.at_s);
        let sum = |name, class, value: fn(&Step) -> u64| {
            rising(name, class, growth.steps.iter().map(|step| (step.at_s, value(step))).collect(), last_s)
        };
        let sums = [sum("rounds", "a", |step| step.rounds), sum("proved faults", "c", |step| step.faults)];
        let kinds = [
            ("kinds of faults", "c", &growth.faults),
            ("assertions that held", "a", &growth.assertions),
            ("types of messages", "d", &growth.message_types),
        ];
        let known = kinds.into_iter().filter(|(.., firsts)| !firsts.is_empty());
        let kinds: Vec<_> = known
            .map(|(name, class, firsts)| {
                rising(name, class, firsts.values().map(|at_s| (*at_s, 1)).collect(), last_s)
            })
            .collect();
        let across = Across { end: last_s, label: time };
        let found: Vec<_> = self.findings.iter().filter_map(|finding| finding.found_s).collect();
        let marks = html! { @for at_s in &found {
            @let x = format!("{at_s:.3}");
            line.found x1=(x) x2=(x) y1="0" y2=(HEIGHT) {}
        } };
        let plot =
            |title, lines: &[Line<'_>]| across.plot_over(title, &marks, lines, &Axis::of_counts(lines));
        html! { section #coverage {
            h2 { "Coverage" }
            p.note {
                "A round counts when it ends. If the variety still rises at the end, a longer search will reach more."
                @if !found.is_empty() { " A red line marks each finding." }
            }
            div.figures {
                @if !kinds.is_empty() { (plot("Variety reached so far", &kinds)) }
                (plot("Work done so far", &sums))
            }
            div.columns {
                (table(["workload", "rounds"], &covered.workloads, &growth.workloads))
                (table(["fault", "proved"], &covered.faults, &growth.faults))
                (table(["type of message", "sent"], &covered.message_types, &growth.message_types))
            }
        } }
    }

    fn assertions(&self) -> Html {
        let covered = &self.coverage;
        let mut all = Vec::from_iter(&covered.assertions);
        all.sort_by_key(|(name, held)| (!covered.broken.contains(*name), **held));
        html! { section #assertions {
            h2 { "Assertions" }
            @if all.is_empty() {
                p { "The store reported no assertions. With them a search finds more; see " code { "assay manual assertions" } "." }
            } @else {
                div.wide { table {
                    tr { th { "assertion" } th.n { "held" } th.n { "first at" } }
                    @for (name, held) in all.iter().take(ROWS_MAX) { tr {
                        td.why {
                            (visible(name))
                            @if covered.broken.contains(*name) { " " span.badge.anomaly { "✗ broken" } }
                            @if self.has_never_held(name) { " " span.badge.unknown { "? never held" } }
                        }
                        td.n { (held) }
                        td.n { @if let Some(at_s) = covered.growth.assertions.get(*name) { (time(*at_s)) } }
                    } }
                } }
                (omitted(all.len()))
            }
        } }
    }
}

impl Bug<'_> {
    fn section(&self, out: &Path, program: &str) -> Html {
        let finding = self.finding;
        let run = finding.exact.as_ref().unwrap_or(&finding.smallest);
        let replay = finding.repeat_command(program, out, run);
        let witness = finding.witness.lines().map(visible).collect::<Vec<_>>().join("\n");
        let mut faults = Counts::new();
        add(&mut faults, finding.faults.iter().map(|name| (name.clone(), 1)));
        let faults = Vec::from_iter(faults.iter().map(|(name, count)| format!("{count} {name}"))).join(", ");
        html! { section.anomaly {
            h2 { (visible(&finding.kind)) }
            p.sentence { (visible(&finding.sentence)) }
            table.facts {
                (self.standing_rows())
                @for name in &finding.known { tr { th { "known as" } td { (visible(name)) } } }
                tr { th { "report" } td { strong { (link(out, &finding.smallest)) } } }
                tr { th { "found" } td {
                    "in " (link(out, &finding.first))
                    @if let Some(at_s) = finding.found_s { ", after " (time(at_s)) }
                    @if finding.rounds > 1 { ", and in " (counted(finding.rounds - 1, "later round")) }
                } }
                @for other in &self.alike { tr { th { "alike" } td {
                    (link(out, &other.smallest)) @if let Some(cell) = &other.cell { ": " (visible(&words::of_situation(cell))) }
                } } }
                tr { th { "faults" } td { @if faults.is_empty() { "none" } @else { (visible(&faults)) } } }
                @for sentence in finding.assumptions() { tr { th { "assumes" } td { (visible(&sentence)) } } }
                @if finding.smallest != finding.first {
                    tr { th { "shrunk" } td {
                        "to " (finding.faults.len()) " of " (counted(finding.faults_at_first, "fault")) ", and " (counted(finding.operations, "operation"))
                    } }
                }
                @if finding.replays > 0 {
                    tr { th { "came again" } td { "in " (finding.came_again) " of " (counted(finding.replays, "replay")) } }
                }
                @if let Some(note) = &finding.exactness {
                    tr { th { "replay" } td { (visible(note)) @if let Some(exact) = &finding.exact { "; see " (link(out, exact)) } } }
                }
                tr { th { "repeat" } td { code { (visible(&replay)) } } }
                @if let Some(why) = &finding.no_scenario { tr { th { "scenario" } td { "none: " (visible(why)) } } }
                @if let Some(tried) = finding.scenario {
                    @let name = scenario_name(&out.join(&finding.first));
                    @let file = Path::new(".").join(&finding.first).join(name);
                    tr { th { "scenario" } td { a href=(file.display()) { (name) } ", which " (tried.sentence()) } }
                }
            }
            @if !witness.is_empty() { pre { (cut(&witness, WITNESS_CHARS)) } }
        } }
    }
}

/// The name of a run below `out`, with a link if the run has a report.
fn link(out: &Path, run: &Path) -> Html {
    let page = Path::new(".").join(run).join(report::PAGE);
    let name = run.to_string_lossy();
    html! { @if out.join(&page).is_file() { a href=(page.display()) { (visible(&name)) } } @else { (visible(&name)) } }
}

/// A staircase from 0 that rises by each amount at its time.
fn rising<'a>(name: &'a str, class: &'static str, mut amounts: Vec<(f64, u64)>, end_s: f64) -> Line<'a> {
    amounts.sort_by(|one, other| one.0.total_cmp(&other.0));
    let mut points = vec![(0.0, Some(0.0))];
    let mut sum = 0.0;
    for together in amounts.chunk_by(|one, next| one.0 == next.0) {
        points.push((together[0].0, Some(sum)));
        sum += together.iter().map(|(_, amount)| *amount as f64).sum::<f64>();
        points.push((together[0].0, Some(sum)));
    }
    points.push((end_s, Some(sum)));
    Line { name, class, points }
}

fn table([what, unit]: [&str; 2], counts: &Counts, firsts: &FirstTimes) -> Html {
    html! { @if !counts.is_empty() { div {
        table {
            tr { th { (what) } th.n { (unit) } th.n { "first at" } }
            @for (name, count) in counts.iter().take(ROWS_MAX) {
                tr { td.why { (visible(name)) } td.n { (count) } td.n { @if let Some(at_s) = firsts.get(name) { (time(*at_s)) } } }
            }
        }
        (omitted(counts.len()))
    } } }
}

fn omitted(rows: usize) -> Html {
    html! { @if rows > ROWS_MAX { p.note { (rows - ROWS_MAX) " more are in " (report::RESULTS) "." } } }
}

fn in_one_line(text: &str) -> String {
    Vec::from_iter(text.lines().map(visible)).join(" ")
}

fn time(seconds: f64) -> String {
    match seconds {
        ..1200.0 => format!("{seconds:.0} s"),
        1200.0..36_000.0 => format!("{:.0} min", seconds / 60.0),
        _ => format!("{:.1} h", seconds / 3600.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Anomaly, Check, FaultResult, Results};
    use serde_json::json;

    const NASTY: &str = "<script>\x1b";

    #[test]
    fn page_links_findings_names_gaps_and_keeps_text_as_text() {
        let out = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(out.path().join("worker-1/round-2")).unwrap();
        std::fs::write(out.path().join("worker-1/round-2").join(report::PAGE), "").unwrap();
        let sentence = format!("`{NASTY}` does not hold");
        let anomalies =
            vec![Anomaly { kind: NASTY.into(), sentence, text: NASTY.into(), ..Anomaly::default() }];
        let counts = [
            (format!("always: {NASTY}"), 0),
            (format!("broken always: {NASTY}"), 1),
            ("sometimes: a".into(), 0),
            ("sometimes: b".into(), 4),
        ];
        let check = Check { name: "assertions".into(), anomalies, counts: counts.into(), ..Check::default() };
        let fault = FaultResult { f: NASTY.into(), proof: json!("dead"), ..FaultResult::default() };
        let mut results = Results { checks: vec![check], faults: vec![fault], ..Results::default() };
        results.run.system = NASTY.into();
        results.left_out.push(NASTY.into());
        let mut worker = Outcome::default();
        worker.duration_s = 7.0;
        worker.add_round(&results, Path::new("round-2"), "mixed");
        worker.add_unknown(NASTY, NASTY.into(), Path::new("round-3"), true);
        worker.left_out.insert(NASTY.into(), vec!["disk-full".into()]);
        let mut outcome = Outcome::new(NASTY.into(), 1);
        outcome.adopt(worker, Path::new("worker-1"));
        outcome.conclude();
        let page = outcome.page(out.path(), "assay");
        for part in [
            "<h1>✗ anomaly</h1>",
            "href=\"./worker-1/round-2/report.html\"",
            "Example worker-1/round-3: ",
            "after 7 s",
            "disk-full",
            ">1 assertion</a> never held",
            "✗ broken",
            "assertions that held",
        ] {
            assert!(page.contains(part), "{part}: {page}");
        }
        assert!(!page.contains("<script") && !page.contains('\x1b') && !page.contains("NaN"), "{page}");
    }
}
