//! Layout of the page: the verdict and its reasons, the evidence, the timeline, and then the details.

use super::super::series::Timeline;
use super::super::summary::{self, percent};
use super::super::{folder, junit, losses, results};
use super::data::{Data, Histories};
use super::evidence::anomalies;
use super::frame::Head;
use super::roles::roles;
use super::stack::stack;
use super::tables::{faults, nodes, workloads};
use judge::{Fact, Results, UNTESTED};
use maud::{Html, html};
use std::path::Path;

const SCRIPT: &str = include_str!("page.js");
const REASONS_MAX: usize = 50;

pub(crate) fn page(results: &Results, series: &Timeline, histories: &Histories, dir: &Path) -> String {
    let first_of_phase = histories.iter().filter(|(index, _)| is_first_of_phase(results, *index));
    let roles = roles(first_of_phase.map(|(_, history)| history));
    let data = Data::of(results, histories, &roles, dir, end_s(results, series));
    head(results, &results.sentence_for_gate()).page(&html! {
        (reasons(results))
        @for hint in results.facts.iter().filter(|fact| matches!(fact, Fact::Contrast { .. })) { p { b { "A hint: " } (hint) } }
        (anomalies(results, histories, &roles, dir))
        (stack(results, series, &roles, &data))
        (faults(results))
        (workloads(results))
        (nodes(results, dir))
        @if !results.notes.is_empty() {
            section #notes { h2 { "Notes" } ul { @for note in &results.notes { li { (note) } } } }
        }
        (footer(results))
        script #data type="application/json" { (Html::from_already_escaped(data.json())) }
        script { (Html::from_already_escaped_const(SCRIPT)) }
    })
}

/// Whether this is the first workload of its phase. All histories of a phase have the same faults and observations.
fn is_first_of_phase(results: &Results, index: usize) -> bool {
    let phase = results.workloads[index].phase;
    results.workloads.iter().position(|workload| workload.phase == phase) == Some(index)
}

fn end_s(results: &Results, series: &Timeline) -> f64 {
    #[expect(clippy::cast_precision_loss, reason = "few buckets")]
    let series_end = series.buckets.len() as f64 * series.bucket_s;
    let last_fault = results.faults.iter().filter_map(|fault| fault.end_s).fold(0.0, f64::max);
    series_end.max(last_fault).max(1.0)
}

fn head<'a>(results: &'a Results, sentence: &'a str) -> Head<'a> {
    let run = &results.run;
    let total = results.total();
    // The page of `assay check` has only a history.
    let is_run = !run.command.is_empty();
    let faults = match results.faults.len() {
        0 => "none".to_owned(),
        all => format!("{} of {all} proved", results.faults.iter().filter(|fault| fault.is_proved()).count()),
    };
    let operations = format!("{}: {} ok, {} fail, {} info", total.total(), total.ok, total.fail, total.info);
    let facts = [
        (is_run, "cluster", format!("{}, {} nodes", run.cluster, results.nodes.len())),
        (true, "operations", operations),
        (true, "faults", faults),
        (results.availability.due > 0, "availability", percent(results.availability.share())),
        (is_run, "seed", run.seed.to_string()),
        (is_run, "started", run.started.clone()),
        (is_run, "took", format!("{:.1} s", run.duration_s)),
    ];
    let sections = [
        (results.anomalies().next().is_some(), "evidence", "Evidence"),
        (true, "timeline", "Timeline"),
        (!results.faults.is_empty(), "faults", "Faults"),
        (true, "workloads", "Workloads"),
        (true, "logs", "Logs"),
        (!results.notes.is_empty(), "notes", "Notes"),
    ];
    let untested = results.untested().map(|what| format!("{UNTESTED}{what}"));
    Head {
        kind: if is_run { "run" } else { "check" },
        system: &run.system,
        verdict: Some(results.verdict_for_gate()),
        is_accepted: results.is_accepted(),
        sentence,
        remarks: losses::all(results).chain(untested).collect(),
        facts: facts
            .into_iter()
            .filter_map(|(is_shown, name, value)| is_shown.then_some((name, value)))
            .collect(),
        command: &run.command,
        sections: sections
            .into_iter()
            .filter_map(|(is_shown, id, title)| is_shown.then_some((id, title)))
            .collect(),
    }
}

fn reasons(results: &Results) -> Html {
    html! {
        @if !results.doubts.is_empty() {
            section #doubts {
                h2 { "Doubts" }
                ul { @for doubt in results.doubts.iter().take(REASONS_MAX) {
                    li { strong { (doubt.kind) } ": " (doubt.sentence) }
                } }
            }
        }
        @let others: Vec<&String> = results.reasons.iter()
            .filter(|reason| !results.doubts.iter().any(|doubt| doubt.sentence == **reason)).collect();
        @if others.len() > 1 {
            details.reasons {
                summary { "All " (others.len()) " reasons for the verdict" }
                ul { @for reason in others.iter().take(REASONS_MAX) { li { (reason) } } }
            }
        }
    }
}

