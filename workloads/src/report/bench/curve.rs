//! HTML page of a search for the highest rate that meets an objective: latency over rate.

use super::{figure::Across, page::STYLE};
use crate::{
    load::{Found, Machine, Probe},
    report::chart::{Line, Scale, label},
};
use checker::sort::SharedSort;
use maud::{DOCTYPE, Markup, PreEscaped, html};

/// Inputs and result of a search.
#[derive(Clone, Debug)]
pub struct Search<'a> {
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

/// Renders the page.
pub fn curve_html(search: &Search<'_>) -> String {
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
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                title { "bench: " (search.target) ": " (search.slo) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                h1 { (search.target) ": " (search.slo) }
                p { (search.machine.cpu) ", " (search.machine.cores) " cores, Linux " (search.machine.kernel) }
                p { strong { (verdict(search)) } }
                @for doubt in search.found.doubts() { p.bad { "INVALID: what bounds the rate may not be the server: " (doubt) } }
                h2 { "Response time against rate, ms" }
                (rates(&probes).plot(&latencies, Scale::Log))
                h2 { "Done against due, per second" }
                (rates(&probes).plot(&done, Scale::Linear))
                h2 { "All that was tried" }
                (table(&probes))
                p { "Again: " code { (search.command) } }
            }
        }
    };
    page.into_string()
}

fn verdict(search: &Search<'_>) -> String {
    let broken =
        search.found.broken_at.map_or("nothing that was tried".to_owned(), |rate| format!("{rate:.0}/s"));
    match search.found.rate {
        Some(rate) => format!("{rate:.0}/s keeps it, {broken} breaks it"),
        None => format!("No rate keeps it; {broken} breaks it"),
    }
}

fn rates(probes: &[&Probe]) -> Across {
    Across { end: probes.last().map_or(0.0, |probe| probe.rate), label: |rate| format!("{}/s", label(rate)) }
}

fn table(probes: &[&Probe]) -> Markup {
    html! {
        table {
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
    use crate::load::Quantiles;

    #[test]
    fn the_page_shows_every_probe_and_the_bracket() {
        let response = Quantiles { count: 1, p50_ms: 1.0, p99_ms: 5.0, ..Quantiles::default() };
        let probe = |rate, kept| Probe { rate, per_s: rate, kept, response, ..Probe::default() };
        let probes = vec![probe(2000.0, true), probe(2040.0, false)];
        let found = Found { rate: Some(2000.0), broken_at: Some(2040.0), probes };
        let machine = &Machine::default();
        let search =
            Search { target: "a <store>", slo: "p99<10ms", command: "assay bench", machine, found: &found };
        let page = curve_html(&search);
        assert!(page.contains("2000/s keeps it, 2040/s breaks it") && page.contains("a &lt;store&gt;"));
        assert_eq!(page.matches("<svg").count(), 2);
        assert!(!page.contains("NaN") && !page.contains("src="));
        let none = Found::default();
        assert!(curve_html(&Search { found: &none, ..search }).contains("No rate keeps it"));
    }
}
