//! HTML page of a search for the highest rate that meets an objective: latency over rate.

use super::page::{machine, problems};
use checker::render::visible;
use checker::sort::SharedSort;
use judge::{Conclusion, Results};
use load::{Found, Machine, Probe};
use maud::{Markup, html};
use report::chart::{Line, Scale, label};
use report::page::{Across, Head};

/// Inputs and result of a search.
#[derive(Clone, Debug)]
pub(crate) struct Search<'a> {
    /// The store under test.
    pub target: &'a str,
    /// The objective.
    pub slo: &'a str,
    /// Command that repeats the search.
    pub command: &'a str,
    /// The machine that ran the search.
    pub machine: &'a Machine,
    /// The result.
    pub found: &'a Found,
}

/// Renders the page, with the verdict on the cluster that served the search.
pub(crate) fn judged_curve_html(search: &Search<'_>, cluster: &Results) -> String {
    let mut probes: Vec<&Probe> = search.found.probes.iter().collect();
    probes.shared_sort_by(|a, b| a.rate.total_cmp(&b.rate));
    let line = |name, class, value: fn(&Probe) -> f64| Line {
        name,
        class,
        points: probes.iter().map(|probe| (probe.rate, Some(value(probe)))).collect(),
    };
    let latencies = [
        line("p50", "a", |probe| probe.response.p50_ms),
        line("p99", "c", |probe| probe.response.p99_ms),
        line("p99.9", "d", |probe| probe.response.p999_ms),
        line("max", "b", |probe| probe.response.max_ms),
    ];
    let done = [line("done", "a", |probe| probe.per_s), line("due", "e", |probe| probe.rate)];
    let doubt = |doubt| format!("what bounds the rate may not be the server: {doubt}");
    let doubts: Vec<_> = search.found.doubts().into_iter().map(doubt).collect();
    let is_found = search.found.rate.is_some() && doubts.is_empty();
    let reasons = [cluster.reasons.clone(), doubts].concat();
    let bracket = bracket(search);
    let head = Head {
        kind: "bench",
        system: &visible(search.target),
        verdict: Some(cluster.verdict.max(if is_found { Conclusion::Valid } else { Conclusion::Unknown })),
        sentence: &visible(reasons.first().unwrap_or(&bracket)),
        remarks: reasons.first().map(|_| bracket.clone()).into_iter().collect(),
        facts: vec![("rates tried", probes.len().to_string()), ("machine", machine(search.machine))],
        command: search.command,
        sections: vec![("curves", "Curves"), ("rates", "Rates")],
    };
    head.page(&html! {
        (problems(reasons.iter().skip(1).map(String::as_str)))
        section #curves {
            h2 { "Curves" }
            div.figures {
                (rates(&probes).plot("Response time against rate, ms", &latencies, Scale::Log))
                (rates(&probes).plot("Done against due, per second", &done, Scale::Linear))
            }
        }
        section #rates { h2 { "Rates" } div.wide { (table(&probes)) } }
    })
}

fn bracket(search: &Search<'_>) -> String {
    let broken =
        search.found.broken_at.map_or("nothing that was tried".to_owned(), |rate| format!("{rate:.0}/s"));
    match search.found.rate {
        Some(rate) => format!("Objective {}: {rate:.0}/s keeps it, {broken} breaks it", search.slo),
        None => format!("Objective {}: no rate keeps it; {broken} breaks it", search.slo),
    }
}

fn rates(probes: &[&Probe]) -> Across {
    Across { end: probes.last().map_or(0.0, |probe| probe.rate), label: |rate| format!("{}/s", label(rate)) }
}

fn table(probes: &[&Probe]) -> Markup {
    html! {
        table.numbers {
            tr { @for name in ["due /s", "done /s", "p50 ms", "p99 ms", "p99.9 ms", "max ms", "errors", "objective"] { th { (name) } } }
            @for probe in probes {
                @let q = &probe.response;
                tr {
                    td { (format!("{:.0}", probe.rate)) }
                    td { (format!("{:.0}", probe.per_s)) }
                    @for ms in [q.p50_ms, q.p99_ms, q.p999_ms, q.max_ms] { td { (format!("{ms:.2}")) } }
                    td { (format!("{:.2} %", probe.errors * 100.0)) }
                    td { @if probe.kept { "kept" } @else { "broken" } @if !probe.invalid.is_empty() { ", INVALID" } }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use load::Quantiles;

    #[test]
    fn the_page_shows_every_probe_and_the_bracket() {
        let response = Quantiles { count: 1, p50_ms: 1.0, p99_ms: 5.0, ..Quantiles::default() };
        let probe = |rate, kept| Probe { rate, per_s: rate, kept, response, ..Probe::default() };
        let probes = vec![probe(2000.0, true), probe(2040.0, false)];
        let found = Found { rate: Some(2000.0), broken_at: Some(2040.0), probes };
        let machine = &Machine::default();
        let search =
            Search { target: "a <store>", slo: "p99<10ms", command: "assay bench", machine, found: &found };
        let page = judged_curve_html(&search, &Results::default());
        assert!(page.contains("2000/s keeps it, 2040/s breaks it") && page.contains("a &lt;store&gt;"));
        assert_eq!(page.matches("<figure").count(), 2);
        assert!(!page.contains("NaN") && !page.contains("src="));
        let none = Found::default();
        assert!(
            judged_curve_html(&Search { found: &none, ..search }, &Results::default())
                .contains("no rate keeps it")
        );
    }
}