fn footer(results: &Results) -> Html {
    html! {
        footer {
            p.note {
                "Beside this page: "
                @for file in [results::FILE, junit::FILE, summary::FILE] { a href=(file) { (file) } ", " }
                "and the histories. " code { (folder::PAGE) } " is made again by " code { "assay report" } ". A verdict says "
                "something about this run only, of seed " (results.run.seed) "."
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Anomaly, Check, Conclusion, Counts, FaultResult, NodeResult, Run, WorkloadResult};
    use serde_json::json;
    use std::collections::BTreeMap;
    use std::fs;

    const NASTY: &str = "</pre><script>alert(1)</script>\"'&";

    /// Results in which every text contains markup that must be escaped.
    fn nasty() -> Results {
        let text = || NASTY.to_string();
        let drawing = Some("drawing.svg".into());
        let anomaly = Anomaly { kind: text(), sentence: text(), text: text(), drawing, ..Anomaly::default() };
        let check = Check {
            name: text(),
            verdict: Conclusion::Anomaly,
            decided_by: text(),
            reasons: vec![text()],
            anomalies: vec![anomaly],
            counts: BTreeMap::from([(text(), 1)]),
            ..Check::default()
        };
        let workload = WorkloadResult {
            name: text(),
            history: text().into(),
            checks: vec![check],
            counts: BTreeMap::from([(text(), Counts::default())]),
            errors: BTreeMap::from([(text(), 1)]),
            ..WorkloadResult::default()
        };
        let fault = FaultResult {
            f: text(),
            value: json!(NASTY),
            proof: json!({ NASTY: NASTY }),
            errors: vec![text()],
            ..FaultResult::default()
        };
        Results {
            verdict: Conclusion::Anomaly,
            reasons: vec![text()],
            run: Run { command: text(), system: text(), cluster: text(), started: text(), ..Run::default() },
            workloads: vec![workload],
            faults: vec![fault],
            notes: vec![text()],
            nodes: vec![NodeResult { name: text(), url: text(), log: Some("n1.log".into()) }],
            ..Results::default()
        }
    }

    #[test]
    fn everything_is_escaped_and_nothing_comes_from_elsewhere() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("n1.log"), NASTY).unwrap();
        fs::write(dir.path().join("drawing.svg"), NASTY).unwrap();
        let bucket = super::super::super::series::Bucket::default();
        let series = Timeline { bucket_s: 1.0, buckets: vec![bucket; 3] };
        let page = page(&nasty(), &series, &[], dir.path());
        // The page has exactly two scripts of its own: the data, and the code.
        assert_eq!(page.matches("<script").count(), 2, "{page}");
        assert_eq!(page.matches("</script").count(), 2, "{page}");
        assert!(page.matches("&lt;script&gt;").count() >= 15, "{page}");
        assert!(page.contains("data:image/svg+xml,%3C/pre%3E%3Cscript%3E"), "{page}");
        assert!(!duplicate_attribute(&page), "an element has an attribute twice: {page}");
        for elsewhere in ["http://", "https://", "src=\"/", "@import", "url(", "fetch(", "import("] {
            assert!(!page.contains(elsewhere), "{elsewhere} in {page}");
        }
    }

    /// Whether a tag has two `class` attributes. Browsers ignore the second.
    fn duplicate_attribute(page: &str) -> bool {
        let tags = page.split('<').filter_map(|tag| tag.split('>').next());
        tags.into_iter().any(|tag| tag.matches(" class=").count() > 1)
    }

    #[test]
    fn a_page_is_made_of_nothing_at_all() {
        let page = page(&Results::default(), &Timeline::default(), &[], Path::new("/nonexistent"));
        assert!(page.contains("<h1>✓ valid</h1>"), "{page}");
    }

    /// Uses far more data of every kind than the limits allow.
    #[test]
    fn a_page_stays_below_10_mb_however_long_the_run_was() {
        use checker::history::event::{Event, Header, What};
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("drawing.svg"), "<".repeat(2_000_000)).unwrap();
        let line = |n: usize| {
            format!(
                "{{\"level\":\"info\",\"ts\":\"2026-01-31T09:15:{:02}.{:06}Z\",\"msg\":\"\"}}\n",
                n / 1000,
                n % 1000
            )
        };
        fs::write(dir.path().join("n1.log"), (0..30_000).map(line).collect::<String>()).unwrap();
        let header = Header { nodes: 1, ..Header::new("set", "assay") };
        let text = |n: u64| json!(format!("{n}{}", "<\"".repeat(20)));
        let events = (0..130_000u64).flat_map(|n| {
            let p = n % 9;
            let f = "write".to_string();
            let key = Some(format!("key{n}"));
            let node = Some("n1".into());
            let invoke = What::Invoke { p, node, f: f.clone(), key: key.clone(), value: text(n).into() };
            [invoke, What::Ok { p, f, key, value: text(n).into(), rev: Some(1) }]
        });
        let events = events.zip(0..).map(|(what, i)| Event { i, t: i * 1_000_003, what });
        let histories = [(0, checker::History::new(header, events))];
        let long = || "<".repeat(30_000);
        let anomaly = Anomaly { text: long(), drawing: Some("drawing.svg".into()), ..Anomaly::default() };
        let check = Check { anomalies: vec![anomaly; 100], ..Check::default() };
        let fault = FaultResult { f: "kill".into(), proof: json!(long()), ..FaultResult::default() };
        let workload =
            WorkloadResult { name: "set".into(), checks: vec![check], ..WorkloadResult::default() };
        let results = Results {
            run: Run { started: "2026-01-31T09:15:00.000Z".into(), ..Run::default() },
            workloads: vec![workload],
            faults: vec![fault; 5000],
            nodes: vec![NodeResult { log: Some("n1.log".into()), ..NodeResult::default() }],
            ..Results::default()
        };
        let page = page(&results, &Timeline::default(), &histories, dir.path());
        assert!(page.len() < 10_000_000, "{} bytes", page.len());
        for said in ["operations are drawn", "4000 more are in results.json", "99 more of this kind"] {
            assert!(page.contains(said), "{said}");
        }
    }
}
