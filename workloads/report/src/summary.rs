//! The results of a run as Markdown, for the page of a CI job.

use super::inert::inert;
use super::losses;
use super::progress::describe;
use super::proof::proof_text;
use super::text::outcomes;
use std::fmt::{self, Write as _};

use judge::{Check, Conclusion, FaultResult, Results, WorkloadResult};

/// Name of the file in a run's folder.
pub const FILE: &str = "summary.md";
/// Anomalies shown in full; the report has all.
const ANOMALIES_MAX: usize = 5;
const WITNESS_LINES_MAX: usize = 60;
const FAULTS_MAX: usize = 100;
/// Maximum size in bytes. GitHub accepts up to 1 MiB per step.
const BYTES_MAX: usize = 512 * 1024;

/// Renders the page.
pub fn summary(results: &Results) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = write(&mut out, &inert(results));
    if out.len() > BYTES_MAX {
        let end = (0..=BYTES_MAX).rev().find(|end| out.is_char_boundary(*end));
        out.truncate(end.unwrap_or(0));
        out.push_str("\n\n(cut here; the report has the rest)\n");
    }
    out
}

fn write(out: &mut String, results: &Results) -> fmt::Result {
    let run = &results.run;
    writeln!(out, "## Assay: {} {}\n", mark(results.verdict_for_gate()), results.word_for_gate())?;
    writeln!(out, "{}\n", escape(&results.sentence_for_gate()))?;
    writeln!(
        out,
        "{} on {}, {} nodes, seed {}, {:.1} s: {}, {} of {} faults proved, availability {}\n",
        escape(&run.system),
        escape(&run.cluster),
        results.nodes.len(),
        run.seed,
        run.duration_s,
        outcomes(results.total()),
        results.faults.iter().filter(|fault| fault.is_proved()).count(),
        results.faults.len(),
        percent(results.availability.share()),
    )?;
    losses::all(results).try_for_each(|losses| writeln!(out, "{}\n", escape(&losses)))?;
    let (open, accepted): (Vec<_>, Vec<_>) =
        results.anomalies().partition(|(.., anomaly)| anomaly.accepted.is_none());
    for (name, check, anomaly) in open.into_iter().chain(accepted).take(ANOMALIES_MAX) {
        let entry =
            anomaly.accepted.as_ref().map(|entry| format!(", accepted as {entry}")).unwrap_or_default();
        writeln!(out, "### {} in {}{}\n", escape(&anomaly.kind), escape(name), escape(&entry))?;
        writeln!(out, "{} (found by {})\n", escape(&anomaly.sentence), escape(&check.name))?;
        let lines: Vec<&str> = anomaly.text.lines().take(WITNESS_LINES_MAX).collect();
        writeln!(out, "{}\n", fenced(&lines.join("\n")))?;
    }
    let left_out = results.anomalies().count().saturating_sub(ANOMALIES_MAX);
    if left_out > 0 {
        writeln!(out, "{left_out} more anomalies are in the report.\n")?;
    }
    if let Some(proposal) = results.proposal() {
        writeln!(out, "{}\n", fenced(&proposal.to_string()))?;
    }
    if !results.doubts.is_empty() {
        writeln!(out, "### Doubts\n")?;
        for doubt in &results.doubts {
            writeln!(out, "- {}: {}", doubt.kind, escape(&doubt.sentence))?;
        }
        writeln!(out)?;
    }
    checks(out, results)?;
    faults(out, &results.faults)?;
    for note in &results.notes {
        writeln!(out, "- {}", escape(note))?;
    }
    writeln!(out, "\nRepeat it:\n\n{}", fenced(&run.command))
}

fn checks(out: &mut String, results: &Results) -> fmt::Result {
    writeln!(out, "| workload | check | verdict | why | ok | fail | info | p50 ms | p99 ms |")?;
    writeln!(out, "|---|---|---|---|--:|--:|--:|--:|--:|")?;
    for workload in &results.workloads {
        for (n, check) in workload.checks.iter().enumerate() {
            row(out, (n == 0).then_some(workload), check)?;
        }
    }
    results.checks.iter().try_for_each(|check| row(out, None, check))?;
    writeln!(out)
}

/// Writes a check's row. The first row of a workload also has its numbers.
fn row(out: &mut String, workload: Option<&WorkloadResult>, check: &Check) -> fmt::Result {
    let name = workload.map_or("", |workload| workload.name.as_str());
    let sentences = check.anomalies.iter().map(|anomaly| anomaly.kind.as_str());
    let why: Vec<&str> = sentences.chain(check.reasons.iter().map(String::as_str)).collect();
    let [name, check_name, why] = [name, check.name.as_str(), why.join("; ").as_str()].map(escape);
    let is_accepted = !check.anomalies.is_empty() && check.anomalies.iter().all(|one| one.accepted.is_some());
    let verdict = if is_accepted {
        "accepted".to_owned()
    } else {
        format!("{} {}", mark(check.verdict), check.verdict)
    };
    write!(out, "| {name} | {check_name} | {verdict} | {why} |")?;
    let Some(workload) = workload else { return writeln!(out, " | | | | |") };
    let sum = workload.counts.values().fold(judge::Counts::default(), |sum, counts| sum.plus(*counts));
    let p = workload.response;
    writeln!(out, " {} | {} | {} | {} | {} |", sum.ok, sum.fail, sum.info, p.cell(p.p50_ms), p.cell(p.p99_ms))
}

fn faults(out: &mut String, faults: &[FaultResult]) -> fmt::Result {
    if faults.is_empty() {
        return Ok(());
    }
    writeln!(out, "<details><summary>{} faults</summary>\n", faults.len())?;
    writeln!(out, "| at s | fault | lasted s | availability | outage s | recovery s | proof |")?;
    writeln!(out, "|--:|---|--:|--:|--:|--:|---|")?;
    for fault in faults.iter().take(FAULTS_MAX) {
        let lasted = fault.end_s.map_or("not undone".into(), |end_s| format!("{:.1}", end_s - fault.act_s()));
        let impact = fault.impact;
        let proof = if fault.errors.is_empty() { proof_text(&fault.proof) } else { fault.errors.join("; ") };
        writeln!(
            out,
            "| {:.1} | {} | {lasted} | {} | {} | {} | {} |",
            fault.act_s(),
            escape(&describe(&fault.f, &fault.value)),
            percent(impact.and_then(|impact| impact.during.share())),
            impact.map_or(String::new(), |impact| format!("{:.2}", impact.outage_s)),
            impact.and_then(|impact| impact.recovery_s).map_or(String::new(), |s| format!("{s:.2}")),
            escape(&proof.chars().take(200).collect::<String>()),
        )?;
    }
    if faults.len() > FAULTS_MAX {
        writeln!(out, "\n{} more are in the report.", faults.len() - FAULTS_MAX)?;
    }
    writeln!(out, "\n</details>\n")
}

/// A symbol that distinguishes verdicts without colour.
fn mark(verdict: Conclusion) -> &'static str {
    match verdict {
        Conclusion::Valid => "✅",
        Conclusion::Unknown => "❔",
        Conclusion::Anomaly => "❌",
    }
}

/// Formats a share as a percentage; empty for `None`.
pub fn percent(share: Option<f64>) -> String {
    share.map_or(String::new(), |share| format!("{:.2} %", share * 100.0))
}

/// Escapes text for Markdown and HTML, on one line.
pub fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '\\' | '`' | '*' | '_' | '[' | ']' | '|' | '#' | '~' => out.extend(['\\', letter]),
            '\n' | '\r' => out.push(' '),
            letter => out.push(letter),
        }
    }
    out
}

/// Formats a code block. Its fence is longer than any fence in the text.
pub fn fenced(text: &str) -> String {
    let mut fence = "```".to_string();
    while text.contains(&fence) {
        fence.push('`');
    }
    format!("{fence}text\n{text}\n{fence}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Acceptance, Anomaly, Doubt, DoubtKind, Run};

    #[test]
    fn the_page_says_what_and_why_and_nothing_in_it_is_markup() {
        let anomaly = Anomaly {
            kind: "stale-read".into(),
            sentence: "k1 | <b>was</b> `old`".into(),
            text: "```\nnot a fence".into(),
            ..Anomaly::default()
        };
        let anomalies = vec![anomaly];
        let check =
            Check { name: "order".into(), verdict: Conclusion::Anomaly, anomalies, ..Check::default() };
        let workload = WorkloadResult { name: "register".into(), checks: vec![check], ..Default::default() };
        let results = Results {
            verdict: Conclusion::Anomaly,
            run: Run { command: "assay run --seed 7".into(), ..Run::default() },
            workloads: vec![workload],
            faults: vec![FaultResult { f: "kill".into(), ..FaultResult::default() }; 120],
            ..Results::default()
        };
        let page = summary(&results);
        for say in [
            "## Assay: ❌ anomaly",
            "k1 \\| &lt;b&gt;was&lt;/b&gt; \\`old\\` (found by order)",
            "````text\n```\nnot a fence\n````",
            "20 more are in the report",
            "assay run --seed 7",
        ] {
            assert!(page.contains(say), "no {say:?} in {page}");
        }
        assert!(!page.contains("<b>"), "{page}");
    }

    #[test]
    fn summary_and_report_lead_with_the_verdict_of_the_exit_status() {
        let accepted = Some(Acceptance { name: "a".into(), ticket: "t".into() });
        let anomalies = vec![Anomaly { accepted, ..Anomaly::default() }];
        let mut results = Results::default();
        results.add_check(Check { verdict: Conclusion::Anomaly, anomalies, ..Check::default() });
        let assert_leads = |results: &Results, opening: &str, heading: &str| {
            assert!(summary(results).starts_with(opening), "{}", summary(results));
            assert!(
                crate::html(results, std::path::Path::new("/nonexistent")).contains(heading),
                "{heading}"
            );
        };
        assert_leads(
            &results,
            "## Assay: ✅ accepted\n\nevery anomaly is accepted as a (t)",
            "<h1>✓ accepted",
        );
        results.doubt(Doubt::new(DoubtKind::Interrupted, "it was cut short"));
        assert_leads(&results, "## Assay: ❔ unknown\n\nit was cut short; every anomaly", "<h1>? unknown");
    }

    #[test]
    fn a_page_is_never_longer_than_the_service_takes() {
        let results = Results { notes: vec!["ü".repeat(BYTES_MAX)], ..Results::default() };
        let page = summary(&results);
        assert!(page.len() < BYTES_MAX + 100 && page.ends_with("the report has the rest)\n"));
    }
}
